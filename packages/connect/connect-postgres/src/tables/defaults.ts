import { isDecimal, unscaledText } from '@millrace/connect'
import type { ColumnType, PostgresType } from './column-types.ts'

/** Matches a string or number literal, optionally followed by casts. */
const CONSTANT = /^\(*(?:'((?:[^']|'')*)'|(-?[\d.]+))\)*(?:::(?:[\w. ]|"[^"]*"|\([\d,]+\))+\)*)*$/
const FUNCTION = /^\(?[\w.]+\(.*\)|^(?:current_(?:timestamp|time|date)|localtime(?:stamp)?)$/is

/** The placeholder defaults that Debezium puts in the schema for computed defaults, such as `now()` or a sequence. */
const COMPUTED: Readonly<Record<string, string>> = {
  bool: 'f',
  int2: '0',
  int4: '0',
  int8: '0',
  float4: '0',
  float8: '0',
  numeric: '0',
  text: '',
  varchar: '',
  bpchar: '',
  xml: '',
  json: '{}',
  jsonb: '{}',
  uuid: '00000000-0000-0000-0000-000000000000',
  date: '1970-01-01',
  time: '00:00:00',
  timestamp: '1970-01-01 00:00:00',
  timestamptz: '1970-01-01 00:00:00+00',
  interval: 'PT0S',
}

const MOMENT = /^\d+-\d\d-\d\d|infinity$/

/**
 * Patterns for date and time values in PostgreSQL's output format. Only a default that matches is a constant. Other
 * literals, such as `('now'::text)::date`, are evaluated for each row.
 */
const WRITTEN: Readonly<Record<string, RegExp>> = {
  date: MOMENT,
  time: /^\d\d:\d\d:[\d.]+$/,
  timestamp: MOMENT,
  timestamptz: /\+00( BC)?$|infinity$/,
  interval: /^P|infinity$/,
}

/** Parses a column's default expression. Returns undefined if a schema cannot represent it. */
export function parseDefault(expression: string, type: PostgresType, { schema, read, scale }: ColumnType): unknown {
  if (schema.type === 'struct' || schema.type === 'array' || schema.type === 'map') return undefined
  if (type.labels === undefined && COMPUTED[type.name] === undefined) return undefined
  const text = literalText(expression, type)
  if (text === undefined) return undefined
  // A Connect decimal cannot be NaN or infinite.
  if (isDecimal(schema) && !/\d/.test(text)) return undefined
  const digits = /^int\d$/.test(type.name) ? 0 : scale
  const bytes = Buffer.from(digits === undefined ? text : roundToScale(text, digits))
  return read(bytes, 0, bytes.length)
}

/** Rounds a decimal to a column's scale. Other text, such as `NaN`, is returned unchanged. */
function roundToScale(text: string, scale: number): string {
  const [, sign = '', whole = '', fraction = ''] = /^(-?)(\d*)(?:\.(\d*))?$/.exec(text) ?? []
  if (whole + fraction === '') return text
  const missing = scale - fraction.length
  const digits = BigInt(whole + fraction)
  const unit = 10n ** BigInt(Math.abs(missing))
  const unscaled = missing >= 0 ? digits * unit : (digits + unit / 2n) / unit
  return unscaledText(sign === '-' ? -unscaled : unscaled, scale)
}

function literalText(expression: string, type: PostgresType): string | undefined {
  if (expression === 'true' || expression === 'false') return expression.charAt(0)
  const [, quoted, number] = CONSTANT.exec(expression) ?? []
  const text = quoted?.replaceAll("''", "'") ?? number
  if (text !== undefined) return WRITTEN[type.name]?.test(text) === false ? COMPUTED[type.name] : text
  return FUNCTION.test(expression) ? COMPUTED[type.name] : undefined
}
