import { expect, test } from 'vitest'
import { concatBytes, concatInto } from '../../src/index.ts'

const bytes = (...values: number[]): Uint8Array => new Uint8Array(values)

test('parts are joined, including empty ones', () => {
  expect(concatBytes([bytes(1, 2), bytes(), bytes(3)])).toEqual(bytes(1, 2, 3))
  expect(concatBytes([])).toEqual(bytes())
})

test('a single part is not copied', () => {
  const only = bytes(7)
  expect(concatBytes([only])).toBe(only)
})

test('parts are copied to the given position, and other bytes do not change', () => {
  const into = bytes(9, 9, 9, 9, 9)
  expect(concatInto(into, [bytes(1), bytes(2, 3)], 1)).toBe(into)
  expect(into).toEqual(bytes(9, 1, 2, 3, 9))
  expect(() => concatInto(into, [bytes(1, 2)], 4)).toThrow(RangeError)
})
