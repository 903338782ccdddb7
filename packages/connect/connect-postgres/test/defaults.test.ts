import { expect, it } from 'vitest'
import { columnType } from '../src/tables/column-types.ts'
import type { PostgresConfig } from '../src/config.ts'
import { parseDefault } from '../src/tables/defaults.ts'

const NUMERIC = { name: 'numeric' }

/** The default of a column of the type `numeric(8, SCALE)`. */
function decimalDefault(expression: string, scale: number, mode = 'precise'): unknown {
  const config = { 'decimal.handling.mode': mode } as PostgresConfig
  return parseDefault(expression, NUMERIC, columnType(config, NUMERIC, (8 << 16) + scale + 4))
}

it('the default of a decimal has the digits of its column, rounded as PostgreSQL does', () => {
  expect(decimalDefault('12.5', 2)).toBe('12.50')
  expect(decimalDefault('12.5', 2, 'string')).toBe('12.50')
  expect(decimalDefault('12.345', 2)).toBe('12.35')
  expect(decimalDefault("'-0.005'::numeric", 2)).toBe('-0.01')
  expect(decimalDefault('(-1)', 0)).toBe('-1')
  expect(decimalDefault('99.5', 0)).toBe('100')
  expect(decimalDefault('random()', 2)).toBe('0.00')
  expect(decimalDefault("'NaN'::numeric", 2, 'string')).toBe('NaN')
})
