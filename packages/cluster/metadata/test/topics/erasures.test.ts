import { ErrorCode, randomUuid, type Uuid } from '@millrace/base'
import { expect, test } from 'vitest'
import { type Erasure, erasureProgress, OLDEST_LEVEL } from '../../src/index.ts'
import { Harness } from '../harness.ts'

function start() {
  const cluster = new Harness().start(1, 2)
  const { id: topicId, partitions } = cluster.topic('people', [[1, 2]])
  const begin = (more: Partial<Erasure> = {}, id = randomUuid(cluster.random)) => {
    const ends = partitions.map(({ leaderEpoch: epoch }) => ({ epoch, endOffset: 5 }))
    const rule = {
      secret: id,
      hashes: [],
      keyHeader: null,
      headers: [],
      keySuffixBytes: 0,
      keepsTombstones: false,
      before: [],
      ends,
    }
    const erasure = { ...rule, topicId, topic: 'people', requestedMs: 1, ...more }
    return { id, ...cluster.ask({ kind: 'beginErasure', id, erasure, isFromBucket: false }) }
  }
  const report = (brokerId: number, logs: readonly Uuid[], brokerEpoch = cluster.epoch(brokerId)) => {
    const nothing = { tiers: [], saved: [], point: null, expired: [] }
    return cluster.ask({ kind: 'reportErasures', brokerId, brokerEpoch, logs, ...nothing, nowMs: 7 }).error
  }
  return { cluster, begin, report }
}

test('an erasure waits for the upgrade, needs current leaders, and is recorded once', () => {
  const { cluster, begin } = start()
  expect(begin({ ends: [{ epoch: 9, endOffset: 5 }] }).error).toBe(ErrorCode.LEADER_NOT_AVAILABLE)
  const { id, error } = begin()
  expect([error, begin({}, id).error, cluster.records]).toEqual([ErrorCode.NONE, ErrorCode.NONE, []])
  cluster.commit([{ name: 'finalizedLevel', value: { level: OLDEST_LEVEL } }])
  expect([begin().message, cluster.records]).toEqual([expect.stringContaining('cluster finalize'), []])
})

test('the receipt needs a report from the current registration of every broker', () => {
  const { cluster, begin, report } = start()
  const { id } = begin()
  const oldEpoch = cluster.epoch(2)
  report(2, [id])
  cluster.fence(2)
  cluster.register(2)
  report(1, [id])
  expect(report(2, [id], oldEpoch)).toBe(ErrorCode.STALE_BROKER_EPOCH)
  report(1, [])
  report(2, [id])
  expect(erasureProgress(cluster.image, id)).toMatchObject({ stage: 'logs', finishedMs: -1 })
  report(1, [id])
  expect(erasureProgress(cluster.committed, id)).toMatchObject({ stage: 'expired', finishedMs: 7 })
})

test('only expired erasures are forgotten to make room', () => {
  const { cluster, begin, report } = start()
  const large = { hashes: [{ prefixLength: -1, values: Array<Uuid>(130_000).fill(randomUuid(cluster.random)) }] }
  const first = begin(large).id
  expect(begin(large).error).toBe(ErrorCode.POLICY_VIOLATION)
  for (const broker of [1, 2]) report(broker, [first])
  const second = begin(large).id
  expect([...cluster.image.table('erasure').keys()]).toEqual([second])
  expect(cluster.image.table('erasureProgress').size).toBe(0)
})
