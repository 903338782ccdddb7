import { describe, expect, it } from 'vitest'
import { LogEndHistory } from '../src/log-end-history.ts'
import { Backoff, TickClock } from '../src/tick-clock.ts'

describe('LogEndHistory', () => {
  it('finds the latest time at which a follower had every record', () => {
    const ends = new LogEndHistory(6400)
    ends.record(100, 10)
    ends.record(200, 20)
    ends.record(300, 30)
    expect([9, 10, 19, 29, 30, 99].map((end) => ends.caughtUpUs(end))).toEqual([-Infinity, 100, 100, 200, 300, 300])
  })

  it('keeps one entry with the present time while nothing is written', () => {
    const ends = new LogEndHistory(6400)
    for (let now = 0; now <= 1_000_000; now += 100) ends.record(now, 7)
    expect(ends.caughtUpUs(7)).toBe(1_000_000)
    expect(ends.caughtUpUs(6)).toBe(-Infinity)
  })

  it('forgets entries after two windows, and keeps a distance between them', () => {
    const ends = new LogEndHistory(6400)
    for (let now = 0; now <= 100_000; now += 10) ends.record(now, now)
    expect(ends.caughtUpUs(80_000)).toBe(-Infinity)
    // The history has 64 entries per window, so the result can be early by at most 1/64 of the window.
    for (const end of [90_000, 95_555, 99_999]) expect(end - ends.caughtUpUs(end)).toBeLessThanOrEqual(110)
  })
})

describe('TickClock', () => {
  it('advances with the ticks', () => {
    const clock = new TickClock(1000)
    expect([clock.tick(5_000_000), clock.nowUs]).toEqual([true, 0])
    expect([clock.tick(5_000_700), clock.nowUs]).toEqual([true, 700])
  })

  it('counts a pause of the process as one tick, at which no follower may be removed', () => {
    const clock = new TickClock(1000)
    clock.tick(0)
    expect([clock.tick(60_000_000), clock.nowUs]).toEqual([false, 1000])
    expect([clock.tick(60_000_100), clock.nowUs]).toEqual([true, 1100])
  })

  it('never goes back', () => {
    const clock = new TickClock(1000)
    clock.tick(500)
    clock.tick(900)
    clock.tick(100)
    expect(clock.nowUs).toBe(400)
  })
})

describe('Backoff', () => {
  it('doubles the delay up to its limit, and begins again after a success', () => {
    const backoff = new Backoff(100, 350)
    const waits: number[] = []
    for (let i = 0; i < 4; i++) {
      backoff.failed(1000)
      waits.push(backoff.retryAtUs - 1000)
    }
    expect(waits).toEqual([100, 200, 350, 350])
    backoff.succeeded()
    backoff.failed(1000)
    expect(backoff.retryAtUs).toBe(1100)
  })
})
