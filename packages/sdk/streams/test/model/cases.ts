import { json, text } from '@millrace/client'
import { type App, count, streams } from '@millrace/streams'
import { Failures, TOO_LARGE } from './failures.ts'
import { type Flow, Flows } from './flows.ts'
import type { Value } from './items.ts'
import { Random } from './random.ts'
import { Relations } from './relations.ts'
import { randomWindow } from './windows.ts'
import { type Arrival, type Deployment, type Disturbance, type Outcome, Timeline } from './timeline.ts'

// Checks that a program's results do not depend on when it runs. A seed generates a program, its input, and
// disturbances such as crashes. Each case is run in the three ways listed in `RUNS`.
//
// With failure injection, some user functions throw and some records are rejected by their topics. Only the failed
// records may then be missing from the results.

export const START = Date.UTC(2026, 0, 1)
const MINUTE = 60_000
export const HOUR = 3_600_000

/**
 * A random program and its reference model. If `kind` is `rows`, all records of the topic `out` are compared with the
 * model. If it is `last`, only the last record per key and window is compared.
 */
export interface Program {
  readonly text: string
  readonly app: App
  readonly kind: 'rows' | 'last'
  readonly model: (input: readonly Arrival[]) => readonly Row[]
}

export interface Row {
  readonly key: string | null
  readonly value: object | null
}

export interface Case {
  readonly program: Program
  readonly failures: Failures
  readonly arrivals: readonly Arrival[]
  readonly disturbances: readonly Disturbance[]
  /** Versions with compatible changes that must not affect the results. */
  readonly deployments?: readonly Deployment[]
  /** In the `once` run, the time between the last record's arrival and the program's start. Default: 1. */
  readonly backlogMs?: number
}

export function caseOf(seed: number, { fails = false, hasCalls = false } = {}): Case {
  const calls = hasCalls ? new Random(seed + 1_000_000) : undefined
  const failures = new Failures(fails ? new Random(-seed) : null)
  const random = new Random(seed)
  const lateMs = random.pick([0, 20_000])
  const program = programOf(
    new Flows(streams('model'), random, { lateMs, failures, calls, steps: random.pick([0, 1, 1, 2, 2, 3, 4]) }),
  )
  const arrivals = arrivalsOf(random, lateMs)
  return { program, failures, arrivals, disturbances: disturbancesOf(random, arrivals.at(-1)?.at ?? START) }
}

/**
 * A case with event times that differ from the timestamps, long grace periods, a backfill, and new versions of the
 * program.
 */
export function timeCase(seed: number): Case {
  const random = new Random(seed + 0.5)
  const [lateMs, steps] = [random.pick([0, 20_000]), random.pick([1, 1, 2, 2, 3])]
  const extraLateMs = (): number => random.pick([0, 0, 5 * MINUTE, 3 * HOUR])
  const version = (number: number): Program => {
    const app = streams('model')
    // Sometimes add an unrelated stream, which renumbers the sub-topologies.
    if (random.chance(0.5)) app.stream('unrelated').to('copies')
    const shape = { lateMs, steps, extraLateMs, variesTime: true, isRevised: random.chance(0.5) }
    const program = programOf(new Flows(app, new Random(seed), shape))
    // In half of the versions, also read several inputs as one stream, which merges their sub-topologies. Upgrades then
    // cover both merging and splitting sub-topologies.
    if (random.chance(0.5))
      app
        .stream(
          ['s0', 's1', 'versions'].filter((topic) => app.describe().includes(`read ${topic}`)).concat('unrelated'),
        )
        .to('copies')
    if (number > 0) app.stream('added').aggregate('added', { n: count() })
    if (number > 1) app.table('added-table')
    return program
  }
  // Give the producer of each topic its own clock skew.
  const skews = new Map(['s0', 's1', 'versions'].map((topic) => [topic, random.pick([0, MINUTE, 20 * HOUR])]))
  const arrivals = arrivalsOf(random, lateMs).map((arrival) => ({
    ...arrival,
    recordTimestamp: arrival.at + (skews.get(arrival.topic) ?? 0),
  }))
  const times = Array.from({ length: random.int(0, 3) }, () => random.pick(arrivals).at + random.int(1, MINUTE))
  return {
    program: version(0),
    failures: new Failures(null),
    arrivals,
    disturbances: disturbancesOf(random, arrivals.at(-1)?.at ?? START),
    deployments: times.sort((a, b) => a - b).map((at, index) => ({ at, topology: version(index + 1).app.topology() })),
    backlogMs: random.pick([1, 5 * HOUR, 30 * 24 * HOUR]),
  }
}

