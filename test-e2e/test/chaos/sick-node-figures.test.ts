import { expect, it } from 'vitest'
import { computeFigures } from '../../src/faults/sick-node/figures.ts'
import type { Sent } from '../../src/faults/sick-node/load.ts'

const S = 1_000_000
const FAULT = { startedUs: 0, endedUs: 35 * S }

/** Returns one record per second, which is acknowledged at the second that `end` returns. */
function recordsOf(end: (second: number) => number): Map<string, Sent> {
  const sent = (second: number): Sent => ({
    partition: 0,
    invokedUs: second * S,
    endedUs: end(second) * S,
    outcome: 'ok',
  })
  return new Map(Array.from({ length: 35 }, (_, second) => [String(second), sent(second)]))
}

it('an outage counts against the share only from 15 s on, and a missing record is lost', () => {
  const records = recordsOf((second) => Math.max(second, 17))
  const figures = computeFigures(records, FAULT, new Set([...records.keys()].slice(1)))
  expect(figures).toEqual({ timelyPercent: 90, healMs: 17_000, pauseMs: 17_000, failed: 0, lost: 1 })
})

it('a cluster that stays slow never heals, although its writes hardly pause', () => {
  const records = recordsOf((second) => second + 0.5)
  const figures = computeFigures(records, FAULT, new Set(records.keys()))
  expect(figures).toEqual({ timelyPercent: 0, healMs: null, pauseMs: 500, failed: 0, lost: 0 })
})
