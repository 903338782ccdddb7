import { expect, test } from 'vitest'
import { MemoryTopic } from '../../src/topic/memory-log.ts'
import { encodeKey } from '../../src/topic/schema-key.ts'
import { TestRegistry } from './registry.ts'

interface Stored {
  readonly what: string
  readonly schemaType: string
  readonly sent: string
  /** The schema text as the previous release stored it. */
  readonly stored: string
  readonly normalize: readonly boolean[]
}

const STORED: readonly Stored[] = [
  {
    what: 'a number that was rounded',
    schemaType: 'JSON',
    sent: '{"type":"number","maximum":79228162514264337593543950335.0}',
    stored: '{"maximum":7.922816251426434e+28,"type":"number"}',
    normalize: [false, true],
  },
  {
    what: 'an alias without a namespace',
    schemaType: 'AVRO',
    sent: '{"type":"record","name":"n.R","aliases":[".Old"],"fields":[]}',
    stored: '{"type":"record","name":"R","namespace":"n","fields":[],"aliases":["Old"]}',
    normalize: [false, true],
  },
  {
    what: "Unicode's separators of lines",
    schemaType: 'PROTOBUF',
    sent: 'message A {\n// a\u2028b\noptional string a = 1 [default = "x\u2028y"]; }',
    stored: '\nmessage A {\n  // a\u2028  // b\n  optional string a = 1 [default = "x\u2028  y"];\n}\n',
    normalize: [false],
  },
  {
    what: 'a negative zero',
    schemaType: 'PROTOBUF',
    sent: 'message A { optional float a = 1 [default = -0.0]; }',
    stored: '\nmessage A {\n  optional float a = 1 [default = 0];\n}\n',
    normalize: [true],
  },
  {
    what: 'bytes that were written as letters',
    schemaType: 'PROTOBUF',
    sent: 'message A { optional bytes a = 1 [default = "\\xffé"]; }',
    stored: '\nmessage A {\n  optional bytes a = 1 [default = "ÿé"];\n}\n',
    normalize: [false, true],
  },
]

test.each(STORED)('a stored schema with $what keeps its id', async ({ schemaType, sent, stored, normalize }) => {
  const topic = new MemoryTopic()
  const ids = { subject: 's', version: 1 }
  const value = { ...ids, id: 7, schemaType, schema: stored, deleted: false }
  topic.append(encodeKey({ keytype: 'SCHEMA', ...ids, magic: 1 }), JSON.stringify(value))
  await using registry = await TestRegistry.start(topic)
  for (const flag of normalize)
    for (const path of ['/subjects/s', '/subjects/s/versions'])
      expect(await registry.call(`POST ${path}?normalize=${flag}`, { schemaType, schema: sent })).toMatchObject({
        id: 7,
      })
})
