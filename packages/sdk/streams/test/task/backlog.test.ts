import { type ConsumedRecord, json } from '@millrace/client'
import { type App, count, streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import { PROCESS } from '../../src/run/process-world.ts'
import type { SubTopology } from '../../src/graph/topology.ts'
import { MarkerWriter } from '../../src/run/commit/markers.ts'
import { type Marker, markerHeaders } from '../../src/task/event-time.ts'
import type { StoreChange } from '../../src/task/store.ts'
import type { TaskOptions } from '../../src/task/task-options.ts'
import { scanInMemory } from '../../src/task/key-scan.ts'
import { latin1 } from '../../src/task/keys.ts'
import { Task } from '../../src/task/task.ts'
import { NO_LIMITS } from '../../src/task/topic-limits.ts'
import { START } from '../steps/events.ts'

const MINUTE = 60_000
const NOW = START + 100 * MINUTE

/** Starts a task for the sub-topology that writes to the topic `out`, and collects the values written to that topic. */
function start(
  app: App,
  options: Partial<TaskOptions> = {},
  state: readonly StoreChange[] = [],
): { task: Task; out: unknown[] } {
  const out: unknown[] = []
  const stored = state.flatMap(({ value, ...entry }) => (value === null ? [] : { ...entry, value }))
  const task = new Task({
    application: 'app',
    subTopology: app.topology().parts.find(({ sinks }) => sinks.some(({ topic }) => topic === 'out')) as SubTopology,
    partition: 0,
    host: {
      read: (store, key) => stored.find((entry) => entry.store === store && Buffer.compare(entry.key, key) === 0),
      keys: (store, range) =>
        scanInMemory(
          stored.filter((entry) => entry.store === store).map(({ key }) => latin1(key)),
          range,
        ),
      global: () => expect.unreachable(),
      send: ({ value }) => void out.push(JSON.parse(Buffer.from(value ?? []).toString())),
      failed: (error) => expect.unreachable(error.message),
    },
    now: NOW,
    idleMs: 10_000,
    cacheBytes: 1 << 20,
    writers: {},
    ...options,
  })
  return { task, out }
}

/**
 * Builds a record whose value is the event time `at`, and whose timestamp is `written`. Both are in minutes after
 * `START`.
 */
function record(topic: string, at: number, { written = at, key = 'a' } = {}): ConsumedRecord {
  const content = { key: Buffer.from(key), value: Buffer.from(String(at)), headers: [] }
  return { topic, partition: 0, offset: 0, timestamp: START + written * MINUTE, ...content }
}

const TIMED = { value: json<number>(), at: (minutes: number) => START + minutes * MINUTE }

it.each([
  ['has the time of the record', { at: 7, written: 7 }, 'prices'],
  ['has the time of the record and was backfilled', { at: 7, written: 50 }, 'prices'],
  ['is newer but was written earlier, so older ones may follow', { at: 10, written: 10 }, 'prices'],
  ['was announced hours ahead', { at: 600, written: 1 }, 'prices'],
  ['is newer and was written later', { at: 10, written: 41 }, 'orders'],
  ['is newer by more than keep', { at: 30, written: 30 }, 'orders'],
])('orders the inputs of asOf if the next version %s', (_, { at, written }, first) => {
  const app = streams('app')
  const orders = app.stream('orders', TIMED)
  orders.asOf('priced', app.stream('prices', TIMED), { keep: '10m' }, (_order, price) => price).to('out')
  const heads = [record('orders', 7, { written: 40 }), record('prices', at, { written })]
  const { task } = start(app)
  expect([task.first(heads)?.topic, task.first(heads.toReversed())?.topic]).toEqual([first, first])
})

it('a record with a fast clock does not let later rows of a table overtake its topic', () => {
  const app = streams('app')
  const prices = app.table('prices', { value: json<number>() })
  app
    .stream('orders', TIMED)
    .join('priced', prices, {}, (_, price) => price)
    .to('out')
  const heads = [record('orders', 600, { written: 5 }), record('prices', 10)]
  expect(start(app).task.first(heads)?.topic).toBe('orders')
})

it.each([[[5, 20]], [[20]]])('a timer finds no expired state if the watermark advances to %j', (times) => {
  const app = streams('app')
  app
    .stream('in', TIMED)
    .process('remind', {
      state: { brief: { format: json<number>(), ttl: '1m' }, lasting: { format: json<number>(), ttl: '15m' } },
      onRecord(value, { key, state, timers, timestamp }) {
        state.brief.set(value)
        state.lasting.set(value)
        if (key === 'a') timers.set('remind', timestamp + 10 * MINUTE)
      },
      onTimer: (_, { state }) => [{ brief: state.brief.get(), lasting: state.lasting.get() }],
    })
    .to('out')
  const { task, out } = start(app)
  task.process(record('in', 0))
  for (const time of times) task.process(record('in', time, { key: 'b' }))
  expect(out).toEqual([{ lasting: 0 }])
})

it('a marker from a worker with a wrong clock closes no window', () => {
  const app = streams('app')
  const all = app.stream('in', TIMED).keyBy(() => 'a')
  all.window({ tumbling: '10m' }).aggregate('counts', { n: count() }, { emit: 'onClose' }).to('out')
  const topic = 'app-counts-repartition'
  const { task, out } = start(app, { writers: { [topic]: ['0_0'] } })
  for (const time of [2 * NOW, NOW]) {
    task.process(record(topic, 1))
    task.process({ ...record(topic, 1), value: null, headers: markerHeaders({ from: '0_0', time, isIdle: false }) })
  }
  expect(out).toMatchObject([{ n: 2 }])
})

it('a merge does not inherit the watermark of the one that had its number in the previous version', () => {
  const version = (topics: string | string[]): App => {
    const app = streams('app')
    const minutes = app.stream(topics, TIMED).window({ tumbling: '1m', late: '30m' })
    const counts = minutes.aggregate('minutes', { n: count() }, { emit: 'onClose' }).map(({ n }) => n)
    const all = app.stream('corrections', TIMED).merge(counts)
    all.window({ tumbling: '10m' }).aggregate('totals', { n: count() }, { emit: 'onClose' }).to('out')
    return app
  }
  const before = start(version(['in', 'retired'])).task
  before.process(record('in', 50))
  const { task, out } = start(version('in'), { times: before.commit().times })
  for (const time of [35, 75]) task.process(record('in', time))
  expect(out).toMatchObject([{ start: START + 30 * MINUTE, n: 1 }])
})

it('asOf forgets a key that was deleted before keep was raised', () => {
  const version = (keep: number): App => {
    const app = streams('app')
    const orders = app.stream('orders', TIMED)
    orders.asOf('priced', app.table('prices', { value: json() }), { keep }, (_order, price) => price).to('out')
    return app
  }
  const before = start(version(MINUTE)).task
  before.process(record('prices', 1))
  before.process({ ...record('prices', 2), value: null })
  const { task } = start(version(10 * MINUTE), {}, before.commit().changes)
  task.process(record('prices', 5, { key: 'b' }))
  expect(task.store('priced').get('a')).toBeDefined()
  task.process(record('prices', 15, { key: 'b' }))
  expect(task.store('priced').get('a')).toBeUndefined()
})

it.each([
  [
    'expires a value before the other side changes',
    60,
    [
      [null, 1],
      [50, null],
      [50, 1],
    ],
  ],
  [
    'keeps a value that its lagging input still renews',
    5,
    [
      [null, 1],
      [50, 1],
      [50, 2],
    ],
  ],
])('a join of tables %s', (_, next, expected) => {
  const app = streams('app')
  const visits = app.stream('visits', TIMED).aggregate('counts', { n: count() }, { ttl: '10m' })
  const both = app
    .table('users', { value: json() })
    .join('both', visits, { kind: 'outer' }, (user, all) => [user, all?.n ?? null])
  both
    .changes()
    .filter((pair) => pair !== null)
    .to('out')
  const { task, out } = start(app)
  task.process(record('visits', 0))
  const heads = [record('users', 50), record('visits', next, { written: 60 })]
  expect(task.first(heads)).toBe(heads[0])
  for (const head of heads) task.process(head)
  expect(out).toEqual(expected)
})

it.each(['inner', 'left'] as const)('asOf finds an earlier version of a table join (%s) after a restart', (kind) => {
  const app = streams('app')
  const discounts = app.stream('discounts', TIMED).toTable('current', { ttl: '10m' })
  const offers = app.table('prices', { value: json() }).join('offers', discounts, { kind }, (...pair) => pair)
  const orders = app.stream('orders', TIMED)
  orders.asOf('priced', offers, { keep: '1h' }, (_order, offer) => offer).to('out')
  const before = start(app)
  for (const input of [record('discounts', 0), record('prices', 5), record('discounts', 20, { key: 'b' })])
    before.task.process(input)
  const after = start(app, {}, before.task.commit().changes)
  for (const { task } of [before, after]) task.process(record('orders', 7, { written: 21 }))
  expect([before.out, after.out]).toEqual([[[5, 0]], [[5, 0]]])
})

const REPARTITION = 'app-counts-repartition'

function countingAll(): App {
  const app = streams('app')
  const all = app.stream('in', TIMED).keyBy(() => 'a')
  all.window({ tumbling: '10m' }).aggregate('counts', { n: count() }, { emit: 'onClose' }).to('out')
  return app
}

function marker(content: Marker): ConsumedRecord {
  return { ...record(REPARTITION, 0), value: null, headers: markerHeaders(content) }
}

it.each([{ isIdle: false }, { isIdle: true, next: START + MINUTE }])(
  'windows close after the last marker of a task that the new version does not have: %j',
  (last) => {
    const { task, out } = start(countingAll(), { writers: { [REPARTITION]: ['0_0'] } })
    task.process(record(REPARTITION, 1))
    task.process(marker({ from: '0_1', time: START, ...last }))
    task.process(marker({ from: '0_0', time: NOW, isIdle: false }))
    task.advance(NOW + 2 * MINUTE, [REPARTITION])
    expect(out).toEqual([])
    task.advance(NOW + 2 * MINUTE)
    expect(out).toMatchObject([{ n: 1 }])
  },
)

it('the clock closes no window while the first commit of a task that was idle arrives in parts', () => {
  const { task, out } = start(countingAll(), { writers: { [REPARTITION]: ['0_0'] } })
  task.process(marker({ from: '0_0', time: START, isIdle: true, aheadMs: 99 * MINUTE }))
  for (const time of [1, 2]) {
    task.advance(NOW, [REPARTITION])
    task.process(record(REPARTITION, time))
    task.advance(NOW)
  }
  task.process(marker({ from: '0_0', time: NOW, isIdle: false }))
  expect(out).toMatchObject([{ n: 2 }])
})

it.each([true, false])(
  'a marker of another task amid the first commit of a task that was idle closes no window (idle: %s)',
  (isIdle) => {
    const { task, out } = start(countingAll(), { writers: { [REPARTITION]: ['0_0', '0_1'] } })
    const writer = new MarkerWriter(PROCESS, new Map([[REPARTITION, 1]]), { limits: () => NO_LIMITS })
    const commit = (records: ConsumedRecord[], last: Omit<Marker, 'from'>): ConsumedRecord[] => {
      writer.add(records, REPARTITION, { from: '0_0', ...last })
      return records
    }
    const log = [
      ...commit([], { time: START, isIdle: false }),
      ...commit([], { time: START, isIdle: true, aheadMs: 99 * MINUTE }),
      ...commit([record(REPARTITION, 1), record(REPARTITION, 2)], { time: NOW, isIdle: false }),
    ]
    for (const entry of log.toSpliced(-2, 0, marker({ from: '0_1', time: NOW, isIdle }))) task.process(entry)
    expect(out).toMatchObject([{ n: 2 }])
    expect(commit([record(REPARTITION, 100)], { time: NOW, isIdle: false })).toHaveLength(2)
  },
)

it('a task that reported idle holds back nothing, however long it is silent', () => {
  const { task } = start(countingAll(), { writers: { [REPARTITION]: ['0_0', '0_1'] } })
  task.process(marker({ from: '0_0', time: START, isIdle: true }))
  task.advance(NOW + 60 * MINUTE)
  task.process(marker({ from: '0_1', time: NOW + 60 * MINUTE, isIdle: false }))
  task.process(record(REPARTITION, 101))
  expect(task.counters()['counts']).toEqual({ late: 1 })
})

it('a foreign-key join deletes the stored result of a row whose deletion was committed in part', () => {
  const app = streams('app')
  const joined = app.table('left').join('joined', app.table('right'), { key: () => null, kind: 'left' }, () => 1)
  joined.changes().map(String).to('out')
  const tombstone = { ...record('left', 2), value: null }
  const before = start(app).task
  before.process(record('left', 1))
  const state = before.commit().changes
  before.process(tombstone)
  const deleted = before.commit().changes.filter(({ store, order }) => store !== 'joined' && order !== 'last')
  const { task } = start(
    app,
    {},
    state.filter(({ store }) => deleted.every((change) => change.store !== store)),
  )
  task.process(tombstone)
  expect(task.store('joined').get('a')).toBeUndefined()
})
