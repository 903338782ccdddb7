import { HEALTH } from '@millrace/base'
import { expect, it } from 'vitest'
import { DelayWindow } from '../../src/health/delay-window.ts'

/** Plays waits of these lengths with a gap after each. Returns the times at which the delay counted as slow. */
function slowTimes(lengthsMs: readonly number[], gapMs: number): readonly number[] {
  const window = new DelayWindow()
  const times: number[] = []
  let nowMs = 0
  const pass = (ms: number): void => {
    for (const endMs = nowMs + ms; nowMs < endMs; nowMs += 100)
      if (window.delay(nowMs).lastingMs >= HEALTH.slowMs) times.push(nowMs)
  }
  for (const lengthMs of lengthsMs) {
    window.begin(nowMs)
    pass(lengthMs)
    window.end(nowMs)
    pass(gapMs)
  }
  pass(2 * HEALTH.longWindowMs)
  return times
}

it.each([
  [300, 0, 2_000],
  [1_500, 1_500, 7_500],
  [3_000, 2_000, 7_000],
  [4_000, 4_000, 10_000],
])('waits of %i ms with gaps of %i ms are slow within %i ms, until they expire', (lengthMs, gapMs, withinMs) => {
  const times = slowTimes(
    Array.from({ length: 20 }, () => lengthMs),
    gapMs,
  )
  const endMs = 20 * (lengthMs + gapMs)
  expect(times.filter((ms) => ms >= withinMs && ms < endMs)).toHaveLength((endMs - withinMs) / 100)
  expect(times.at(-1)).toBeLessThan(endMs + HEALTH.longWindowMs)
})

it.each([
  ['one pause', [4_000]],
  ['one outage that outlasts the window', [60_000]],
  ['one pause and its backlog', [4_000, 1_000, 500, 300, 200]],
  ['two short pauses', [700, 700]],
  ['a steady delay below the threshold', Array.from({ length: 300 }, () => 100)],
])('%s is never slow', (_, lengthsMs) => {
  expect(slowTimes(lengthsMs, 0)).toEqual([])
})

it('a wait that has not ended shows as a recent delay, and adds to earlier stalls', () => {
  const window = new DelayWindow()
  window.begin(0)
  window.end(2_000)
  window.begin(3_000)
  window.end(3_500)
  window.begin(5_000)
  expect(window.delay(10_000).recentMs).toBe(5_000)
  expect(window.stalledMs(10_000, 1_000)).toBe(7_000)
})

it('remembers a slow wait for the short window, even after quick ones', () => {
  const waits = new DelayWindow()
  waits.begin(0)
  waits.end(500)
  waits.begin(600)
  waits.end(620)
  expect([3_400, 3_600].map((nowMs) => waits.wasSlowRecently(nowMs))).toEqual([true, false])
})
