import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { ConsumedRecord } from '@millrace/client'
import { Decimal, RegistryError, type SchemaRegistry, schemaRegistry } from '@millrace/registry'
import { createTestCluster, freePorts } from '@millrace/testing'
import { expect, it, onTestFinished, vi } from 'vitest'
import { readPage, RecordDecoder, displayValue } from '../../src/index.ts'

function record(value: string | Uint8Array | null, key: string | Uint8Array | null = null): ConsumedRecord {
  const bytes = (data: string | Uint8Array | null) => (typeof data === 'string' ? Buffer.from(data) : data)
  return { topic: 't', partition: 0, offset: 0, timestamp: 0, key: bytes(key), value: bytes(value), headers: [] }
}

it.each([
  ['{"id":9007199254740993}', 'json', { id: 9007199254740993n }],
  ['12', 'json', 12],
  ['{"id":', 'text', '{"id":'],
  ['tea', 'text', 'tea'],
  ['', 'text', ''],
  [Buffer.from([0xff, 1]), 'hex', 'ff01'],
  [Buffer.from([0, 0, 0, 0, 0, 0, 0, 7]), 'hex', '0000000000000007'],
])('reads %j as %s', (bytes, decoder, value) => {
  const part = new RecordDecoder().decode(record(bytes), 'value')
  expect(part).toMatchObject({ decoder, error: null, schemaId: null })
  expect(part === null ? null : displayValue(part)).toEqual(value)
})

it.each([
  [null, 'none', null],
  ['null', 'json', null],
  ['"null"', 'json', 'null'],
  ['10.50', 'json', new Decimal('10.50')],
  ['007', 'text', '007'],
  [Buffer.of(0xfc), 'bytes', Buffer.of(0xfc)],
])('gives %j the form %s and its exact value', (bytes, form, value) => {
  expect(new RecordDecoder().read(record(bytes), 'value')).toMatchObject({ form, value, error: null })
})

it('reads all values in the way that was chosen, and says which do not fit', () => {
  const decode = (value: string | null, chosen: 'json' | 'text' | 'hex' | 'avro') =>
    new RecordDecoder({ value: chosen }).decode(record(value), 'value')
  expect(decode('{"a":1}', 'text')).toMatchObject({ decoder: 'text', text: '{"a":1}' })
  expect(decode('a', 'hex')).toMatchObject({ text: '61' })
  expect(decode('a', 'json')).toMatchObject({ text: null, error: expect.stringMatching(/not JSON/) as string })
  expect(decode('a', 'avro')).toMatchObject({
    text: null,
    error: expect.stringMatching(/no schema registry/) as string,
  })
  expect(decode(null, 'json')).toBeNull()
})

it('does not claim a schema for a value that may be a binary number', () => {
  const errorOf = (hex: string) => new RecordDecoder().decode(record(Buffer.from(hex, 'hex')), 'value')?.error
  expect(errorOf('0000000009000001')).toBe(
    'it begins like data of schema 9, but no schema registry is configured. If it is plain binary data, read it as hex',
  )
  expect(errorOf('000000000902')).toBe('it was written with schema 9, and no schema registry is configured')
})

it('does not ask the registry for each record of binary data', async () => {
  let requests = 0
  const registry = createServer((_request, response) => {
    requests++
    response.writeHead(404, { 'content-type': 'application/json' }).end('{"error_code":40403,"message":"not found"}')
  })
  await once(registry.listen(0, '127.0.0.1'), 'listening')
  const { port } = registry.address() as AddressInfo
  const decoder = new RecordDecoder({ registry: schemaRegistry({ url: `http://127.0.0.1:${port}` }) })
  const records = Array.from({ length: 2_000 }, (_, id) => record(Buffer.from([0, 1, 0, id >> 8, id & 255, 7])))
  await decoder.prepare(records)
  const asked = requests
  expect(asked).toBeLessThan(1_000)
  await decoder.prepare(records)
  expect(requests).toBe(asked)
  expect(decoder.decode(records.at(-1) as ConsumedRecord, 'value')).toMatchObject({
    text: null,
    error: 'the registry was not asked for schema 16779215, because it does not have 200 others',
  })
  registry.close()
  registry.closeAllConnections()
})

