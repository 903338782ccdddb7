import * as fc from 'fast-check'
import { expect, inject, it } from 'vitest'
import { isUnsafeInteger, LongIntegerJson, parseJsonNumbers } from '../../src/index.ts'

const ID = '1152921504606846977'

const byReviver = (text: string) =>
  parseJsonNumbers(text, 'all', (source, value) => (isUnsafeInteger(source, value) ? BigInt(source) : value))

/** Returns null if the text needs a reviver. The bytes before the text look like the start of a number. */
function parse(text: string) {
  const json = LongIntegerJson.of(Buffer.from(`-12${text}`), 3)
  return json === null ? [JSON.parse(text)] : json.parse((integer) => integer)
}

const near = (value: bigint) => fc.bigInt(value - 3n, value + 3n)
const digits = fc
  .oneof(
    fc.bigInt(0n, 2n ** 64n),
    fc.bigInt(0n, 10n ** 30n),
    fc.bigInt(10n ** 14n, 10n ** 17n),
    fc.bigInt(0n, 99n),
    ...[2n ** 53n, 2n ** 63n, 2n ** 64n, 1_844n * 10n ** 16n].map(near),
  )
  .map(String)
const rarely = (...texts: string[]) => fc.oneof({ arbitrary: fc.constant(''), weight: 6 }, fc.constantFrom(...texts))
const joined = (...parts: fc.Arbitrary<string>[]) => fc.tuple(...parts).map((texts) => texts.join(''))
const number = fc.oneof(
  {
    arbitrary: joined(fc.constantFrom('', '-'), digits, rarely('.0', `.${ID}`, 'e2', `E-${ID}`, `e${ID}`)),
    weight: 30,
  },
  fc.constantFrom('-990000000', '-990000001', '-9.9e8', '-0.099E+10', '-989999999.99999999999', '-9900000000e-1'),
)
const string = fc
  .array(fc.oneof(digits, fc.constantFrom('"', '\\', ':', ',', '[', ']', '}', ' ', '-', 'ë', 'a')), { maxLength: 5 })
  .map((parts) => JSON.stringify(parts.join('')))
const name = fc.oneof(string, fc.constantFrom('"a"', '"1"', '"0"', '"__proto__"'))
const space = rarely(' ', '\t', '\r\n  ')
const { json } = fc.letrec<{ json: string }>((tie) => {
  const list = (item: fc.Arbitrary<string>) => fc.array(item, { maxLength: 4 }).map((items) => items.join())
  const array = list(tie('json')).map((items) => `[${items}]`)
  const object = list(joined(name, space, fc.constant(':'), tie('json'))).map((fields) => `{${fields}}`)
  return { json: joined(space, fc.oneof({ maxDepth: 4 }, number, string, array, object), space) }
})

it('reads the same value as a reviver, and seldom needs one', async () => {
  const counts = { all: 0, declined: 0 }
  const property = fc.property(json, (text) => {
    const parsed = parse(text)
    counts.all++
    const expected = [byReviver(text)]
    if (parsed === null) counts.declined++
    expect(parsed ?? expected).toStrictEqual(expected)
  })
  await fc.assert(property, { numRuns: 3_000 * inject('depth') })
  expect(counts.declined).toBeLessThan(counts.all / 10)
})

it('accepts no invalid JSON, and reads damaged JSON as a reviver does', async () => {
  const attempt = (read: () => unknown[] | null) => Promise.try(read).catch(() => null)
  const damage = fc.constantFrom('', '0', '-', '+', '.', 'e', '"', '\\', ' ', ',')
  const property = fc.asyncProperty(json, fc.nat(), damage, async (valid, position, inserted) => {
    const at = position % valid.length
    const text = valid.slice(0, at) + inserted + valid.slice(at + (position % 2))
    const [parsed, expected] = [await attempt(() => parse(text)), await attempt(() => [byReviver(text)])]
    expect(parsed ?? expected).toStrictEqual(expected)
  })
  await fc.assert(property, { numRuns: 3_000 * inject('depth') })
})

it.each([
  `[${ID},1152921504606846978,-${ID}]`,
  `{"id":${ID},"text":"order ${ID}, and ${ID}"}`,
  `{"id":${ID},"payload":${JSON.stringify(`{"ids":[${ID},${ID}]}`)}}`,
  `{"path":"C:\\\\","id":${ID},"latitude":-99.1234567,"small":-1.2345678e-05}`,
  `[${Array(5_000).fill(ID).join()}]`,
])('needs no reviver for ordinary record %#', (text) => {
  expect(parse(text)).toStrictEqual([byReviver(text)])
})

it('takes no number of a record for a placeholder, even if a repeated field hides the real one', () => {
  expect(parse(`{"a":${ID},"a":1,"b":-990000000}`)).toBeNull()
})

it('reads each byte of a long string a few times at most', () => {
  for (const text of ['7'.repeat(20_000), `${ID}, `.repeat(1_000)]) {
    let reads = 0
    const bytes = new Proxy(Buffer.from(`["a ${text}"]`), { get: (target, key) => (reads++, Reflect.get(target, key)) })
    expect(LongIntegerJson.of(bytes)).toBeNull()
    expect(reads).toBeLessThan(5 * text.length)
  }
})