export function programOf(flows: Flows): Program {
  const { app, random, failures } = flows
  const kind = random.pick(['rows', 'onClose', 'onChange', 'table'] as const)
  if (kind === 'table') {
    const relations = new Relations(flows)
    const relation = relations.relation()
    const { text: name, table, model } = failures.areDrawn ? relations.regrouped(relation) : relation
    table.to('out')
    return { text: name, app, kind: 'last', model: (input) => [...model(input).values()] }
  }
  const flow = flows.flow()
  const { text: name, stream } = flow
  if (kind === 'rows' && failures.areDrawn) return { text: name, app, kind, model: refusable(flows, flow) }
  if (kind === 'rows') {
    stream.to('out')
    return { text: name, app, kind, model: flow.model }
  }
  const { aggregates, model } = flows.counted(flow)
  const window = randomWindow(random, flows.late())
  stream.window(window.options).aggregate(flows.name(), aggregates, { emit: kind }).to('out')
  return {
    text: `${name}.window(${window.text}, ${kind})`,
    app,
    kind: kind === 'onClose' ? 'rows' : 'last',
    model: (input) =>
      window.frames(model(input)).map((frame) => ({ key: frame.key, value: { ...frame, at: undefined } })),
  }
}

/**
 * Writes results that the topic may reject: too large, without a key, or with a timestamp far from the clock. Returns a
 * model of the accepted results.
 */
function refusable({ app, failures }: Flows, { stream, model }: Flow): Program['model'] {
  const [large, keyless, ahead, old] = [failures.flaw(), failures.flaw(), failures.flaw(), failures.flaw()]
  const { maxBytes, isCompacted, beforeMs, afterMs } = failures.out
  const padded = (value: Value): Value => (large.hits(value) ? { ...value, u: TOO_LARGE } : value)
  const keyOf = (value: Value, key: string): string | null => (keyless.hits(value) ? null : key)
  stream
    .map(padded)
    .keyBy((value, { key }) => keyOf(value, key) as string)
    .to('out')
  const offsetMs = (value: Value): number => (ahead.hits(value) ? 9999 : old.hits(value) ? -9999 : 0) * HOUR
  app
    .stream('s0', { value: json<Value>(), at: (value) => START + offsetMs(value) })
    .repartition('far')
    .to('out')
  return (input) => [
    ...model(input)
      .map(({ key, value }) => ({ key: keyOf(value, key), value: padded(value) }))
      .filter(({ key, value }) => value.u.length < maxBytes && (key !== null || !isCompacted)),
    ...input
      .map(({ topic, key, value }) => ({ topic, key, value: value as Value }))
      .filter(({ topic, value }) => topic === 's0' && offsetMs(value) <= afterMs && -offsetMs(value) <= beforeMs),
  ]
}

export function arrivalsOf(random: Random, lateMs: number): Arrival[] {
  const value = (): Value => ({ u: `u${random.int(0, 2)}`, x: random.int(0, 9) })
  // The table `t2` is filled before the streams start.
  const arrivals = ['a', 'b', 'u0', 'u1'].map((key, at): Arrival => {
    const now = START + at
    return { at: now, topic: 't2', key, value: value(), timestamp: now }
  })
  let now = START + MINUTE
  for (let left = random.int(5, 60); left > 0; left--) {
    const pause = random.next()
    now += pause < 0.8 ? random.int(1, 20_000) : pause < 0.93 ? random.int(1, 10 * MINUTE) : random.int(1, 5 * HOUR)
    const topic = random.pick(['s0', 's1', 't0', 't1', 'versions'])
    const isTable = topic.startsWith('t')
    arrivals.push({
      at: now,
      topic,
      key: random.pick(isTable ? ['a', 'b', 'u0', 'u1', 'u2'] : ['a', 'b', 'c', 'u0']),
      value: isTable && random.chance(0.2) ? null : value(),
      timestamp: now - (topic.startsWith('s') && random.chance(0.3) ? random.int(0, lateMs) : 0),
    })
  }
  return arrivals
}

