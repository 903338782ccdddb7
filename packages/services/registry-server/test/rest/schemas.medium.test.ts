import { expect, test } from 'vitest'
import { record, TestRegistry } from './registry.ts'

test('the same schema has the same small id under every subject', async () => {
  await using registry = await TestRegistry.start()
  expect(await registry.register('a', record('A', 'x'))).toBe(1)
  expect(await registry.register('b', record('B', 'x'))).toBe(2)
  expect(await registry.register('c', record('A', 'x'))).toBe(1)
  expect(await registry.call('GET /schemas/ids/1/subjects')).toStrictEqual(['a', 'c'])
  expect(await registry.call('GET /schemas/ids/1')).toMatchObject({ subject: 'a', version: 1 })
  expect(await registry.call('GET /schemas/ids/1?subject=c')).toMatchObject({ subject: 'c', version: 1 })
  expect(await registry.call('GET /schemas/ids/1/versions')).toStrictEqual([
    { subject: 'a', version: 1 },
    { subject: 'c', version: 1 },
  ])
})

test('a schema comes back as its text, also the name of a simple type', async () => {
  await using registry = await TestRegistry.start()
  await registry.register('a', '{"type": "string"}')
  const schema = { schemaType: 'AVRO', schema: '"string"', guid: '095d71cf-1255-6b9d-5e33-0ad575b3df5d' }
  expect(await registry.call('GET /schemas/ids/1')).toStrictEqual({ subject: 'a', version: 1, ...schema })
  expect(await registry.call('GET /subjects/a/versions/latest')).toStrictEqual({
    subject: 'a',
    version: 1,
    id: 1,
    ...schema,
  })
  expect(await registry.call('GET /schemas/ids/1/schema')).toBe('string')
  expect(await registry.call('GET /subjects/a/versions/1/schema')).toBe('string')
  expect(await registry.call(`GET /schemas/guids/${schema.guid}`)).toStrictEqual(schema)
  expect(await registry.call(`GET /schemas/guids/${schema.guid}/ids`)).toStrictEqual([{ context: '.', id: 1 }])
  expect(await registry.call('GET /schemas/guids/095d71cf')).toBe('404 40403')
})

test('a .proto file may import the standard files without references', async () => {
  await using registry = await TestRegistry.start()
  const schema =
    'syntax = "proto3"; import "google/protobuf/timestamp.proto"; message A { google.protobuf.Timestamp at = 1; }'
  expect(await registry.register('a', schema, { schemaType: 'PROTOBUF' })).toBe(1)
})

test('format=serialized gives the same compiled file by id and by version, with and without references', async () => {
  await using registry = await TestRegistry.start()
  const schemaType = 'PROTOBUF'
  await registry.register('money', 'syntax = "proto3"; message Money { int64 units = 1; }', { schemaType })
  const order = 'syntax = "proto3"; import "money.proto"; message Order { Money total = 1; }'
  const references = [{ name: 'money.proto', subject: 'money', version: 1 }]
  expect(await registry.register('order', order, { schemaType, references })).toBe(2)
  for (const [id, subject] of [
    [1, 'money'],
    [2, 'order'],
  ]) {
    const byId = (await registry.call(`GET /schemas/ids/${id}?format=serialized`)) as { readonly schema: string }
    const byVersion = await registry.call(`GET /subjects/${subject}/versions/1?format=serialized`)
    expect(byVersion).toMatchObject({ schema: byId.schema })
    expect(await registry.call(`GET /schemas/ids/${id}/schema?format=serialized`)).toBe(byId.schema)
    expect(Buffer.from(byId.schema, 'base64').includes('proto3')).toBe(true)
  }
})

