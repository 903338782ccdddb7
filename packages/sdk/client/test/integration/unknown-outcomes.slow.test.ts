import { expect, test } from 'vitest'
import { createTestCluster } from '../../../../node/testing/src/index.ts'
import { ClientError, createClient, NonRetriableError, text } from '../../src/index.ts'
import { runSnippet } from './snippets.ts'

const topics = { orders: {}, payments: {}, dead: {} }
const payment = { topic: 'payments', value: 'a' }

test('the error of sendAll has maybeWritten unless it is safe to repeat the whole call', async () => {
  await using cluster = await createTestCluster({ topics })
  const producer = cluster.client.producer({ deliveryTimeoutMs: 4_000 })
  const invalid = { topic: 'payments', value: 7 as never }
  await expect(producer.sendAll([invalid])).rejects.toMatchObject({ maybeWritten: false })
  await expect(producer.sendAll([payment, invalid])).rejects.toMatchObject({ maybeWritten: true })
  cluster.loseResponse('Produce', { times: Infinity })
  await expect(producer.sendAll([payment])).rejects.toMatchObject({ maybeWritten: true })
})

test.concurrent.for(['committed', 'aborted', 'fenced'])('an unknown outcome is resolved: %s', async (outcome) => {
  await using cluster = await createTestCluster({ topics })
  await using client = createClient({ ...cluster.connection, retryTimeoutMs: 5_000 })
  const producer = client.producer({ transactionalId: 'billing', transactionTimeoutMs: 5_000 })
  const always = { times: Infinity }
  const fault =
    outcome === 'aborted' ? cluster.reject('EndTxn', 'NOT_COORDINATOR', always) : cluster.loseResponse('EndTxn', always)
  const error: unknown = await producer.transaction((tx) => tx.send(payment)).catch((thrown: unknown) => thrown)
  expect(error instanceof ClientError && error.maybeCommitted).toBe(true)
  await expect(client.producer({ transactionalId: 'other' }).wasCommitted(error)).rejects.toBe(error)
  await expect(producer.wasCommitted(error, { signal: AbortSignal.timeout(10) })).rejects.toBe(error)
  if (outcome === 'aborted') await cluster.advance('1m')
  if (outcome === 'fenced') await client.producer({ transactionalId: 'billing' }).transaction(() => undefined)
  fault.release()
  const answer = await producer.wasCommitted(error).catch((thrown: unknown) => thrown)
  expect(answer).toBe(outcome === 'fenced' ? error : outcome === 'committed')
  if (outcome === 'fenced') return
  await producer.transaction((tx) => tx.send({ topic: 'orders', value: 'next' }))
  expect(await producer.wasCommitted(new Error('wrapped', { cause: error }))).toBe(outcome === 'committed')
  expect(await cluster.records('payments')).toHaveLength(outcome === 'committed' ? 1 : 0)
})

test('transactions that fail for the same reason do not share an outcome', async () => {
  await using cluster = await createTestCluster({ topics, users: { shop: 'right' }, timeoutMs: 30_000 })
  const login = { password: 'right' }
  const sasl = { mechanism: 'SCRAM-SHA-512', username: 'shop', password: () => login.password } as const
  await using client = createClient({ ...cluster.login('shop').connection, sasl })
  const producer = client.producer({ transactionalId: 'billing' })
  const attempt = (options = {}): Promise<unknown> =>
    producer.transaction((tx) => tx.send(payment), options).catch((thrown: unknown) => thrown)
  await attempt()
  await client.admin.listTopics()
  login.password = 'wrong'
  cluster.loseResponse('EndTxn')
  const [undecided, queued] = await Promise.all([attempt(), attempt()])
  const cancelled = await attempt({ signal: AbortSignal.abort(undecided) })
  login.password = 'right'
  expect(undecided).toMatchObject({ maybeCommitted: true, codeName: 'SASL_AUTHENTICATION_FAILED' })
  await expect.poll(() => producer.wasCommitted(undecided), { timeout: 30_000 }).toBe(true)
  expect([await producer.wasCommitted(queued), await producer.wasCommitted(cancelled)]).toEqual([false, false])
})

test.each(['hold', 'loseResponse'] as const)('the example in the manual resumes after a crash: %s', async (how) => {
  await using cluster = await createTestCluster({ topics })
  const { client } = cluster
  const start = (producer = client.producer({ transactionalId: 'import' })): Promise<unknown> =>
    runSnippet('develop/transactions', 'Resume after a crash', {
      scope: { client, producer, lines: ['a', 'b'] },
      texts: {},
    })
  const fault = cluster[how]('EndTxn')
  const first = client.producer({ transactionalId: 'import' })
  const crashed = start(first).catch(() => undefined)
  await fault.arrived()
  await Promise.all([first.close({ timeoutMs: 0 }), crashed])
  fault.release()
  await start()
  expect((await cluster.records('payments', { count: 2 })).map(({ value }) => value)).toEqual(['a', 'b'])
})

