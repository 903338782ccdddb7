import { describe, expect, test } from 'vitest'
import { RegistryError, schemaRegistry } from '../src/index.ts'
import { FakeRegistry, Refusal } from './fake-registry.ts'
import { decode, encode, ORDERS } from './round-trip.ts'

const schema = { type: 'record', name: 'Order', namespace: 'shop', fields: [{ name: 'id', type: 'int' }] }
const other = { type: 'record', name: 'Order', namespace: 'shop', fields: [{ name: 'id', type: 'string' }] }
const reads = (server: FakeRegistry): string[] => server.requests.filter((request) => request.startsWith('GET'))

test('many records that wait for the same schema cause one request', async () => {
  await using server = await FakeRegistry.start()
  const registry = schemaRegistry({ url: server.url })
  const writer = registry.avro<object>({ schema })
  const written = await Promise.all(Array.from({ length: 100 }, (_, id) => encode(writer, { id })))
  expect(server.requests).toStrictEqual(['POST /subjects/orders-value/versions'])
  const reader = registry.avro()
  expect(await Promise.all(written.map((bytes) => decode(reader, bytes)))).toHaveLength(100)
  expect(reads(server)).toStrictEqual(['GET /schemas/ids/1'])
  expect(reader.prepareDecode?.(written[0]!, ORDERS)).toBeUndefined()
})

test('a schema whose file begins with a byte order mark is the same schema', async () => {
  await using server = await FakeRegistry.start()
  const registry = schemaRegistry({ url: server.url })
  const plain = await encode(registry.avro<object>({ schema: JSON.stringify(schema) }), { id: 1 })
  const marked = await encode(registry.avro<object>({ schema: `\uFEFF${JSON.stringify(schema)}` }), { id: 1 })
  expect(marked).toStrictEqual(plain)
})

test('a failure is not cached: the next record tries again', async () => {
  await using server = await FakeRegistry.start()
  const writer = schemaRegistry({ url: server.url, retries: 0 }).avro<object>({ schema })
  server.failures.push(503)
  await expect(encode(writer, { id: 1 })).rejects.toMatchObject({ status: 503, retriable: true })
  expect(await encode(writer, { id: 1 })).toStrictEqual(Buffer.from('000000000102', 'hex'))
})

test('with the registry down known schemas go on working, and unknown ones are an error that can be retried', async () => {
  const server = await FakeRegistry.start()
  const registry = schemaRegistry({ url: server.url, retries: 0 })
  const format = registry.avro<object>({ schema })
  const bytes = await encode(format, { id: 1 })
  await decode(format, bytes)
  await server[Symbol.asyncDispose]()
  expect(await decode(format, await encode(format, { id: 2 }))).toStrictEqual({ id: 2 })
  const unknown = Buffer.from('000000000902', 'hex')
  await expect(decode(format, unknown)).rejects.toMatchObject({ code: 'UNREACHABLE', retriable: true })
  // A failed load that nobody awaits must not cause an unhandled rejection.
  void format.prepareDecode?.(unknown, ORDERS)
  await new Promise(setImmediate)
})

test('temporary failures are retried, at the next address first', async () => {
  await using first = await FakeRegistry.start()
  await using second = await FakeRegistry.start()
  const registry = schemaRegistry({ url: [first.url, second.url] })
  for (const failure of [503, 'close'] as const) {
    first.failures.push(failure)
    expect(await registry.admin.subjects()).toStrictEqual([])
    second.failures.push(failure)
    expect(await registry.admin.subjects()).toStrictEqual([])
  }
  expect([first.requests.length, second.requests.length]).toStrictEqual([4, 4])
  first.failures.push(500, 500)
  second.failures.push(500, 500)
  expect(await registry.admin.subjects()).toStrictEqual([])
})

