import { join } from 'node:path'
import { json } from '@millrace/client'
import { type App, count, type Stream, streams, sum } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { openState, startCluster, startWorker, stateFolder } from '../workers.ts'

const HOUR = 3_600_000

function sales(): App {
  const app = streams('sales', { idle: '1h' })
  const events = app.stream('events', { value: json<number>() }) as Stream<string, number>
  events.aggregate('totals', { total: sum((value) => value) }).to('results')
  events.window({ tumbling: '1h', late: '1d' }).aggregate('hourly', { n: count() }, { emit: 'onChange' }).to('hours')
  app.globalTable('prices', { value: json<number>() })
  return app
}

/** Returns one record per key for each of three hours, with a JSON number as its value. */
function events(keys: readonly string[]): { key: string; value: string; timestamp: number }[] {
  return [0, 1, 2].flatMap((hour) => keys.map((key) => ({ key, value: String(hour + 1), timestamp: hour * HOUR })))
}

async function all<T>(entries: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = []
  for await (const entry of entries) found.push(entry)
  return found
}

it('answers queries by key and range, also for windows, and reports which worker has a key', async () => {
  // The keys share prefixes, and `a\0` looks like `a` followed by a window start.
  const keys = ['a', 'ab', 'a\0', 'b', 'c', 'd', 'e', 'f']
  await using cluster = await startCluster({
    topics: { events: { partitions: 3 }, prices: { records: [{ key: 'tea', value: '2' }] } },
  })
  const start = async (port: number) =>
    startWorker(cluster, sales(), { stateDir: await stateFolder(), address: `http://127.0.0.1:${port}` })
  await using first = await start(1)
  await using second = await start(2)
  const workers = [first, second]
  await expect.poll(() => workers.map(({ tasks }) => tasks.length).toSorted((a, b) => a - b)).toEqual([1, 2])
  await cluster.send('events', events(keys))
  await cluster.records('results', { count: 3 * keys.length, timeoutMs: 60_000 })
  await cluster.records('hours', { count: 3 * keys.length, timeoutMs: 60_000 })

  for (const key of keys) {
    const address = await first.locate('hourly', key)
    expect(await second.locate('hourly', key)).toBe(address)
    const [owner, other] = address?.endsWith(':1') === true ? [first, second] : [second, first]
    expect(await owner.store('totals').get(key)).toEqual({ total: 6 })
    expect(await owner.store('hourly').get(key)).toEqual({ n: 1 })
    expect(await owner.store('hourly').get(key, HOUR)).toEqual({ n: 1 })
    expect(await owner.store('hourly').get(key, 5 * HOUR)).toBeUndefined()
    await expect(other.store('totals').get(key)).rejects.toThrow(`that ${address} owns`)
    const windows = await all(owner.store('hourly').entries({ from: key, to: key, since: HOUR }))
    expect(windows).toEqual([
      { key, start: HOUR, value: { n: 1 } },
      { key, start: 2 * HOUR, value: { n: 1 } },
    ])
  }
  const found = await Promise.all(workers.map((worker) => all(worker.store('totals').entries({ from: 'ab', to: 'd' }))))
  expect(
    found
      .flat()
      .map(({ key }) => key)
      .toSorted(),
  ).toEqual(['ab', 'b', 'c', 'd'])
  const late = await Promise.all(workers.map((worker) => all(worker.store('hourly').entries({ until: 0, to: 'b' }))))
  expect(
    late
      .flat()
      .map(({ key }) => key)
      .toSorted(),
  ).toEqual(['a', 'a\0', 'ab', 'b'])
  expect(await first.store('prices').get('tea')).toBe(2)
  expect(() => first.store('hourly-timers')).toThrow('The application has no store hourly-timers.')
})

