import { AuthorizationError, createClient, json } from '@millrace/client'
import { type App, count, planReset, resetApplication, type RunOptions, streams } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { readdir } from 'node:fs/promises'
import { expect, it, onTestFinished, vi } from 'vitest'
import { Inputs } from '../../../src/run/input/inputs.ts'
import { readWatermarks } from '../../../src/run/resume/offset-metadata.ts'
import { State } from '../../../src/run/state/state.ts'
import { startCluster, startWorker, stateFolder } from '../workers.ts'

const DAY = 86_400_000
const TODAY = Math.floor(Date.now() / DAY) * DAY
const KEPT = { configs: { 'retention.ms': '-1' } }

/** An event of some days ago, which can have been written later. */
function event(daysAgo: number, { key = 'a', writtenDaysAgo = daysAgo } = {}) {
  return { key, value: String(TODAY - daysAgo * DAY), timestamp: TODAY - writtenDaysAgo * DAY }
}

/** Counts by day. With its idle timeout, only a bounded run closes the last window within a test. */
function daily(step = 'daily', name = 'app'): App {
  const app = streams(name, { idle: '10m' })
  app
    .stream('in', { value: json<number>(), at: (time) => time })
    .keyBy((_, { key }) => `${key}`)
    .window({ tumbling: '1d', late: '2d' })
    .aggregate(step, { n: count() }, { emit: 'onClose' })
    .map(({ key, start, n }) => `${key} ${(TODAY - start) / DAY}: ${n}`)
    .to('out')
  return app
}

/** Runs an application to its end, and returns the results that it has added. */
async function runToEnd(cluster: TestCluster, app: App, options: Partial<RunOptions> = {}): Promise<string[]> {
  const read = () => cluster.records('out', { value: json<string>() })
  const before = (await read()).length
  await using worker = await startWorker(cluster, app, { stateDir: await stateFolder(), until: 'end', ...options })
  await worker.finished
  return (await read())
    .slice(before)
    .map(({ value }) => `${value}`)
    .toSorted()
}

async function reset({ client }: TestCluster): Promise<void> {
  await resetApplication(client, await planReset(client, 'app'))
}

it('emits the windows that have ended, and leaves the others to the next run', async () => {
  const keys = ['a', 'b', 'c', 'd']
  const records = [9, 9, 6, 1].flatMap((days) => keys.map((key) => event(days, { key })))
  await using cluster = await startCluster({ topics: { in: { ...KEPT, partitions: 5, records }, out: KEPT } })
  expect(await runToEnd(cluster, daily())).toEqual(keys.flatMap((key) => [`${key} 6: 1`, `${key} 9: 2`]))
  expect(await runToEnd(cluster, daily())).toEqual([])
  await cluster.send('in', [event(1)])
  const clock = { now: () => Date.now() + 5 * DAY }
  expect(await runToEnd(cluster, daily(), { clock })).toEqual(['a 1: 2', 'b 1: 1', 'c 1: 1', 'd 1: 1'])
})

it('emits the windows of a merged input that has an empty partition', async () => {
  const records = [9, 6].map((days) => ({ ...event(days), partition: 1 }))
  await using cluster = await startCluster({ topics: { in: { ...KEPT, partitions: 3, records }, out: KEPT } })
  const app = daily()
  app.stream('in').to('copy')
  expect(await runToEnd(cluster, app)).toEqual(['a 6: 1', 'a 9: 1'])
})

it('closes the windows behind other windows, once all tasks have delivered their results', async () => {
  const records = [9, 6, 1].flatMap((days) => ['a', 'b', 'c', 'd', 'e'].map((key) => event(days, { key })))
  await using cluster = await startCluster({ topics: { in: { ...KEPT, partitions: 3, records }, out: KEPT } })
  const app = streams('app', { idle: '10m' })
  app
    .stream('in')
    .repartition('spread')
    .window({ tumbling: '1d', late: '2d' })
    .aggregate('daily', { n: count() }, { emit: 'onClose' })
    .keyBy(() => 'all')
    .window({ tumbling: '1d' })
    .aggregate('keys', { n: count() }, { emit: 'onClose' })
    .map(({ start, n }) => `${(TODAY - start) / DAY}: ${n}`)
    .to('out')
  expect(await runToEnd(cluster, app)).toEqual(['6: 5', '9: 5'])
  expect(await runToEnd(cluster, app, { clock: { now: () => Date.now() + 5 * DAY } })).toEqual(['1: 5'])
})

