import { expect, it } from 'vitest'
import { converterOf } from '../../src/converters/converters.ts'
import type * as LongNumbers from '../../src/converters/long-numbers.ts'
import { NOTHING } from '../../src/record.ts'
import { ReplacedNulls } from '../../src/tasks/replaced-nulls.ts'
import { taskStatus } from '../../src/tasks/task-status.ts'
import { transformChain, transformed } from '../../src/transforms/chain.ts'
import { Losses } from '../../src/values/losses.ts'
import { LOG } from '../logs.ts'

const plain = converterOf(
  'value',
  { 'value.converter': 'JsonConverter', 'value.converter.schemas.enable': 'false' },
  {},
).converter!
/** Both numbers are rounded to the same double. */
const [OLD, NEW] = ['12345678901.12345678', '12345678901.12345679']
const TEXT = `{"old":${OLD},"new":{"sum":${NEW}}}`

it('gives connectors numbers for plain JSON, and all digits to any copy of the library', async () => {
  const { value } = await plain.decode('t', Buffer.from(TEXT))
  expect(value).toEqual(JSON.parse(TEXT))
  const path = '../../src/converters/long-numbers.ts?copy'
  const copy = (await import(path)) as typeof LongNumbers
  expect(copy.withDigitsAsText(value)).toEqual({ old: OLD, new: { sum: NEW } })
})

it.each([
  ['Flatten', 'delimiter', '_', `{"old":${OLD},"new_sum":${NEW}}`],
  ['ExtractField', 'field', 'new', `{"sum":${NEW}}`],
  ['ReplaceField', 'renames', 'old:sum', `{"sum":${OLD},"new":{"sum":${NEW}}}`],
  ['MaskField', 'fields', 'old', `{"old":0,"new":{"sum":${NEW}}}`],
  ['Cast', 'spec', 'old:float64', `{"old":1.2345678901123457E10,"new":{"sum":${NEW}}}`],
])('keeps the digits of the plain JSON numbers that %s does not change', async (type, key, setting, expected) => {
  const { transforms } = transformChain({
    transforms: 'a',
    'transforms.a.type': `${type}$Value`,
    [`transforms.a.${key}`]: setting,
  })
  const record = { topic: 't', key: NOTHING, headers: [], value: await plain.decode('t', Buffer.from(TEXT)) }
  expect(plain.encode('t', transformed(transforms, record)!.value)).toBe(expected)
})

it('warns once, and for the rest of the run, when Protobuf writes a null as zero', () => {
  const properties = {
    'value.converter': 'ProtobufConverter',
    'value.converter.schema.registry.url': 'http://127.0.0.1:1',
  }
  const statuses: string[] = []
  const { status, warn } = taskStatus((text) => statuses.push(text), LOG)
  const nulls = new ReplacedNulls(converterOf('value', properties, {}).converter!, Losses.of({ properties, warn }))
  const schema = { type: 'struct', fields: [{ name: 'age', schema: { type: 'int32', optional: true } }] } as const
  for (const age of [1, null, null]) nulls.check('people', { schema, value: { age } })
  status('reading')
  expect(statuses).toEqual([
    expect.stringMatching(/^warning: people.age: .*optional.for.nullables/),
    `reading; ${statuses[0]}`,
  ])
})
