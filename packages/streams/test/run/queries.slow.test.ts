import { json } from '@millrace/client'
import { type App, count, type Stream, streams, sum } from '@millrace/streams'
import { expect, it } from 'vitest'
import { startCluster, startWorker, stateFolder } from './workers.ts'

const HOUR = 3_600_000

function sales(): App {
  const app = streams('sales', { idle: '1h' })
  const events = app.stream('events', { value: json<number>() }) as Stream<string, number>
  events.aggregate('totals', { total: sum((value) => value) }).to('results')
  events.window({ tumbling: '1h', late: '1d' }).aggregate('hourly', { n: count() }, { emit: 'onChange' }).to('hours')
  app.globalTable('prices', { value: json<number>() })
  return app
}

/** A JSON number as the value, for each hour one record. */
function events(keys: readonly string[]): { key: string; value: string; timestamp: number }[] {
  return [0, 1, 2].flatMap((hour) => keys.map((key) => ({ key, value: String(hour + 1), timestamp: hour * HOUR })))
}

async function all<T>(entries: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = []
  for await (const entry of entries) found.push(entry)
  return found
}

it('answers queries by key and range, also for windows, and tells which worker has a key', async () => {
  // Keys that begin alike, and one whose next bytes look like the start of a window.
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
    await expect(other.store('totals').get(key)).rejects.toThrow(`that ${address} has`)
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

it('rejects a query while a task begins, for a key and for all entries', async () => {
  await using cluster = await startCluster({ topics: { events: { records: [{ key: 'a', value: '1' }] } } })
  const stateDir = await stateFolder()
  const app = streams('counts')
  const input = app.stream('events', { value: json<number>() }) as Stream<string, number>
  input.aggregate('counts', { n: count() }).to('results')
  await using worker = await startWorker(cluster, app, { stateDir })
  const store = worker.store('counts')
  await expect(store.get('a')).rejects.toThrow('is being started')
  await expect(store.entries().next()).rejects.toThrow('is being started')
})