it('reports lag, event time and the size of the state, also for Prometheus', async () => {
  await using cluster = await startCluster({ topics: { events: {}, prices: {} } })
  await using worker = await startWorker(cluster, sales(), { stateDir: await stateFolder() })
  await cluster.send('events', events(['a', 'b']))
  await cluster.caughtUp('sales', { timeoutMs: 60_000 })
  const { tasks } = await worker.metrics()
  expect(tasks).toMatchObject([
    {
      id: 'events-0',
      state: 'running',
      records: 6,
      inputs: [{ topic: 'events', partition: 0, lag: 0, eventTime: 2 * HOUR }],
    },
  ])
  const text = await worker.metricsText()
  expect(text).toContain('millrace_streams_task_records_total{application="sales",task="events-0"} 6\n')
  expect(text).toContain('millrace_streams_input_event_time_seconds{')
  // Each line is a comment or a sample, and each metric is described once.
  const lines = text.trimEnd().split('\n')
  for (const line of lines) expect(line).toMatch(/^(# (HELP|TYPE) \w+ .+|\w+\{(\w+="[^"]*",?)+\} [\d.]+)$/)
  const described = lines.filter((line) => line.startsWith('# TYPE'))
  expect(new Set(described).size).toBe(described.length)
})

/** A timeout that does not expire on a busy machine. */
const LONG_WAIT = { queryTimeout: '4m' } as const

function counts(): App {
  const app = streams('counts')
  const input = app.stream('events', { value: json<number>() }) as Stream<string, number>
  input.aggregate('counts', { n: count() }).to('results')
  return app
}

/** Returns a cluster on which a worker has counted each key once and then stopped. */
async function counted(keys: readonly string[], partitions: number): Promise<TestCluster> {
  const cluster = await startCluster({ topics: { events: { partitions } } })
  await cluster.send(
    'events',
    keys.map((key) => ({ key, value: '1' })),
  )
  await using _ = await startWorker(cluster, counts(), { stateDir: await stateFolder() })
  await cluster.records('results', { count: keys.length, timeoutMs: 240_000 })
  return cluster
}

it('a query right after the start waits for the state, also of a task that comes from another worker', async () => {
  const keys = ['a', 'b', 'c', 'd', 'e', 'f']
  await using cluster = await counted(keys, 2)
  const start = async (address: string) =>
    startWorker(cluster, counts(), { stateDir: await stateFolder(), address, ...LONG_WAIT })
  await using first = await start('first')
  const [entries, value] = await Promise.all([all(first.store('counts').entries()), first.store('counts').get('a')])
  expect(entries.map(({ key }) => key).toSorted()).toEqual(keys)
  expect(value).toEqual({ n: 1 })

  await using second = await start('second')
  const addresses = await Promise.all(keys.map((key) => second.locate('counts', key)))
  expect(new Set(addresses)).toEqual(new Set(['first', 'second']))
  const values = keys.map((key, at) => (addresses[at] === 'first' ? first : second).store('counts').get(key))
  expect(await Promise.all(values)).toEqual(keys.map(() => ({ n: 1 })))
})

it('iterating entries survives a task restart, and rejects if the task moves away', async () => {
  // Use enough keys that each partition needs more than one page.
  const keys = Array.from({ length: 1_200 }, (_, at) => `key ${at}`)
  await using cluster = await counted(keys, 2)
  await using first = await startWorker(cluster, counts(), { stateDir: await stateFolder(), ...LONG_WAIT })
  const found: string[] = []
  for await (const { key } of first.store('counts').entries()) {
    if (found.push(key) > 1) continue
    const runner = first['runners'].get('events-0')
    const before = runner?.running
    void runner?.restart()
    await expect.poll(() => runner?.running !== before).toBe(true)
  }
  expect(found.toSorted()).toEqual(keys.toSorted())

  const entries = first.store('counts').entries()
  await entries.next()
  await using second = await startWorker(cluster, counts(), { stateDir: await stateFolder() })
  await expect.poll(() => second.tasks.length).toBe(1)
  await expect(all(entries)).rejects.toMatchObject({
    message: expect.stringContaining('moved to another worker'),
    retriable: true,
  })
  await expect.poll(() => second.tasks).toMatchObject([{ state: 'running' }])
  const again = await Promise.all([first, second].map((worker) => all(worker.store('counts').entries())))
  expect(again.flatMap((own) => own.map(({ key }) => key)).toSorted()).toEqual(keys.toSorted())
})

it('a query for a task that cannot start ends after its timeout, or with the worker', async () => {
  await using cluster = await startCluster({ topics: { events: {} } })
  const stateDir = await stateFolder()
  await using _lock = await openState(join(stateDir, 'counts', 'events-0'))
  await using hasty = await startWorker(cluster, counts(), { stateDir, queryTimeout: '40ms' })
  await expect.poll(() => hasty.tasks[0]?.error ?? null).not.toBeNull()
  const late = { message: expect.stringMatching(/events-0 .* is starting.* 40ms.* in use/), retriable: true }
  await expect(hasty.store('counts').get('a')).rejects.toMatchObject(late)
  await expect(all(hasty.store('counts').entries())).rejects.toMatchObject(late)
  await hasty.close()

  await using worker = await startWorker(cluster, counts(), { stateDir, ...LONG_WAIT })
  const store = worker.store('counts')
  const waiting = [store.get('a'), all(store.entries())].map((query) => query.catch(String))
  await worker.close()
  expect(await Promise.all(waiting)).toEqual(waiting.map(() => expect.stringContaining('the worker was closed')))
  expect(await all(store.entries())).toEqual([])
})

it('a waiting query rejects with the error that stops the worker', async () => {
  await using cluster = await counted(['a'], 1)
  await cluster.client.admin.groups.delete('counts')
  await using worker = await startWorker(cluster, counts(), { stateDir: await stateFolder(), ...LONG_WAIT })
  const stopped = worker.finished.catch(String)
  await expect(all(worker.store('counts').entries())).rejects.toThrow(/the worker has stopped: .* counted twice/)
  expect(await stopped).toContain('counted twice')
})

it('asks the task of the left table for the result of a foreign-key join', async () => {
  const keys = Array.from({ length: 10 }, (_, line) => ({ order: 'first', line }))
  const lines = { partitions: 3, records: keys.map((value) => ({ value })) }
  const prices = { partitions: 3, records: [{ key: 'tea', value: '4' }] }
  await using cluster = await startCluster({ topics: { lines, prices } })
  const app = streams('invoices')
  const format = json<(typeof keys)[number]>()
  const priceList = app.table('prices', { value: json<number>() })
  app
    .stream('lines', { value: format })
    .keyBy((line) => line, { key: format })
    .toTable('current')
    .join('priced', priceList, { key: () => 'tea' }, (_, price) => price)
  await using worker = await startWorker(cluster, app, { stateDir: await stateFolder() })
  const priced = worker.store<number, object>('priced')
  await expect.poll(() => Promise.all(keys.map((key) => priced.get(key)))).toEqual(keys.map(() => 4))
})
