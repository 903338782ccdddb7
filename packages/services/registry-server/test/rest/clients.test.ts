import { expect, test } from 'vitest'
import { record, TestRegistry } from './registry.ts'

const SCHEMA = { schema: '"string"' }

test('serializers that ask for associations go on with the name of the topic', async () => {
  await using registry = await TestRegistry.start()
  const paths = [
    'GET /associations/resources/-/orders?resourceType=topic&associationType=value',
    'GET /contexts/.test/associations/resources/-/orders',
    'GET /associations/subjects/a',
    'PUT /associations/resources/x',
    'POST /associations',
    'POST /associations:batch',
    'DELETE /associations/resources/x',
  ]
  for (const path of paths) {
    const { status, body, type } = await registry.send(path, path.startsWith('P') ? {} : undefined)
    expect([path, status, body]).toStrictEqual([path, 404, { error_code: 40410, message: expect.any(String) }])
    expect(type).toContain('json')
  }
})

test('responses have the content type that the client requests', async () => {
  await using registry = await TestRegistry.start()
  const own = 'application/vnd.schemaregistry.v1+json'
  const type = async (accept: string, path = 'GET /subjects') => (await registry.send(path, undefined, { accept })).type
  expect(await type('*/*')).toContain(own)
  expect(await type(`${own}, application/vnd.schemaregistry+json, application/json`)).toContain(own)
  expect(await type('application/json')).toMatch(/^application\/json/)
  expect(await type('*/*', 'GET /subjects/a/versions')).toContain(own)
  expect(await type('*/*', 'GET /schemas')).toContain(own)
  for (const sent of ['application/json', 'application/vnd.schemaregistry+json', 'application/octet-stream'])
    expect(await registry.send('POST /subjects/a/versions', SCHEMA, { 'content-type': sent })).toMatchObject({
      status: 200,
    })
  // These types must be rejected, because a web page can send them anywhere without a CORS preflight.
  for (const sent of ['text/plain', 'application/x-www-form-urlencoded'])
    expect(await registry.send('POST /subjects/a/versions', SCHEMA, { 'content-type': sent })).toMatchObject({
      status: 415,
      body: { error_code: 415 },
    })
})

test('wrong requests get an error that says what is wrong', async () => {
  await using registry = await TestRegistry.start()
  const cases: readonly (readonly [string, unknown, number, number, RegExp])[] = [
    ['GET /nothing', undefined, 404, 404, /Not Found/],
    ['DELETE /schemas/types', undefined, 405, 405, /Method Not Allowed/],
    ['GET /subjects/%zz', undefined, 400, 400, /%zz/],
    ['POST /subjects/a/versions', '{"schema"', 400, 400, /not valid JSON/],
    ['POST /subjects/a/versions', '', 422, 422, /JSON object/],
    ['POST /subjects/a/versions', {}, 422, 42201, /Empty schema/],
    ['POST /subjects/a/versions', { schema: '"strin"' }, 422, 42201, /strin/],
    ['POST /subjects/a/versions', { ...SCHEMA, schemaType: 'toString' }, 422, 42201, /toString/],
    ['POST /subjects/a/versions', { ...SCHEMA, version: 2 }, 422, 42201, /next version .* is 1/],
    ['POST /subjects/a/versions', { ...SCHEMA, id: 2 ** 31 }, 422, 42201, /2147483647/],
    ['POST /subjects/a/versions', { ...SCHEMA, references: [{ name: 'x' }] }, 422, 42201, /"x"/],
    ['POST /subjects/a/versions', { ...SCHEMA, schemaTagsToAdd: [{}] }, 422, 42201, /schemaTagsToAdd/],
    ['POST /subjects/%20%00/versions', SCHEMA, 422, 42208, /control characters/],
    [`POST /subjects/${'a'.repeat(1001)}/versions`, SCHEMA, 422, 42208, /1000 characters/],
    ['POST /subjects/:.test:/versions', SCHEMA, 422, 42208, /empty/],
    ['GET /schemas/ids/x', undefined, 404, 40403, /x/],
    ['GET /subjects/a/versions/x', undefined, 422, 42202, /latest/],
    ['GET /subjects?limit=x', undefined, 404, 404, /limit/],
  ]
  for (const [request, sent, status, code, message] of cases) {
    const answer = await registry.send(request, sent)
    expect([request, answer]).toMatchObject([
      request,
      { status, body: { error_code: code, message: expect.stringMatching(message) } },
    ])
  }
})

test('lists come in pages', async () => {
  await using registry = await TestRegistry.start()
  for (const name of ['c', 'a', 'd', 'b']) await registry.register(name, record(name, 'x'))
  expect(await registry.call('GET /subjects?limit=2')).toStrictEqual(['a', 'b'])
  expect(await registry.call('GET /subjects?offset=3&limit=2')).toStrictEqual(['d'])
  expect(await registry.call('GET /schemas?offset=1&limit=1')).toMatchObject([{ subject: 'b' }])
  expect(await registry.call('GET /schemas?offset=4')).toStrictEqual([])
})

test('the registry describes itself', async () => {
  await using registry = await TestRegistry.start()
  expect(await registry.call('GET /')).toStrictEqual({})
  expect(await registry.call('GET /v1/metadata/id')).toMatchObject({
    scope: { clusters: { 'kafka-cluster': 'test-cluster' } },
  })
  expect(await registry.call('GET /v1/metadata/version')).toMatchObject({ version: '0.0.0' })
  expect(await registry.call('GET /schemas/types')).toStrictEqual(['AVRO', 'JSON', 'PROTOBUF'])
})
