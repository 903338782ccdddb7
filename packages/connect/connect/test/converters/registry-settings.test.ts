import type { Registry } from '@millrace/registry-server'
import { schemaRegistry, type SchemaType } from '@millrace/registry'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { FakeRegistry } from '../../../../sdk/registry/test/fake-registry.ts'
import type { Converter } from '../../src/converters/converter.ts'
import { converterOf } from '../../src/converters/converters.ts'
import type { Schema } from '../../src/schema.ts'
import { startTestRegistry } from './test-registry.ts'

let registry: Registry
beforeAll(async () => {
  registry = await startTestRegistry()
})
afterAll(() => registry.close())

function converter(name: string, settings: Readonly<Record<string, string>> = {}): Converter {
  const own = { 'schema.registry.url': registry.url, ...settings }
  const properties = Object.fromEntries(Object.entries(own).map(([key, value]) => [`value.converter.${key}`, value]))
  const { converter: created, problems } = converterOf('value', { 'value.converter': name, ...properties }, {})
  expect(problems).toEqual([])
  return created as Converter
}

function order(...names: readonly string[]): Schema {
  const fields = names.map((name) => ({ name, schema: { type: 'string' } as const }))
  return { type: 'struct', name: 'shop.Order', fields }
}

it.each(['AvroConverter', 'JsonSchemaConverter'])('%s keeps all digits of a default', async (name) => {
  const highest: Schema = { type: 'int64', default: 2n ** 63n - 1n }
  const schema: Schema = { type: 'struct', name: 'Range', fields: [{ name: 'end', schema: highest }] }
  const bytes = await converter(name).encode(`${name}-defaults`, { schema, value: {} })
  const read = await converter(name).decode(`${name}-defaults`, bytes as Uint8Array)
  expect(read).toMatchObject({ schema: { fields: [{ schema: highest }] }, value: { end: highest.default } })
})

it.each(['AvroConverter', 'JsonSchemaConverter', 'ProtobufConverter'])(
  '%s keeps a null in a field with a default unless its settings say otherwise',
  async (name) => {
    const fields = [{ name: 'discount', schema: { type: 'int32', optional: true, default: 10 } } as const]
    const schema: Schema = { type: 'struct', name: 'Sale', fields }
    const copied = async (settings: Readonly<Record<string, string>>): Promise<unknown> => {
      const own = converter(name, settings)
      const bytes = await own.encode(`${name}-nulls`, { schema, value: { discount: null } })
      return (await own.decode(`${name}-nulls`, bytes as Uint8Array)).value
    }
    expect(await copied({})).toEqual({ discount: null })
    expect(await copied({ 'ignore.default.for.nullables': 'false' })).toEqual({ discount: 10 })
  },
)

const AVRO = {
  type: 'record',
  name: 'shop.Order',
  fields: [
    { name: 'id', type: 'string' },
    { name: 'note', type: 'string', default: '' },
  ],
}
const JSON_SCHEMA = {
  type: 'object',
  title: 'shop.Order',
  properties: { id: { type: 'string' }, note: { type: 'string' } },
}
const PROTO = 'syntax = "proto3"; package shop; message Order { string note = 1; string id = 2; }'

describe.each<[string, SchemaType, string | object]>([
  ['AvroConverter', 'AVRO', AVRO],
  ['ProtobufConverter', 'PROTOBUF', PROTO],
  ['JsonSchemaConverter', 'JSON', JSON_SCHEMA],
])('%s', (name, type, schema) => {
  it('writes with a registered schema, if it has all fields of the record', async () => {
    const subject = `${type}-value`
    const id = await schemaRegistry({ url: registry.url }).admin.register(subject, { type, schema })
    const latest = { 'auto.register.schemas': 'false', 'use.latest.version': 'true' }
    for (const settings of [latest, { 'use.schema.id': String(id) }]) {
      const data = { schema: order('id', 'note'), value: { id: '7', note: 'x' } }
      const bytes = Buffer.from((await converter(name, settings).encode(type, data)) as Uint8Array)
      expect(bytes.readUInt32BE(1)).toBe(id)
      expect((await converter(name).decode(type, bytes)).value).toEqual(data.value)
      const more = { schema: order('id', 'note', 'total'), value: { ...data.value, total: '5' } }
      await expect(converter(name, settings).encode(type, more)).rejects.toThrow(
        'the registered schema has no field "total"',
      )
    }
    expect(await schemaRegistry({ url: registry.url }).admin.versions(subject)).toEqual([1])
  })

  it('writes with the latest schema of each subject', async () => {
    const { admin } = schemaRegistry({ url: registry.url })
    const strategy = { 'value.subject.name.strategy': 'TopicRecordNameStrategy' }
    const latest = converter(name, { 'auto.register.schemas': 'false', 'use.latest.version': 'true', ...strategy })
    const data = { schema: order('id', 'note'), value: { id: '7', note: 'x' } }
    const id = await admin.register(`${type}.all-shop.Order`, { type, schema })
    expect(Buffer.from((await latest.encode(`${type}.all`, data)) as Uint8Array).readUInt32BE(1)).toBe(id)
    const own = { schema: order('id'), value: { id: '7' } }
    await converter(name, strategy).encode(`${type}.few`, own)
    await expect(latest.encode(`${type}.few`, data)).rejects.toThrow('the registered schema has no field "note"')
  })

  it('names subjects by the record, and authenticates', async () => {
    await using server = await FakeRegistry.start()
    const data = { schema: order('id'), value: { id: '7' } }
    const strategy = 'io.confluent.kafka.serializers.subject.TopicRecordNameStrategy'
    const logins = [
      { 'basic.auth.credentials.source': 'USER_INFO', 'schema.registry.basic.auth.user.info': 'ann:a:b' },
      { 'bearer.auth.credentials.source': 'STATIC_TOKEN', 'bearer.auth.token': 'secret' },
    ]
    for (const login of logins) {
      const settings = { 'schema.registry.url': server.url, 'value.subject.name.strategy': strategy, ...login }
      await converter(name, settings).encode('orders', data)
    }
    expect(new Set(server.authorizations)).toEqual(new Set([`Basic ${btoa('ann:a:b')}`, 'Bearer secret']))
    expect(server.requests).toContain('POST /subjects/orders-shop.Order/versions')
  })
})

it('AvroConverter registers a primitive type as JSON', async () => {
  const bytes = await converter('AvroConverter').encode('plain', { schema: { type: 'string' }, value: 'a' })
  expect(await converter('AvroConverter').decode('plain', bytes as Uint8Array)).toMatchObject({ value: 'a' })
})

it('looks an id up in the context of its subject', async () => {
  const { admin } = schemaRegistry({ url: registry.url })
  const json = (name: string): object => ({ type: 'object', properties: { [name]: { type: 'string' } } })
  await admin.register('without-context', { type: 'JSON', schema: json('other') })
  await admin.register(':.eu:Order', { type: 'JSON', schema: json('note') })
  const latest = converter('JsonSchemaConverter', {
    'value.subject.name.strategy': 'RecordNameStrategy',
    'auto.register.schemas': 'false',
    'use.latest.version': 'true',
  })
  const bytes = await latest.encode('orders', {
    schema: { ...order('note'), name: ':.eu:Order' },
    value: { note: 'a' },
  })
  expect(Buffer.from(bytes as Uint8Array).toString()).toBe('\0\0\0\0\u0001{"note":"a"}')
})
