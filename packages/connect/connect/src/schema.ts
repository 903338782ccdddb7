/** The types of Kafka Connect's data model. */
export type SchemaType =
  | 'int8'
  | 'int16'
  | 'int32'
  | 'int64'
  | 'float32'
  | 'float64'
  | 'boolean'
  | 'string'
  | 'bytes'
  | 'array'
  | 'map'
  | 'struct'

/**
 * The schema of a key, a value, a header or a field, as in Kafka Connect. Schemas are frozen and shared: a connector creates one for each version of a table,
 * not for each record, and converters cache what they derive from it.
 *
 * | type | JavaScript value |
 * |---|---|
 * | `int8` to `int32`, `float32`, `float64` | `number` |
 * | `int64` | `number` where it is exact, else `bigint` |
 * | `bytes` | `Uint8Array` |
 * | `array`, `map`, `struct` | array, `Map`, object by field |
 * | with the name {@link DECIMAL} | a string such as `"12.50"` |
 * | with another name, such as {@link TIMESTAMP} | that of its type |
 */
export interface Schema {
  readonly type: SchemaType
  /** Whether the value may be null. */
  readonly optional?: boolean
  /** The name of a struct, or of a logical type. */
  readonly name?: string
  readonly version?: number
  readonly doc?: string
  readonly default?: unknown
  readonly parameters?: Readonly<Record<string, string>>
  /** Of a struct, in order. */
  readonly fields?: readonly Field[]
  /** Of a map. */
  readonly keys?: Schema
  /** Of an array or a map. */
  readonly values?: Schema
}

/** A field of a struct. */
export interface Field {
  readonly name: string
  readonly schema: Schema
}

/** What is written for a value. A missing one has the default of its schema. So has a null, if the schema does not allow it or if `nullIsDefault`. */
export function orDefault(schema: Schema, value: unknown, { nullIsDefault }: NullOptions): unknown {
  if (value === null && schema.optional === true && !nullIsDefault) return null
  return value ?? schema.default ?? null
}

/** How a null in an optional field with a default is handled. */
export interface NullOptions {
  /** A null becomes the default of its schema. */
  readonly nullIsDefault: boolean
}

/** Logical types of Kafka Connect. The scale of a decimal is the parameter `scale`. */
export const DECIMAL = 'org.apache.kafka.connect.data.Decimal'
/** Days since 1970, as `int32`. */
export const DATE = 'org.apache.kafka.connect.data.Date'
/** Milliseconds since midnight, as `int32`. */
export const TIME = 'org.apache.kafka.connect.data.Time'
/** Milliseconds since 1970, as `int64`. */
export const TIMESTAMP = 'org.apache.kafka.connect.data.Timestamp'

/** Required and optional strings. */
export const STRING: Schema = Object.freeze({ type: 'string' })
export const OPTIONAL_STRING: Schema = Object.freeze({ type: 'string', optional: true })
