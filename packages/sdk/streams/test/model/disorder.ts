// Tests late and far-future records, and upgrades that change a step's settings. There is no exact expected result,
// because timing decides whether a late record is counted. Instead, the results are checked against the properties in
// docs/internals/streams-time.md.
import { json } from '@millrace/client'
import { collect, type Stream, streams, testDriver, type WindowOptions } from '@millrace/streams'
import { HOUR, START, without } from './cases.ts'
import { PARTITIONS } from './memory-topics.ts'
import { Random } from './random.ts'
import { randomWindow } from './windows.ts'
import { type Arrival, type Deployment, type Disturbance, eventTime, Timeline } from './timeline.ts'

const MINUTE = 60_000
const DAY = 24 * HOUR
const TTLS = [20 * MINUTE, 6 * HOUR] as const

/** What a deployment can change. */
interface Version {
  readonly at: number
  readonly topics: readonly string[]
  readonly late: number
  readonly emit: 'onClose' | 'onChange'
  readonly ttl: number | null
  readonly inputPartitions: number
}

interface Scenario {
  readonly window: WindowOptions
  readonly isRekeyed: boolean
  readonly versions: readonly [Version, ...Version[]]
  /** The input records. Each record's value is its index. */
  readonly arrivals: readonly Arrival[]
  readonly restarts: readonly Disturbance[]
  /**
   * The indexes of the on-time records, which must never be dropped. A record is on time if it arrives exactly at its
   * event time, no earlier arrival has moved the watermark past it, and all application versions read its topic.
   */
  readonly punctual: readonly number[]
}

/** A result of the window or of the aggregate with a TTL. `ids` is empty for a deletion. */
interface Result {
  readonly step: 'onClose' | 'onChange' | 'ttl'
  readonly key: string
  readonly start: number
  readonly end: number
  readonly ids: readonly number[]
  readonly writtenAt: number
}

/**
 * Generates random records. Most gaps and delays are about one window long, so that records fall on both sides of
 * window boundaries.
 */
function randomArrivals(random: Random, sizeMs: number): Arrival[] {
  const disorder = random.pick([0, 0.15, 0.4])
  const offsets = [
    -sizeMs,
    -sizeMs,
    -3 * sizeMs,
    -3 * sizeMs,
    -4 * HOUR,
    -40 * HOUR,
    ...(random.chance(0.3) ? [HOUR] : []),
  ]
  let at = START + MINUTE
  return Array.from({ length: random.int(10, 50) }, (_, value): Arrival => {
    at += random.int(1000, random.chance(0.95) ? random.pick([15_000, sizeMs / 2]) : random.pick([2 * HOUR, 40 * HOUR]))
    const offset = random.chance(0.2)
      ? random.pick([365, -365]) * DAY
      : Math.round(random.next() * random.pick(offsets))
    const timestamp = random.chance(disorder) ? at + offset : at
    const [topic, key] = [random.pick(['in', 'in', 'in', 'more']), random.pick(['a', 'b', 'c', 'u0'])]
    return { at, topic, key, value, timestamp, recordTimestamp: at }
  })
}

function nextVersion(random: Random, before: Version, { isRekeyed }: Pick<Scenario, 'isRekeyed'>): Version {
  const changes: Partial<Version>[] = [
    { late: random.pick([0, 0, MINUTE, HOUR, 5 * HOUR]) },
    { emit: before.emit === 'onClose' && random.chance(0.5) ? 'onChange' : 'onClose' },
    { ttl: random.pick(TTLS) },
    { topics: random.pick([['in'], ['in', 'more'], ['more', 'in'], ...(isRekeyed ? [['more']] : [])]) },
    isRekeyed ? { inputPartitions: before.inputPartitions + 1 } : {},
  ]
  return changes
    .filter((change) => random.chance('late' in change ? 0.6 : 0.25))
    .reduce<Version>((all, change) => ({ ...all, ...change }), before)
}

