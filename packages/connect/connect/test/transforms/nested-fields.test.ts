import { expect, it } from 'vitest'
import { NOTHING } from '../../src/record.ts'
import type { Schema } from '../../src/schema.ts'
import { transformChain, transformed } from '../../src/transforms/chain.ts'

function apply(type: string, key: string, value: object): unknown {
  const { transforms } = transformChain({ transforms: 'x', 'transforms.x.type': type, [`transforms.x.${key}`]: 'ssn' })
  return transformed(transforms, { topic: 't', key: NOTHING, value: { schema: null, value }, headers: [] })?.value.value
}

it.each([
  ['MaskField$Value', 'fields', { id: 1, ssn: '' }],
  ['ReplaceField$Value', 'exclude', { id: 1 }],
])('%s refuses a change event whose column it would leave in clear text', (type, key, hidden) => {
  const row = { id: 1, ssn: '078-05-1120' }
  expect(() => apply(type, key, { op: 'c', before: null, after: row })).toThrow('cannot hide the field ssn')
  expect(() => apply(type, key, { op: 'd', before: row, after: null })).toThrow('cannot hide the field ssn')
  expect(apply(type, key, row)).toEqual(hidden)
  expect(apply(type, key, { op: 'c', after: { id: 1 } })).toEqual({ op: 'c', after: { id: 1 } })
})

it('ReplaceField does not take a record with a field named op for a change event', () => {
  const record = { op: 'transfer', payer: { ssn: '078-05-1120' } }
  expect(apply('ReplaceField$Value', 'exclude', record)).toEqual(record)
})

it('MaskField refuses by the schema, even while the nested struct is null', () => {
  const row: Schema = { type: 'struct', optional: true, fields: [{ name: 'ssn', schema: { type: 'string' } }] }
  const value = {
    schema: { type: 'struct', fields: [{ name: 'after', schema: row }] } as const,
    value: { after: null },
  }
  const { transforms } = transformChain({
    transforms: 'x',
    'transforms.x.type': 'MaskField$Value',
    'transforms.x.fields': 'ssn',
  })
  expect(() => transformed(transforms, { topic: 't', key: NOTHING, value, headers: [] })).toThrow(
    'cannot hide the field ssn',
  )
})
