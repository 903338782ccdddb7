import { expect, test } from 'vitest'
import { LOADS } from '../../src/bench/versus/loads.ts'
import { listVariants, type Plan, plays, splitByDeployment, windowSeconds } from '../../src/bench/versus/plan.ts'
import { climb } from '../../src/bench/versus/ramp.ts'
import { tables } from '../../src/bench/versus/report.ts'
import { isResting, nameOf, type Outcome, type Result, type Window } from '../../src/bench/versus/results.ts'
import { COLUMNS, DEPLOYMENTS, type Flush, type SystemName, SYSTEMS } from '../../src/bench/versus/systems.ts'
import { tracedMs } from '../../src/bench/versus/usage.ts'

const WINDOW = { seconds: 1, requests: 100, producedBytes: 1e6, medianMs: 2, p99Ms: 10, cpuMs: 1_000, compilerMs: 0 }
const COLD = { compilerMs: 200 }
const PLAN: Plan = {
  nodes: 3,
  systems: SYSTEMS,
  columns: COLUMNS,
  loads: LOADS,
  seconds: 4,
  rounds: 3,
  deployment: 'plain',
  longSeconds: 20,
  longRounds: 1,
  hasCounts: false,
  sideRounds: 2,
  failovers: 3,
  backlogRecords: 300_000,
  profiles: undefined,
}

function rounds(speeds: readonly number[], window: Partial<Window> = {}): Outcome {
  return { rounds: speeds.map((done) => ({ ...WINDOW, done, ...window })) }
}

function result(system: SystemName, flush: Flush, loads: Result['loads']): Result {
  return { system, flush, nodes: 3, loads, startMs: 1_500, peakMegabytes: 600, failoversMs: [150, 170, 900] }
}

const COUNTS = {
  done: 1_600,
  requests: 100,
  producedBytes: 1e6,
  systemCalls: null,
  contextSwitches: 1_200,
  allocatedBytes: 5e6,
  diskBytes: 6.5e6,
}

const RESULTS: readonly Result[] = [
  result('Kafka', 'page cache', {
    bulk: rounds([40_000]),
    zstd: { rounds: [...rounds([5_000], COLD).rounds, ...rounds([9_990]).rounds] },
    backlog: rounds([7_777], COLD),
    commits: rounds([1_000]),
  }),
  result('Kafka', 'durable', { bulk: rounds([10_000]) }),
  result('before', 'durable', { bulk: rounds([20_000]) }),
  result('Millrace', 'durable', {
    bulk: { ...rounds([60_000, 100_000, 80_000]), counts: COUNTS },
    zstd: rounds([9_990], { cpuMs: 1_500, p99Ms: 40 }),
    backlog: rounds([123_456]),
    commits: { rounds: [], failure: 'node 2 has ended:\n a | b' },
  }),
]

test('the first table shows ratios to Kafka for each comparison, and the earlier version only for the first', () => {
  const text = tables(RESULTS)
  expect(text).toContain('| 3 nodes, plain | Millrace before | defaults: only Millrace syncs | both sync |')
  expect(text).toContain(
    '| 1 KB, default batches | **0.50** / **2.00** / 1.00 | 2.00 / 0.50 / 1.00 | 8.00 / 0.13 / 1.00 |',
  )
})

test("a fixed rate that both systems sustain counts as equal, and only Kafka's warm rounds count", () => {
  expect(tables(RESULTS)).toContain('| zstd, 10,000 records/s | – | = / **1.50** / **4.00** | – |')
})

test('a load without a warm round of Kafka has an empty cell, and its figures appear nowhere', () => {
  expect(tables(RESULTS)).toContain('| Reading a backlog | – |  | – |')
  expect(tables(RESULTS)).not.toContain('7,777')
})

async function ramp(system: SystemName, windows: Partial<Window>[]): Promise<Result> {
  const offer = (done: number): Promise<Window> => Promise.resolve({ ...WINDOW, done, ...windows.shift() })
  const steps = []
  for await (const step of climb(offer, isResting)) steps.push(step)
  return result(system, system === 'Kafka' ? 'page cache' : 'durable', { ramp: { rounds: [], steps } })
}

test('the ramp ends when two windows at one rate exceed the latency limit, and has no result if Kafka was cold', async () => {
  const results = [
    await ramp('Kafka', [COLD, { p99Ms: 20 }, ...Array.from({ length: 4 }, () => ({ ...COLD, p99Ms: 500 }))]),
    await ramp('Millrace', [{}, { p99Ms: 300 }, { p99Ms: 30 }, { p99Ms: 150 }, { p99Ms: 400 }]),
  ]
  expect(tables(results)).toContain(`| 125 records/s | 20.0 | 10.0 |
| 250 records/s |  | 30.0 |
| 500 records/s | – | 150 |
| Highest rate within 100 ms |  | 250 |`)
})

test('only full-speed loads have long windows, and no warm JVM is killed before the last deployment', () => {
  const long = LOADS.filter((load) => windowSeconds(load, PLAN) === 20)
  expect(long.map(({ name }) => name)).toEqual(['bulk', 'large', 'lz4', 'bulk-beside-idle'])
  expect(splitByDeployment(PLAN, DEPLOYMENTS)).toMatchObject([
    { deployment: 'production', failovers: 0, systems: SYSTEMS, loads: { length: 15 } },
    { deployment: 'plain', failovers: 3, systems: SYSTEMS, loads: { length: 14 } },
  ])
})

test('a failure is reported in the row of its load', () => {
  expect(tables(RESULTS)).toContain('| Offset commits | – | **failed** | **failed** |')
  expect(tables(RESULTS)).toContain('| Millrace | failed (node 2 has ended: a b) |')
})

test('the other tables have medians, counts for each request, and a dash for what was not counted', () => {
  const text = tables(RESULTS)
  expect(text).toContain('| Millrace | 80,000 ± 25% | 12.5 | 10,000 | 2.00 | 10.0 | 0% | 3 |')
  expect(text).toContain('| 1 KB, default batches | Millrace | 16.0 | – | 12.0 | 50.0 | 6.50 |')
  expect(text).toContain('| Millrace | 600 | 1.5 | 170 |')
})

test('without Kafka there are no ratios', () => {
  expect(tables(RESULTS.filter(({ system }) => system !== 'Kafka'))).not.toContain('multiples')
})

test('the backlog is read in one column', () => {
  const entrants = listVariants(PLAN)
  const loadsOf = (name: string): string[] =>
    LOADS.filter((load) => entrants.some((entrant) => nameOf(entrant) === name && plays(entrant, load, PLAN))).map(
      (load) => load.name,
    )
  expect(entrants.map(nameOf)).toEqual([
    'Kafka',
    'Kafka, synced',
    'Millrace before',
    'Millrace',
    'Millrace, not synced',
  ])
  expect(loadsOf('Millrace')).toHaveLength(15)
  expect(loadsOf('Kafka, synced')).not.toContain('backlog')
})

test("the time of V8's compilers is the sum of the phases that it reports", () => {
  const trace = `[compiling method 0x1 <JSFunction f (sfi = 0x2)> (target MAGLEV), mode: ConcurrencyMode::kConcurrent]
[completed compiling 0x1 <JSFunction f (sfi = 0x2)> (target MAGLEV) - took 0.250, 1.000, 0.250 ms]
[completed compiling 0x3 <JSFunction (sfi = 0x4)> (target TURBOFAN_JS) OSR - took 0.500, 4.000, 0.000 ms]`
  expect(tracedMs(trace)).toBe(6)
})