export function disorderScenario(seed: number): Scenario {
  const random = new Random(seed + 0.25)
  const { options: window, sizeMs } = randomWindow(random, 0)
  const arrivals = randomArrivals(random, sizeMs)
  const isRekeyed = random.chance(0.5)
  const plain: Version = { at: START, topics: ['in'], late: 0, emit: 'onClose', ttl: null, inputPartitions: PARTITIONS }
  const versions: [Version, ...Version[]] = [nextVersion(random, plain, { isRekeyed: false })]
  for (const { at } of arrivals.filter(() => random.chance(0.07)))
    versions.push({ ...nextVersion(random, versions.at(-1) ?? plain, { isRekeyed }), at: at - 500 })
  const restarts = arrivals
    .filter(() => random.chance(0.12))
    .map(({ at }): Disturbance => {
      const to = at + random.int(1, random.pick([1000, MINUTE, HOUR]))
      return { kind: random.pick(['stop', 'crash'] as const), worker: 'all', from: at - 100, to }
    })
  const punctual = arrivals.flatMap(({ at, timestamp, topic }, id) => {
    const isOvertaken = highestTime(arrivals, at) > at
    return timestamp === at && !isOvertaken && versions.every(({ topics }) => topics.includes(topic)) ? [id] : []
  })
  return { window, isRekeyed, versions, arrivals, restarts, punctual }
}

/** Returns an upper bound for every watermark and clock at the time `now`. */
function highestTime(arrivals: readonly Arrival[], now: number): number {
  const plausible = arrivals.filter(({ at, timestamp }) => at <= now && timestamp <= at + DAY)
  return Math.max(now, ...plausible.map(({ timestamp }) => timestamp))
}

function deployment({ window, isRekeyed }: Scenario, version: Version): Deployment {
  const { topics, late, emit, ttl } = version
  const app = streams('disorder')
  const source = app.stream(topics, { value: json<number>(), at: eventTime }) as Stream<string, number>
  const input = isRekeyed ? source.repartition('keyed') : source
  const ids = collect<number>()
  const windows = input.window({ ...window, late }).aggregate('windows', { ids }, { emit })
  windows.map((result) => ({ ...result, step: emit })).to('out')
  const totals = input.aggregate('totals', { ids }, ttl === null ? {} : { ttl }).changes()
  totals.map((result, { key }) => ({ step: 'ttl', key, ids: result?.ids ?? [] })).to('out')
  return { ...version, topology: app.topology() }
}

export async function run(scenario: Scenario, disturbances: readonly Disturbance[]): Promise<Result[]> {
  const { arrivals, versions } = scenario
  const { out, failed } = await new Timeline({
    topology: deployment(scenario, versions[0]).topology,
    deployments: versions.slice(1).map((version) => deployment(scenario, version)),
    arrivals,
    disturbances,
    from: START,
    to: (arrivals.at(-1)?.at ?? START) + 4 * DAY,
    idleMs: 10_000,
    random: new Random(arrivals.length),
  }).play()
  if (failed.length > 0) throw new Error(failed.join('\n'))
  const results = out.map(({ value, writtenAt }) => ({ ...json<Result>().decode(value as Uint8Array), writtenAt }))
  return results.sort((a, b) => a.writtenAt - b.writtenAt)
}

function windowName({ key, start, end }: Result): string {
  return `${key} ${start - START}..${end - START}`
}

function* windowFaults({ arrivals, punctual, window }: Scenario, results: readonly Result[]): Generator<string> {
  const closed = new Set<string>()
  const endsAfter = 'sliding' in window || 'session' in window ? 1 : 0
  for (const result of results) {
    const name = windowName(result)
    if (closed.has(name)) yield `a result follows the final one: ${name}`
    if (result.step !== 'onClose') continue
    closed.add(name)
    if (highestTime(arrivals, result.writtenAt) < result.end) yield `a window closes before its end: ${name}`
    // Skip this check for session windows. A late record can extend an open session until it overlaps a closed session,
    // so a record within a session's bounds may belong to another session.
    if ('session' in window) continue
    for (const id of punctual) {
      const { key, timestamp } = arrivals[id] as Arrival
      const isInside = key === result.key && timestamp >= result.start && timestamp < result.end + endsAfter
      if (isInside && !result.ids.includes(id)) yield `a final result lacks a punctual record: ${id} in ${name}`
    }
  }
}

/**
 * Reports on-time records that are missing from the results. Scenarios that switch from `onClose` to `onChange` are
 * skipped, because a window that is open during the switch emits nothing unless it gets another record.
 */
function* droppedRecords({ versions, punctual }: Scenario, results: readonly Result[]): Generator<string> {
  if (versions.some(({ emit }, at) => emit === 'onChange' && versions[at - 1]?.emit === 'onClose')) return
  for (const id of punctual)
    if (!results.some(({ ids }) => ids.includes(id))) yield `a punctual record is in no window: ${id}`
}

