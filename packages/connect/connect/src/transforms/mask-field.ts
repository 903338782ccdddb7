import type { ConfigKeys } from '../config.ts'
import { DataError } from '../converters/data-error.ts'
import { isDecimal, unscaledText } from '../converters/decimal.ts'
import { isNull } from '../record.ts'
import type { Schema } from '../schema.ts'
import { nestedFieldCheck } from './nested-fields.ts'
import {
  fieldValue,
  KAFKA,
  NULL_IS_DEFAULT,
  onKeyOrValue,
  requireFields,
  type TransformClass,
} from './transformation.ts'

const MASK_FIELD = {
  fields: { type: 'LIST', importance: 'HIGH', doc: 'The fields whose values are hidden.' },
  replacement: {
    type: 'STRING',
    default: null,
    importance: 'LOW',
    doc: 'What masked strings and numbers become. Default: the empty value of their type, such as 0.',
  },
  'replace.null.with.default': NULL_IS_DEFAULT,
} as const satisfies ConfigKeys

export const maskField: TransformClass<typeof MASK_FIELD> = {
  name: 'MaskField',
  package: KAFKA,
  hasParts: true,
  config: MASK_FIELD,
  create({ fields: masked, replacement, 'replace.null.with.default': nullIsDefault }, part) {
    if (masked.length === 0) throw new Error('Invalid value [] for configuration fields: Empty list')
    const mask = (value: unknown, schema: Schema | null): unknown =>
      replacement === null ? zeroValue(value, schema) : parseReplacement(value, schema, replacement)
    const checkNested = nestedFieldCheck('MaskField', masked)
    return onKeyOrValue(part, (data) => {
      if (isNull(data)) return data
      const fields: Record<string, unknown> = { ...requireFields(data, 'mask fields') }
      checkNested(data.schema, fields)
      if (data.schema === null) {
        for (const name of masked) if (Object.hasOwn(fields, name)) fields[name] = mask(fields[name], null)
        return { schema: null, value: fields }
      }
      for (const field of data.schema.fields ?? []) {
        const value = nullIsDefault ? fieldValue(fields[field.name], field) : fields[field.name]
        fields[field.name] = masked.includes(field.name) ? mask(value, field.schema) : value
      }
      return { schema: data.schema, value: fields }
    })
  },
}

/** Returns the zero or empty value of the same type as `value`. */
function zeroValue(value: unknown, schema: Schema | null): unknown {
  if (value === null || value === undefined) return null
  if (schema !== null && isDecimal(schema)) return unscaledText(0n, Number(schema.parameters?.['scale'] ?? 0))
  if (typeof value === 'string') return ''
  if (typeof value === 'number' || typeof value === 'bigint') return 0
  if (typeof value === 'boolean') return false
  if (Array.isArray(value)) return []
  if (value instanceof Map) return new Map()
  if (value instanceof Uint8Array || schema?.type === 'struct')
    throw new DataError(`MaskField has no empty value for the type ${schema?.type ?? 'bytes'}`)
  return {}
}

function parseReplacement(value: unknown, schema: Schema | null, replacement: string): unknown {
  if (value === null || value === undefined) return null
  if (typeof value === 'string' && (schema === null || !isDecimal(schema))) return replacement
  const isNumber = typeof value === 'number' || typeof value === 'bigint' || typeof value === 'string'
  if (!isNumber) throw new DataError(`replacement fits only strings and numbers, not the type ${typeof value}`)
  const number = Number(replacement)
  if (replacement.trim() === '' || Number.isNaN(number))
    throw new DataError(`replacement "${replacement}" does not fit a numeric field`)
  if (typeof value === 'string') return replacement
  const isLong = schema === null ? Number.isInteger(Number(value)) : schema.type === 'int64'
  return isLong && /^[+-]?\d+$/.test(replacement) && !Number.isSafeInteger(number) ? BigInt(replacement) : number
}
