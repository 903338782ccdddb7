import { expect, it } from 'vitest'
import { converterOf } from '../../src/converters/converters.ts'
import type * as LongNumbers from '../../src/converters/long-numbers.ts'
import { NOTHING } from '../../src/record.ts'
import { transformChain, transformed } from '../../src/transforms/chain.ts'
import { lossReporter } from '../../src/values/losses.ts'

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

it('rejects a value that would change, unless its column or its setting accepts that', () => {
  const properties = { 'inexact.columns': 'ratio, rate', 'time.precision.mode': 'connect' }
  expect(() => lossReporter(properties, 'price')('NaN would become null.')).toThrow('add price to inexact.columns')
  expect(() => lossReporter({}, 'at')('It would be cut.', 'time.precision.mode')).toThrow('It would be cut.')
  expect(() => lossReporter(properties, 'at')('It would be cut.', 'time.precision.mode')).not.toThrow()
  expect(() => lossReporter(properties, 'rate')('NaN would become null.')).not.toThrow()
})
