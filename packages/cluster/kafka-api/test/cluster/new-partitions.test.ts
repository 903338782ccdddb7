import { ErrorCode } from '@millrace/base'
import { DeleteRecordsApi, ListOffsetsApi, ProduceApi, type ProduceResponse } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import { batch, harness, produce, producedPartition, produceRequest } from '../harness.ts'

/** Creates a broker that leads `t` but has no log for it until `created` is called. */
function creatingLog() {
  const node = harness()
  const [replica] = node.broker.topic('t')
  const { replicas } = node.broker
  const serving = { ...replicas }
  Object.assign(replicas, { find: () => ErrorCode.NOT_LEADER_OR_FOLLOWER, isCreatingLeader: () => true })
  const created = (): void => {
    Object.assign(replicas, serving)
    node.world.time.pass(100)
  }
  return { ...node, client: node.connect(), replica, created }
}

describe('while a leader creates its log', () => {
  test.each([7, 13])('produce requests of version %i wait, and keep their order', (version) => {
    const { world, client, created } = creatingLog()
    client.send(ProduceApi, version, produceRequest('t', batch(['a', 'b'])))
    world.time.pass(500)
    client.send(ProduceApi, version, produceRequest('t', batch(['c'])))
    expect(client.receive()).toEqual([])
    created()
    expect(client.receive().map(({ value }) => producedPartition(value as ProduceResponse).baseOffset)).toEqual([0, 2])
  })

  test('ListOffsets and DeleteRecords wait', () => {
    const { client, connect, created } = creatingLog()
    const other = connect()
    const topics = [
      { name: 't', partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: -1, offset: 0 }] },
    ]
    client.send(ListOffsetsApi, 4, { replicaId: -1, isolationLevel: 0, topics, timeoutMs: 0 })
    other.send(DeleteRecordsApi, 2, { topics, timeoutMs: 1000 })
    created()
    for (const sender of [client, other])
      expect(sender.receive()).toMatchObject([{ value: { topics: [{ partitions: [{ errorCode: ErrorCode.NONE }] }] } }])
  })

  test('the records of a producer that disconnects with acks=0 are kept', () => {
    const { world, client, replica, created } = creatingLog()
    for (const value of ['a', 'b']) client.send(ProduceApi, 9, produceRequest('t', batch([value]), { acks: 0 }))
    client.end.hangUp()
    world.time.pass(100)
    created()
    expect(replica?.batches).toHaveLength(2)
  })

  test('a request gets a retriable error at its timeout', () => {
    expect(produce(creatingLog().client, batch(['a'])).errorCode).toBe(ErrorCode.NOT_LEADER_OR_FOLLOWER)
  })
})

test.each([7, 13])('a produce request of version %i finds a topic that only the controller knew', (version) => {
  const { broker, connect } = harness()
  broker.controller.answer = () => {
    broker.topic('t')
    return { error: ErrorCode.NONE, body: null }
  }
  expect(produce(connect(), batch(['a']), { version }).errorCode).toBe(ErrorCode.NONE)
})