it('finds the schema in the payload or a header, and keeps undecodable keys and numbers as bytes', async () => {
  await using cluster = await createTestCluster({ nodes: 1, registry: true, topics: { t: {} } })
  const registry = schemaRegistry({ url: cluster.registry })
  const schema = { type: 'record', name: 'Order', fields: [{ name: 'id', type: 'long' }] } as const
  await using producer = cluster.client.producer({ value: registry.avro({ schema }) })
  await producer.send({ topic: 't', value: { id: 7 } })
  const { records } = await readPage(cluster.client, { topic: 't', at: 'newest', count: 1 })
  const written = records[0] as ConsumedRecord
  const damaged = Buffer.concat([(written.value as Uint8Array).subarray(0, 5), Buffer.from([0xff])])
  const unknown = Buffer.from([0, 0, 0, 9, 9, 1])
  const decoder = new RecordDecoder({ registry })
  const all = await decoder.decodeAll([written, record(damaged), record(unknown), record('text')])
  expect(all.map(({ decoded }) => decoded.value)).toMatchObject([
    { decoder: 'avro', schemaId: 1, text: '{"id":7}', why: 'It begins with the id of schema 1.' },
    { decoder: 'avro', schemaId: 1, text: null, error: expect.stringMatching(/do not match/) as string },
    { schemaId: 2313, text: null, error: expect.stringMatching(/2313/) as string },
    { decoder: 'text', text: 'text' },
  ])

  // 0x1_808001 looks like schema ID 1, followed by three bytes that this schema could decode.
  const numbers = [5n, 20_000_000n, 0x1_808001n, 1_700_000_000_000n].map((number) =>
    number.toString(16).padStart(16, '0'),
  )
  const keys = await decoder.decodeAll(
    [...numbers, unknown.toString('hex')].map((hex) => record(null, Buffer.from(hex, 'hex'))),
  )
  expect(keys.map(({ decoded }) => decoded.key)).toMatchObject([
    ...numbers.map((text) => ({ decoder: 'hex', text, error: null })),
    { decoder: 'hex', text: unknown.toString('hex'), error: expect.stringMatching(/2313/) as string },
  ])
  const [count] = await decoder.decodeAll([record(Buffer.from(numbers[3] as string, 'hex'))])
  expect(count?.decoded.value).toMatchObject({ decoder: 'hex', error: null })

  const { guid } = (await (await fetch(`${cluster.registry}/subjects/t-value/versions/1`)).json()) as { guid: string }
  const headers = [{ key: '__value_schema_id', value: Buffer.from(`01${guid.replaceAll('-', '')}`, 'hex') }]
  const [named] = await decoder.decodeAll([{ ...record(Buffer.of(14)), headers }])
  expect(named?.decoded.value).toMatchObject({ decoder: 'avro', schemaId: null, text: '{"id":7}' })
})

it('shows records although the registry cannot be reached', async () => {
  const [port] = await freePorts(1)
  const registry = schemaRegistry({ url: `http://127.0.0.1:${port}` })
  const decoder = new RecordDecoder({ registry })
  const records = [record(Buffer.from([0, 0, 0, 0, 1, 2])), record('text')]
  await expect(decoder.prepare(records)).rejects.toThrow(/cannot reach the schema registry/)
  const all = await decoder.decodeAll(records)
  expect(all.map(({ decoded }) => decoded.value)).toMatchObject([
    { schemaId: 1, error: expect.stringMatching(/cannot reach/) as string },
    { decoder: 'text', text: 'text' },
  ])
})

it('does not decode a binary key with the schema of values because the registry was away for a moment', async () => {
  const versionsWithId = vi
    .fn<() => Promise<unknown>>()
    .mockRejectedValueOnce(Object.assign(new Error('away'), { retriable: true }))
    .mockResolvedValue([{ subject: 't-value' }])
  const admin = { schemaWithId: () => Promise.resolve({ type: 'AVRO' }), versionsWithId }
  const registry = { admin, values: () => ({ decode: () => ({ id: 8_192 }) }) } as unknown as SchemaRegistry
  const decoder = new RecordDecoder({ registry })
  const records = [record(null, Buffer.from('0000000001808001', 'hex'))]
  await decoder.decodeAll(records)
  expect(await decoder.decodeAll(records)).toMatchObject([{ decoded: { key: { decoder: 'hex', error: null } } }])
})

