import { ErrorCode } from '@millrace/base'
import { OffsetForLeaderEpochApi, ProduceApi } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import { batch, harness, produceRequest } from '../harness.ts'

describe('OffsetForLeaderEpoch', () => {
  test.each([2, 3, 4])('in version %i returns where an epoch ended, or -1 for an unknown epoch', (version) => {
    const { broker, connect } = harness()
    broker.topic('t')
    const client = connect()
    client.ask(ProduceApi, 9, produceRequest('t', batch(['a', 'b'])))
    const ask = (partition: number, leaderEpoch: number, currentLeaderEpoch = -1) => ({
      partition,
      currentLeaderEpoch,
      leaderEpoch,
    })
    const answer = client.ask(OffsetForLeaderEpochApi, version, {
      replicaId: version >= 3 ? -1 : -2,
      topics: [{ topic: 't', partitions: [ask(0, 5), ask(0, 9), ask(0, 4), ask(0, 5, 4), ask(3, 5)] }],
    })
    expect(answer.topics[0]?.partitions).toEqual([
      { errorCode: 0, partition: 0, leaderEpoch: 5, endOffset: 2 },
      { errorCode: 0, partition: 0, leaderEpoch: 5, endOffset: 2 },
      { errorCode: 0, partition: 0, leaderEpoch: -1, endOffset: -1 },
      { errorCode: ErrorCode.FENCED_LEADER_EPOCH, partition: 0, leaderEpoch: -1, endOffset: -1 },
      { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, partition: 3, leaderEpoch: -1, endOffset: -1 },
    ])
  })

  test('answers a client that leaves the replica id at 0 like any other', () => {
    const { broker, connect } = harness()
    broker.topic('t')
    const client = connect()
    client.ask(ProduceApi, 9, produceRequest('t', batch(['a', 'b'])))
    const partitions = [{ partition: 0, currentLeaderEpoch: -1, leaderEpoch: 5 }]
    const answer = client.ask(OffsetForLeaderEpochApi, 3, { replicaId: 0, topics: [{ topic: 't', partitions }] })
    expect(answer.topics[0]?.partitions).toEqual([{ errorCode: 0, partition: 0, leaderEpoch: 5, endOffset: 2 }])
  })
})