it('emits its windows although their task restarts after it has committed the last marker', async () => {
  await using cluster = await startCluster({ topics: { in: { ...KEPT, records: [event(9)] }, out: KEPT } })
  const app = streams('app', { idle: '5s' })
  const days = app.stream('in').repartition('spread').window({ tumbling: '1d' })
  days
    .aggregate('daily', { n: count() }, { emit: 'onClose' })
    .map(({ n }) => n)
    .to('out')
  // The window's task sees no end of its topic, and so closes nothing, until it has restarted.
  const unread = Reflect.getOwnPropertyDescriptor(Inputs.prototype, 'unread')?.get as (this: Inputs) => string[]
  const topic = 'app-spread-repartition'
  const readers = new Set<Inputs>()
  const first = (): Inputs | undefined => [...readers][0]
  const spy = vi.spyOn(Inputs.prototype, 'unread', 'get').mockImplementation(function (this: Inputs) {
    if (this.offsets[0]?.topic === topic) readers.add(this)
    return this === first() ? [topic] : unread.call(this)
  })
  onTestFinished(() => spy.mockRestore())
  const results = runToEnd(cluster, app)
  const hasIdleWriter = async (): Promise<boolean> => {
    const commits = (await cluster.client.admin.groups.offsets('app')).filter((commit) => commit.topic === topic)
    const writers = commits.flatMap(readWatermarks).flatMap(([, times]) => Object.values(times))
    return writers.some(([, idleFrom]) => idleFrom !== null)
  }
  await expect.poll(hasIdleWriter, { timeout: 60_000 }).toBe(true)
  first()?.['fail'](Object.assign(new Error('planned failure'), { retriable: true }))
  expect(await results).toEqual(['1'])
})

it.for(['end', undefined] as const)(
  'closes no window while an upstream task with a backlog is still starting (until: %s)',
  async (until) => {
    const topics = { in: { ...KEPT, records: [event(9)] }, out: KEPT }
    await using cluster = await startCluster({ topics })
    const app = streams('app', { idle: '200ms' })
    app
      .stream('in')
      .repartition('spread')
      .window({ tumbling: '1d', late: '2d' })
      .aggregate('daily', { n: count() }, { emit: 'onClose' })
      .map(({ n }) => n)
      .to('out')
    expect(await runToEnd(cluster, app, { clock: { now: () => event(9).timestamp + 1_000 } })).toEqual([])
    await cluster.send('in', [event(9), event(5)])
    const open = State.open.bind(State)
    const spy = vi.spyOn(State, 'open').mockImplementation(async (deps, path, fill) => {
      const hasResult = async () => (await cluster.records('out')).length > 0
      if (path.endsWith('in-0')) await vi.waitUntil(hasResult, 3_000).catch(() => undefined)
      return open(deps, path, fill)
    })
    onTestFinished(() => spy.mockRestore())
    await using _ = await startWorker(cluster, app, { stateDir: await stateFolder(), ...(until && { until }) })
    const [first] = await cluster.records('out', { count: 1, timeoutMs: 60_000 })
    expect(first?.value).toBe('2')
  },
)