function disturbancesOf(random: Random, end: number): Disturbance[] {
  return Array.from({ length: random.int(0, 4) }, (): Disturbance => {
    const from = random.int(START, end)
    const kind = random.pick(['stop', 'crash', 'slow'] as const)
    const worker = random.pick([0, 1, 'all'] as const)
    // If only one worker goes down, keep the outage short, because in reality the other worker would soon take over.
    const longest = kind !== 'slow' && worker !== 'all' ? 5000 : random.pick([5000, 10 * MINUTE, 4 * HOUR])
    return { kind, worker, from, to: from + random.int(1, longest) }
  })
}

/**
 * The ways to run a case:
 * - `once`: all input exists before the program starts.
 * - `live`: the program runs while the input arrives.
 * - `disturbed`: like `live`, with stops, crashes, slow functions and new versions.
 */
const RUNS = ['once', 'live', 'disturbed'] as const

/** Runs a case in all three ways, and returns the problems found. */
export async function faultsOf(testCase: Case, seed: number): Promise<string[]> {
  const { program, failures, arrivals, disturbances, deployments = [], backlogMs = 1 } = testCase
  const expected = rowsAsText(program.model(arrivals), program.kind)
  const end = arrivals.at(-1)?.at ?? START
  const faults: string[] = []
  for (const how of RUNS) {
    const outcome = await new Timeline({
      topology: program.app.topology(),
      arrivals,
      disturbances: how === 'disturbed' ? disturbances : [],
      deployments: how === 'disturbed' ? deployments : [],
      from: how === 'once' ? end + backlogMs : START,
      to: end + (how === 'once' ? backlogMs : 0) + 48 * HOUR,
      idleMs: program.app.idleMs,
      random: new Random(seed + 1),
      ...(failures.areDrawn && { limits: (topic: string) => failures.limits(topic) }),
    }).play()
    const found = rowsAsText(resultsOf(outcome), program.kind)
    faults.push(
      ...differences(expected, found).map((line) => `${how}: ${line}`),
      ...outcome.failed.filter((message) => !failures.explains(message)).map((message) => `${how}: ${message}`),
    )
  }
  return faults
}

export function resultsOf({ out }: Pick<Outcome, 'out'>): Row[] {
  return out.map(({ key, value }) => ({
    key: key === null ? null : text.decode(key),
    value: value === null ? null : json<object>().decode(value),
  }))
}

export function rowsAsText(rows: readonly Row[], kind: Program['kind']): string[] {
  if (kind === 'rows') return rows.map(asText).sort()
  const last = new Map<string, string>()
  for (const { key, value } of rows) {
    const { start, end, replaces = [], ...rest } = (value ?? {}) as Partial<Bounds> & { replaces?: readonly Bounds[] }
    for (const old of replaces) last.delete(idOf(key, old))
    if (value === null) last.delete(idOf(key, {}))
    else last.set(idOf(key, { start, end }), asText({ key, value: { start, end, ...rest } }))
  }
  return [...last.values()].sort()
}

interface Bounds {
  readonly start: number | undefined
  readonly end: number | undefined
}

function idOf(key: string | null, { start, end }: Partial<Bounds>): string {
  return `${key} ${start} ${end}`
}

function asText({ key, value }: Row): string {
  const fields = Object.entries(value ?? {}).filter(([, field]) => field !== undefined)
  return `${key}: ${JSON.stringify(Object.fromEntries(fields.sort(([a], [b]) => (a < b ? -1 : 1))))}`
}

export function differences(expected: readonly string[], found: readonly string[]): string[] {
  return [
    ...without(expected, found).map((row) => `missing ${row}`),
    ...without(found, expected).map((row) => `extra ${row}`),
  ]
}

/** Returns `list` minus `others`, counting duplicates. */
export function without(list: readonly string[], others: readonly string[]): string[] {
  const left = [...others]
  return list.filter((item) => {
    const at = left.indexOf(item)
    if (at >= 0) left.splice(at, 1)
    return at < 0
  })
}

/** Shrinks a failing case by removing disturbances and records for as long as it still fails. */
export async function shrunk(testCase: Case, seed: number): Promise<Case> {
  let best = testCase
  for (const part of ['disturbances', 'arrivals'] as const)
    for (let size = Math.ceil(best[part].length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2))
      for (let at = 0; at < best[part].length;) {
        const next = { ...best, [part]: best[part].toSpliced(at, size) }
        if (next.arrivals.length > 0 && (await faultsOf(next, seed)).length > 0) best = next
        else at += size
      }
  return best
}
