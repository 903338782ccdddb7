import { expect, it } from 'vitest'
import { binaryType, dateType, decimalType, timestampType, timeType } from '../src/index.ts'

it('decimals keep all digits, except as floating point numbers', () => {
  const column = { precision: 10, scale: 2 }
  expect(decimalType('precise', column).convert('-12.50')).toBe('-12.50')
  expect(decimalType('precise', column).schema.parameters).toEqual({ scale: '2', 'connect.decimal.precision': '10' })
  expect(decimalType('precise', {}).convert('-0.05')).toEqual({ scale: 2, value: Buffer.from([251]) })
  expect(decimalType('precise', {}).convert('0.000')).toEqual({ scale: 0, value: Buffer.from([0]) })
  expect(decimalType('double', column).convert('NaN')).toBeNaN()
  expect(decimalType('string', column).convert('Infinity')).toBe('Infinity')
  expect(() => decimalType('precise', column).convert('NaN')).toThrow('decimal.handling.mode')
})

it("times use their column's precision, or the configured unit", () => {
  const micros = 1_709_210_096_789_012
  const shown = (['adaptive', 'connect', 'nanoseconds', 'isostring'] as const).map((mode) => [
    timestampType(mode, 3).convert(micros),
    timestampType(mode, 6).convert(micros),
    timeType(mode, 6).convert(45_296_789_012),
    dateType(mode).convert(19_782),
  ])
  expect(shown).toEqual([
    [1_709_210_096_789, micros, 45_296_789_012, 19_782],
    [1_709_210_096_789, 1_709_210_096_789, 45_296_789, 19_782],
    [1_709_210_096_789_012_000n, 1_709_210_096_789_012_000n, 45_296_789_012_000, 19_782],
    ['2024-02-29T12:34:56.789012Z', '2024-02-29T12:34:56.789012Z', '12:34:56.789012Z', '2024-02-29Z'],
  ])
})

it('times far from 1970 are exact, or clamped to 64 bits', () => {
  const { convert } = timestampType('isostring', 6)
  expect(convert(-1)).toBe('1969-12-31T23:59:59.999999Z')
  expect(convert(-63_517_780_800_000_000n)).toBe('-0043-03-15T12:00:00Z')
  expect(convert(9_224_318_015_999_999_999n)).toBe('+294276-12-31T23:59:59.999999Z')
  expect(timestampType('adaptive', 6).convert(9_224_318_015_999_999_999n)).toBe(2n ** 63n - 1n)
  expect(timestampType('adaptive', 3).convert(-1)).toBe(-1)
})

it('binary values are written as bytes or as text', () => {
  const bytes = Buffer.from([251, 255, 16, 1])
  const modes = ['bytes', 'base64', 'base64-url-safe', 'hex'] as const
  expect(modes.map((mode) => binaryType(mode).convert(bytes))).toEqual([bytes, '+/8QAQ==', '-_8QAQ==', 'fbff1001'])
})
