import { createServer } from 'node:http'
import { json } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import { type Registry, startRegistry, topicLog } from '@millrace/registry-server'
import { type App, type Stream, streams, testDriver } from '@millrace/streams'
import { freePorts, type TestCluster } from '@millrace/testing'
import { expect, it, onTestFinished, vi } from 'vitest'
import { LOG } from './application.ts'
import { startCluster, startWorker, stateFolder } from './workers.ts'

const text = { type: 'string' } as const
const ORDER = {
  type: 'record',
  name: 'Order',
  fields: [
    { name: 'id', type: 'long' },
    { name: 'customer', type: text },
  ],
} as const
const PAIR = {
  type: 'record',
  name: 'Pair',
  fields: [
    { name: 'before', type: ['null', 'long'] },
    { name: 'now', type: 'long' },
  ],
} as const

interface Order {
  readonly id: number | bigint
  readonly customer: string
}

interface Pair {
  readonly before: number | bigint | null
  readonly now: number | bigint
}

/** Starts a registry on the given port, so that tests can restart it at the same address. */
function startAt(port: number, { client }: TestCluster): Promise<Registry> {
  const info = { clusterId: 'test', version: '0.0.0' }
  return startRegistry({ topic: topicLog({ client }), log: LOG, host: '127.0.0.1', port, info })
}

/**
 * Runs a fake registry that fails every request with `status`. After a few requests, it shuts down and the promise
 * resolves.
 */
async function refuseSome(port: number, status: number): Promise<void> {
  let count = 0
  const server = createServer((_, response) => {
    count++
    response
      .writeHead(status, { connection: 'close' })
      .end(`{"error_code":${status}01,"message":"refused with ${status}"}`)
  })
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve))
  await expect.poll(() => count, { timeout: 60_000 }).toBeGreaterThan(3)
  await new Promise((resolve) => server.close(resolve))
}

/** Pairs each order with the same customer's previous order. The source, state, keys and results all use schemas. */
function pairs(url: string): App {
  const registry = schemaRegistry({ url, retries: 0, requestTimeoutMs: 1_000 })
  const order = registry.avro<Order>({ schema: ORDER })
  const app = streams('pairs')
  const orders = app.stream('orders', { value: order }) as Stream<string, Order>
  const byCustomer = orders.keyBy(({ customer }) => customer, { key: registry.avro<string>({ schema: '"string"' }) })
  byCustomer
    .process('last', {
      state: { last: order },
      *onRecord({ id, customer }, { state }) {
        yield { before: state.last.get()?.id ?? null, now: id }
        state.last.set({ id, customer })
      },
    })
    .to('pairs', registry.avro<Pair>({ schema: PAIR }))
  return app
}

it.each([503, 403])(
  'reads, keeps and writes values with schemas, and warns while the registry responds with %i',
  async (status) => {
    const warn = vi.spyOn(process, 'emitWarning')
    onTestFinished(() => warn.mockRestore())
    await using cluster = await startCluster({ topics: { orders: {}, pairs: {} }, timeoutMs: 60_000 })
    const [port = 0] = await freePorts(1)
    const url = `http://127.0.0.1:${port}`
    let running = await startAt(port, cluster)
    const registry = schemaRegistry({ url })
    const producer = cluster.client.producer({ value: registry.avro<Order>({ schema: ORDER }) })
    const send = (id: number | bigint): Promise<unknown> =>
      producer.send({ topic: 'orders', value: { id, customer: 'ann' } })
    const value = registry.avro()
    const read = async (count: number): Promise<readonly unknown[]> =>
      (await cluster.records('pairs', { count, value })).map(({ value }) => value)
    const options = { stateDir: await stateFolder(), onError: 'skip' } as const
    {
      await using _ = await startWorker(cluster, pairs(url), options)
      await send(1)
      await send(2n ** 62n)
      expect(await read(2)).toEqual([
        { before: null, now: 1 },
        { before: 1, now: 2n ** 62n },
      ])
      await running.close()
      // The worker has cached the schemas, so it keeps working without the registry.
      await send(3)
      expect(await read(3)).toHaveLength(3)
    }
    await send(4)
    // A new worker has no cached schemas and no local state, so it needs the registry and must restore its state from
    // the changelog.
    await using worker = await startWorker(cluster, pairs(url), { ...options, stateDir: await stateFolder() })
    await refuseSome(port, status)
    const warnings = warn.mock.calls.filter(([message]) => String(message).includes(`refused with ${status}`))
    const code = status === 403 ? 'MILLRACE_NOT_AUTHORIZED' : 'MILLRACE_STREAMS'
    expect(warnings[0]).toEqual([
      expect.stringMatching(/^pairs, task \S+: restarting task: /),
      expect.objectContaining({ code }),
    ])
    running = await startAt(port, cluster)
    expect(await read(4)).toEqual([
      { before: null, now: 1 },
      { before: 1, now: 2n ** 62n },
      { before: 2n ** 62n, now: 3 },
      { before: 3, now: 4 },
    ])
    expect((await worker.metrics()).tasks.map(({ failedRecords }) => failedRecords)).toEqual([0, 0])
    await running.close()
  },
)

