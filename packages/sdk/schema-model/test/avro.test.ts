import { describe, expect, test } from 'vitest'
import { readAvro, writeType } from '../src/index.ts'

function canonical(schema: string): string {
  return JSON.stringify(writeType(readAvro(schema, []).type))
}

function record(...fields: readonly unknown[]): object {
  return { type: 'record', name: 'R', fields }
}

describe('the text of a schema', () => {
  test.each([
    ['"string"', '"string"'],
    ['{ "type": "string" }', '"string"'],
    [
      '/* A licence. */\n{ "type": "string", // any text\n"see": "http://a/*" }',
      '{"type":"string","see":"http://a/*"}',
    ],
    ['{"type":"string","avro.java.string":"String"}', '{"type":"string","avro.java.string":"String"}'],
    ['{"name":"a.b.R","fields":[],"type":"record"}', '{"type":"record","name":"R","namespace":"a.b","fields":[]}'],
    [
      '{"type":"enum","name":"E","symbols":["A"],"default":"A","doc":"d"}',
      '{"type":"enum","name":"E","doc":"d","symbols":["A"],"default":"A"}',
    ],
    [
      '{"type":"record","name":"R","namespace":"n","aliases":["n.S","m.T"],"fields":[{"type":{"type":"fixed","size":2,"name":"n.F"},"name":"f","order":"ignore"},{"name":"g","type":"n.F","x":1,"aliases":["h"]}]}',
      '{"type":"record","name":"R","namespace":"n","fields":[{"name":"f","type":{"type":"fixed","name":"F","size":2},"order":"ignore"},{"name":"g","type":"F","aliases":["h"],"x":1}],"aliases":["S","m.T"]}',
    ],
    [
      '{"type":"record","name":"R","fields":[{"name":"a","type":"double","default":1.0},{"name":"b","type":"long","default":9007199254740993}]}',
      '{"type":"record","name":"R","fields":[{"name":"a","type":"double","default":1.0},{"name":"b","type":"long","default":9007199254740993}]}',
    ],
  ])('of %s is that of the original registry', (given, expected) => {
    expect(canonical(given)).toBe(expected)
  })

  test('keeps names without a namespace apart from those in the namespace around them', () => {
    const fields = [
      { name: 'a', type: { type: 'fixed', name: 'F', namespace: '', size: 1 } },
      { name: 'b', type: 'F' },
      { name: 'c', type: { type: 'fixed', name: 'F', size: 2 } },
      { name: 'd', type: '.F' },
    ]
    const schema = { ...record(...fields), namespace: 'n', aliases: ['.Old'] }
    expect(JSON.parse(canonical(JSON.stringify(schema)))).toEqual(schema)
  })

  test.each([
    ['string', 'the schema is not JSON'],
    ['{"name":"R"}', 'the schema has no "type" with a name'],
    ['"Unknown"', 'the schema has the unknown type Unknown: declare it before it is used'],
    ['["int","int"]', 'the schema is a union that has int twice'],
    ['[["int"]]', 'directly contains another union'],
    [JSON.stringify(record({ name: 'a', type: 'int' }, { name: 'a', type: 'int' })), 'record R has the field a twice'],
    [JSON.stringify(record({ name: 'a b', type: 'int' })), 'field 0 of record R has the name "a b"'],
    [JSON.stringify(record({ name: 'a' })), 'field 0 of record R has no "type"'],
    ['{"type":"fixed","name":"F"}', 'fixed F must have an integer as "size"'],
    [
      '[{"type":"fixed","name":"F","size":1},{"type":"array","items":{"type":"fixed","name":"F","size":2}}]',
      'F is declared twice, in different ways',
    ],
  ])('%s is refused', (text, error) => {
    expect(() => readAvro(text, [])).toThrow(error)
  })

  test('may have what the original registry takes, too', () => {
    const schemas = [
      record({ name: 'a', type: 'int', default: 'x' }),
      { type: 'enum', name: 'E', symbols: [] },
      { type: 'fixed', name: 'F', size: 0 },
    ]
    for (const schema of schemas) expect(JSON.parse(canonical(JSON.stringify(schema)))).toEqual(schema)
  })
})
