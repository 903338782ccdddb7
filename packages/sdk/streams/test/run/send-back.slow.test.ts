import { type DeadLetter, json, text } from '@millrace/client'
import { aggregator, type App, count, type Stream, streams, type WindowOptions } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { LOG } from './application.ts'
import { start } from './partitions/counting.ts'
import { startCluster } from './workers.ts'

type Events = Stream<string | null, number>
type Results = { to(topic: string): void }
/** Returns its value, but throws for 2 while the application is broken. */
type Fragile = (value: number) => number

const topics = { events: { partitions: 2 } }

function fail(): never {
  throw new Error('broken')
}

function deduplicated(events: Events): Events {
  return events.process('dedupe', {
    state: { seen: json<number[]>() },
    *onRecord(value, { state }) {
      const seen = state.seen.get() ?? []
      state.seen.set([...seen, value])
      if (!seen.includes(value)) yield value
    },
  })
}

/** Each program gets the values 1 and 2 of one key. The list has the results of both. */
const PROGRAMS: Readonly<Record<string, readonly [(events: Events, fragile: Fragile) => Results, number[]]>> = {
  'the only step': [(events, fragile) => events.map(fragile), [1, 2]],
  'a step after a deduplication': [(events, fragile) => deduplicated(events).map(fragile), [1, 2]],
  'a step after a deduplication and a repartition': [
    (events, fragile) => deduplicated(events).keyBy(String).repartition('moved').map(fragile),
    [1, 2],
  ],
  'a deduplication that has set its state and a timer': [
    (events, fragile) =>
      events.process('dedupe', {
        state: { seen: json<number[]>() },
        *onRecord(value, { state, timers }) {
          const seen = state.seen.get() ?? []
          if (seen.includes(value)) return
          state.seen.set([...seen, value])
          timers.set(`${value}`, 0, { clock: 'wall' })
          yield fragile(value)
        },
        onTimer: (name) => [-Number(name)],
      }),
    [-2, -1, 1, 2],
  ],
  'an asynchronous step': [(events, fragile) => deduplicated(events).mapAsync(async (value) => fragile(value)), [1, 2]],
  'one of two branches': [
    (events, fragile) => events.map((value) => -value).merge(events.map(fragile)),
    [-2, -1, 1, 2],
  ],
  'some results of a flatMap': [
    (events, fragile) => events.flatMap((value) => [0, value, value]).map(fragile),
    [0, 0, 1, 1, 2, 2],
  ],
  'a function of an aggregated table': [
    (events, fragile) =>
      events
        .aggregate('counts', { n: count() })
        .map(({ n }) => fragile(n))
        .changes()
        .filter((n) => n !== null),
    [1, 2],
  ],
  'the result of a window': [
    (events, fragile) =>
      events
        .keyBy(() => 'all')
        .window({ session: '1s' })
        .aggregate('sessions', { n: count() }, { emit: 'onClose' })
        .map(({ n }) => fragile(n)),
    [2],
  ],
}

async function readLetters({ client }: TestCluster): Promise<DeadLetter[]> {
  const letters: DeadLetter[] = []
  for await (const letter of client.deadLetters.read('dead')) letters.push(letter)
  return letters
}

async function sendBack(cluster: TestCluster, from: number): Promise<void> {
  const letters = await readLetters(cluster)
  const { origin } = letters[from] as DeadLetter
  const { sent } = await cluster.client.deadLetters.sendBack('dead', { origin: `${origin}` })
  expect(sent).toBe(letters.length - from)
}

function appOf(build: (events: Events) => Results): App {
  const app = streams('app', { idle: '200ms' })
  build(app.stream('events', { value: json<number>() })).to('out')
  return app
}

async function results(cluster: TestCluster): Promise<number[]> {
  return (await cluster.records('out', { value: json<number>() }))
    .map(({ value }) => value ?? Number.NaN)
    .sort((a, b) => a - b)
}

it.each(Object.entries(PROGRAMS))(
  'a dead letter of %s counts once when it is sent back',
  async (_, [build, expected]) => {
    await using cluster = await startCluster({ topics })
    let isBroken = true
    const fragile: Fragile = (value) => (isBroken && value === 2 ? fail() : value)
    await cluster.send(
      'events',
      [1, 2].map((value) => ({ key: 'ada', value })),
    )
    await using worker = await start(
      cluster,
      appOf((events) => build(events, fragile)),
      { onError: { deadLetter: 'dead' } },
    )
    await cluster.records('dead', { count: 1 })
    await sendBack(cluster, 0)
    await cluster.records('dead', { count: 2 })
    isBroken = false
    await sendBack(cluster, 1)
    await cluster.records('out', { count: expected.length })
    await cluster.caughtUp('app')
    await worker.close()
    expect(await results(cluster)).toEqual(expected)
    expect(await cluster.records('dead')).toHaveLength(2)
  },
)

