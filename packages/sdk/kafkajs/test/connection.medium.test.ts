import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect as connectTls, type TLSSocket } from 'node:tls'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { Kafka, type KafkaConfig, logLevel, type Mechanism, type Producer, type ProducerConfig } from '../src/index.ts'

const ALICE = { username: 'alice', password: 'secret' }
let cluster: TestCluster

beforeAll(
  async () =>
    void (cluster = await createTestCluster({ users: { alice: 'secret', bob: 'rotated' }, topics: { orders: {} } })),
)
afterAll(() => cluster.close())

function producerWith(config: Partial<KafkaConfig>, options?: ProducerConfig): Producer {
  const producer = new Kafka({
    brokers: [...cluster.bootstrap],
    ssl: { ca: String(cluster.ca) },
    sasl: { mechanism: 'plain', ...ALICE },
    connectionTimeout: 60_000,
    retry: { retries: 2, initialRetryTime: 1 },
    logLevel: logLevel.NOTHING,
    ...config,
  }).producer(options)
  onTestFinished(() => producer.disconnect())
  return producer
}

function customPlain(password: string, delayMs = 0): Mechanism {
  const message = Buffer.from(`\0alice\0${password}`)
  const request = { encode: () => sleep(delayMs, Buffer.concat([Buffer.of(0, 0, 0, message.length), message])) }
  const response = { decode: (bytes: Buffer) => bytes, parse: (bytes: Buffer) => [...bytes] }
  return {
    mechanism: 'plain',
    authenticationProvider: ({ saslAuthenticate }) => ({
      authenticate: async () => expect(await saslAuthenticate({ request, response })).toEqual([0, 0, 0, 0]),
    }),
  }
}

function refuse(): never {
  throw new Error('refused by the application')
}

describe('connect', () => {
  it.each<[string, Partial<KafkaConfig>]>([
    ['SCRAM', { sasl: { mechanism: 'scram-sha-512', ...ALICE } }],
    ['a custom mechanism', { sasl: customPlain('secret') }],
    ['a provider that is slower than a short timeout', { sasl: customPlain('secret', 20), authenticationTimeout: 1 }],
    ['a socket factory', { socketFactory: ({ ssl, onConnect, ...to }) => connectTls({ ...to, ...ssl }, onConnect) }],
    ['no request timeout', { enforceRequestTimeout: false, requestTimeout: 1 }],
  ])('works with %s', async (_, config) => {
    const producer = producerWith(config)
    await producer.connect()
    expect(await producer.send({ topic: 'orders', messages: [{ value: 'x' }] })).toHaveLength(1)
  })

  it.each<[string, string, Partial<KafkaConfig>]>([
    ['as alice', 'SASLAuthenticationError', { sasl: { mechanism: 'plain', ...ALICE, password: 'wrong' } }],
    ['with PLAIN', 'SASLAuthenticationError', { sasl: customPlain('wrong') }],
    ['sasl.mechanism', 'SASLAuthenticationError', { sasl: { mechanism: 'gssapi' } as never }],
    ['certificate', 'NumberOfRetriesExceeded', { ssl: true }],
    ['refused by the application', 'NumberOfRetriesExceeded', { socketFactory: refuse }],
    ['"config.brokers" threw', 'NumberOfRetriesExceeded', { brokers: refuse }],
    ['brokers array is empty', 'NonRetriableError', { brokers: () => [] }],
    ['connectionTimeout', 'NonRetriableError', { connectionTimeout: -1 }],
  ])('reports "%s" as %s', async (text, name, config) => {
    await expect(producerWith(config).connect()).rejects.toMatchObject({
      name: `KafkaJS${name}`,
      message: expect.stringContaining(text),
    })
  })

  it('calls the brokers function again after its addresses have failed, and not afterwards', async () => {
    let calls = 0
    const producer = producerWith({
      brokers: async () => (++calls < 3 ? ['gone.invalid:1'] : [...cluster.bootstrap]),
      socketFactory: ({ ssl, onConnect, ...to }) =>
        to.port === 1 ? refuse() : connectTls({ ...to, ...ssl }, onConnect),
    })
    await producer.connect()
    await producer.send({ topic: 'orders', messages: [{ value: 'x' }] })
    expect(calls).toBe(3)
  })

  it('fails as a health check when the cluster has become unreachable', async () => {
    const sockets: TLSSocket[] = []
    const producer = producerWith({
      socketFactory: ({ ssl, onConnect, ...to }) =>
        sockets.length > 0 ? refuse() : (sockets[0] = connectTls({ ...to, ...ssl }, onConnect)),
    })
    await producer.connect()
    await producer.connect()
    await Promise.all(sockets.map((socket) => once(socket.destroy(), 'close')))
    await expect(producer.connect()).rejects.toThrow('refused by the application')
  })

  it('stops retrying at disconnect', async () => {
    const failed = Promise.withResolvers<unknown>()
    const retry = { initialRetryTime: 1e6, maxRetryTime: 1e6 }
    const producer = producerWith({
      socketFactory: refuse,
      retry,
      logLevel: logLevel.ERROR,
      logCreator: () => failed.resolve,
    })
    void failed.promise.then(() => producer.disconnect())
    await expect(producer.connect()).rejects.toThrow('disconnect() was called')
  })
})

