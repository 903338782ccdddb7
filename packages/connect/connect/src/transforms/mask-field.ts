import type { ConfigKeys } from '../config.ts'
import { DataError } from '../converters/data-error.ts'
import { isDecimal, unscaledText } from '../converters/decimal.ts'
import { isNull } from '../record.ts'
import type { Schema } from '../schema.ts'
import { requireFields, fieldValue, KAFKA, onKeyOrValue, type TransformClass } from './transformation.ts'

const MASK_FIELD = {
  fields: { type: 'LIST', importance: 'HIGH', doc: 'Names of fields to mask.' },
  replacement: {
    type: 'STRING',
    default: null,
    importance: 'LOW',
    doc: "Custom value replacement, that will be applied to all 'fields' values (numeric or non-empty string values only).",
  },
  'replace.null.with.default': {
    type: 'BOOLEAN',
    default: true,
    importance: 'MEDIUM',
    doc: 'Whether to replace fields that have a default value and that are null to the default value.',
  },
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
    return onKeyOrValue(part, (data) => {
      if (isNull(data)) return data
      const fields: Record<string, unknown> = { ...requireFields(data, 'mask fields') }
      if (data.schema === null) {
        for (const name of masked) if (name in fields) fields[name] = mask(fields[name], null)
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
    throw new DataError(`Cannot mask value of type: ${schema?.type ?? 'bytes'}`)
  return {}
}

function parseReplacement(value: unknown, schema: Schema | null, replacement: string): unknown {
  if (value === null || value === undefined) return null
  if (typeof value === 'string' && (schema === null || !isDecimal(schema))) return replacement
  const isNumber = typeof value === 'number' || typeof value === 'bigint' || typeof value === 'string'
  if (!isNumber) throw new DataError(`Cannot mask value of type ${typeof value} with custom replacement.`)
  const number = Number(replacement)
  if (replacement.trim() === '' || Number.isNaN(number))
    throw new DataError(`Unable to convert ${replacement} (string) to number`)
  return typeof value === 'string' ? replacement : number
}
