import { expect, test } from 'vitest'
import { schemaText } from '../src/schema-text.ts'

test('the text of a schema keeps its numbers and texts as they are written', () => {
  const text = '{"a":[1,{"b":"x, {y}: \\"z\\""}],"c":{},"default":9007199254740993,"d":[]}'
  expect(schemaText({ type: 'AVRO', schema: text })).toBe(`{
  "a": [
    1,
    {
      "b": "x, {y}: \\"z\\""
    }
  ],
  "c": {},
  "default": 9007199254740993,
  "d": []
}`)
})

test('a schema that would get too long with line breaks stays as it is', () => {
  const deep = `{"default":${'['.repeat(100_000)}${']'.repeat(100_000)}}`
  expect(schemaText({ type: 'AVRO', schema: deep })).toBe(deep)
})
