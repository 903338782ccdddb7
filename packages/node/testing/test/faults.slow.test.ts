import { createConnection } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { createClient, text } from '@millrace/client'
import { afterEach, expect, it, vi } from 'vitest'
import { createTestCluster, json } from '../src/index.ts'

const QUICK = { 'broker.session.timeout.ms': '1000' }
const WAIT = { timeoutMs: 20_000 }

afterEach(() => void vi.useRealTimers())

/** Resolves like the promise, or with 'nothing' after `ms`. */
function within<T>(ms: number, promise: Promise<T>): Promise<T | 'nothing'> {
  return Promise.race([promise, sleep(ms, 'nothing' as const)])
}

it('a paused node does nothing, and on resuming handles everything that was sent to it', async () => {
  await using cluster = await createTestCluster({ topics: { orders: {} } })
  cluster.pause(1)
  const sent = cluster.send('orders', [{ value: 'while paused' }])
  expect(await within(200, sent)).toBe('nothing')
  cluster.resume(1)
  await sent
  expect((await cluster.records('orders')).map(({ value }) => value)).toEqual(['while paused'])
})

it('a paused leader is replaced, and returns as a follower', async () => {
  await using cluster = await createTestCluster({ nodes: 3, topics: { orders: {} }, properties: QUICK })
  const leader = await cluster.leader('orders')
  cluster.pause(leader)
  await expect(cluster.stop(leader)).rejects.toThrow(`Node ${leader} is paused.`)
  const next = await cluster.leader('orders', 0, WAIT)
  expect(next).not.toBe(leader)
  await cluster.send('orders', [{ value: 'to the new leader' }])
  cluster.resume(leader)
  await cluster.inSync('orders', WAIT)
  expect(await cluster.records('orders')).toHaveLength(1)
})

it('a cluster closes immediately, whatever faults its nodes have', async () => {
  const cluster = await createTestCluster({ nodes: 3, topics: { orders: {} } })
  const consumer = cluster.client.consumer({ group: 'billing', topics: ['orders'] })
  const running = consumer.run(() => undefined)
  await cluster.stable('billing', WAIT)
  cluster.pause(1)
  cluster.cut(2, 'clients')
  cluster.slow(3, 60_000)
  expect(
    await within(
      30_000,
      cluster.close().then(() => 'closed'),
    ),
  ).toBe('closed')
  await running
})

it('a paused node can be killed and started again', async () => {
  await using cluster = await createTestCluster({ topics: { orders: { records: [{ value: 'old' }] } } })
  cluster.pause(1)
  cluster.kill(1)
  expect(() => cluster.resume(1)).toThrow('Node 1 is not running.')
  await cluster.start(1)
  expect(await cluster.records('orders', WAIT)).toHaveLength(1)
})

it('clients of a node behind a silent connection wait until it is healed', async () => {
  await using cluster = await createTestCluster({ topics: { orders: {} } })
  await cluster.send('orders', [{ value: 1 }])
  cluster.cut('clients', 1)
  const sent = cluster.send('orders', [{ value: 2 }])
  expect(await within(200, sent)).toBe('nothing')
  await cluster.heal('clients', 1)
  await sent
  expect(await cluster.records('orders', { value: json<number>() })).toMatchObject([{ value: 1 }, { value: 2 }])
})

it('clients of a node behind a broken connection are refused, also after its restart', async () => {
  await using cluster = await createTestCluster()
  const [host, port] = (cluster.bootstrap[0] as string).split(':') as [string, string]
  const connect = (): Promise<string> =>
    new Promise((resolve) => {
      const socket = createConnection({ host, port: Number(port) }, () => resolve('connected'))
      socket.on('error', ({ message }) => resolve(message))
      socket.on('connect', () => socket.destroy())
    })
  expect(await connect()).toBe('connected')
  cluster.cut(1, 'clients', 'broken')
  expect(await connect()).toContain('ECONNREFUSED')
  cluster.kill(1)
  await cluster.start(1)
  expect(await connect()).toContain('ECONNREFUSED')
  await cluster.heal()
  expect(await connect()).toBe('connected')
})

