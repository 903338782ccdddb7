import { json } from '@millrace/client'
import { type App, bigintSum, collect, type RunOptions, streams, type Worker } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { startCluster, startWorker, stateFolder } from '../workers.ts'

const [SECRET, OTHER] = ['the-secret-of-the-workers', 'the-secret-after-rotation']
const LONG = 2n ** 63n + 1n
const KEYS = Array.from({ length: 1500 }, (_, at) => `key-${at}`)
/** Together, the entries of a task are several times as large as one answer. */
const FILLER = 'x'.repeat(4000)

function totals(): App {
  const app = streams('totals')
  const events = app.stream('events', { value: json<bigint>() })
  events.aggregate('totals', { total: bigintSum((value) => value), filler: collect(() => FILLER) })
  events.window({ tumbling: '1mo' }).aggregate('months', { total: bigintSum((value) => value) }, { emit: 'onClose' })
  return app
}

function withEvents(keys: readonly string[]): Promise<TestCluster> {
  const records = keys.map((key) => ({ key, value: String(LONG) }))
  return startCluster({ topics: { events: { partitions: 2, records } } })
}

async function start(
  cluster: TestCluster,
  secret?: string | string[],
  more: Partial<RunOptions> = {},
): Promise<Worker> {
  const queries = secret && { queries: { host: '127.0.0.1', secret } }
  return startWorker(cluster, totals(), { stateDir: await stateFolder(), queryTimeout: '2m', ...queries, ...more })
}

async function balanced(...workers: Worker[]): Promise<void> {
  const states = () => workers.map(({ tasks }) => tasks.map(({ state }) => state).join())
  await expect.poll(states, { timeout: 60_000 }).toEqual(['running', 'running'])
}

function readTotals(worker: Worker, keys: readonly string[], store = 'totals'): Promise<unknown[]> {
  return Promise.all(keys.map(async (key) => (await worker.store<{ total: bigint }>(store).get(key))?.total))
}

it('any worker answers for all keys, also while tasks move', async () => {
  await using cluster = await withEvents(KEYS)
  await using first = await start(cluster, SECRET)
  await cluster.caughtUp('totals', { timeoutMs: 60_000 })
  const some = KEYS.slice(0, 10)
  const expected = some.map(() => LONG)
  await expect.poll(() => readTotals(first, KEYS.slice(-10))).toEqual(expected)
  const progress = { isMoving: true }
  const querying = (async () => {
    while (progress.isMoving) expect(await readTotals(first, some)).toEqual(expected)
  })()
  await using second = await start(cluster, SECRET)
  await balanced(first, second)
  for (const store of ['totals', 'months'])
    expect(await readTotals(second, [...some, 'unknown'], store)).toEqual([...expected, undefined])
  const listed: string[] = []
  for await (const { key } of second.store('totals').entries()) listed.push(key)
  expect(listed.toSorted()).toEqual(KEYS.toSorted())

  // Each iteration has read one page of its task when the second worker stops.
  const iterations = [1, 1000].map((count) => ({ count, keys: [] as string[], all: first.store('totals').entries() }))
  for (const { count, keys, all } of iterations)
    while (keys.length < count) keys.push((await all.next()).value?.key as string)
  await second.close()
  for (const { keys, all } of iterations) {
    for await (const { key } of all) keys.push(key)
    expect(keys).toEqual(listed)
  }
  progress.isMoving = false
  await querying
})

it('forwards only between workers that have the option and share a secret', async () => {
  const keys = KEYS.slice(0, 10)
  await using cluster = await withEvents(keys)
  await using asking = await start(cluster, SECRET)
  await cluster.caughtUp('totals', { timeoutMs: 60_000 })
  const ask = async (secret?: string | string[]): Promise<unknown[]> => {
    await using owner = await start(cluster, secret)
    await balanced(asking, owner)
    return await readTotals(asking, keys)
  }
  await expect(ask()).rejects.toThrow('that another worker owns')
  await expect(ask(OTHER)).rejects.toThrow('does not accept the queries.secret of this one')
  expect(await ask([OTHER, SECRET])).toEqual(keys.map(() => LONG))
})

it('answers no request without the secret, and reports an owner that does not answer', async () => {
  const keys = KEYS.slice(0, 10)
  await using cluster = await withEvents(keys)
  await using asking = await start(cluster, SECRET, { queryTimeout: '300ms' })
  await using owner = await start(cluster, SECRET)
  await balanced(asking, owner)
  const { peers } = owner['deps']
  const url = peers?.url as string
  const body = JSON.stringify({ store: 'totals', task: owner.tasks[0]?.id, range: { limit: 10 } })
  for (const request of [{}, { method: 'POST', body }]) {
    const response = await fetch(url, request)
    expect([response.status, await response.text()]).toEqual([401, ''])
  }
  await expect(fetch(url, { method: 'POST', body: 'x'.repeat(1 << 20) })).rejects.toThrow('fetch failed')
  const port = Number(new URL(url).port)
  await expect(start(cluster, SECRET, { queries: { host: '127.0.0.1', port, secret: SECRET } })).rejects.toThrow(
    'must have a host and a free port',
  )
  peers?.close()
  await expect(readTotals(asking, keys)).rejects.toMatchObject({
    retriable: true,
    message: expect.stringContaining(`its worker at ${url} has not answered`) as string,
  })
})

it.each([
  [{ host: '127.0.0.1' }, /queries.secret must be a text of at least 16 characters$/],
  [{ host: '127.0.0.1', secret: [SECRET, 'short'] }, /queries.secret must be a text of at least 16 characters$/],
  [{ secret: SECRET }, /queries.host must be the address/],
  [{ host: '127.0.0.1', secret: SECRET, port: '80' }, /queries.port must be/],
])('refuses the options %o', async (queries, message) => {
  const options = { bootstrap: ['127.0.0.1:1'], stateDir: 'unused', queries } as RunOptions
  await expect(totals().run(options)).rejects.toThrow(message)
})
