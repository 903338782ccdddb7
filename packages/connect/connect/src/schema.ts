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
 * The schema of a key, a value, a header or a field, as in Kafka Connect. Schemas are frozen and shared: a connector
 * creates one for each version of a table, not for each record, and converters cache what they derive from it.
 *
 * | type | JavaScript value |
 * |---|---|
 * | `int8` to `int32`, `float32`, `float64` | `number` |
 * | `int64` | `number` where it is exact, else `bigint` |
 * | `bytes` | `Uint8Array` |
 * | `array`, `map`, `struct` | array, `Map`, object keyed by field name |
 * | the logical type {@link DECIMAL} | a string such as `"12.50"` |
 * | other logical types, such as {@link TIMESTAMP} | the same as for the underlying type |
 */
export interface Schema {
  readonly type: SchemaType
  /** Whether the value may be null. */
  readonly optional?: boolean
  /** The name of a struct, or of a logical type. */
  readonly name?: string
  /** The version of a named schema. A higher number is a newer version. */
  readonly version?: number
  /** A description of the value, for readers of the schema. */
  readonly doc?: string
  /** The value that stands in for a missing one. */
  readonly default?: unknown
  /** Further properties of the type, such as the `scale` of a decimal. */
  readonly parameters?: Readonly<Record<string, string>>
  /** The fields of a struct, in order. */
  readonly fields?: readonly Field[]
  /** The schema of the keys of a map. */
  readonly keys?: Schema
  /** The schema of the elements of an array, or of the values of a map. */
  readonly values?: Schema
}

/** A field of a struct. */
export interface Field {
  readonly name: string
  readonly schema: Schema
}

/**
 * Applies the schema's default to a missing value. A null also gets the default if the schema is not optional, or if
 * `nullIsDefault` is set.
 */
export function orDefault(schema: Schema, value: unknown, { nullIsDefault }: NullOptions): unknown {
  if (value === null && schema.optional === true && !nullIsDefault) return null
  return value ?? schema.default ?? null
}

/** How a null in an optional field with a default is handled. */
export interface NullOptions {
  /** Whether a null is replaced with its schema's default. */
  readonly nullIsDefault: boolean
}

/** The schema name of a decimal. The parameter `scale` is the number of digits after the point. */
export const DECIMAL = 'org.apache.kafka.connect.data.Decimal'
/** The schema name of a date. Its values are days since 1970, as `int32`. */
export const DATE = 'org.apache.kafka.connect.data.Date'
/** The schema name of a time of day. Its values are milliseconds since midnight, as `int32`. */
export const TIME = 'org.apache.kafka.connect.data.Time'
/** The schema name of a point in time. Its values are milliseconds since 1970, as `int64`. */
export const TIMESTAMP = 'org.apache.kafka.connect.data.Timestamp'

/** The schema of a string that is never null. */
export const STRING: Schema = Object.freeze({ type: 'string' })
/** The schema of a string that may be null. */
export const OPTIONAL_STRING: Schema = Object.freeze({ type: 'string', optional: true })
export const OPTIONAL_BYTES: Schema = Object.freeze({ type: 'bytes', optional: true })

/** Builds a value of a struct from its fields. */
export function structValue({ fields = [] }: Schema, valueOf: (field: Field) => unknown): Record<string, unknown> {
  return Object.fromEntries(fields.map((field) => [field.name, valueOf(field)]))
}

/** Returns the schema of a struct's field, or null if there is no such field. */
export function fieldSchema(struct: Schema | null | undefined, name: string): Schema | null {
  return struct?.fields?.find((field) => field.name === name)?.schema ?? null
}
