import { json } from '@millrace/client'
import { expect, it } from 'vitest'
import { Jobs } from '../../src/task/jobs.ts'
import { KeyScan } from '../../src/task/key-scan.ts'
import { TaskStore } from '../../src/task/store.ts'
import { TimerQueue, timerStore } from '../../src/task/timers.ts'
import { timerFaults } from '../model/timers.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)

it(`timers fire once and in order, with few of them in memory (MILLRACE_SEED=${FIRST})`, async () => {
  for (let seed = FIRST; seed < FIRST + 20; seed++)
    expect({ seed, faults: await timerFaults(seed) }).toMatchObject({ faults: [] })
})

it('timers of one time fire once for each key and mark, however alike the keys look', () => {
  const store = new TaskStore(timerStore('timers', json()), 'topic', { read: () => undefined, capacity: 1000 })
  const codec = { keys: store.spec.keys, context: store.context.key }
  const scan = new KeyScan({ ...codec, pageSize: 16, read: () => [], uncommitted: () => [] })
  const jobs = new Jobs({ mustPause: () => false, wake: () => undefined })
  const fired: unknown[] = []
  const queue = new TimerQueue('event', { store, scan, jobs, onTimer: (_, key, mark) => fired.push([key, mark]) })
  const keys = [5, '5', '', '1 5', '\u00001 5', '\u00000 [5]', [5], true, 'true']
  const timers = keys.flatMap((key) => [0, 1].map((mark) => [key, mark] as const))
  for (const [key, mark] of [...timers, ...timers]) queue.set(1000, key, mark)
  queue.fire(1000)
  expect(fired).toEqual(timers)
})