test('with normalize=true a schema is found that has its options in another order', async () => {
  await using registry = await TestRegistry.start()
  const schemaType = 'PROTOBUF'
  const [some, other] = [
    'option java_package = "a"; option java_outer_classname = "B";',
    'option java_outer_classname = "B"; option java_package = "a";',
  ]
  const file = (options: string) => `syntax = "proto3"; ${options} message A { string x = 1; }`
  await registry.register('a', file(some), { schemaType })
  const request = { schema: file(other), schemaType }
  expect(await registry.call('POST /subjects/a', request)).toBe('404 40403')
  expect(await registry.call('POST /subjects/a?normalize=true', request)).toMatchObject({ id: 1, version: 1 })
  await registry.call('PUT /config/a', { normalize: true })
  expect(await registry.call('POST /subjects/a', request)).toMatchObject({ id: 1, version: 1 })
  expect(await registry.register('a', file(other), { schemaType })).toBe(1)
})

test('a full name is the same as a name with its namespace', async () => {
  await using registry = await TestRegistry.start()
  await registry.register('a', { type: 'record', name: 'shop.Order', fields: [] })
  expect(await registry.register('a', { type: 'record', name: 'Order', namespace: 'shop', fields: [] })).toBe(1)
  expect(await registry.call('GET /subjects/a/versions')).toStrictEqual([1])
})

test('a schema with inlined types matches the version that has them as references', async () => {
  await using registry = await TestRegistry.start()
  const money = { type: 'record', name: 'Money', namespace: 'shop', fields: [{ name: 'units', type: 'long' }] }
  const order = (total: unknown) => ({
    type: 'record',
    name: 'Order',
    namespace: 'shop',
    fields: [{ name: 'total', type: total }],
  })
  await registry.register('money', money)
  const references = [{ name: 'shop.Money', subject: 'money', version: -1 }]
  expect(await registry.register('order', order('shop.Money'), { references })).toBe(2)
  expect(await registry.call('GET /schemas/ids/2')).toMatchObject({ references: [{ ...references[0], version: 1 }] })
  expect(await registry.register('order', order(money))).toBe(2)
  expect(await registry.call('GET /subjects/money/versions/1/referencedby')).toStrictEqual([2])
  expect(await registry.call('DELETE /subjects/money')).toBe('422 42206')
  expect(
    await registry.register('other', order('shop.Money'), { references: [{ ...references[0], version: 2 }] }),
  ).toBe('422 42201')
})

test('metadata and rules are kept, and belong to the id, because clients act on them', async () => {
  await using registry = await TestRegistry.start()
  const contract = {
    metadata: { tags: { 'A.x': ['PII'] }, properties: { owner: 'ada' }, sensitive: ['x'] },
    ruleSet: {
      domainRules: [
        {
          name: 'secret',
          kind: 'TRANSFORM',
          type: 'ENCRYPT',
          mode: 'WRITEREAD',
          tags: ['PII'],
          params: { 'encrypt.kek.name': 'k' },
          onFailure: 'ERROR,NONE',
        },
      ],
    },
  }
  expect(await registry.register('a', record('A', 'x'))).toBe(1)
  expect(await registry.register('a', record('A', 'x'), contract)).toBe(2)
  expect(await registry.call('GET /schemas/ids/2')).toMatchObject(contract)
  // Metadata and rules that the client omits are inherited from the previous version.
  expect(await registry.register('a', record('A', 'x', 'y'))).toBe(3)
  expect(await registry.call('GET /subjects/a/versions/3')).toMatchObject(contract)
  expect(await registry.call('GET /subjects/a/metadata?key=owner&value=ada')).toMatchObject({ version: 3 })
  expect(await registry.call('GET /subjects/a/metadata?key=owner&value=bob')).toBe('404 40403')
  const wrong = { ruleSet: { domainRules: [{ name: 'x', type: 'CEL', mode: 'UPGRADE' }] } }
  expect(await registry.register('a', record('A', 'x'), wrong)).toBe('422 42210')
  expect(await registry.register('a', record('A', 'x'), { metadata: { tags: { x: 'PII' } } })).toBe('422 42201')
})

