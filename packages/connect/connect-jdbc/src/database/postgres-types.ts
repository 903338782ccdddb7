import { DECIMAL, type Schema, TIME_TYPES } from '@millrace/connect'
import { bitsType } from './database.ts'

/** Returns the PostgreSQL type for a new column that stores values of this schema. */
export function newType(schema: Schema): string {
  if (schema.type === 'array') return `${newType(schema.values as Schema)}[]`
  const time = TIME_TYPES.get(schema.name)?.of.toUpperCase()
  return time ?? bitsType(schema, MAX_BITS) ?? NAMED_TYPES[schema.name ?? ''] ?? TYPES[schema.type]
}

const TYPES: Readonly<Record<Exclude<Schema['type'], 'array'>, string>> = {
  int8: 'SMALLINT',
  int16: 'SMALLINT',
  int32: 'INTEGER',
  int64: 'BIGINT',
  float32: 'REAL',
  float64: 'DOUBLE PRECISION',
  boolean: 'BOOLEAN',
  string: 'TEXT',
  bytes: 'BYTEA',
  map: 'JSONB',
  struct: 'JSONB',
}

/**
 * The maximum length of a bit string in PostgreSQL. A schema can exceed it, because source connectors report the
 * largest integer as the length of an unbounded bit string.
 */
const MAX_BITS = 83_886_080

const NAMED_TYPES: Readonly<Record<string, string>> = {
  'io.debezium.data.Bits': 'VARBIT',
  'io.debezium.data.geometry.Circle': 'CIRCLE',
  'io.debezium.data.geometry.Line': 'LINE',
  'io.debezium.data.geometry.Point': 'POINT',
  [DECIMAL]: 'NUMERIC',
  'io.debezium.data.Json': 'JSON',
  'io.debezium.data.Uuid': 'UUID',
  'io.debezium.data.VariableScaleDecimal': 'NUMERIC',
  'io.debezium.data.Xml': 'XML',
  'io.debezium.time.IsoDate': 'DATE',
  'io.debezium.time.IsoTime': 'TIME',
  'io.debezium.time.IsoTimestamp': 'TIMESTAMP',
  'io.debezium.time.Interval': 'INTERVAL',
  'io.debezium.time.MicroDuration': 'INTERVAL',
  'io.debezium.time.ZonedTime': 'TIMETZ',
  'io.debezium.time.ZonedTimestamp': 'TIMESTAMPTZ',
}
