import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { runInWorker, WorkerPool } from '../../../src/run/seeds/jobs.ts'
import { seedSequence } from '../../../src/run/seeds/seed-range.ts'
import { addReport, newSummary, printSummary, type RunReport } from '../../../src/run/report.ts'

const report: RunReport = {
  seed: 7,
  digest: 'ab',
  violation: null,
  events: 1_000,
  virtualUs: 60e6,
  realMs: 500,
  faults: { kill: 2 },
  paths: { 'unclean election': 2, 'old segments deleted': 0 },
  counts: { acked: 3, failed: 0, unknown: 1, valuesRead: 9, incarnations: 5 },
  trace: [],
}

describe('many runs', () => {
  it('start at the first seed, and stop after the given number or time', () => {
    const { seed } = seedSequence({ first: 5, count: 2, seconds: null })
    expect([seed(), seed(), seed()]).toEqual([5, 6, null])
    expect(seedSequence({ first: 5, count: 2, seconds: 0 }).seed()).toBeNull()
  })

  it('are summed up, with the numbers of violations and of runs without acknowledged sends', () => {
    const summary = newSummary()
    addReport(summary, report)
    addReport(summary, { ...report, counts: { ...report.counts, acked: 0 } })
    addReport(summary, { ...report, violation: { invariant: 'liveness', detail: '', atUs: 0, event: 0 } })
    expect(printSummary(summary).split('\n')).toEqual([
      '3 seeds, 1 violations, 1 without any acknowledged send',
      '3,000 events, 2,000 events/s per core, 3 virtual minutes',
      '6 sends acknowledged, 27 values read, 15 process starts',
      'faults: kill 6',
      'rare code paths, by number of seeds: unclean election 3, old segments deleted 0',
    ])
  })

  it('run each seed once, in worker processes', async () => {
    const seeds = [36, 52]
    const done: RunReport[] = []
    using pool = new WorkerPool(2)
    await pool.run(
      {},
      () => seeds.shift() ?? null,
      (each) => done.push(each),
    )
    expect(done.map(({ seed }) => seed).sort((a, b) => a - b)).toEqual([36, 52])
    expect(done.map(({ violation }) => violation)).toEqual([null, null])
    for (const { events, digest } of done) {
      expect(events).toBeGreaterThan(1_000)
      expect(digest).toMatch(/^[0-9a-f]{16}$/)
    }
  })

  it('that hang or kill their process count as failures, and the other seeds still run', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
    onTestFinished(() => void vi.useRealTimers())
    const seeds = [1, 2, 3, 4]
    const next = (): number | null => {
      if (seeds[0] === 2) setImmediate(() => vi.advanceTimersByTime(10_000))
      return seeds.shift() ?? null
    }
    const done: RunReport[] = []
    await runInWorker({ script: new URL('unruly-worker.ts', import.meta.url), hangMs: 10_000 }, next, (each) =>
      done.push(each),
    )
    expect(done.map(({ seed, violation }) => [seed, violation?.detail])).toEqual([
      [1, undefined],
      [2, 'the run did not finish within 10 s'],
      [3, 'the worker process died (7)'],
      [4, undefined],
    ])
  })
})