it.for([1, 2])(
  'waits for no backlog that onOutOfRange has skipped in an input of %i partitions',
  async (partitions) => {
    await using cluster = await startCluster({ topics: { in: { ...KEPT, partitions }, out: KEPT } })
    const app = streams('app', { idle: '200ms' })
    const events = app.stream('in')
    events.aggregate('totals', { n: count() })
    events
      .repartition('spread')
      .window({ tumbling: '1d' })
      .aggregate('daily', { n: count() }, { emit: 'onClose' })
      .map(({ n }) => n)
      .to('out')
    const send = (daysAgo: number[]) =>
      cluster.send(
        'in',
        daysAgo.map((days) => ({ ...event(days), partition: partitions - 1 })),
      )
    await send([9])
    expect(await runToEnd(cluster, app, { clock: { now: () => event(9).timestamp + 1_000 } })).toEqual([])
    await send([8, 7])
    await cluster.client.admin.deleteRecords('in', partitions - 1, 2)
    await using worker = await startWorker(cluster, app, { stateDir: await stateFolder(), onOutOfRange: 'latest' })
    const offsets = () => cluster.client.admin.groups.offsets('app')
    const skipped = expect.objectContaining({ topic: 'in', partition: partitions - 1, offset: 3 }) as unknown
    await expect.poll(offsets, { timeout: 15_000 }).toContainEqual(skipped)
    await worker.close()
    await runToEnd(cluster, app)
    expect(await cluster.records('out')).toMatchObject([{ value: '1' }])
  },
)

it('ends although producers continue, also behind joins and asynchronous steps', async () => {
  const keys = Array.from({ length: 30 }, (_, at) => `k${at}`)
  const rows = { partitions: 2, records: keys.map((key) => ({ key, value: '"k0"' })) }
  await using cluster = await startCluster({ topics: { rows, owners: rows, in: { partitions: 2 }, out: {} } })
  await cluster.send(
    'in',
    rows.records.map(({ key }) => ({ key, value: `"${key}"` })),
  )
  const app = streams('app')
  const table = app.table('rows', { value: json<string>() })
  table.join('owned', app.table('owners', { value: json<string>() }), { key: (row) => row }, (row) => row).to('joined')
  app
    .stream('in', { value: json<string>() })
    .mapAsync((value) => Promise.resolve(value))
    .keyBy((value) => value)
    .join('found', table, {}, (value) => value)
    .to('out')
  await using worker = await startWorker(cluster, app, { stateDir: await stateFolder(), until: 'end' })
  const progress = { hasFinished: false }
  const finished = worker.finished.finally(() => (progress.hasFinished = true))
  while (!progress.hasFinished)
    for (const topic of ['in', 'rows']) await cluster.send(topic, [{ key: 'k1', value: '"k1"' }])
  await finished
  expect((await cluster.records('out')).map(({ key }) => String(key)).toSorted()).toEqual(keys.toSorted())
  expect(new Set((await cluster.records('joined')).map(({ key }) => key))).toEqual(new Set(keys))
})

it('waits for a transaction that is open at its start', async () => {
  await using cluster = await startCluster({ topics: { in: KEPT, out: KEPT } })
  await using producer = cluster.client.producer({ transactionalId: 'slow' })
  let results: Promise<string[]> | undefined
  await producer.transaction(async (transaction) => {
    await transaction.send({ topic: 'in', ...event(9) })
    await cluster.send('in', [event(9)])
    results = runToEnd(cluster, daily())
    await cluster.stable('app', { members: 1 })
  })
  expect(await results).toEqual(['a 9: 2'])
})

it('a bounded run and a reset are refused until the other workers have stopped', async () => {
  await using cluster = await startCluster({ topics: { in: { ...KEPT, records: [event(9)] }, out: KEPT } })
  await using other = await startWorker(cluster, daily(), { stateDir: await stateFolder() })
  await expect(runToEnd(cluster, daily())).rejects.toThrow('must be the only worker of app, which has 2')
  await expect(reset(cluster)).rejects.toThrow('app cannot be reset, because it has')
  await other.close()
  expect(await runToEnd(cluster, daily())).toEqual(['a 9: 1'])
  await reset(cluster)
  await expect(reset(cluster)).rejects.toThrow('does not exist')
  expect(await runToEnd(cluster, daily())).toEqual(['a 9: 1'])
})

