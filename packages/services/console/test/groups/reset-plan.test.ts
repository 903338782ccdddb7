import { expect, test } from 'vitest'
import {
  decodePlan,
  encodePlan,
  type ResetPartition,
  planReset,
  parseTarget,
} from '../../src/pages/groups/reset-plan.ts'

const topicPartition = (change: Partial<ResetPartition>): ResetPartition => ({
  topic: 'orders',
  partition: 0,
  from: 50,
  start: 10,
  end: 100,
  offset: 40,
  ...change,
})

test('a reset target can be a time, an offset, the start or the end', () => {
  const nowMs = Date.UTC(2026, 11, 23, 16)
  expect(parseTarget(' End ', nowMs)).toEqual({ kind: 'end' })
  expect(parseTarget('48,211,906', nowMs)).toEqual({ kind: 'offset', offset: 48_211_906 })
  for (const time of ['2026-12-23T14:00Z', '14:00', '2 h ago'])
    expect(parseTarget(time, nowMs)).toEqual({ kind: 'time', ms: Date.UTC(2026, 11, 23, 14) })
  for (const wrong of ['', 'yesterday', '-1', '99999999999999999', '2026-02-30', '1969-01-01'])
    expect(parseTarget(wrong, nowMs)).toBeNull()
})

test('a partition that goes back reads records again', () => {
  expect(planReset([topicPartition({})], true)).toMatchObject([
    { from: 50, to: 40, again: 10, skipped: 0, stays: false },
  ])
})

test('a partition that would skip unread records stays, unless they may be skipped', () => {
  const ahead = [topicPartition({ offset: 70 })]
  expect(planReset(ahead, true)).toMatchObject([{ to: 50, again: 0, skipped: 20, stays: true }])
  expect(planReset(ahead, false)).toMatchObject([{ to: 70, again: 0, skipped: 20, stays: false }])
})

test('records that were deleted before the group read them count neither as read again nor as skipped', () => {
  expect(planReset([topicPartition({ from: 3, offset: 10 })], true)).toMatchObject([
    { to: 10, again: 0, skipped: 0, stays: false },
  ])
})

test('a form carries the partitions that move, and nothing else', () => {
  const text = encodePlan(planReset([topicPartition({}), topicPartition({ partition: 1, offset: 50 })], true))
  expect(text).toBe('orders:0:50:40')
  expect(decodePlan(text)).toEqual([{ topic: 'orders', partition: 0, from: 50, to: 40 }])
  for (const wrong of ['', 'orders', 'orders:0:1', 'orders:0:1:-2', `orders:0:1:${'9'.repeat(30)}`])
    expect(decodePlan(wrong)).toBeNull()
})
