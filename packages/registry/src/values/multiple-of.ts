import type { Ajv } from 'ajv'
import { Decimal } from './decimal.ts'

/** Makes `multipleOf` count in decimal digits. Ajv divides doubles, for which 19.99 is no multiple of 0.01. */
export function useExactMultiples(ajv: Ajv): void {
  ajv.removeKeyword('multipleOf').addKeyword({
    keyword: 'multipleOf',
    type: 'number',
    schemaType: 'number',
    errors: false,
    error: { message: ({ schema }) => `must be multiple of ${String(schema)}` },
    validate: (step: number, value: number) => Decimal.of(value)?.isMultipleOf(new Decimal(String(step))) === true,
  })
}