it('the dead letters of a record with many failures are not much longer than its rows', async () => {
  await using cluster = await startCluster({ topics })
  let isBroken = true
  const items = Array.from({ length: 3000 }, (_, item) => item)
  await cluster.send('events', [{ key: 'k'.repeat(10), value: `1${' '.repeat(50_000)}` }])
  const app = appOf((events) => events.flatMap(() => items).map((item) => (isBroken ? fail() : item)))
  await using _ = await start(cluster, app, { onError: { deadLetter: 'dead' }, log: { ...LOG, warn: () => undefined } })
  await cluster.caughtUp('app')
  expect((await cluster.records('dead')).length).toBeLessThan(20)
  isBroken = false
  await sendBack(cluster, 0)
  await expect.poll(() => results(cluster)).toEqual(items)
})

it('a dead letter waits for a version that has its step, and reaches no other', async () => {
  await using cluster = await startCluster({ topics })
  const run = (build: (events: Events) => Events) =>
    start(
      cluster,
      appOf((events) => build(deduplicated(events))),
      { onError: { deadLetter: 'dead' } },
    )
  await cluster.send('events', [{ key: 'ada', value: 1 }])
  await using broken = await run((events) => events.filter(() => true).map<number>(fail))
  await cluster.records('dead', { count: 1 })
  await broken.close()
  await using other = await run((events) => events.map((value) => -value))
  await sendBack(cluster, 0)
  await cluster.records('dead', { count: 2 })
  expect((await readLetters(cluster))[1]?.message).toContain('this version does not have')
  await other.close()
  await using _ = await run((events) => events.filter(() => true).map((value) => value))
  await sendBack(cluster, 1)
  await expect.poll(() => results(cluster)).toEqual([1])
})

it('a dead letter keeps its event time', async () => {
  await using cluster = await startCluster({ topics })
  let isBroken = true
  const timestamp = Date.now() - 3_600_000
  await cluster.send('events', [{ key: 'ada', value: 1, timestamp }])
  const app = appOf((events) => events.map((value) => (isBroken ? fail() : value)))
  await using _ = await start(cluster, app, { onError: { deadLetter: 'dead' } })
  await cluster.records('dead', { count: 1 })
  await sendBack(cluster, 0)
  await cluster.records('dead', { count: 2 })
  isBroken = false
  await sendBack(cluster, 1)
  expect(await cluster.records('out', { count: 1 })).toMatchObject([{ timestamp }])
})

it.each<[string, (events: Events) => Events]>([
  ['its own keys', (events) => events],
  ['other keys', (events) => events.keyBy(() => 'ada') as unknown as Events],
])('reprocessing into a step by %s counts a record once that was sent back', async (_, keyed) => {
  await using cluster = await startCluster({ topics })
  let isBroken = true
  const run = (step: string, dropState: string[] = []) => {
    const app = streams('app')
    keyed(read(app).map((value) => (isBroken ? fail() : value)))
      .aggregate(step, { n: count() })
      .to(step)
    return start(cluster, app, { onError: { deadLetter: 'dead' }, dropState })
  }
  await cluster.send('events', [{ key: 'ada', value: 1 }])
  await using first = await run('before')
  await cluster.records('dead', { count: 1 })
  isBroken = false
  await sendBack(cluster, 0)
  await cluster.records('before', { count: 1 })
  await first.close()
  const offsets = [0, 1].map((partition) => ({ topic: 'events', partition, offset: 0 }))
  await cluster.client.admin.groups.alterOffsets('app', offsets)
  await using second = await run('after', ['before'])
  await cluster.records('after', { count: 1 })
  await expect.poll(() => readLetters(cluster)).toHaveLength(2)
  await second.close()
  expect(await cluster.records('after')).toMatchObject([{ value: '{"n":1}' }])
  expect((await readLetters(cluster))[1]?.message).toContain('has counted the original record')
})

