import { expect, test } from 'vitest'
import { Decimal, Instant } from '../src/index.ts'
import { parseValue, valueText } from '../src/internal.ts'

const NUMBERS = ['0', '1', '10', '123456789012345', '9007199254740993'].flatMap((whole) =>
  ['', '.0', '.5', '.50', '.000001', '.0000001', '.1234567890123456789'].flatMap((fraction) =>
    ['', 'e3', 'E+21', 'e-7', 'e999'].flatMap((exponent) =>
      ['', '-'].map((sign) => sign + whole + fraction + exponent),
    ),
  ),
)

test('every number of JSON keeps its digits, wherever it stands', () => {
  const changed = NUMBERS.flatMap((number) => [
    number,
    `[${number}]`,
    `[true, ${number} ,null]`,
    `{"a":\n${number}\n}`,
  ]).filter((text) => valueText(parseValue(text)) !== text.replaceAll(/\s/g, ''))
  expect(changed).toEqual([])
})

test('only numbers that a double would change get another type', () => {
  expect(parseValue('[1.5,9007199254740991,9007199254740993,10.50,"10.50"]')).toStrictEqual([
    1.5,
    9007199254740991,
    9007199254740993n,
    new Decimal('10.50'),
    '10.50',
  ])
})

test('decimals are ordered by their value', () => {
  const rising = [
    '-1e999999999',
    '-120',
    '-9.50',
    '-1e-30',
    '0',
    '.05',
    '0.1',
    '0.10000000000000000001',
    '9.5',
    '25',
    '1e2',
  ]
  const all = rising.map((text) => Decimal.parse(text) as Decimal)
  expect(all.map((a) => all.map((b) => a.compare(b)))).toEqual(all.map((_, a) => all.map((_, b) => Math.sign(a - b))))
  const tenth = new Decimal('0.10')
  expect([0.1, 0n, Infinity, Number.NaN].map((other) => tenth.compare(other))).toEqual([0, 1, -1, Number.NaN])
})

test.each([
  ['-0.0', '0'],
  ['+007.50', '7.5'],
  ['15e-4', '0.0015'],
  ['1.5E3', '1500'],
  ['1e999999999', null],
  ['.', undefined],
  ['0x10', undefined],
])('the plain text of %s is %s', (text, plain) => {
  expect(Decimal.parse(text)?.plainText).toBe(plain)
})

test.each([
  ['1970-01-02', 86_400_000_000_000n],
  ['1970-01-01 01:00+01:00', 0n],
  ['1969-12-31T23:59:59.999999999Z', -1n],
  ['2026-02-29', undefined],
  ['2026-01-31T24:00:00Z', undefined],
  ['1970-01-01T00:00:00.0000000001Z', undefined],
])('the time %s has the nanoseconds %s', (text, nanos) => {
  expect(Instant.parse(text)?.nanos).toBe(nanos)
})

test('values that JSON lacks are displayed as strings or objects', () => {
  const value = [new Decimal('9.50', { isQuoted: true }), new Instant(0n, '1970-01-01'), Buffer.of(255), -0, -Infinity]
  expect(valueText(value)).toBe('["9.50","1970-01-01",{"base64":"/w=="},-0,"-Infinity"]')
  expect(valueText(value, { decimals: 'number' })).toMatch(/^\[9\.50,/)
})

test('displaying a value leaves it unchanged, and keeps fields with the names of built-in members', () => {
  const text = '{"__proto__":{"price":10.50},"toJSON":[1,9007199254740993],"constructor":-0}'
  const value = parseValue(text)
  expect(valueText(value)).toBe(text)
  expect(value).toEqual(parseValue(text))
})
