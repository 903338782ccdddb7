import type { ConfigKeys, ConfigOf } from '../config.ts'
import { DataError } from '../converters/data-error.ts'
import { DATE, type Schema, TIME, TIMESTAMP } from '../schema.ts'
import { timeOf } from '../logical-times.ts'
import { narrowInteger } from '../values/forms.ts'
import { datePattern } from './java-dates.ts'
import {
  cacheBySchema,
  fieldValue,
  KAFKA,
  NULL_IS_DEFAULT,
  onKeyOrValue,
  ownField,
  requireFields,
  type TransformClass,
  withFields,
} from './transformation.ts'

const TIMESTAMP_CONVERTER = {
  field: {
    type: 'STRING',
    default: '',
    importance: 'HIGH',
    doc: 'The field to convert. Default: the whole key or value.',
  },
  'target.type': {
    type: 'STRING',
    oneOf: ['string', 'unix', 'Date', 'Time', 'Timestamp'],
    importance: 'HIGH',
    doc: 'What the time becomes: text (string), a number since 1970 (unix), or the logical type of that name.',
  },
  format: {
    type: 'STRING',
    default: '',
    importance: 'MEDIUM',
    doc: 'The Java date pattern with which times are read from text and written as text.',
  },
  'unix.precision': {
    type: 'STRING',
    default: 'milliseconds',
    oneOf: ['nanoseconds', 'microseconds', 'milliseconds', 'seconds'],
    importance: 'LOW',
    doc: 'The unit of times that are read or written as numbers. Anything finer than a millisecond is lost.',
  },
  'replace.null.with.default': NULL_IS_DEFAULT,
} as const satisfies ConfigKeys

type Config = ConfigOf<typeof TIMESTAMP_CONVERTER>

const DAY_MS = 86_400_000
const TARGETS: Readonly<Record<Config['target.type'], Schema>> = {
  string: { type: 'string' },
  unix: { type: 'int64' },
  Date: { type: 'int32', name: DATE, version: 1 },
  Time: { type: 'int32', name: TIME, version: 1 },
  Timestamp: { type: 'int64', name: TIMESTAMP, version: 1 },
}

export const timestampConverter: TransformClass<typeof TIMESTAMP_CONVERTER> = {
  name: 'TimestampConverter',
  package: KAFKA,
  hasParts: true,
  config: TIMESTAMP_CONVERTER,
  create(config, part) {
    const { field: name, 'target.type': target } = config
    if (target === 'string' && config.format === '')
      throw new Error('target.type=string needs a date pattern: set format')
    const convert = createConverter(config)
    const schemaOf = (schema: Schema): Schema =>
      Object.freeze({ ...TARGETS[target], ...(schema.optional === true && { optional: true }) })
    const convertedWhole = cacheBySchema(schemaOf)
    const convertedField = cacheBySchema((schema) =>
      withFields(
        schema,
        (schema.fields ?? []).map((field) => (field.name === name ? { name, schema: schemaOf(field.schema) } : field)),
      ),
    )
    return onKeyOrValue(part, ({ schema, value = null }) => {
      if (name === '') return { schema: schema === null ? null : convertedWhole(schema), value: convert(value, schema) }
      if (value === null) return { schema, value }
      const fields = requireFields({ schema, value }, 'convert timestamp formats')
      const own = schema?.fields?.find((field) => field.name === name)
      if (schema === null) return { schema, value: { ...fields, [name]: convert(ownField(fields, name), null) } }
      if (own === undefined) return { schema, value }
      const given = config['replace.null.with.default'] ? fieldValue(fields[name], own) : (fields[name] ?? null)
      return { schema: convertedField(schema), value: { ...fields, [name]: convert(given, own.schema) } }
    })
  },
}

/** The length of each `unix.precision` unit in milliseconds. */
const UNIT_MS = { nanoseconds: 1e-6, microseconds: 1e-3, milliseconds: 1, seconds: 1000 } as const

function createConverter(config: Config): (value: unknown, schema: Schema | null) => unknown {
  const dates = config.format === '' ? null : datePattern(config.format)
  const unit = UNIT_MS[config['unix.precision']]
  const toMs = (value: unknown, schema: Schema | null): number => {
    const known = schema?.name === TIME ? Number(value) : timeOf(schema, value)
    if (known !== null) return known
    if (typeof value === 'bigint' && unit < 1) return Number(value / BigInt(Math.round(1 / unit)))
    if (typeof value === 'number' || typeof value === 'bigint') return Math.trunc(Number(value) * unit)
    if (typeof value !== 'string') throw new DataError('TimestampConverter does not support this type of timestamp')
    if (dates === null) throw new DataError('TimestampConverter needs the format option to parse string timestamps')
    return dates.parse(value)
  }
  const write: Readonly<Record<Config['target.type'], (ms: number) => unknown>> = {
    string: (ms) => dates?.format(ms),
    unix(ms) {
      return narrowInteger(unit < 1 ? BigInt(ms) * BigInt(Math.round(1 / unit)) : BigInt(Math.trunc(ms / unit)))
    },
    Date: (ms) => Math.floor(ms / DAY_MS),
    Time: (ms) => ((ms % DAY_MS) + DAY_MS) % DAY_MS,
    Timestamp: (ms) => ms,
  }
  const target = config['target.type']
  const keepsMs = unit === 1 && TARGETS[target].type === 'int64'
  return (value, schema) => {
    // A number would round a long integer, such as the largest one, which often stands for "never".
    if (keepsMs && typeof value === 'bigint' && toMs(value, schema) === Number(value)) return value
    return value === null ? null : write[target](toMs(value, schema))
  }
}