test('the next URL is tried if a registry does not respond', async () => {
  await using silent = await FakeRegistry.start()
  await using other = await FakeRegistry.start()
  silent.failures.push(...Array.from({ length: 100 }, () => 'silence' as const))
  const registry = schemaRegistry({ url: [silent.url, other.url], requestTimeoutMs: 500, retries: 100 })
  expect(await registry.admin.subjects()).toStrictEqual([])
  const alone = schemaRegistry({ url: silent.url, requestTimeoutMs: 20, retries: 1 })
  await expect(alone.admin.subjects()).rejects.toMatchObject({ code: 'TIMED_OUT', retriable: true })
})

test.each([Number.POSITIVE_INFINITY, 1_500.5])('a request may take %s ms', async (requestTimeoutMs) => {
  await using server = await FakeRegistry.start()
  expect(await schemaRegistry({ url: server.url, requestTimeoutMs, retries: 0 }).admin.subjects()).toStrictEqual([])
})

test('a refusal is not retried', async () => {
  await using server = await FakeRegistry.start()
  const registry = schemaRegistry({ url: server.url })
  await expect(registry.admin.versions('orders-value')).rejects.toMatchObject({ code: 40401, retriable: false })
  expect(server.requests).toHaveLength(1)
})

test('users, tokens and addresses with a password authorize', async () => {
  await using server = await FakeRegistry.start()
  const { url } = server
  const withPassword = url.replace('//', '//ada:s%40fe@')
  await schemaRegistry({ url, auth: { username: 'ada', password: 's@fe' } }).admin.subjects()
  await schemaRegistry({ url: withPassword }).admin.subjects()
  await schemaRegistry({ url: url.replace('//', '//ada:100%@') }).admin.subjects()
  await schemaRegistry({ url, auth: { token: 'abc' } }).admin.subjects()
  await schemaRegistry({ url, auth: { token: async () => 'def' } }).admin.subjects()
  const basic = `Basic ${Buffer.from('ada:s@fe').toString('base64')}`
  const plain = `Basic ${Buffer.from('ada:100%').toString('base64')}`
  expect(server.authorizations).toStrictEqual([basic, basic, plain, 'Bearer abc', 'Bearer def'])
})

test('an incompatible schema is an error with the words of the registry', async () => {
  await using server = await FakeRegistry.start()
  const registry = schemaRegistry({ url: server.url })
  await encode(registry.avro<object>({ schema }), { id: 1 })
  const error = (await encode(registry.avro<object>({ schema: other }), { id: 'x' }).catch(
    (thrown) => thrown,
  )) as RegistryError
  expect(error).toBeInstanceOf(RegistryError)
  expect(error.message).toMatch(
    /^cannot register the schema of orders-value: the schema registry rejected the request: .*incompatible/,
  )
  expect(error.fix).toMatch(/compatible/)
})

test('subjects are named after the topic, the record, or both', async () => {
  await using server = await FakeRegistry.start()
  const registry = schemaRegistry({ url: server.url, subjectNameStrategy: 'topic-record' })
  const notChosen: object = { subjectNameStrategy: undefined }
  await encode(registry.avro<object>({ schema, ...notChosen }), { id: 1 })
  await encode(registry.avro<object>({ schema, subjectNameStrategy: 'record' }), { id: 1 })
  await encode(
    registry.avro<object>({ schema, subjectNameStrategy: 'topic' }),
    { id: 1 },
    { topic: 'orders', part: 'key' },
  )
  await encode(registry.avro<object>({ schema, subjectNameStrategy: ({ part }, name) => `${name}/${part}` }), { id: 1 })
  expect(await registry.admin.subjects()).toStrictEqual([
    'orders-shop.Order',
    'shop.Order',
    'orders-key',
    'shop.Order/value',
  ])
  await expect(
    encode(registry.avro<string>({ schema: { type: 'array', items: 'int' } as object }), 'x'),
  ).rejects.toThrow('needs the name of the record')
})

