import { expect, test } from 'vitest'
import { ParsedSchemas } from '../../src/subjects/parsed-schemas.ts'
import { SchemaIndex } from '../../src/subjects/schema-index.ts'

test('parsed schemas count with their references, which are kept in memory with them', () => {
  const index = new SchemaIndex()
  const plain = { schemaType: 'JSON', references: [], metadata: null, ruleSet: null } as const
  const put = (subject: string, id: number, content: object): void =>
    index.put({ subject, version: 1, offset: id, deleted: false }, id, { ...plain, schema: '{}', ...content })
  put('large', 1, { schema: JSON.stringify({ title: 'x'.repeat(1 << 20) }).slice(0, 1_000_000) + '"}' })
  const references = [{ name: 'large.json', subject: 'large', version: 1 }]
  for (let id = 2; id < 22; id++) put(`small-${id}`, id, { schema: `{"title":"${id}"}`, references })
  const schemas = new ParsedSchemas(index)
  const read = (id: number) => schemas.read(index.version(`small-${id}`, 1)!.schema)
  const first = read(2)
  expect(read(2)).toBe(first)
  for (let id = 3; id < 22; id++) read(id)
  expect(read(2)).not.toBe(first)
})
