import { json } from '@millrace/client'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { isUnchanged, objectReader } from '../../src/json/reader.ts'
import { SmallJson } from '../../src/json/small-json.ts'
import { writeSmall } from '../../src/json/writer.ts'

const RUNS = { numRuns: 2000, seed: Number(process.env['MILLRACE_SEED'] ?? 1) }
const digits = fc.tuple(fc.maxSafeInteger(), fc.nat(15)).map(([value, cut]) => Math.trunc(value / 10 ** cut))
const decimal = fc.tuple(digits, fc.nat(8)).map(([value, places]) => value / 10 ** places)
const scalar = fc.oneof(
  digits,
  decimal,
  fc.double(),
  fc.string({ maxLength: 20 }),
  fc.constantFrom(true, false, null, 'é'),
)
const flat = fc.dictionary(fc.constantFrom('a', '1', '"\n', '__proto__', 'toJSON'), scalar, {
  maxKeys: 3,
  noNullPrototype: true,
})

function outcome(run: () => unknown): unknown {
  try {
    return run()
  } catch (error) {
    return String(error)
  }
}

it('decodes as json() does, also if a character is changed', async () => {
  const edit = fc.tuple(fc.nat(60), fc.nat(1), fc.constantFrom('', ...'0-.e" ,}\\\té'.split('')))
  await fc.assert(
    fc.property(fc.oneof(scalar, flat), edit, (value, [at, removed, inserted]) => {
      const [format, text] = [new SmallJson({ keepsTypes: false }), JSON.stringify(value)]
      const start = at % (text.length + 1)
      const edited = text.slice(0, start) + inserted + text.slice(start + removed)
      const all = [text, text, edited].map((source) => Buffer.from(source))
      expect(all.map((bytes) => outcome(() => format.decode(bytes)))).toEqual(
        all.map((bytes) => outcome(() => json().decode(bytes))),
      )
    }),
    RUNS,
  )
})

it('encodes as json() does', async () => {
  const others = fc.anything({
    maxDepth: 2,
    withDate: true,
    withBigInt: true,
    withBoxedValues: true,
    withNullPrototype: true,
  })
  await fc.assert(
    fc.property(fc.oneof(scalar, flat, fc.array(digits, { maxLength: 40, size: 'max' }), others), (value) => {
      const [ours, theirs] = [new SmallJson({ keepsTypes: false }), json()].map((format) =>
        outcome(() => Buffer.from(format.encode(value)).toString()),
      )
      expect(ours).toBe(theirs)
    }),
    RUNS,
  )
})

it('reads more different strings than it remembers', () => {
  const format = new SmallJson()
  const texts = Array.from({ length: 3000 }, (_, at) => (at % 100 === 0 ? '' : `${at % 700}`))
  expect(texts.map((text) => format.decode(Buffer.from(`"${text}"`)))).toEqual(texts)
})

it('handles a typical record without falling back to json()', () => {
  const value = { type: 'bid', price: -10.25, sum: 0.1 + 0.2, isOpen: true, note: null, time: 1_767_225_600_001 }
  const bytes = json().encode(value)
  expect(objectReader(Object.keys(value))?.(bytes)).toEqual(value)
  expect(writeSmall(value)).toEqual(Uint8Array.from(bytes))
  const { time: _, ...fewer } = value
  const versions = [value, fewer, { ...value, price: 1 }, { ...value, more: 1 }]
  expect(versions.map((version) => isUnchanged(version, bytes))).toEqual([true, false, false, false])
})