/**
 * Returns a connected producer with default retries. Each entry of `failuresMs` makes one connection attempt fail after
 * that time.
 */
async function withFaults(config: Partial<KafkaConfig> = {}, options?: ProducerConfig) {
  const faults = { skippedMs: 0, failuresMs: [] as number[] }
  const now = performance.now.bind(performance)
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + faults.skippedMs)
  onTestFinished(() => clock.mockRestore())
  const sockets: TLSSocket[] = []
  const producer = producerWith(
    {
      ...config,
      retry: {},
      socketFactory: ({ ssl, onConnect, ...to }) => {
        if (faults.failuresMs.length === 0) return (sockets[sockets.length] = connectTls({ ...to, ...ssl }, onConnect))
        faults.skippedMs += faults.failuresMs.shift() as number
        return refuse()
      },
    },
    options,
  )
  await producer.connect()
  return { producer, faults, sockets, send: () => producer.send({ topic: 'orders', messages: [{ value: 'x' }] }) }
}

describe('a send', () => {
  it('is retried after its broker was silent for the request timeout, and then refuses a connection', async () => {
    const { faults, sockets, send } = await withFaults()
    await send()
    const leader = sockets.at(-1) as TLSSocket
    leader.write = () => {
      Object.assign(faults, { skippedMs: 30_000, failuresMs: [0] })
      return leader.destroy().writable
    }
    expect(await send()).toHaveLength(1)
    expect(faults).toEqual({ skippedMs: 30_000, failuresMs: [] })
  })

  it.each([
    [10_000, 'fulfilled'],
    [30_000, 'rejected'],
  ])('that gets no metadata for %i ms is %s', async (outageMs, status) => {
    const { faults, sockets, send } = await withFaults()
    await Promise.all(sockets.map((socket) => once(socket.destroy(), 'close')))
    faults.failuresMs = [outageMs, 0]
    expect(await Promise.allSettled([send()])).toMatchObject([{ status }])
  })

  it('authenticates with the current user name and password', async () => {
    const sasl = { mechanism: 'plain' as const, ...ALICE }
    const { send } = await withFaults({ sasl })
    Object.assign(sasl, { username: 'bob', password: 'rotated' })
    expect(await send()).toHaveLength(1)
  })
})

it('a transaction that may be committed is not repeated', async () => {
  const { producer, faults, sockets } = await withFaults({}, { transactionalId: 'undecided' })
  const transaction = await producer.transaction()
  await transaction.send({ topic: 'orders', messages: [{ value: 'once' }] })
  await Promise.all(sockets.filter(({ closed }) => !closed).map((socket) => once(socket.destroy(), 'close')))
  faults.failuresMs = Array.from({ length: 20 }, () => 61_000)
  await expect(transaction.commit()).rejects.toMatchObject({ maybeCommitted: true })
  faults.failuresMs = []
  await expect(producer.transaction()).rejects.toMatchObject({ retriable: false, maybeCommitted: true })
})
