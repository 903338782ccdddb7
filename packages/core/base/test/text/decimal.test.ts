import { expect, it } from 'vitest'
import { decimal } from '../../src/index.ts'

const textOf = (unscaled: bigint, scale: number): string =>
  decimal.formatDecimal(unscaled, scale, (problem) => new RangeError(problem))

it('decimals are written with all their zeros', () => {
  expect([textOf(1250n, 2), textOf(-5n, 3), textOf(0n, 1), textOf(7n, 0), textOf(-7n, -2)]).toEqual([
    '12.50',
    '-0.005',
    '0.0',
    '7',
    '-700',
  ])
})

it('a few bytes cannot become a long text', () => {
  expect(() => textOf(1n, 16_384)).toThrow('a decimal has the scale 16384; it can be 16383 at most, as in PostgreSQL')
  expect(() => textOf(1n, -16_384)).toThrow('scale -16384')
  expect(() => textOf(1n, 2_002)).toThrow(
    'a decimal with 1 digits has the scale 2002, which makes more than 2000 zeros',
  )
  expect(textOf(10n ** 3_000n, 3_000)).toMatch(/^1\.0{3000}$/)
})
