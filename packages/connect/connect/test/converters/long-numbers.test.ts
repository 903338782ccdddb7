import * as fc from 'fast-check'
import { expect, inject, it } from 'vitest'
import { anyJson, decodeValue } from '../../src/converters/json-values.ts'
import { parseBytesExactly, parseExactly } from '../../src/converters/long-numbers.ts'

const digits = fc.integer({ min: 0, max: 22 }).chain((count) => fc.bigInt(0n, 10n ** BigInt(count)).map(String))
const suffix = fc.oneof(
  { arbitrary: fc.constant(''), weight: 4 },
  digits.map((fraction) => `.${fraction}`),
  fc.constantFrom('e2', 'E-3'),
)
const number = fc.tuple(fc.constantFrom('', '-'), digits, suffix).map((parts) => parts.join(''))
const item = fc.oneof(
  number,
  number.map((text) => JSON.stringify(`ë: ${text}`)),
)

it('JSON has the same value and digits with and without a reviver', async () => {
  const property = fc.property(fc.array(item, { maxLength: 4 }), (items) => {
    const text = `{"items":[${items.join()}]}`
    const [fast, slow] = [parseBytesExactly(Buffer.from(text)), parseExactly(text)].map((one) => decodeValue(null, one))
    expect([fast, anyJson(fast)]).toStrictEqual([slow, anyJson(slow)])
  })
  await fc.assert(property, { numRuns: 1_000 * inject('depth') })
})