test.each([
  ['nothing', {}],
  ['metadata', { metadata: { properties: { team: 'a' } } }],
])('a producer that sends %s beside its schema gets its id, whatever was added since', async (_, sent) => {
  await using registry = await TestRegistry.start()
  const order = (type: string): object => ({ type: 'record', name: 'Order', fields: [{ name: 'id', type }] })
  const later = { metadata: { properties: { team: 'b' } }, ruleSet: { domainRules: [{ name: 'x', type: 'CEL' }] } }
  expect(await registry.register('a', order('int'), sent)).toBe(1)
  expect(await registry.register('a', order('long'), later)).toBe(2)
  expect(await registry.register('a', order('int'), sent)).toBe(1)
  await registry.call('PUT /config/a', { overrideMetadata: { sensitive: ['id'] } })
  await registry.call('PUT /mode', { mode: 'READONLY' })
  expect(await registry.register('a', order('int'), sent)).toBe(1)
  expect(await registry.call('POST /subjects/a', { schema: JSON.stringify(order('int')), ...sent })).toMatchObject({
    id: 1,
  })
  expect(await registry.call('GET /subjects/a/versions')).toStrictEqual([1, 2])
})

test('an import adds no metadata to a schema, and can be repeated', async () => {
  await using registry = await TestRegistry.start()
  await registry.call('PUT /mode', { mode: 'IMPORT' })
  for (let round = 0; round < 2; round++) {
    expect(await registry.register('a', record('A', 'x'), { id: 5, metadata: { sensitive: ['x'] } })).toBe(5)
    expect(await registry.register('a', record('A', 'y'), { id: 6 })).toBe(6)
  }
  expect(await registry.call('GET /schemas/ids/6')).not.toHaveProperty('metadata')
  expect(await registry.call('GET /subjects/a/versions')).toStrictEqual([1, 2])
})

test('metadata may name the version that a client wants', async () => {
  await using registry = await TestRegistry.start()
  const named = (version: string) => ({ metadata: { properties: { 'confluent:version': version } } })
  await registry.register('a', record('A', 'x'))
  expect(await registry.register('a', record('A', 'x'), named('1'))).toBe(1)
  expect(await registry.register('a', record('A', 'x'), named('-1'))).toBe(2)
  expect(await registry.call('GET /subjects/a/versions/2')).toMatchObject(named('2'))
  expect(await registry.register('a', record('A', 'x'), named('2'))).toBe(2)
  expect(await registry.register('a', record('A', 'x'))).toBe(2)
})

test('an incompatible schema is refused with the field and the reason', async () => {
  await using registry = await TestRegistry.start()
  await registry.register('a', { type: 'record', name: 'A', fields: [] })
  const schema = JSON.stringify({ type: 'record', name: 'A', fields: [{ name: 'age', type: 'int' }] })
  const { status, body } = await registry.send('POST /subjects/a/versions', { schema })
  expect(status).toBe(409)
  expect(body).toMatchObject({
    error_code: 409,
    message: expect.stringMatching(/READER_FIELD_MISSING_DEFAULT_VALUE.*age.*oldSchemaVersion: 1/),
  })
  expect(await registry.call('POST /compatibility/subjects/a/versions/latest', { schema })).toStrictEqual({
    is_compatible: false,
  })
  expect(await registry.call('POST /compatibility/subjects/a/versions?verbose=true', { schema })).toMatchObject({
    is_compatible: false,
    messages: [expect.stringContaining('age'), '{oldSchemaVersion: 1}', "{compatibility: 'BACKWARD'}"],
  })
  expect(
    await registry.call('POST /compatibility/subjects/new/versions/latest?verbose=true', { schema }),
  ).toStrictEqual({ is_compatible: true, messages: [] })
  expect(await registry.call('POST /compatibility/subjects/a/versions/2', { schema })).toBe('404 40402')
})

test('a transitive level compares with all versions that are not deleted', async () => {
  await using registry = await TestRegistry.start()
  const field = (name: string, type: string, further: object = {}) => ({ name, type, ...further })
  const schema = (...fields: object[]) => ({ type: 'record', name: 'A', fields })
  await registry.register('a', schema())
  await registry.register('a', schema(field('x', 'int', { default: 1 })))
  const next = schema(field('x', 'int'))
  await registry.call('PUT /config/a', { compatibility: 'BACKWARD_TRANSITIVE' })
  expect(await registry.register('a', next)).toBe('409 409')
  await registry.call('DELETE /subjects/a/versions/1')
  expect(await registry.register('a', next)).toBe(3)
})