it('runs without a cluster and a registry in a test', () => {
  const driver = testDriver(pairs('http://registry.invalid'))
  const orders = driver.topic<Order>('orders')
  for (const id of [1, 2n ** 62n, 3]) orders.send({ value: { id, customer: 'ann' } })
  expect(driver.topic('pairs').readValues()).toEqual([
    { before: null, now: 1 },
    { before: 1, now: 2n ** 62n },
    { before: 2n ** 62n, now: 3 },
  ])
})

it('a foreign-key join drops the old match if the schema rejects the new key', async () => {
  await using cluster = await startCluster({ topics: { orders: {}, users: {} }, timeoutMs: 60_000 })
  const [port = 0] = await freePorts(1)
  const running = await startAt(port, cluster)
  const key = schemaRegistry({ url: `http://127.0.0.1:${port}` }).avro<string>({ schema: '"string"' })
  await cluster.client.producer({ key }).send({ topic: 'users', key: 'ada', value: '"Ada"' })
  const app = streams('orders')
  app
    .table('orders', { value: json() })
    .join(
      'named',
      app.table('users', { key, value: json<string>() }),
      { key: (user) => user as string },
      (_, name) => name,
    )
    .to('out')
  {
    await using _ = await startWorker(cluster, app, { stateDir: await stateFolder(), onError: 'skip' })
    const last = async (): Promise<unknown> => (await cluster.records('out')).at(-1)?.value
    for (const [value, result] of [
      ['"ada"', '"Ada"'],
      ['42', null],
      ['"ada"', '"Ada"'],
    ] as const) {
      await cluster.send('orders', [{ key: 'a', value }])
      await expect.poll(last).toBe(result)
    }
  }
  await running.close()
})

it('skips no record while the password function of the registry fails', async () => {
  await using cluster = await startCluster({ topics: { orders: {}, ids: {} }, registry: true, timeoutMs: 60_000 })
  const value = schemaRegistry({ url: cluster.registry }).avro<Order>({ schema: ORDER })
  await cluster.client
    .producer({ value })
    .sendAll([1, 2].map((id) => ({ topic: 'orders', value: { id, customer: 'ann' } })))
  let calls = 0
  const password = (): string => {
    if (calls++ === 0) throw new Error('the vault is down')
    return 'secret'
  }
  const registry = schemaRegistry({ url: cluster.registry, auth: { username: 'ann', password }, retries: 0 })
  const app = streams('ids')
  app
    .stream('orders', { value: registry.avro<Order>() })
    .map(({ id }) => Number(id))
    .to('ids', json())
  await using _ = await startWorker(cluster, app, { stateDir: await stateFolder(), onError: 'skip' })
  const [first] = await cluster.records('ids', { count: 1, value: json() })
  expect(first?.value).toBe(1)
})
