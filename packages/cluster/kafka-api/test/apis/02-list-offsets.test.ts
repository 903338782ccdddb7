import { CLIENT_SOFTWARE, ErrorCode } from '@millrace/base'
import { ApiVersionsApi, FetchApi, ListOffsetsApi, ProduceApi } from '@millrace/protocol'
import type { ListOffsetsResponse } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import type { FakeReplica } from '../fake-replica.ts'
import { batch, fetchRequest, harness, NOW, produceRequest } from '../harness.ts'
import type { TestClient } from '../harness.ts'

type Found = ListOffsetsResponse['topics'][number]['partitions'][number]

function list(
  client: TestClient,
  timestamps: readonly number[],
  { version = 11, epoch = -1, replicaId = -1 }: { version?: number; epoch?: number; replicaId?: number } = {},
): readonly Found[] {
  const answers = timestamps.map((timestamp) =>
    client.ask(ListOffsetsApi, version, {
      replicaId,
      isolationLevel: 0,
      topics: [{ name: 't', partitions: [{ partitionIndex: 0, currentLeaderEpoch: epoch, timestamp }] }],
      timeoutMs: 1000,
    }),
  )
  return answers.map(({ topics }) => topics[0]?.partitions[0] as Found)
}

describe('ListOffsets', () => {
  test('finds the earliest and latest offset and a timestamp, and returns -1 without an error when no record is that new', () => {
    const { broker, connect } = harness()
    const [replica] = broker.topic('t')
    const client = connect()
    client.ask(ProduceApi, 9, produceRequest('t', batch(['a', 'b'])))
    if (replica !== undefined) replica.logStart = 1
    expect(list(client, [-1, -2, NOW, NOW + 1, -3, -4, -5, -6])).toEqual([
      { partitionIndex: 0, errorCode: 0, timestamp: -1, offset: 2, leaderEpoch: 5 },
      { partitionIndex: 0, errorCode: 0, timestamp: -1, offset: 1, leaderEpoch: 5 },
      { partitionIndex: 0, errorCode: 0, timestamp: NOW, offset: 0, leaderEpoch: 5 },
      { partitionIndex: 0, errorCode: 0, timestamp: -1, offset: -1, leaderEpoch: -1 },
      { partitionIndex: 0, errorCode: 0, timestamp: NOW, offset: 1, leaderEpoch: 5 },
      { partitionIndex: 0, errorCode: 0, timestamp: -1, offset: 1, leaderEpoch: 5 },
      { partitionIndex: 0, errorCode: 0, timestamp: -1, offset: -1, leaderEpoch: -1 },
      { partitionIndex: 0, errorCode: 0, timestamp: -1, offset: -1, leaderEpoch: -1 },
    ])
  })

  test.each([
    [-3, 6, 7],
    [-4, 7, 8],
    [-5, 8, 9],
    [-6, 10, 11],
  ])('rejects timestamp %i in version %i and supports it in version %i', (timestamp, before, since) => {
    const { broker, connect } = harness()
    broker.topic('t')
    const client = connect()
    expect(list(client, [timestamp], { version: before })[0]?.errorCode).toBe(ErrorCode.UNSUPPORTED_VERSION)
    expect(list(client, [timestamp], { version: since })[0]?.errorCode).toBe(ErrorCode.NONE)
  })

  test('finds no lower end than the fetch before it on the connection has reported', () => {
    const { world, broker, connect } = harness()
    broker.topic('t')
    const client = connect()
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: -1 }] }]
    client.send(FetchApi, 11, fetchRequest([{ topic: 't' }]))
    client.send(ListOffsetsApi, 11, { replicaId: -1, isolationLevel: 0, topics, timeoutMs: 1000 })
    world.time.pass(10)
    connect().ask(ProduceApi, 9, produceRequest('t', batch(['a'])))
    world.time.pass(10)
    expect(client.receive()).toMatchObject([
      { value: { responses: [{ partitions: [{ highWatermark: 1 }] }] } },
      { value: { topics: [{ partitions: [{ offset: 1 }] }] } },
    ])
  })

  test('rejects other negative timestamps', () => {
    const { broker, connect } = harness()
    broker.topic('t')
    const errors = list(connect(), [-7, -(2 ** 63)]).map(({ errorCode }) => errorCode)
    expect(errors).toEqual([ErrorCode.UNSUPPORTED_VERSION, ErrorCode.UNSUPPORTED_VERSION])
  })

  test('returns an error that the version knows while the latest offset is unknown after an election', () => {
    const { broker, connect } = harness()
    const [replica] = broker.topic('t')
    if (replica !== undefined) replica.latestError = ErrorCode.OFFSET_NOT_AVAILABLE
    const client = connect()
    expect(list(client, [-1], { version: 4 })[0]?.errorCode).toBe(ErrorCode.LEADER_NOT_AVAILABLE)
    expect(list(client, [-1], { version: 5 })[0]?.errorCode).toBe(ErrorCode.OFFSET_NOT_AVAILABLE)
  })

  test('returns errors for a wrong leader epoch, a partition that is named twice and an unknown one', () => {
    const { broker, connect } = harness()
    broker.topic('t')
    const client = connect()
    expect(list(client, [-1, -2, 0], { epoch: 4 }).map(({ errorCode }) => errorCode)).toEqual([74, 74, 74])
    expect(list(client, [-1, -2, 0, -5], { epoch: 6 }).map(({ errorCode }) => errorCode)).toEqual([75, 75, 75, 75])
    const twice = { partitionIndex: 0, currentLeaderEpoch: -1, timestamp: -1 }
    const answer = client.ask(ListOffsetsApi, 1, {
      replicaId: -1,
      isolationLevel: 0,
      topics: [
        { name: 't', partitions: [twice, twice, { ...twice, partitionIndex: 9 }] },
        { name: 't', partitions: [twice] },
      ],
      timeoutMs: 0,
    })
    expect(answer.topics.map(({ partitions }) => partitions.map(({ errorCode }) => errorCode))).toEqual([
      [ErrorCode.NONE, ErrorCode.INVALID_REQUEST, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
      [ErrorCode.INVALID_REQUEST],
    ])
  })

  test('answers a client that leaves the replica id at 0 like any other', () => {
    const { broker, connect } = harness()
    broker.topic('t')
    const client = connect()
    client.ask(ProduceApi, 9, produceRequest('t', batch(['a', 'b'])))
    const answers = list(client, [-1, -2], { replicaId: 0 })
    expect(answers).toEqual(list(client, [-1, -2]))
    expect(answers.map(({ errorCode, offset }) => [errorCode, offset])).toEqual([
      [ErrorCode.NONE, 2],
      [ErrorCode.NONE, 0],
    ])
  })

  test('with replica id -2 gets the log end of a follower, unless it comes from Millrace’s client', () => {
    const { broker, connect } = harness()
    const [follower] = broker.topic('t') as [FakeReplica]
    const [tool, own] = [connect(), connect()]
    tool.ask(ProduceApi, 9, produceRequest('t', batch(['a', 'b'])))
    follower.latestError = ErrorCode.NOT_LEADER_OR_FOLLOWER
    own.ask(ApiVersionsApi, 3, { clientSoftwareName: CLIENT_SOFTWARE, clientSoftwareVersion: '1' })
    expect(list(tool, [-2, -1], { replicaId: -2 }).map(({ offset }) => offset)).toEqual([0, 2])
    expect(list(tool, [-1])).toMatchObject([{ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }])
    expect(list(own, [-1], { replicaId: -2 })).toMatchObject([{ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }])
  })

  test('without topics returns no topics', () => {
    const { connect } = harness()
    const answer = connect().ask(ListOffsetsApi, 6, { replicaId: -1, isolationLevel: 0, topics: [], timeoutMs: 0 })
    expect(answer.topics).toEqual([])
  })
})
