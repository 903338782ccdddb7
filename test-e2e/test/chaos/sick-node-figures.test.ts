import type { Write } from '@millrace/chaos'
import { expect, it } from 'vitest'
import { computeFigures } from '../../src/faults/sick-node/figures.ts'

const S = 1_000_000
const FAULT = { startedUs: 0, endedUs: 35 * S }

/** Returns one record per second, which is acknowledged at the second that `end` returns. */
function recordsOf(end: (second: number) => number): Write[] {
  const sent = (second: number): Write => ({
    invokedUs: second * S,
    endedUs: end(second) * S,
    outcome: 'ok',
  })
  return Array.from({ length: 35 }, (_, second) => sent(second))
}

it('an outage counts against the share only from 15 s on', () => {
  const records = recordsOf((second) => Math.max(second, 17))
  const figures = computeFigures(records, FAULT, 1)
  expect(figures).toEqual({ timelyPercent: 90, healMs: 17_000, pauseMs: 17_000, failed: 0 })
})

it('a cluster that stays slow never heals, although its writes hardly pause', () => {
  const records = recordsOf((second) => second + 0.5)
  const figures = computeFigures(records, FAULT, 1)
  expect(figures).toEqual({ timelyPercent: 0, healMs: null, pauseMs: 500, failed: 0 })
})
