import { expect, it } from 'vitest'
import { schemaChanges } from '../src/apply/resources/schema-changes.ts'

it('compares the fields of Avro records by name', () => {
  const avro = (...fields: readonly object[]) =>
    ({ type: 'AVRO', schema: JSON.stringify({ type: 'record', name: 'R', fields }) }) as const
  expect(
    schemaChanges(avro({ name: 'id', type: 'int' }), avro({ name: 'a', type: 'null' }, { name: 'id', type: 'long' })),
  ).toEqual([
    { name: 'schema.fields.id.type', from: 'int', to: 'long' },
    { name: 'schema.fields.a', from: null, to: '{"name":"a","type":"null"}' },
  ])
})

it('compares Protobuf statements without their layout and comments', () => {
  const before = { type: 'PROTOBUF', schema: 'message M { int32 id = 1; string a = 2; bool b = 3; }' } as const
  expect(schemaChanges(before, { ...before, schema: 'message M {\n int64 id=1; // wider;\n string a=2;\n}' })).toEqual([
    { name: 'schema.M.id', from: 'int32 id = 1', to: 'int64 id = 1' },
    { name: 'schema.M.b', from: 'bool b = 3', to: null },
  ])
})