it('nodes that cannot reach each other lose a replica, and get it back', async () => {
  await using cluster = await createTestCluster({ nodes: 3, topics: { orders: {} }, properties: QUICK })
  const leader = await cluster.leader('orders')
  const [cut, other] = [1, 2, 3].filter((id) => id !== leader) as [number, number]
  cluster.cut(cut, leader, 'broken')
  cluster.cut(cut, other, 'broken')
  const state = (): Promise<string> =>
    cluster.inSync('orders', { timeoutMs: 50 }).then(
      () => 'in sync',
      () => 'behind',
    )
  await expect.poll(state).toBe('behind')
  await cluster.heal(cut)
  await cluster.inSync('orders', WAIT)
})

it('a slow network delays each response, and keeps the order', async () => {
  await using cluster = await createTestCluster({ topics: { orders: {} } })
  cluster.slow(1, 100)
  const begin = performance.now()
  await cluster.client.admin.describeTopic('orders')
  expect(performance.now() - begin).toBeGreaterThanOrEqual(99)
  await using producer = cluster.client.producer()
  await Promise.all(Array.from({ length: 50 }, (_, at) => producer.send({ topic: 'orders', value: String(at) })))
  cluster.slow(1, 0)
  const values = (await cluster.records('orders')).map(({ value }) => Number(value))
  expect(values).toEqual(Array.from({ length: 50 }, (_, at) => at))
})

it('a slow disk delays writes', async () => {
  await using cluster = await createTestCluster({ topics: { orders: {} } })
  await cluster.send('orders', [{ value: 'fast' }])
  await using producer = cluster.client.producer({ lingerMs: 0 })
  await producer.send({ topic: 'orders', value: 'connected' })
  cluster.slow(1, { diskMs: 150 })
  const begin = performance.now()
  await producer.send({ topic: 'orders', value: 'slow' })
  expect(performance.now() - begin).toBeGreaterThanOrEqual(149)
})

it('simulated timers of a test runner stop neither the nodes nor their clients', async () => {
  await using cluster = await createTestCluster({ nodes: 3 })
  vi.useFakeTimers()
  vi.setSystemTime(0)
  await using client = createClient({ bootstrap: cluster.bootstrap })
  await client.admin.createTopic({ name: 'orders' })
  expect(cluster.now()).toBeGreaterThan(1_000_000_000_000)

  await cluster.send('orders', [{ value: 'first' }])
  cluster.kill(await cluster.leader('orders'))
  await client.producer().send({ topic: 'orders', value: 'second' })
  const values: string[] = []
  for await (const { value } of client.consumer({ group: 'billing', topics: ['orders'], value: text })) {
    values.push(value ?? '')
    if (values.length === 2) break
  }
  expect(values).toEqual(['first', 'second'])
})

it('says what is wrong with a call', async () => {
  await using cluster = await createTestCluster({ nodes: 2 })
  expect(() => cluster.cut(1, 1)).toThrow('There is no connection between 1 and itself.')
  expect(() => cluster.cut(1, 'client' as never)).toThrow('other must be the id of a node, or "clients"')
  expect(() => cluster.cut(1, 2, 'off' as never)).toThrow('how must be "silent" or "broken"')
  expect(() => cluster.pause(3)).toThrow('There is no node 3.')
  expect(() => cluster.slow(1, -1)).toThrow('delay must be milliseconds')
  await expect(cluster.advance('1 week' as never)).rejects.toThrow('by must be milliseconds, or a duration')
})

// This relies on the test runner failing on any uncaught exception or unhandled rejection.
it.each(['a write', 'a new topic', 'retention', 'a shutdown', 'a start'] as const)(
  'a node whose only disk fails before %s stops alone, and starts again after the repair',
  async (step) => {
    await using cluster = await createTestCluster({ nodes: 3, topics: { orders: { records: [{ value: 'before' }] } } })
    const leader = await cluster.leader('orders')
    cluster.failDisk(leader, '/data')
    if (step === 'a new topic') await cluster.client.admin.createTopic({ name: 'invoices' })
    if (step === 'retention') await cluster.advance('8d')
    if (step === 'a shutdown') await cluster.stop(leader)
    if (step === 'a start') {
      cluster.kill(leader)
      await cluster.start(leader).catch(() => undefined)
    }
    await cluster.send('orders', [{ value: 'after' }])
    expect(() => cluster.node(leader)).toThrow('is not running')
    cluster.repairDisk(leader, '/data')
    await cluster.start(leader)
    await cluster.inSync('orders')
    expect((await cluster.records('orders')).at(-1)?.value).toBe('after')
  },
)