it('starts from a time only after a reset, and keeps leaving out earlier events', async () => {
  // One event from before the start was written after it, and one from after the start before it.
  const records = [event(20), event(9), event(8, { writtenDaysAgo: 8.5 }), event(8), event(9, { writtenDaysAgo: 7 })]
  await using cluster = await startCluster({ topics: { in: { ...KEPT, records }, out: KEPT } })
  const [stateDir, from] = [await stateFolder(), new Date(TODAY - 8 * DAY)]
  expect(await runToEnd(cluster, daily(), { stateDir })).toEqual(['a 20: 1', 'a 8: 2', 'a 9: 2'])
  await expect(runToEnd(cluster, daily(), { from })).rejects.toThrow('has already run from the beginning of its inputs')
  expect(await runToEnd(cluster, daily(), { stateDir })).toEqual([])
  await reset(cluster)
  expect(await runToEnd(cluster, daily(), { stateDir, from })).toEqual(['a 8: 2'])
  await cluster.send('in', [event(9, { key: 'b' }), event(5)])
  expect(await runToEnd(cluster, daily(), { stateDir })).toEqual(['a 5: 1'])
  expect(await runToEnd(cluster, daily(), { stateDir, from })).toEqual([])
  await expect(runToEnd(cluster, daily(), { from: Date.now() + DAY })).rejects.toThrow('from must be a past time')
})

it('finds the events after the start however early they were written', async () => {
  const records = [event(5, { writtenDaysAgo: 30 }), event(20), event(5)]
  await using cluster = await startCluster({ topics: { in: { ...KEPT, records }, out: KEPT } })
  expect(await runToEnd(cluster, daily(), { from: TODAY - 8 * DAY })).toEqual(['a 5: 2'])
})

it('does not read the records before the start if their timestamps are the event times', async () => {
  const records = [event(20), event(8.5), event(8), event(5)]
  await using cluster = await startCluster({ topics: { in: { ...KEPT, records }, out: KEPT } })
  const decode = vi.fn((bytes: Uint8Array) => Buffer.from(bytes).toString())
  const app = streams('app')
  app.stream('in', { value: { decode, encode: (text: string) => Buffer.from(text) } }).to('out')
  expect(await runToEnd(cluster, app, { from: TODAY - 8 * DAY })).toEqual([event(8).value, event(5).value])
  expect(decode).toHaveBeenCalledTimes(2)
})

it.for(['timestamp', 'arrival'] as const)(
  'starts after the last record of a stream that is timed by %s',
  async (at) => {
    await using cluster = await startCluster({ topics: { in: { ...KEPT, records: [event(9), event(8)] }, out: KEPT } })
    const app = streams('app')
    app.stream('in', { at }).to('out')
    expect(await runToEnd(cluster, app, { from: TODAY })).toEqual([])
    await cluster.send('in', [event(0), event(7), event(6)])
    expect(await runToEnd(cluster, app)).toEqual([event(0).value])
  },
)

it('keeps the earlier events that follow the start as late records', async () => {
  await using cluster = await startCluster({ topics: { in: { ...KEPT, partitions: 3 }, out: KEPT } })
  const app = streams('app')
  app.stream('in', { value: json<number>(), at: (time) => time }).to('out')
  const inSeconds = { ...event(1), value: String(TODAY / 1000) }
  await cluster.send('in', [event(9), event(7), event(10, { writtenDaysAgo: 6 })])
  expect(await runToEnd(cluster, app, { from: TODAY - 8 * DAY })).toEqual([event(7).value])
  await cluster.send('in', [inSeconds])
  await using worker = await startWorker(cluster, app, { stateDir: await stateFolder() })
  const late = await cluster.records('app-topology-late', { count: 2, timeoutMs: 60_000 })
  expect(late.map(({ value }) => value)).toEqual([event(10).value, inSeconds.value])
  expect(await worker.metricsText()).toMatch(/dropped_records_total.*reason="late".* 1$/m)
})

