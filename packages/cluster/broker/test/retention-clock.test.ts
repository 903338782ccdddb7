import { beforeEach, describe, expect, it } from 'vitest'
import { RetentionClock } from '../src/retention-clock.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const T0 = 1_700_000_000_000

describe('the time by which old records are deleted', () => {
  let monotonicMs: number
  let aheadMs: number
  let time: RetentionClock

  beforeEach(() => {
    monotonicMs = 5000
    aheadMs = 0
    time = new RetentionClock({ monotonicUs: () => monotonicMs * 1000, wallMs: () => T0 + monotonicMs + aheadMs })
  })

  /** The time after `ms`, relative to the right one. */
  function errorAfter(ms: number): number {
    monotonicMs += ms
    return time.nowMs() - T0 - monotonicMs
  }

  it('follows a wall clock that is a little fast', () => {
    aheadMs = 30_000
    expect(errorAfter(60_000)).toBe(30_000)
    aheadMs = 60_000
    expect(errorAfter(60_000)).toBe(60_000)
  })

  it('ignores a wall clock that is ahead for less than an hour', () => {
    aheadMs = 8 * DAY_MS
    expect(errorAfter(1)).toBe(0)
    expect(errorAfter(HOUR_MS - 1)).toBe(0)
    aheadMs = 0
    expect(errorAfter(HOUR_MS)).toBe(0)
    aheadMs = 8 * DAY_MS
    expect(errorAfter(1)).toBe(0)
  })

  it('follows a wall clock that stays ahead', () => {
    aheadMs = 8 * DAY_MS
    errorAfter(1)
    expect(errorAfter(HOUR_MS)).toBe(8 * DAY_MS)
    expect(errorAfter(1)).toBe(8 * DAY_MS)
  })

  it('corrects the times that a late clock has shown, and no others', () => {
    const [startMs, beforeMs] = [T0 + monotonicMs, T0 + monotonicMs - 1]
    monotonicMs += DAY_MS
    const endMs = T0 + monotonicMs
    aheadMs = 8 * DAY_MS
    time.nowMs()
    expect(time.correctTimestamp(startMs)).toBe(startMs)
    errorAfter(HOUR_MS)
    expect([startMs, endMs].map(time.correctTimestamp)).toEqual([startMs + aheadMs, endMs + aheadMs])
    for (const other of [-1, beforeMs, endMs + 1, endMs + aheadMs, Infinity])
      expect(time.correctTimestamp(other)).toBe(other)
    // It was right before, after all.
    aheadMs = 0
    time.nowMs()
    expect(time.correctTimestamp(startMs)).toBe(startMs)
  })

  it('follows a wall clock that is set back at once, because nothing is deleted too early then', () => {
    aheadMs = -8 * DAY_MS
    expect(errorAfter(1)).toBe(-8 * DAY_MS)
  })
})