it('a tombstone that has failed is still one when it is sent back', async () => {
  await using cluster = await startCluster({ topics })
  const run = (options: { tombstones?: 'forward' }) => {
    const app = streams('app')
    const positive = read(app).filter((value) => value > 0)
    positive.toTable('latest')
    positive.to('out', undefined, options)
    return start(cluster, app, { onError: { deadLetter: 'dead' } })
  }
  await cluster.send('events', [{ key: 'ada', value: null }])
  await using first = await run({})
  await cluster.records('dead', { count: 1 })
  await sendBack(cluster, 0)
  await cluster.records('dead', { count: 2 })
  await first.close()
  expect(await cluster.records('out')).toEqual([])
  await using _ = await run({ tombstones: 'forward' })
  await sendBack(cluster, 1)
  expect(await cluster.records('out', { count: 1 })).toMatchObject([{ key: 'ada', value: null }])
})

it('a producer cannot skip a step by changing the header of a dead letter', async () => {
  await using cluster = await startCluster({ topics })
  let isBroken = true
  const app = appOf((events) =>
    deduplicated(events.filter((value) => value < 5)).map((value) => (isBroken ? fail() : value)),
  )
  await cluster.send('events', [{ key: 'ada', value: 1 }])
  await using _ = await start(cluster, app, { onError: { deadLetter: 'dead' } })
  await cluster.records('dead', { count: 1 })
  isBroken = false
  const [{ headers }] = (await readLetters(cluster)) as [DeadLetter]
  const forged = headers.map(({ key, value }) => ({
    key,
    value: Buffer.from(text.decode(value as Uint8Array).replace('"value":1', '"value":9')),
  }))
  await cluster.send('events', [{ key: 'ada', value: 9, headers: forged }])
  await cluster.caughtUp('app')
  expect(await results(cluster)).toEqual([])
  expect((await readLetters(cluster))[1]?.message).toContain('is not from a dead letter of app')
  await cluster.send('events', [{ key: 'ada', value: 2 }])
  await expect.poll(() => results(cluster)).toEqual([2])
})

function* failLater(): Generator<number> {
  yield 1
  fail()
}

const read = (app: App): Events => app.stream('events', { value: json<number>() })

const unreadable = { n: aggregator({ start: () => 0, add: (n: number) => n + 1, merge: Math.max, result: fail }) }

function windowed(window: WindowOptions): (app: App) => Results {
  return (app) => read(app).window(window).aggregate('totals', unreadable, { emit: 'onChange' })
}

const REPEATING: Readonly<Record<string, (app: App) => Results>> = {
  'a flatMap that has yielded': (app) => read(app).flatMap(failLater),
  'a process that has yielded': (app) => read(app).process('lines', { onRecord: failLater }),
  'a pair of a join': (app) => read(app).join('pairs', app.stream('others'), { within: '1h' }, fail),
  'a process that has written a side output': (app) =>
    read(app).process('lines', {
      outputs: { side: json<number>() },
      onRecord: (value, { outputs }) => (outputs.side(value), fail()),
    }).outputs.side,
  'the result of an aggregate': (app) => read(app).aggregate('totals', unreadable),
  'the result of a tumbling window': windowed({ tumbling: '1h' }),
  'the result of a sliding window': windowed({ sliding: '1h' }),
  'the result of a session': windowed({ session: '1h' }),
  'one of two hopping windows': (app) => {
    let calls = 0
    const n = aggregator({ start: () => 0, add: (total: number) => (++calls === 2 ? fail() : total + 1) })
    return read(app).window({ hopping: '2h', every: '1h' }).aggregate('totals', { n }, { emit: 'onClose' })
  },
  'a step that has got the row of a table': (app) => {
    const joined = read(app).join('named', app.table('others', { value: text }), {}, (_, row) => ({ row }))
    joined.to('copies')
    return joined.map(fail)
  },
  'a function of an input table': (app) => app.table('events').map(fail),
}

it.each(Object.entries(REPEATING))('a dead letter of %s is not sent back', async (_, build) => {
  const others = { partitions: 2, records: [{ key: 'ada', value: '', timestamp: Date.now() - 1_000 }] }
  await using cluster = await startCluster({ topics: { ...topics, others } })
  const app = streams('app')
  build(app).to('out')
  await cluster.send('events', [{ key: 'ada', value: 1 }])
  await using _worker = await start(cluster, app, { onError: { deadLetter: 'dead' } })
  await cluster.records('dead', { count: 1 })
  expect(await cluster.client.deadLetters.sendBack('dead', { origin: 'events' })).toMatchObject({ sent: 0 })
})