test('without a schema, or with its id, a producer uses a registered one', async () => {
  await using server = await FakeRegistry.start()
  const registry = schemaRegistry({ url: server.url })
  const unregistered = registry.avro<object>({ schema, register: false })
  await expect(encode(unregistered, { id: 1 })).rejects.toMatchObject({ code: 40403 })
  const id = await registry.admin.register('orders-value', { schema })
  for (const format of [unregistered, registry.avro<object>(), registry.avro<object>({ id })])
    expect(await encode(format, { id: 1 })).toStrictEqual(Buffer.from('000000000102', 'hex'))
})

test('a schema of another language is an error that names the right format', async () => {
  await using server = await FakeRegistry.start()
  const registry = schemaRegistry({ url: server.url })
  const bytes = await encode(registry.avro<object>({ schema }), { id: 1 })
  await expect(decode(registry.json(), bytes)).rejects.toMatchObject({
    message: 'schema 1 is a schema of Avro, not of JSON Schema',
    fix: 'Use the format registry.avro().',
  })
})

test('the admin lists, reads, checks and deletes', async () => {
  await using server = await FakeRegistry.start()
  const { admin } = schemaRegistry({ url: server.url })
  const subject = 'orders/eu-value'
  expect(await admin.register(subject, { schema })).toBe(1)
  expect(await admin.versions(subject)).toStrictEqual([1])
  expect(await admin.versionsWithId(1)).toStrictEqual([{ subject, version: 1 }])
  expect(await admin.schema(subject)).toStrictEqual({
    id: 1,
    subject,
    version: 1,
    type: 'AVRO',
    schema: JSON.stringify(schema),
    references: [],
  })
  expect(await admin.checkCompatibility(subject, { schema })).toStrictEqual({ compatible: true, problems: [] })
  expect(await admin.checkCompatibility(subject, { schema: other })).toMatchObject({
    compatible: false,
    problems: [expect.any(String)],
  })
  expect(await admin.compatibility(subject)).toBe('BACKWARD')
  await admin.setCompatibility('NONE', subject)
  expect(await admin.register(subject, { schema: other })).toBe(2)
  await admin.deleteVersion(subject, 1)
  expect(await admin.deleteSubject(subject)).toStrictEqual([2])
  expect(await admin.subjects()).toStrictEqual([])
})

test.each([40401, 40402])(
  'the first schema of a subject is compatible, also where the registry answers %i',
  async (code) => {
    await using server = await FakeRegistry.start()
    const { admin } = schemaRegistry({ url: server.url })
    const compatible = { compatible: true, problems: [] }
    expect(await admin.checkCompatibility('orders-value', { schema })).toStrictEqual(compatible)
    server.failures.push(new Refusal(404, code, 'not found'))
    expect(await admin.checkCompatibility('orders-value', { schema })).toStrictEqual(compatible)
  },
)

test.each([
  [40404, 'with `permanent: true`'],
  [40405, 'without `permanent` first'],
  [40406, 'with `permanent: true`'],
  [40407, 'without `permanent` first'],
  [42206, 'schemas that refer to it'],
])('a refusal to delete with the code %i says what to do', async (code, fix) => {
  await using server = await FakeRegistry.start()
  server.failures.push(new Refusal(Math.floor(code / 100), code, 'refused'))
  await expect(schemaRegistry({ url: server.url }).admin.deleteSubject('orders-value')).rejects.toMatchObject({
    code,
    fix: expect.stringContaining(fix),
  })
})

test('an address that is no registry, and wrong options, are errors that say what to do', async () => {
  expect(() => schemaRegistry({ url: 'localhost:8081' })).toThrow('is not an HTTP URL')
  expect(() => schemaRegistry({} as never)).toThrow('schemaRegistry: url is missing')
  const url = 'http://127.0.0.1:1'
  expect(() => schemaRegistry({ url }).protobuf({ schema: {} })).toThrow(
    'registry.protobuf: schema must be a string, not an object',
  )
  expect(() => schemaRegistry({ url }).avro<object>({ references: [{}] } as never)).toThrow(
    'references[0].name is missing',
  )
  await using server = await FakeRegistry.start()
  const { admin } = schemaRegistry({ url: server.url, retries: 0 })
  server.failures.push('page')
  await expect(admin.subjects()).rejects.toThrow(`${server.url} is not a schema registry`)
  server.failures.push(401)
  await expect(admin.subjects()).rejects.toMatchObject({
    status: 401,
    retriable: true,
    fix: expect.stringContaining('auth'),
  })
})

