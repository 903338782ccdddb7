// Programs whose results depend on the order of records, timers and expiry. Each is run in three ways: live, with
// outages, and as a backfill. Every run must match a reference implementation.
import { json } from '@millrace/client'
import { collect, type Stream, streams, type Table } from '@millrace/streams'
import type { Topology } from '../../src/graph/topology.ts'
import { differences, HOUR, START } from './cases.ts'
import { Random } from './random.ts'
import { type Arrival, type Disturbance, eventTime, Timeline } from './timeline.ts'

const MINUTE = 60_000

/** A stream in which each record's value is its index. */
type Ids = Stream<string, number>
type Sides = Readonly<Record<'left' | 'right', readonly Arrival[]>>

interface Program {
  /** The range of each topic's record delays, in minutes. Default: no delay. */
  readonly delays?: Readonly<Record<keyof Sides, readonly [number, number]>>
  /**
   * How long after the end of the input the backfill starts. Random by default. An input that ended more than a day ago
   * counts as lagging.
   */
  readonly backfillHours?: number
  readonly build: (read: (...topics: string[]) => Ids, version: number) => { to(topic: string): unknown }
  readonly expected: (sides: Sides) => string[]
}

const pair = (left: unknown, right: unknown): string => JSON.stringify([left, right])

/** Pairs each left record with the right record that was valid at its time. */
function validPairs({ left, right }: Sides, ttl = Infinity): string[] {
  const versions = right.toSorted((a, b) => a.timestamp - b.timestamp)
  return left.map(({ key, value, timestamp }) => {
    const found = versions.findLast((version) => version.key === key && version.timestamp <= timestamp)
    return pair(value, found !== undefined && timestamp <= found.timestamp + ttl ? found.value : null)
  })
}

function expiringTable(random: Random, ttl: number): (ids: Ids) => Table<string, number> {
  const latest = random.pick<(ids: Ids) => Table<string, number>>([
    (ids) => ids.toTable('latest', { ttl }),
    (ids) => ids.aggregate('latest', { all: collect<number>() }, { ttl }).map(({ all }) => Math.max(...all)),
  ])
  const longer = random.pick([{}, { ttl: 3 * ttl }])
  const kind = random.pick(['inner', 'left', 'outer'] as const)
  return random.pick<(ids: Ids) => Table<string, number>>([
    latest,
    (ids) => latest(ids).join('both', ids.toTable('lasting', longer), {}, (id) => id),
    (ids) =>
      ids
        .toTable('lasting', longer)
        .join('both', latest(ids), { kind }, (_, id) => id ?? -1)
        .filter((id) => id >= 0),
  ])
}

function maybeRepartitioned(random: Random): (ids: Ids, side?: keyof Sides) => Ids {
  const choice = random.next()
  const sides = { left: choice < 0.3, right: choice < 0.05 || choice > 0.7 }
  return (ids, side = 'left') => (sides[side] ? ids.repartition(`keyed-${side}`) : ids)
}

const PROGRAMS = {
  'join with a TTL': (random, ttl) => {
    const table = expiringTable(random, ttl)
    return {
      build: (read) => read('left').join('joined', table(read('right')), { kind: 'left' }, pair),
      expected: (sides) => validPairs(sides, ttl),
    }
  },
  'asOf with a TTL': (random, ttl) => {
    const [table, keyed] = [expiringTable(random, ttl), maybeRepartitioned(random)]
    return {
      build: (read) =>
        keyed(read('left')).asOf('joined', table(keyed(read('right'), 'right')), { kind: 'left', keep: '1d' }, pair),
      expected: (sides) => validPairs(sides, ttl),
    }
  },
  'join of tables with a TTL': (random, ttl) => {
    const table = expiringTable(random, ttl)
    return {
      backfillHours: 1,
      build: (read) =>
        read('left')
          .toTable('lefts')
          .map((id, { timestamp }) => ({ id, timestamp }))
          .join('joined', table(read('right')), { kind: 'left' }, (left, right) => ({ ...left, right }))
          .changes()
          .flatMap((joined, { timestamp }) => (joined?.timestamp === timestamp ? [pair(joined.id, joined.right)] : [])),
      expected: (sides) => validPairs(sides, ttl),
    }
  },
  'asOf with versions out of order': () => ({
    delays: { left: [8, 10], right: [0, 8] },
    build: (read) => read('left').asOf('joined', read('right'), { kind: 'left', keep: '1d' }, pair),
    expected: validPairs,
  }),
  'asOf after a window': (random) => {
    const sizeMs = random.pick([1, 10, 60]) * MINUTE
    const atWindowEnd = (arrival: Arrival): Arrival => ({
      ...arrival,
      timestamp: arrival.at - (arrival.at % sizeMs) + sizeMs - 1,
    })
    return {
      build: (read) =>
        read('left')
          .window({ tumbling: sizeMs })
          .aggregate('windows', { all: collect<number>() }, { emit: 'onClose' })
          .flatMap(({ all }) => all)
          .asOf('joined', read('right'), { kind: 'left', keep: '1d' }, pair),
      expected: ({ left, right }) => validPairs({ left: left.map(atWindowEnd), right }),
    }
  },
  'asOf after calls': (random) => {
    const options = { concurrency: random.int(1, 4) }
    const called = (ids: Ids): Ids => ids.mapAsync(async (id) => id, options)
    return {
      build: (read) => read('left').asOf('joined', called(read('right')), { kind: 'left', keep: '2m' }, pair),
      expected: validPairs,
    }
  },
  'lookup of a window that closes at the same time': (random) => {
    const sizeMs = random.pick([10, 60]) * MINUTE
    const windows = (ids: Ids, name: string) =>
      ids.window({ tumbling: sizeMs }).aggregate(name, { all: collect<number>() }, { emit: 'onClose' })
    const isOdd = (id: number): boolean => id % 2 === 1
    return {
      build: (read) => {
        const ids = read('left')
        const totals = windows(ids, 'totals').toTable('last')
        return windows(ids.filter(isOdd), 'parts')
          .join('joined', totals, { kind: 'left' }, ({ all }, total) => all.map((id) => pair(id, total?.start)))
          .flatMap((pairs) => pairs)
      },
      expected: ({ left }) =>
        left.flatMap(({ value, at }) => (isOdd(Number(value)) ? pair(value, at - (at % sizeMs)) : [])),
    }
  },
  'deduplication with timers': (random, ttl) => {
    const [waitMs, keyed] = [random.int(0, 30) * MINUTE + 15_000, maybeRepartitioned(random)]
    return {
      build: (read) =>
        keyed(read('left', 'right')).process('first', {
          state: { seen: { format: json<number>(), ttl } },
          onRecord(id, { state, timers, timestamp }) {
            if (state.seen.get() !== undefined) return
            state.seen.set(id)
            timers.set(`${id}`, timestamp + waitMs)
          },
          onTimer: (id, { state }) => [pair(Number(id), state.seen.get())],
        }),
      expected: ({ left, right }) => {
        const firsts: Arrival[] = []
        for (const arrival of [...left, ...right].sort((a, b) => a.at - b.at))
          if (!firsts.some(({ key, at }) => key === arrival.key && arrival.at <= at + ttl)) firsts.push(arrival)
        return validPairs(
          { left: firsts.map((arrival) => ({ ...arrival, timestamp: arrival.at + waitMs })), right: firsts },
          ttl,
        )
      },
    }
  },
  'merges that a new version renumbers': () => ({
    build: (read, version) => {
      const [all, final] = [collect<number>(), { emit: 'onClose' } as const]
      const first = version % 2 === 0 ? read('left', 'retired') : read('left')
      const minutes = first.window({ tumbling: '1m', late: '30m' }).aggregate('minutes', { all }, final)
      const merged = read('right').merge(minutes.flatMap((result) => result.all))
      const totals = merged.window({ tumbling: '10m' }).aggregate('totals', { all }, final)
      return totals.flatMap((result) => result.all.map(String))
    },
    expected: ({ left, right }) => [...left, ...right].map(({ value }) => JSON.stringify(value)),
  }),
} satisfies Record<string, (random: Random, ttl: number) => Program>