function* expiryFaults({ arrivals, punctual, versions }: Scenario, results: readonly Result[]): Generator<string> {
  const last = new Map<string, Result>()
  for (const result of results) {
    const updates = (last.get(result.key)?.ids ?? []).filter((id) => punctual.includes(id))
    const updatedAt = Math.max(...updates.map((id) => (arrivals[id] as Arrival).at))
    const ttl = versions.findLast(({ at }) => at <= result.writtenAt)?.ttl ?? Infinity
    if (result.ids.length === 0 && highestTime(arrivals, result.writtenAt) < updatedAt + ttl)
      yield `a key expires early: ${result.key} at ${result.writtenAt - START}`
    last.set(result.key, result)
  }
  const addedAt = versions.find(({ ttl }) => ttl !== null)?.at ?? Infinity
  for (const { key, ids, writtenAt } of last.values())
    if (writtenAt > addedAt && punctual.includes(ids.at(-1) ?? -1)) yield `a key never expires: ${key}`
}

/**
 * Reduces the final results to their on-time records, so that different runs can be compared. For sliding and session
 * windows, it returns nothing if any record is late, because a late record can change the window bounds.
 */
function comparable({ window, versions, arrivals, punctual }: Scenario, results: readonly Result[]): string[] {
  const isRead = ({ topic }: Arrival): boolean => versions.some(({ topics }) => topics.includes(topic))
  const hasFixedBounds =
    'tumbling' in window || 'hopping' in window || punctual.length === arrivals.filter(isRead).length
  if (!hasFixedBounds || versions.some(({ emit }) => emit === 'onChange')) return []
  return results.flatMap((result) => {
    const ids = punctual.filter((id) => result.ids.includes(id))
    return result.step === 'onClose' && ids.length > 0 ? [`${windowName(result)} ${ids.join()}`] : []
  })
}

/**
 * Checks that old records do not expire the state of `process` or `toTable`, and that a join never reports a matched
 * record as unmatched.
 */
function* oldRecordFaults({ arrivals, punctual }: Scenario): Generator<string> {
  const app = streams('old')
  const read = (topic: string) => app.stream(topic, { value: json<number>(), at: eventTime })
  const [ttl] = TTLS
  const input = read('in')
  const fresh = input.process('fresh', {
    state: { last: { format: json<number>(), ttl } },
    *onRecord(id, { state }) {
      if (state.last.get() === undefined) yield id
      state.last.set(id)
    },
  })
  fresh.to('process')
  const table = input.toTable('latest', { ttl })
  read('copies')
    .join('found', table, { kind: 'left' }, (id, last) => (last === null ? id : -1))
    .to('toTable')
  const options = { within: MINUTE, kind: 'left' } as const
  input.join('paired', read('matches'), options, (id, match) => (match === null ? id : -1)).to('unmatched')
  const driver = testDriver(app, { now: START })
  const all = arrivals.filter(({ at, timestamp }) => timestamp <= at)
  for (const { at, key, value, timestamp } of all) {
    driver.advance(at - driver.now)
    const headers = [{ key: 'at', value: Buffer.from(`${timestamp}`) }]
    for (const topic of ['copies', 'matches', 'in']) driver.topic(topic).send({ key, value, headers })
  }
  for (const step of ['process', 'toTable'])
    for (const id of driver.topic<number>(step).readValues()) {
      const { key, at = 0 } = arrivals[id ?? -1] ?? {}
      const isRecent = (other: Arrival): boolean => other.key === key && other.at < at && other.timestamp + ttl > at
      if (punctual.includes(id ?? -1) && all.some(isRecent)) yield `the state of ${step} expires early: ${id}`
    }
  for (const id of driver.topic('unmatched').readValues())
    if (id !== -1) yield `a record lacks its match: ${String(id)}`
}

/** Runs the scenario for a seed, and returns the property violations that it finds. */
export async function disorderFaults(seed: number): Promise<string[]> {
  const scenario = disorderScenario(seed)
  const runs = { steady: await run(scenario, []), restarted: await run(scenario, scenario.restarts) }
  const [steady, restarted] = [comparable(scenario, runs.steady), comparable(scenario, runs.restarted)]
  return [
    ...oldRecordFaults(scenario),
    ...Object.entries(runs).flatMap(([how, results]) => {
      const { windows = [], ttl = [] } = Object.groupBy(results, ({ step }) => (step === 'ttl' ? step : 'windows'))
      const faults = [
        ...windowFaults(scenario, windows),
        ...droppedRecords(scenario, windows),
        ...expiryFaults(scenario, ttl),
      ]
      return faults.map((fault) => `${how}: ${fault}`)
    }),
    ...[...without(steady, restarted), ...without(restarted, steady)].map(
      (result) => `restarted: a result differs: ${result}`,
    ),
  ]
}
