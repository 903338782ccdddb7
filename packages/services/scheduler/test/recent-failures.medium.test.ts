import { Draw } from '@millrace/base'
import { retryTopic } from '@millrace/client'
import { SeededRandom } from '@millrace/runtime'
import { expect, inject, test } from 'vitest'
import { retryHeaders } from '../../../sdk/client/src/records/retried.ts'
import { RecentFailures } from '../src/recent-failures.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 20 * inject('depth') }, (_, at) => FIRST + at)
const GROUP = 'mail workers'
const INDEX = { size: 100, nextDueMs: 0 }

function retry(origin: { partition: number; offset: number }, timestamp: number, error: unknown = new Error('down')) {
  const record = { topic: 'jobs', ...origin, timestamp, key: null, value: null, headers: [] }
  return { ...record, headers: retryHeaders({ record, failures: 1 }, GROUP, error) }
}

test.each(SEEDS)('an outage is found within a minute, and occasional failures never are (seed %i)', (seed) => {
  const draw = new Draw(new SeededRandom(String(seed)))
  const failures = new RecentFailures(retryTopic(GROUP))
  const ends = Array.from({ length: draw.pick([1, 3, 50]) }, () => 0)
  const [perSecond, delayMs, step] = [draw.pick([5, 40]), draw.pick([1_000, 3_600_000]), draw.between(1, 2)]
  let nowMs = 0
  /** Simulates a consumer that fails `percent` of its records. Returns one `isOutage` value per simulated second. */
  const work = (seconds: number, percent: number): boolean[] =>
    Array.from({ length: seconds }, () => {
      const origins = Array.from({ length: perSecond }, () => {
        const partition = draw.between(0, ends.length - 1)
        return { partition, offset: (ends[partition] = (ends[partition] as number) + step), order: draw.between(0, 99) }
      })
      for (const origin of origins.toSorted((a, b) => a.order - b.order))
        if (draw.chance(percent)) failures.add(retry(origin, nowMs), nowMs + delayMs)
      return failures.summary(INDEX, (nowMs += 1_000)).isOutage
    })
  expect(work(300, draw.between(1, 3))).not.toContain(true)
  expect(work(50, 100).at(-1)).toBe(true)
  nowMs += delayMs + 60_000
  expect(work(60, 1)).not.toContain(true)
})

test('the last failure has the group and a bounded error, and a release does not replace it', () => {
  const failures = new RecentFailures(retryTopic(GROUP))
  failures.add(retry({ partition: 0, offset: 7 }, 1_000, new TypeError('x'.repeat(9_000))), 5_000)
  failures.add(retry({ partition: 0, offset: 3 }, 2_000), 2_000)
  expect(failures.summary(INDEX, 2_000)).toMatchObject({
    group: GROUP,
    last: { atMs: 1_000, error: 'TypeError', message: 'x'.repeat(300) },
  })
})