it('leaves out tombstones and undecodable records only until an input has reached the start', async () => {
  const old = [event(8.6), { ...event(8.5), value: '{' }, { ...event(8.4), value: null }]
  const records = [...old, event(7), { ...event(8.3), value: null }]
  await using cluster = await startCluster({ topics: { in: { ...KEPT, records }, out: KEPT } })
  const app = streams('app')
  app.stream('in', { value: json<number>(), at: (time) => time }).to('out')
  expect(await runToEnd(cluster, app, { from: TODAY - 8 * DAY })).toEqual([event(7).value, 'null'])
  await cluster.send('in', old.slice(1, 2))
  await expect(runToEnd(cluster, app)).rejects.toThrow('partition 0 offset 5')
})

it('does not start from a time whose records may have been deleted', async () => {
  const records = [event(20), event(9), event(9), event(5)]
  await using cluster = await startCluster({ topics: { in: { ...KEPT, records }, out: KEPT } })
  await cluster.client.admin.deleteRecords('in', 0, 2)
  const from = TODAY - 9 * DAY
  for (const _ of ['first', 'second'])
    await expect(runToEnd(cluster, daily(), { from })).rejects.toThrow('partition 0 of in has lost its first 2 records')
  expect(await runToEnd(cluster, daily(), { from: from + DAY })).toEqual(['a 5: 1'])
  await reset(cluster)
  expect(await runToEnd(cluster, daily(), { from, onOutOfRange: 'earliest' })).toEqual(['a 5: 1', 'a 9: 1'])
})

it('does not replace complete results after a reset if their input has lost records', async () => {
  const records = [event(9), event(9), event(5)]
  await using cluster = await startCluster({ topics: { in: { ...KEPT, records }, out: KEPT } })
  expect(await runToEnd(cluster, daily())).toEqual(['a 5: 1', 'a 9: 2'])
  await reset(cluster)
  await cluster.client.admin.deleteRecords('in', 0, 1)
  for (const _ of ['first', 'second'])
    await expect(runToEnd(cluster, daily())).rejects.toThrow('partition 0 of in has lost its first 1 record')
  expect(await runToEnd(cluster, daily(), { from: TODAY - 8 * DAY })).toEqual(['a 5: 1'])
  await reset(cluster)
  expect(await runToEnd(cluster, daily(), { onOutOfRange: 'earliest' })).toEqual(['a 5: 1', 'a 9: 1'])
  expect(await runToEnd(cluster, daily())).toEqual([])
})

it('starts on such an input if the application is new, or writes no results that count its records', async () => {
  await using cluster = await startCluster({ topics: { in: { ...KEPT, records: [event(9), event(5)] }, out: KEPT } })
  await cluster.client.admin.deleteRecords('in', 0, 1)
  expect(await runToEnd(cluster, daily())).toEqual(['a 5: 1'])
  const [copying, counting] = [streams('app'), streams('app')]
  copying.stream('in').to('out')
  counting.stream('in').aggregate('totals', { n: count() })
  await reset(cluster)
  expect(await runToEnd(cluster, copying)).toEqual([event(5).value])
  await reset(cluster)
  expect(await runToEnd(cluster, counting)).toEqual([])
})

it('refuses such a time too if an operator has set the offsets to it', async () => {
  await using cluster = await startCluster({ topics: { in: { ...KEPT, records: [event(9), event(9)] }, out: KEPT } })
  await cluster.client.admin.deleteRecords('in', 0, 1)
  await cluster.client.admin.groups.alterOffsets('app', [{ topic: 'in', partition: 0, offset: 1 }])
  await expect(runToEnd(cluster, daily(), { from: TODAY - 9 * DAY })).rejects.toThrow('has lost its first 1 record')
})