it('asks again for a schema that was missing, after a while and also after an outage of the registry', async () => {
  const schemaWithId = vi
    .fn<() => Promise<unknown>>()
    .mockRejectedValueOnce(new Error('no schema'))
    .mockRejectedValueOnce(Object.assign(new Error('away'), { retriable: true }))
    .mockResolvedValue({ type: 'AVRO' })
  const registry = { admin: { schemaWithId }, values: () => ({ decode: () => 1 }) } as unknown as SchemaRegistry
  const decoder = new RecordDecoder({ registry })
  const written = record(Buffer.of(0, 0, 0, 0, 1, 2))
  const errors: (string | null)[] = []
  vi.useFakeTimers({ toFake: ['performance'] })
  onTestFinished(() => void vi.useRealTimers())
  for (const ms of [0, 1_000, 60_000, 1_000, 60_000]) {
    vi.advanceTimersByTime(ms)
    await decoder.prepare([written])
    errors.push(decoder.read(written, 'value').error)
  }
  expect(errors).toEqual(['no schema', 'no schema', 'no schema', 'no schema', null])
})

it('reads each topic with the schemas and references of the context that has its subject', async () => {
  await using cluster = await createTestCluster({ nodes: 1, registry: true })
  const registry = schemaRegistry({ url: cluster.registry })
  const register = (subject: string, field: string, symbols: readonly string[]) =>
    registry.admin.register(subject, {
      schema: { type: 'record', name: 'Row', fields: [field, 'b', 'c'].map((name) => ({ name, type: 'Currency' })) },
      references: [{ name: 'Currency', schema: { type: 'enum', name: 'Currency', symbols } }],
    })
  await register('refunds-value', 'refunded', ['USD', 'EUR'])
  await register(':.eu:orders-value', 'paid', ['EUR', 'USD'])
  await register(':.eu:orders-key', 'paid', ['EUR', 'USD'])
  const bytes = Buffer.of(0, 0, 0, 0, 2, 0, 0, 0)
  const records = ['refunds', 'orders', 'copy'].map((topic) => ({ ...record(bytes, bytes), topic }))
  const all = await new RecordDecoder({ registry }).decodeAll(records)
  const [refund, order] = ['{"refunded":"USD","b":"USD","c":"USD"}', '{"paid":"EUR","b":"EUR","c":"EUR"}']
  expect(all.map(({ decoded }) => decoded.value?.text)).toEqual([refund, order, refund])
  expect(all.map(({ decoded }) => decoded.key?.text)).toEqual([bytes.toString('hex'), order, bytes.toString('hex')])

  for (const subject of [':.eu:orders-value', ':.eu:orders-key']) await registry.admin.deleteSubject(subject)
  const uncached = schemaRegistry({ url: cluster.registry })
  expect(await new RecordDecoder({ registry: uncached }).decodeAll(records)).toEqual(all)
})

it('reads the Avro decimals of an earlier release with bytesWithLength', async () => {
  await using cluster = await createTestCluster({ nodes: 1, registry: true })
  const registry = schemaRegistry({ url: cluster.registry })
  const schema = { type: 'bytes', logicalType: 'decimal', precision: 4, scale: 2 }
  const id = await registry.admin.register('t-value', { schema })
  const decoder = new RecordDecoder({ registry, bytesWithLength: true })
  const [old] = await decoder.decodeAll([record(Buffer.of(0, 0, 0, 0, id, 4, 0x04, 0xe2))])
  expect(old?.decoded.value).toMatchObject({ text: '"12.50"', error: null })
})

it.each([
  ['another topic', 'other', 8],
  ['the same topic', 't', 16],
])('still loads a schema after many binary keys of %s seemed to name one', async (_, topic, length) => {
  const schemaWithId = vi.fn<(id: number) => Promise<unknown>>((id) =>
    id === 1 ? Promise.resolve({ type: 'AVRO' }) : Promise.reject(new RegistryError('read', 404, 40403, 'not found')),
  )
  const admin = { schemaWithId, versionsWithId: () => Promise.resolve([]) }
  const registry = { admin, values: () => ({ decode: () => 8_192 }) } as unknown as SchemaRegistry
  const decoder = new RecordDecoder({ registry })
  const binary = Array.from({ length: 300 }, (_, at) => {
    const key = Buffer.alloc(length)
    key.writeInt32BE(1_000 + at, 1)
    return { ...record(null, key), topic }
  })
  for (const { decoded } of await decoder.decodeAll(binary))
    expect(decoded.key).toMatchObject({ decoder: 'hex', error: null })
  expect(schemaWithId).toHaveBeenCalledTimes(200)
  const [written] = await decoder.decodeAll([record(null, Buffer.from('0000000001808001', 'hex'))])
  expect(written?.decoded.key).toMatchObject({ decoder: 'avro', text: '8192', error: null })
})
