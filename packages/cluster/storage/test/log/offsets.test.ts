import { describe, expect, it } from 'vitest'
import { LogOffsets } from '../../src/log/offsets.ts'

const INITIAL = { logStart: 10, endOffset: 100, durableEnd: 80, highWatermark: 60, cleanedEnd: 40 }

describe('the offsets of a log', () => {
  it('count records as synced only if they are durable too, and ignore late reports', () => {
    const offsets = new LogOffsets(INITIAL)
    offsets.markSynced(90)
    expect(offsets).toMatchObject({ durableEnd: 80, syncedEnd: 80 })
    offsets.markDurable(100)
    offsets.markDurable(85)
    offsets.markSynced(85)
    expect(offsets).toMatchObject({ durableEnd: 100, syncedEnd: 90 })
  })

  it('follow appends, commits, compaction and recovery', () => {
    const offsets = new LogOffsets({ logStart: 0, endOffset: 0, durableEnd: 0, highWatermark: 0 })
    expect(offsets).toMatchObject({ cleanedEnd: 0, generation: 0 })
    offsets.advanceEnd(9)
    offsets.setHighWatermark(8)
    offsets.markCleaned(7)
    offsets.restoreStart(6)
    offsets.nextGeneration()
    expect(offsets).toMatchObject({ end: 9, highWatermark: 8, cleanedEnd: 7, start: 6, generation: 1, durableEnd: 0 })
  })

  it('are lowered by a truncation only if they are above it', () => {
    const offsets = new LogOffsets(INITIAL)
    offsets.markReleased(50)
    offsets.markReleased(20)
    offsets.truncateTo(90)
    expect(offsets).toMatchObject({ end: 90, durableEnd: 80, syncedEnd: 80, highWatermark: 60, cleanedEnd: 40 })
    expect([offsets.mayReplayBelow(50), offsets.mayReplayBelow(51)]).toEqual([false, true])
    offsets.truncateTo(30)
    expect(offsets).toMatchObject({ start: 10, end: 30, durableEnd: 30, highWatermark: 30, cleanedEnd: 30 })
    offsets.checkInvariants()
  })

  it('keep the end that recovery expects until a truncation has reached the files', () => {
    const offsets = new LogOffsets(INITIAL)
    offsets.promiseRecoveryPoint(80)
    offsets.promiseRecoveryPoint(70)
    expect(offsets.minRecoveredEnd).toBe(80)
    offsets.promiseLargeAppend()
    offsets.truncateTo(50)
    expect(offsets).toMatchObject({ minRecoveredEnd: 100, highestRecoveryPoint: 80 })
    offsets.advanceEnd(70)
    offsets.markDurable(70)
    offsets.markSynced(70)
    offsets.onTruncationApplied(50)
    expect(offsets).toMatchObject({ minRecoveredEnd: 50, highestRecoveryPoint: 50, syncedEnd: 50, durableEnd: 70 })
  })

  it.each([
    [20, 60],
    [70, 70],
    [100, 80],
  ])('with the log start %i have the high watermark %i', (start, highWatermark) => {
    const offsets = new LogOffsets(INITIAL)
    offsets.advanceStart(start)
    expect(offsets).toMatchObject({ start, highWatermark })
  })

  it('know the log start that a crash restores', () => {
    const offsets = new LogOffsets(INITIAL)
    offsets.onStartQueued(10)
    offsets.onStartQueued(20)
    expect(offsets.formerStart).toBe(10)
    offsets.onStartJournaled(20)
    expect(offsets.formerStart).toBe(20)
    offsets.onStartJournaled(30)
    expect(offsets.formerStart).toBeNull()
  })

  it.each([5, 500])('all move to a restart at %i', (at) => {
    const offsets = new LogOffsets(INITIAL)
    offsets.markReleased(50)
    offsets.truncateFullyAt(at)
    expect(offsets).toMatchObject({
      start: at,
      end: at,
      durableEnd: at,
      syncedEnd: at,
      highWatermark: at,
      cleanedEnd: 0,
    })
    expect(offsets.mayReplayBelow(1)).toBe(true)
  })

  it('keep the log start if the first batch begins below it', () => {
    const offsets = new LogOffsets({ ...INITIAL, logStart: 100 })
    offsets.beginAtBatch(30)
    expect(offsets).toMatchObject({ start: 100, end: 30, durableEnd: 80, syncedEnd: 30, cleanedEnd: 30 })
    offsets.beginAtBatch(100)
    expect(offsets.end).toBe(100)
  })

  it.each([
    ['markDurable', 101, 'above the log end'],
    ['advanceStart', 10, 'must rise'],
    ['advanceStart', 101, 'at most to the log end'],
    ['truncateTo', 100, 'must lower'],
    ['beginAtBatch', 11, 'above the log start'],
    ['onStartJournaled', 20, 'not queued'],
  ] as const)('reject %s(%i)', (method, offset, message) => {
    expect(() => new LogOffsets(INITIAL)[method](offset)).toThrow(message)
  })

  it.each([
    ['advanceEnd', 79, 'durable end'],
    ['markSynced', 101, 'synced end'],
    ['markReleased', 101, 'released'],
  ] as const)('fail their check after %s(%i)', (method, offset, message) => {
    const offsets = new LogOffsets(INITIAL)
    offsets[method](offset)
    expect(() => offsets.checkInvariants()).toThrow(message)
  })
})