it('does not start from a time beyond the retention, even if an earlier event that came late remains', async () => {
  const records = [event(9), event(12), event(5)]
  const configs = { 'retention.ms': String(7 * DAY) }
  await using cluster = await startCluster({ topics: { in: { configs, records }, out: KEPT } })
  const from = TODAY - 9 * DAY
  expect(await runToEnd(cluster, daily(), { from })).toEqual(['a 5: 1', 'a 9: 1'])
  await reset(cluster)
  await cluster.client.admin.deleteRecords('in', 0, 1)
  await expect(runToEnd(cluster, daily(), { from })).rejects.toThrow('its retention.ms does not reach back')
  expect(await runToEnd(cluster, daily(), { from: TODAY - 5 * DAY })).toEqual(['a 5: 1'])
})

it('reads a stream that only fills a table from before the start', async () => {
  const topics = {
    in: { ...KEPT, records: [event(19), event(2)] },
    plans: { ...KEPT, records: [event(20)] },
    out: KEPT,
  }
  await using cluster = await startCluster({ topics })
  const app = streams('app')
  const events = app.stream('in')
  events.toTable('latest')
  events.aggregate('totals', { n: count() })
  events.join('plan', app.stream('plans').toTable('current'), {}, () => 'plan').to('out')
  expect(await runToEnd(cluster, app, { from: TODAY - 3 * DAY })).toEqual(['plan'])
})

it('neither a bounded run nor a reset miscounts an output that the application reads again', async () => {
  await using cluster = await startCluster({ topics: { raw: { ...KEPT, records: [event(9)] }, in: KEPT, out: KEPT } })
  const app = daily()
  app.stream('raw').to('in')
  await expect(runToEnd(cluster, app)).rejects.toThrow('reads its own output in')
  {
    await using _ = await startWorker(cluster, app, { stateDir: await stateFolder() })
    await cluster.records('in', { count: 1 })
  }
  await expect(reset(cluster)).rejects.toThrow('would count the records of in twice')
  await cluster.client.admin.deleteRecords('in', 0, -1)
  await reset(cluster)
})

it.for([
  [1, 'divided'],
  [2, 'divided'],
  [4, 'divided'],
  [2, 'merged'],
  [3, 'merged'],
] as const)('a reset that ends after %i topics leads to no wrong result from a %s input', async ([deleted, input]) => {
  const app = daily()
  if (input === 'merged') app.stream('in').to('copy')
  const records = [0, 1].map((partition) => ({ ...event(9), partition }))
  await using cluster = await startCluster({ topics: { in: { ...KEPT, partitions: 2, records }, out: KEPT } })
  const stateDir = await stateFolder()
  expect(await runToEnd(cluster, app, { stateDir })).toEqual(['a 9: 2'])
  await cluster.send('in', [event(5)])
  const plan = await planReset(cluster.client, 'app')
  await resetApplication(cluster.client, { ...plan, topics: plan.topics.slice(0, deleted) })
  // One task of the input starts after the others have committed, as on a slower worker.
  const { admin } = cluster.client
  const open = State.open.bind(State)
  const spy = vi.spyOn(State, 'open').mockImplementation(async (deps, path, fill) => {
    const hasOthers = async () => (await admin.groups.offsets('app')).length >= 3
    if (path.endsWith('in-0')) await vi.waitUntil(hasOthers, 3_000).catch(() => undefined)
    return open(deps, path, fill)
  })
  onTestFinished(() => spy.mockRestore())
  const outcome = await runToEnd(cluster, app, { stateDir }).then(String, (error: Error) => error.message)
  expect(outcome).toMatch(/^a 5: 1,a 9: 2$|was deleted|would be counted twice/)
  await reset(cluster)
  expect(await runToEnd(cluster, app, { stateDir })).toEqual(['a 5: 1', 'a 9: 2'])
})

it('reads tables and the values of asOf from before the start', async () => {
  const old = { ...KEPT, records: [event(20)] }
  const topics = { in: { ...KEPT, records: [event(19), event(2)] }, prices: old, users: old, out: KEPT }
  await using cluster = await startCluster({ topics })
  const app = streams('app')
  app
    .stream('in')
    .join('user', app.table('users'), {}, () => 'user')
    .asOf('price', app.stream('prices'), { keep: '1d' }, (found) => `${found} and price`)
    .to('out')
  expect(await runToEnd(cluster, app, { from: TODAY - 3 * DAY })).toEqual(['user and price'])
})

