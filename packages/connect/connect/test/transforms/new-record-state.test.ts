import { expect, it } from 'vitest'
import { type Data, NOTHING } from '../../src/record.ts'
import type { Schema } from '../../src/schema.ts'
import { type Chain, transformChain, transformed } from '../../src/transforms/chain.ts'

const MODE = 'delete.tombstone.handling.mode'
const ROW: Schema = {
  type: 'struct',
  fields: [{ name: 'note', schema: { type: 'string', optional: true, default: 'none' } }],
}
const ENVELOPE: Schema = { type: 'struct', name: 'shop.Envelope', fields: [{ name: 'after', schema: ROW }] }

function chain(settings: Readonly<Record<string, string>>): Chain {
  const own = Object.entries({ type: 'ExtractNewRecordState', ...settings })
  return transformChain({
    transforms: 'x',
    ...Object.fromEntries(own.map(([key, value]) => [`transforms.x.${key}`, value])),
  })
}

function flatten(op: string, { transforms }: Chain, key: Data = { schema: null, value: 1 }): unknown {
  const value = { schema: ENVELOPE, value: { op, before: { note: 'old' }, after: { note: null } } }
  const result = transformed(transforms, { topic: 't', key, value, headers: [] })
  return result === null ? 'dropped' : result.value.value
}

it('the older delete settings apply only without a mode', () => {
  const rewritten = { note: 'old', __deleted: 'true' }
  expect(flatten('d', chain({ [MODE]: 'rewrite', 'drop.tombstones': 'true' }))).toEqual(rewritten)
  expect(flatten('d', chain({ [MODE]: 'tombstone', 'delete.handling.mode': 'drop' }))).toBeNull()
  expect(flatten('d', chain({ 'delete.handling.mode': 'rewrite' }))).toEqual(rewritten)
})

it('turns a delete into a tombstone, unless a setting drops it', () => {
  expect(flatten('d', chain({}))).toBeNull()
  for (const settings of [{ [MODE]: 'drop' }, { 'delete.handling.mode': 'drop' }, { 'drop.tombstones': 'true' }])
    expect(flatten('d', chain(settings))).toBe('dropped')
})

it('replaces a null with its default only on request, and only in the rewrite modes', () => {
  const replacing = { 'replace.null.with.default': 'true' }
  expect(flatten('c', chain(replacing))).toEqual({ note: null })
  expect(flatten('c', chain({ [MODE]: 'rewrite' }))).toMatchObject({ note: null })
  expect(flatten('c', chain({ [MODE]: 'rewrite', ...replacing }))).toMatchObject({ note: 'none' })
})

it.each(['u', 'd', 't'])('refuses the operation %s without a key, unless a mode is set', (op) => {
  expect(() => flatten(op, chain({}), NOTHING)).toThrow(/cannot flatten .* set delete.tombstone.handling.mode/)
  expect(flatten(op, chain({ [MODE]: 'drop' }), NOTHING)).toEqual(op === 'u' ? { note: null } : 'dropped')
})

it.each(['c', 'r'])('flattens the operation %s without a key', (op) => {
  expect(flatten(op, chain({}), NOTHING)).toEqual({ note: null })
})