type ProgramName = keyof typeof PROGRAMS

function randomArrivals(random: Random, { delays }: Program): Arrival[] {
  let at = START + HOUR
  return Array.from({ length: random.int(10, 40) }, (_, value) => {
    at += random.int(1, random.pick([1, 3, 20])) * MINUTE
    const topic = random.pick(['left', 'right'] as const)
    const timestamp = delays === undefined ? at : at - random.int(...delays[topic]) * MINUTE
    return { at, topic, key: random.pick(['a', 'b', 'u0']), value, timestamp, recordTimestamp: at }
  })
}

function topology({ build }: Program, version: number): Topology {
  const app = streams('backlogs')
  build((...topics) => app.stream(topics, { value: json<number>(), at: eventTime }) as Ids, version).to('out')
  return app.topology()
}

/**
 * Runs the program for a seed, and returns the differences from the reference results. Pass `pinned` to select the
 * program by name, so that a regression seed keeps testing the same program when more programs are added.
 */
export async function backlogFaults(seed: number, pinned?: ProgramName): Promise<string[]> {
  const random = new Random(seed + 0.75)
  const drawn = random.pick(Object.keys(PROGRAMS) as ProgramName[])
  const name = pinned ?? drawn
  // Add 30 seconds to the program's duration parameter. Records arrive at whole minutes, so no record then coincides
  // with an expiry.
  const program: Program = PROGRAMS[name](random, random.int(1, 20) * MINUTE + 30_000)
  const arrivals = randomArrivals(random, program)
  const end = (arrivals.at(-1) as Arrival).at
  const someTimes = (): number[] => arrivals.filter(() => random.chance(0.1)).map(({ at }) => at - 500)
  const outage = (from: number, to: number): Disturbance => ({ kind: 'crash', worker: 'all', from, to })
  const slow: Disturbance[] = random.chance(0.5) ? [{ kind: 'slow', worker: 'all', from: START, to: Infinity }] : []
  const runs = {
    live: [],
    outages: [...slow, ...someTimes().map((from) => outage(from, from + random.int(1, HOUR)))],
    backfill: [...slow, outage(START, end + (program.backfillHours ?? random.pick([1, 30])) * HOUR)],
  }
  const deployments = someTimes().map((at, index) => ({ at, topology: topology(program, index + 1) }))
  const { left = [], right = [] } = Object.groupBy(arrivals, ({ topic }) => topic)
  const expected = program.expected({ left, right })
  const faults: string[] = []
  for (const [how, disturbances] of Object.entries(runs)) {
    const times = { from: START, to: end + 36 * HOUR, idleMs: 10_000 }
    const timeline = new Timeline({
      topology: topology(program, 0),
      deployments,
      arrivals,
      disturbances,
      random,
      ...times,
    })
    const { out, failed } = await timeline.play()
    const results = out.map(({ value }) => json<string>().decode(value as Uint8Array))
    faults.push(...[...failed, ...differences(expected, results)].map((fault) => `${name}, ${how}: ${fault}`))
  }
  return faults
}