it('uses neither local state nor snapshots from before a reset', async () => {
  await using cluster = await startCluster({ topics: { in: { records: [event(0), event(0)] }, out: {} } })
  const app = streams('app')
  app
    .stream('in')
    .aggregate('totals', { n: count() })
    .map(({ n }) => n)
    .to('out')
  const [stateDir, to] = [await stateFolder(), await stateFolder()]
  {
    await using _ = await startWorker(cluster, app, { stateDir, snapshots: { to, every: '50ms' } })
    await cluster.records('out', { count: 2 })
    const manifests = () => readdir(`${to}/app/in-0/manifests`).catch((): string[] => [])
    await expect.poll(manifests).not.toEqual([])
    const early = await manifests()
    await expect.poll(async () => (await manifests()).some((name) => early.includes(name))).toBe(false)
  }
  for (const directory of [await stateFolder(), stateDir]) {
    await reset(cluster)
    expect(await runToEnd(cluster, app, { stateDir: directory, snapshots: { to } })).toEqual(['1', '2'])
  }
})

it('a reset deletes the topics of dropped steps, and none of another application', async () => {
  const topics = { in: { ...KEPT, records: [event(9)] }, out: KEPT, 'app-java-totals-changelog': {} }
  await using cluster = await startCluster({ topics })
  await runToEnd(cluster, daily('old'))
  await runToEnd(cluster, daily('eu'), { dropState: ['old'] })
  await runToEnd(cluster, daily('new'), { dropState: ['eu'] })
  await runToEnd(cluster, daily('daily', 'app-eu'))
  const list = async () => (await cluster.client.admin.listTopics()).map(({ name }) => name)
  const before = await list()
  await reset(cluster)
  const after = await list()
  const ofStep = (step: string) => ['changelog', 'repartition', 'timers-changelog'].map((end) => `app-${step}-${end}`)
  expect(before.filter((name) => !after.includes(name)).toSorted()).toEqual([
    ...ofStep('new'),
    ...ofStep('old'),
    'app-topology',
    'app-topology-offsets',
  ])
  expect(await runToEnd(cluster, daily('old'))).toEqual(['a 9: 1'])
})

it('a reset leaves topics alone that are only named like a topology', async () => {
  const named = (value: string) => ({ records: [{ key: 'a', value }] })
  const topics = { 'empty-topology': {}, 'json-topology': named('{"nodes":3}'), 'text-topology': named('ring') }
  await using cluster = await startCluster({ topics })
  for (const name of ['empty', 'json', 'text'])
    await expect(planReset(cluster.client, name)).rejects.toThrow(`The streams application ${name} does not exist`)
})

it('a reset changes nothing until its user may delete the group and all topics', async () => {
  await using cluster = await startCluster({
    secured: true,
    topics: { in: { ...KEPT, records: [event(9)] }, out: KEPT },
  })
  await runToEnd(cluster, daily())
  const { acls, groups } = cluster.client.admin
  const deny = {
    resourceType: 'topic',
    resourceName: 'app-topology',
    principal: 'User:app',
    operation: 'delete',
  } as const
  await using client = createClient(cluster.login('app').connection)
  const attempt = async () => resetApplication(client, await planReset(client, 'app'))
  await expect(attempt()).rejects.toThrow(AuthorizationError)
  await acls.create([
    { ...deny, permission: 'deny' },
    { ...deny, resourceType: 'group', resourceName: 'app' },
  ])
  await expect(attempt()).rejects.toThrow('needs the operation delete on app-topology.')
  expect(await groups.offsets('app')).not.toEqual([])
  expect(await runToEnd(cluster, daily())).toEqual([])
  await acls.delete([{ ...deny, permission: 'deny' }])
  await attempt()
  expect(await runToEnd(cluster, daily())).toEqual(['a 9: 1'])
})
