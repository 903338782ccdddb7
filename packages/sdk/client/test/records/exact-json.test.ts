import { expect, test, vi } from 'vitest'
import { json, text } from '../../src/index.ts'

const encode = (value: unknown): string => text.decode(json().encode(value))
const decode = (source: string): unknown => json().decode(text.encode(source))
const nested = (value: unknown, depth: number): unknown => (depth === 0 ? value : [nested(value, depth - 1)])

class Order {
  readonly item: unknown
  constructor(item: unknown) {
    this.item = item
  }
}

test.each([
  [new Map([[1, 2]]), 'the Map'],
  [new Set([1]), 'the Set'],
  [new Uint8Array(1), 'the Uint8Array'],
  [new Error('lost'), 'the Error'],
  [new Date(Number.NaN), 'an invalid Date'],
  [Number.NaN, 'NaN'],
  [-Infinity, '-Infinity'],
  [[undefined], 'undefined'],
  [{ toJSON: () => new Set() }, 'the Set'],
])('json() refuses %o wherever it is, unless it is lossy', (value, name) => {
  for (const outer of [value, { item: value }, new Order(value), nested(value, 100)]) {
    expect(() => encode(outer)).toThrow(`JSON cannot represent ${name}`)
    expect(text.decode(json({ lossy: true }).encode(outer))).toBe(JSON.stringify(outer))
  }
})

test('json() writes ordinary values as JSON.stringify does', () => {
  const bare = Object.assign(Object.create(null) as object, { a: 1 })
  const values = [new Date(0), Buffer.from('a'), new URL('http://a/'), new Order(1), bare, { a: undefined, f() {} }]
  for (const value of [...values, nested(1, 100), { constructor: 'a' }, 1e20, 0.1])
    expect(encode({ value })).toBe(JSON.stringify({ value }))
  const cycle: unknown[] = []
  cycle.push(cycle, cycle)
  expect(() => encode(cycle)).toThrow('circular')
})

test('json() keeps the digits of every integer', () => {
  const source =
    '{"id":9007199254740993,"ids":[-18446744073709551615,1234567890123456800,7],"big":100000000000000000000,"far":1e+300}'
  const value = { id: 9007199254740993n, ids: [-18446744073709551615n, 1234567890123456800n, 7], big: 1e20, far: 1e300 }
  expect(decode(source)).toEqual(value)
  expect(encode(value)).toBe(source)
  expect(json({ lossy: true }).decode(text.encode('9007199254740993'))).toBe(2 ** 53)
  expect(() => decode('[1e999]')).toThrow('too large')
})

test('json() keeps the digits of an integer that ends with a point and zeros', () => {
  expect(decode('9007199254740993.0')).toBe(9007199254740993n)
  expect(decode('{"a":[-9007199254740993.00,9007199254740995]}')).toEqual({
    a: [-9007199254740993n, 9007199254740995n],
  })
  const numbers = '[7.0,9007199254740992.0,1.2345678901234568e+18,6.02e23]'
  expect(decode(numbers)).toEqual(JSON.parse(numbers))
})

test('json() reads large floats without a reviver', () => {
  using parse = vi.spyOn(JSON, 'parse')
  const source = '{"mass":5.97e24,"sums":[1.2345678901234568e+18,12345678901234567.5,12345678901234567.05]}'
  const value = decode(source)
  expect(parse.mock.calls).toEqual([[source]])
  expect(value).toEqual(JSON.parse(source))
})
