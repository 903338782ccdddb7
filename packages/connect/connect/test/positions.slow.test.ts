// Tests that a source's offset advances only after its records are written, and that only the task that currently owns
// the source can advance the offset.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestCluster, text } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { NOTHING } from '../src/record.ts'
import { AtLeastOnceDelivery, type DeliveryDeps } from '../src/tasks/source-delivery.ts'
import { Numbers } from './numbers.ts'
import { ask, create, startCluster, startTestWorker, statesOf } from './workers.ts'

let cluster: TestCluster
const directory = mkdtempSync(join(tmpdir(), 'connect-positions-'))
beforeAll(async () => {
  cluster = await startCluster({
    properties: { 'transaction.abort.timed.out.transaction.cleanup.interval.ms': '200' },
  })
})
afterAll(async () => {
  await cluster.close()
  rmSync(directory, { recursive: true })
})

async function valuesOf(topic: string, count: number, from = cluster): Promise<readonly (string | null)[]> {
  return (await from.records(topic, { count, value: text, timeoutMs: 60_000 })).map(({ value }) => value)
}

/** Starts a fake schema registry that rejects every request as overloaded. */
async function startBusyRegistry() {
  const registry = {
    url: '',
    requests: 0,
    async [Symbol.asyncDispose]() {
      server.closeAllConnections()
      server.close()
    },
  }
  const server = createServer((_, response) => {
    registry.requests++
    response.writeHead(503).end()
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  registry.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return registry
}

it.each([
  ['enabled', 'poll'],
  ['enabled', 'interval'],
  ['disabled', 'poll'],
])(
  'keeps a record that cannot be converted for the next start, with exactly.once.source.support=%s and transaction.boundary=%s',
  async (support, boundary) => {
    const name = `${support}-${boundary}`
    const [file, topic] = [join(directory, name), `lines-${name}`]
    writeFileSync(file, '1\n2\nthree\n4\n')
    const properties = { 'group.id': name, 'exactly.once.source.support': support }
    await using worker = await startTestWorker(cluster, { properties })
    const config = { 'connector.class': 'file-source', file, topic, 'transaction.boundary': boundary }
    const numbers = { transforms: 'number', 'transforms.number.type': 'Cast$Value', 'transforms.number.spec': 'int32' }
    await ask(worker, 'POST', '/connectors', { name: 'read', config: { ...config, ...numbers } })
    await expect.poll(() => statesOf(worker, 'read')).toEqual(['RUNNING', 'FAILED'])
    // The user sees the error, and removes the transformation.
    await ask(worker, 'PUT', '/connectors/read/config', config)
    await expect.poll(() => statesOf(worker, 'read')).toEqual(['RUNNING', 'RUNNING'])
    expect(await valuesOf(topic, 4)).toEqual(['1', '2', 'three', '4'])
  },
)

it.each(['enabled', 'disabled'])(
  'keeps records that wait for the schema registry when their connector is paused, with exactly.once.source.support=%s',
  async (support) => {
    await using registry = await startBusyRegistry()
    const [file, topic] = [join(directory, `waiting-${support}`), `waiting-${support}`]
    writeFileSync(file, 'one\ntwo\n')
    const properties = { 'group.id': `registry-${support}`, 'exactly.once.source.support': support }
    await using worker = await startTestWorker(cluster, { properties })
    const config = { 'connector.class': 'file-source', file, topic }
    await create(worker, 'read', {
      ...config,
      'value.converter': 'io.confluent.connect.avro.AvroConverter',
      'value.converter.schema.registry.url': registry.url,
      'errors.tolerance': 'all',
      'errors.retry.timeout': '-1',
    })
    await expect.poll(() => registry.requests).toBeGreaterThan(0)
    await ask(worker, 'PUT', '/connectors/read/pause')
    await expect.poll(() => statesOf(worker, 'read')).toEqual(['PAUSED', 'PAUSED'])
    // The user reconfigures the connector to work without the registry.
    await ask(worker, 'PUT', '/connectors/read/config', config)
    await ask(worker, 'PUT', '/connectors/read/resume')
    expect(await valuesOf(topic, 2)).toEqual(['one', 'two'])
  },
)

it.each(['all', 'none'])(
  'keeps records of a sink that wait for the schema registry when it is paused, with errors.tolerance=%s',
  async (tolerance) => {
    await using registry = await startBusyRegistry()
    const [file, topic] = [join(directory, `stored-${tolerance}`), `avro-${tolerance}`]
    await cluster.client.admin.createTopic({ name: topic, partitions: 1 })
    await cluster.send(topic, [{ value: '\0\0\0\0\u0001one' }, { value: '\0\0\0\0\u0001two' }])
    await using worker = await startTestWorker(cluster, { properties: { 'group.id': `sink-${tolerance}` } })
    const config = { 'connector.class': 'file-sink', file, topics: topic }
    await create(worker, 'write', {
      ...config,
      'value.converter': 'io.confluent.connect.avro.AvroConverter',
      'value.converter.schema.registry.url': registry.url,
      'errors.tolerance': tolerance,
      'errors.retry.timeout': '-1',
    })
    await expect.poll(() => registry.requests).toBeGreaterThan(0)
    await ask(worker, 'PUT', '/connectors/write/pause')
    await expect.poll(() => statesOf(worker, 'write')).toEqual(['PAUSED', 'PAUSED'])
    await ask(worker, 'PUT', '/connectors/write/config', config)
    await ask(worker, 'PUT', '/connectors/write/resume')
    await expect.poll(() => readFileSync(file, 'utf8')).toMatch(/one\n.*two\n/)
  },
)

it('commits more often than transactions time out, however long their interval is', async () => {
  const numbers = new Numbers('many')
  numbers.pauseMs = 50
  numbers.available = 60
  const properties = { 'group.id': 'many', 'exactly.once.source.support': 'enabled' }
  await using worker = await startTestWorker(cluster, { connectors: [numbers.connector], properties })
  await create(worker, 'numbers', {
    'connector.class': 'numbers',
    'transaction.boundary': 'interval',
    'transaction.boundary.interval.ms': '31536000000',
    'producer.override.transaction.timeout.ms': '2000',
  })
  const values = await valuesOf('many', 60)
  expect(values).toEqual(values.map((_, at) => String(at + 1)))
})

it('commits the first batch without waiting for the interval of transactions', async () => {
  const numbers = new Numbers('first')
  numbers.available = 1
  const properties = { 'group.id': 'first', 'exactly.once.source.support': 'enabled' }
  await using worker = await startTestWorker(cluster, { connectors: [numbers.connector], properties })
  await create(worker, 'numbers', {
    'connector.class': 'numbers',
    'transaction.boundary': 'interval',
    'transaction.boundary.interval.ms': '450000',
    'producer.override.transaction.timeout.ms': '900000',
  })
  expect(await valuesOf('first', 1)).toEqual(['1'])
})

it('starts promptly although a killed worker left a transaction open for a paused connector', async () => {
  const numbers = new Numbers('beside')
  numbers.available = 5
  const properties = { 'group.id': 'beside', 'exactly.once.source.support': 'enabled' }
  await using worker = await startTestWorker(cluster, { connectors: [numbers.connector], properties })
  const sent = Promise.withResolvers<void>()
  const identity = { transactionalId: 'beside-paused-0', transactionTimeoutMs: 900_000 }
  const producer = cluster.client.producer(identity)
  const open = producer.transaction(async (transaction) => {
    for (const partition of [0, 1, 2])
      await transaction.send({ topic: 'beside-offsets', partition, key: 'x', value: 'x' })
    sent.resolve()
    await new Promise(() => undefined)
  })
  open.catch(() => undefined)
  await sent.promise
  await create(worker, 'numbers', { 'connector.class': 'numbers' })
  expect(await valuesOf('beside', 5)).toHaveLength(5)
  await producer.close({ timeoutMs: 0 }).catch(() => undefined)
})

it('writes nothing after an aborted transaction until its records are rewritten', async () => {
  const numbers = new Numbers('aborted')
  Object.assign(numbers, { pauseMs: 100, transaction: 30, available: 60 })
  const properties = { 'group.id': 'aborted', 'exactly.once.source.support': 'enabled' }
  await using worker = await startTestWorker(cluster, { connectors: [numbers.connector], properties })
  await create(worker, 'numbers', {
    'connector.class': 'numbers',
    'transaction.boundary': 'connector',
    'producer.override.transaction.timeout.ms': '1000',
  })
  await expect.poll(() => statesOf(worker, 'numbers')).toEqual(['RUNNING', 'FAILED'])
  numbers.pauseMs = 0
  expect(await valuesOf('aborted', 60)).toEqual(Array.from({ length: 60 }, (_, at) => String(at + 1)))
})

it.each(['all', 'none'])(
  'writes after a pause what the topic could not take before it, with errors.tolerance=%s',
  async (tolerance) => {
    await using trio = await startCluster({ nodes: 3 })
    const [file, topic] = [join(directory, tolerance), `away-${tolerance}`]
    writeFileSync(file, 'one\ntwo\n')
    await trio.client.admin.createTopic({ name: topic, assignments: [[3]] })
    const replicas = ['config', 'offset', 'status'].map((kind) => [`${kind}.storage.replication.factor`, '3'])
    const properties = { 'group.id': tolerance, 'offset.flush.timeout.ms': '500', ...Object.fromEntries(replicas) }
    await using worker = await startTestWorker(trio, { properties })
    trio.kill(3)
    await create(worker, 'read', { 'connector.class': 'file-source', file, topic, 'errors.tolerance': tolerance })
    await expect.poll(() => worker.budget.usedBytes).toBeGreaterThan(0)
    await ask(worker, 'PUT', '/connectors/read/pause')
    await expect.poll(() => statesOf(worker, 'read')).toEqual(['PAUSED', 'PAUSED'])
    await trio.start(3)
    await ask(worker, 'PUT', '/connectors/read/resume')
    expect(await valuesOf(topic, 2, trio)).toEqual(['one', 'two'])
  },
)

it('leaves the position to the next task when the group has excluded the worker', async () => {
  const stopController = new AbortController()
  const committed: unknown[] = []
  const written = Promise.withResolvers<void>()
  const deps = {
    connector: 'any',
    producer: { writable: true, sendAll: () => written.promise },
    conversion: { convert: () => ({ topic: 'any', key: null, value: 'x' }) },
    errors: { toleratesAll: false },
    offsets: {
      toRecords: (_: string, positions: unknown) => positions,
      topic: { write: async (records: unknown) => void committed.push(records) },
    },
    budget: { acquire: async () => undefined, release: () => undefined },
    signal: stopController.signal,
    mayWrite: () => !stopController.signal.aborted,
    topic: () => undefined,
    written: () => undefined,
    committed: () => undefined,
    flushIntervalMs: 1,
    flushTimeoutMs: 60_000,
  }
  const delivery = new AtLeastOnceDelivery(deps as unknown as DeliveryDeps)
  await delivery.deliver([{ topic: 'any', value: NOTHING, sourcePartition: {}, sourceOffset: { id: 1 } }])
  stopController.abort()
  written.resolve()
  await delivery.finish()
  expect(committed).toEqual([])
})
