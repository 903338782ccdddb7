import { ErrorCode } from '@millrace/base'
import { DeleteRecordsApi, ProduceApi } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import { batch, harness, produceRequest } from '../harness.ts'
import type { Harness } from '../harness.ts'

describe('DeleteRecords', () => {
  const ask = (of: Harness, name: string, offset: number, timeoutMs = 1000) =>
    of
      .connect()
      .ask(DeleteRecordsApi, 2, { topics: [{ name, partitions: [{ partitionIndex: 0, offset }] }], timeoutMs }, 3000)
      .topics[0]?.partitions[0]

  test('moves the log start to an offset, or with -1 to the high watermark', () => {
    const of = harness()
    const [replica] = of.broker.topic('t')
    const client = of.connect()
    for (let i = 0; i < 5; i++) client.ask(ProduceApi, 9, produceRequest('t', batch(['a'])))
    expect(ask(of, 't', 2)).toEqual({ partitionIndex: 0, lowWatermark: 2, errorCode: 0 })
    expect(ask(of, 't', -1)).toEqual({ partitionIndex: 0, lowWatermark: 5, errorCode: 0 })
    expect(ask(of, 't', 6)).toEqual({ partitionIndex: 0, lowWatermark: -1, errorCode: 1 })
    expect(ask(of, 't', -2)?.errorCode).toBe(ErrorCode.OFFSET_OUT_OF_RANGE)
    expect(replica?.logStart).toBe(5)
  })

  test('is REQUEST_TIMED_OUT when a follower does not respond', () => {
    const of = harness()
    const [replica] = of.broker.topic('t')
    if (replica !== undefined) replica.hasNoFollowers = false
    expect(ask(of, 't', -1, 100)?.errorCode).toBe(ErrorCode.REQUEST_TIMED_OUT)
  })

  test('leaves nothing behind when it has timed out, or its client is gone', () => {
    const of = harness()
    const [replica] = of.broker.topic('t')
    if (replica === undefined) throw new Error('no replica')
    replica.hasNoFollowers = false
    for (let at = 0; at < 10; at++) ask(of, 't', 0, 0)
    expect(replica.deletions.size).toBe(0)
    const client = of.connect()
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: 0 }] }]
    client.send(DeleteRecordsApi, 2, { topics, timeoutMs: 60_000 })
    of.world.time.turn()
    expect(replica.deletions.size).toBe(1)
    client.end.hangUp()
    of.world.time.turn()
    expect(replica.deletions.size).toBe(0)
  })

  test('is refused for __consumer_offsets, for topics that are only compacted, and for unknown topics', () => {
    const of = harness()
    of.broker.topic('__consumer_offsets')
    of.broker.topic('compacted')
    of.broker.image.set({ kind: 'topic', name: 'compacted' }, 'cleanup.policy', 'compact')
    of.broker.topic('both')
    of.broker.image.set({ kind: 'topic', name: 'both' }, 'cleanup.policy', 'compact,delete')
    expect(ask(of, '__consumer_offsets', 0)?.errorCode).toBe(ErrorCode.INVALID_TOPIC_EXCEPTION)
    expect(ask(of, 'compacted', 0)?.errorCode).toBe(ErrorCode.POLICY_VIOLATION)
    expect(ask(of, 'both', 0)?.errorCode).toBe(ErrorCode.NONE)
    expect(ask(of, 'nowhere', 0)?.errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    expect(ask(of, '..', 0)?.errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  })
})