describe('the latest schemas of all subjects', () => {
  const stored = (subject: string, version: number): object => ({ id: version, subject, version, schema: '"int"' })
  const names = (schemas: readonly { readonly subject: string; readonly version: number }[]): readonly string[] =>
    schemas.map(({ subject, version }) => `${subject} ${version}`)

  test('come in one list, also from a registry that has old versions in it and always returns the same page', async () => {
    await using server = await FakeRegistry.start({ '/schemas': [stored('b', 1), stored('b', 2), stored('a', 1)] })
    expect(names(await schemaRegistry({ url: server.url }).admin.latestSchemas())).toStrictEqual(['a 1', 'b 2'])
  })

  test('come one by one from a registry without such a list', async () => {
    await using server = await FakeRegistry.start()
    const { admin } = schemaRegistry({ url: server.url })
    expect(await admin.latestSchemas()).toStrictEqual([])
    await admin.register('b', { schema: '"int"' })
    await admin.register('b', { schema: '"long"' })
    await admin.register('a', { schema: '"int"' })
    expect(names(await admin.latestSchemas())).toStrictEqual(['a 1', 'b 2'])
    expect(await admin.find('b', { schema: '"int"' })).toMatchObject({ version: 1, type: 'AVRO' })
    expect(await admin.find('b', { schema: '"string"' })).toBeNull()
  })
})

test('nothing is written without an id when a redirect has turned the registration into a GET', async () => {
  await using server = await FakeRegistry.start()
  const registry = schemaRegistry({ url: server.url, retries: 0 })
  await registry.admin.register('orders-value', { schema })
  const format = registry.avro<object>({ schema })
  server.failures.push('moved')
  await expect(encode(format, { id: 1 })).rejects.toMatchObject({ fix: expect.stringContaining('redirect') })
  expect([...(await encode(format, { id: 1 }))]).toStrictEqual([0, 0, 0, 0, 1, 2])
})

test.each([200, 'no route'] as const)('the gateway response %s is not blamed on the record', async (failure) => {
  await using server = await FakeRegistry.start()
  const format = schemaRegistry({ url: server.url, retries: 0 }).avro<object>({ schema })
  const bytes = await encode(format, { id: 1 })
  server.failures.push(failure)
  await expect(decode(format, bytes)).rejects.toMatchObject({ retriable: true })
  expect(await decode(format, bytes)).toStrictEqual({ id: 1 })
})

test('no schema is compatible with a version that does not exist', async () => {
  await using server = await FakeRegistry.start()
  const { admin } = schemaRegistry({ url: server.url })
  server.failures.push(new Refusal(404, 40402, 'Version 9 not found.'))
  await expect(admin.checkCompatibility('orders-value', { schema }, { version: 9 })).rejects.toThrow('Version 9')
})

test('a token that never comes is asked for again', async () => {
  await using server = await FakeRegistry.start()
  let calls = 0
  const token = (): Promise<string> => new Promise(() => calls++)
  const format = schemaRegistry({ url: server.url, auth: { token }, requestTimeoutMs: 10, retries: 0 }).avro()
  for (const expected of [1, 2]) {
    await expect(decode(format, Buffer.from('000000000102', 'hex'))).rejects.toMatchObject({
      code: 'TIMED_OUT',
      retriable: true,
      message: expect.stringContaining('auth.token'),
    })
    expect(calls).toBe(expected)
  }
})