test.concurrent.for(['consumer', 'queue'])('a %s waits for a deleted output topic', async (kind) => {
  await using cluster = await createTestCluster({ topics, properties: { 'auto.create.topics.enable': 'false' } })
  const { client } = cluster
  const producer = client.producer()
  await producer.send(payment)
  await client.admin.deleteTopic('payments')
  const options = { group: 'billing', topics: ['orders'], value: text, from: 'earliest' } as const
  const orders = kind === 'queue' ? client.queue(options) : client.consumer(options)
  let failures = 0
  const running = orders.run({ concurrency: 1, retry: { attempts: 1 }, deadLetter: 'dead' }, async ({ value }) => {
    const record = { topic: value === 'blamed' ? 'nowhere' : 'payments', value, partition: value === 'invalid' ? 9 : 0 }
    await producer.sendAll([record]).catch((cause: unknown) => {
      failures++
      throw value === 'blamed' ? new NonRetriableError('unknown topic', { cause }) : cause
    })
  })
  await cluster.send('orders', [{ value: 'valid' }])
  await expect.poll(() => failures, { timeout: 60_000 }).toBeGreaterThan(1)
  await client.admin.createTopic({ name: 'payments', partitions: 1 })
  await cluster.send('orders', [{ value: 'invalid' }, { value: 'blamed' }])
  expect(await cluster.records('payments', { count: 1 })).toMatchObject([{ value: 'valid' }])
  expect(await cluster.records('dead', { count: 2 })).toMatchObject([{ value: 'invalid' }, { value: 'blamed' }])
  await Promise.all([orders.close(), running])
})

test.concurrent.for(['consumer', 'queue'])('a %s does not wait for its optional outputs', async (kind) => {
  await using cluster = await createTestCluster({ topics, properties: { 'auto.create.topics.enable': 'false' } })
  const { client } = cluster
  const producer = client.producer()
  const options = { group: 'router', topics: ['orders'], value: text, from: 'earliest' } as const
  const orders = kind === 'queue' ? client.queue(options) : client.consumer(options)
  const routes: Record<string, string> = { valid: 'payments', stale: 'nowhere' }
  const optionalOutputs = ['nowhere', /tenant\..*/]
  const running = orders.run({ retry: { attempts: 1 }, deadLetter: 'dead', optionalOutputs }, ({ value }) =>
    producer.send({ topic: routes[value ?? ''] ?? `tenant.${value}`, value }),
  )
  await cluster.send('orders', [{ value: 'acme' }, { value: 'valid' }, { value: 'stale' }])
  const dead = await cluster.records('dead', { count: 2, timeoutMs: 30_000 })
  expect(dead.map(({ value }) => value)).toEqual(['acme', 'stale'])
  await Promise.all([orders.close(), running])
})

const MISSING = ['consumer', 'queue'].flatMap((kind) => ['optional', 'fixed'].map((output) => [kind, output]))

test.concurrent.for(MISSING)('a %s starts without its output topic: %s', async ([kind, output], context) => {
  await using cluster = await createTestCluster({ topics, properties: { 'auto.create.topics.enable': 'false' } })
  const { client } = cluster
  const producer = client.producer()
  const options = { group: 'router', topics: ['orders'], value: text, from: 'earliest', stallTimeoutMs: 8_000 } as const
  const waiting = { ready: false, live: true, reason: expect.stringContaining('topic nowhere') }
  const first = 'nowhere'
  const optionalOutputs = [output === 'optional' ? 'nowhere' : 'elsewhere']
  let calls = 0
  const start = (): { health(): unknown; stop(): Promise<unknown> } => {
    const orders = kind === 'queue' ? client.queue(options) : client.consumer(options)
    const running = orders.run({ deadLetter: 'dead', optionalOutputs }, ({ value }) => {
      calls++
      return producer.send({ topic: value === first ? 'nowhere' : 'payments', value })
    })
    return { health: () => orders.health(), stop: () => Promise.all([orders.close(), running]) }
  }
  let service = start()
  await cluster.send('orders', [{ value: first }, { value: 'next' }])
  if (output === 'fixed') {
    await context.expect.poll(() => calls, { timeout: 60_000 }).toBeGreaterThan(3)
    await context.expect.poll(() => service.health(), { timeout: 30_000 }).toEqual(waiting)
    await service.stop()
    service = start()
    await context.expect.poll(() => service.health(), { timeout: 30_000 }).toEqual(waiting)
    await client.admin.createTopic({ name: 'nowhere', partitions: 1 })
  }
  await context.expect.poll(() => cluster.records('payments'), { timeout: 30_000, interval: 1_000 }).toHaveLength(1)
  const [record] = await cluster.records(output === 'fixed' ? 'nowhere' : 'dead', { count: 1 })
  expect(record?.value).toBe(first)
  await service.stop()
  expect(await cluster.records('dead')).toHaveLength(output === 'fixed' ? 0 : 1)
})
