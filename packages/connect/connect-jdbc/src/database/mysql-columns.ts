import { DECIMAL, type Schema, TIME_TYPES } from '@millrace/connect'
import type mysql from 'mysql2'
import { bitsType, type Column, type ColumnKind, type ReadValue, shortestFloat } from './database.ts'

/** A row returned by a `SHOW` statement, keyed by column name. */
export type NamedRow = Readonly<Record<string, string | null>>

/** The collations under which different strings never compare equal. */
const EXACT = /^(?:binary|utf8mb4_0900_bin|\w+_nopad_bin)$/

/** The bit widths of the integer types below 64 bits. An unsigned column counts as one bit wider. */
const SMALL_INTEGERS: Readonly<Record<string, number>> = { tinyint: 8, smallint: 16, mediumint: 24, int: 32 }

export function targetColumn(column: Column, { Type: type, Collation: collation, Extra: extra }: NamedRow): Column {
  const isText = column.kind === 'text' && /^(?:var)?char|text/i.test(type ?? '')
  const bits = SMALL_INTEGERS[column.type]
  const [, length] = /^varchar\((\d+)\)/i.exec(type ?? '') ?? []
  const [, scale] = /^(?:float|double)\(\d+,(\d+)\)/i.exec(type ?? '') ?? []
  return {
    ...column,
    ...(scale !== undefined && { scale: Number(scale) }),
    ...(length !== undefined && { length: Number(length) }),
    ...(bits !== undefined && { size: /unsigned/i.test(type ?? '') ? bits + 1 : bits }),
    ...(isText && { type: /^char/i.test(type ?? '') ? 'char' : 'text' }),
    ...(isText && !EXACT.test(collation ?? '') && { isLoose: true as const }),
    ...(/\b(?:VIRTUAL|STORED|PERSISTENT)\b/i.test(extra ?? '') && { isComputed: true as const }),
  }
}

/** The column types of the MySQL protocol, by type code. */
const KINDS: Readonly<Record<number, readonly [type: string, kind: ColumnKind, size?: number]>> = {
  0: ['decimal', 'decimal'],
  1: ['tinyint', 'integer', 8],
  2: ['smallint', 'integer', 16],
  3: ['int', 'integer', 32],
  4: ['float', 'float', 32],
  5: ['double', 'float', 64],
  7: ['timestamp', 'instant'],
  8: ['bigint', 'integer', 64],
  9: ['mediumint', 'integer', 32],
  10: ['date', 'date'],
  11: ['time', 'time'],
  12: ['datetime', 'timestamp'],
  13: ['year', 'integer', 16],
  16: ['bit', 'bits'],
  242: ['vector', 'bytes'],
  245: ['json', 'json'],
  246: ['decimal', 'decimal'],
  255: ['geometry', 'bytes'],
}

const BINARY = 63
const FLAGS = { notNull: 1, unsigned: 32, automatic: 512 } as const

export function toColumn(field: mysql.FieldPacket): Column {
  const { name, columnType = 0, columnLength = 0, decimals, characterSet } = field
  const flags = Number(field.flags)
  const isUnsigned = (flags & FLAGS.unsigned) !== 0
  const text = characterSet === BINARY ? (['blob', 'bytes'] as const) : (['text', 'text'] as const)
  const [type, kind, size] = KINDS[columnType] ?? text
  const base = {
    name,
    type,
    kind,
    isOptional: (flags & FLAGS.notNull) === 0,
    isAutomatic: (flags & FLAGS.automatic) !== 0,
  }
  if (kind === 'bits') return columnLength > 1 ? { ...base, size: columnLength } : { ...base, kind: 'integer', size: 8 }
  // The length includes the sign and the decimal point.
  if (kind === 'decimal')
    return { ...base, scale: decimals, size: columnLength - (decimals > 0 ? 1 : 0) - (isUnsigned ? 0 : 1) }
  if (/^(time|timestamp|instant)$/.test(kind)) return { ...base, scale: Math.min(decimals, 6) }
  if (size === undefined) return base
  if (type === 'float') return { ...base, size, hasShortText: true }
  return { ...base, size: isUnsigned && kind === 'integer' ? Math.min(size * 2, 64) : size }
}

export function readValue(value: Buffer | null, column: Column | undefined): ReadValue {
  if (value === null || column?.kind === 'bytes') return value
  if (column?.hasShortText) return String(shortestFloat(Number(value.toString())))
  if (column?.type !== 'bit') return value.toString()
  return BigInt(`0x${value.toString('hex')}`)
    .toString(2)
    .padStart(column.size ?? 1, '0')
}

function decimalType({ parameters }: Schema): string {
  const scale = Math.min(Math.max(Number(parameters?.['scale'] ?? 0), 0), 30)
  return `DECIMAL(65,${scale})`
}

const TYPES: Readonly<Record<Schema['type'], string>> = {
  int8: 'TINYINT',
  int16: 'SMALLINT',
  int32: 'INT',
  int64: 'BIGINT',
  float32: 'FLOAT',
  float64: 'DOUBLE',
  boolean: 'BOOLEAN',
  string: 'LONGTEXT CHARACTER SET utf8mb4',
  bytes: 'LONGBLOB',
  array: 'JSON',
  map: 'JSON',
  struct: 'JSON',
}

const NAMED_TYPES: Readonly<Record<string, string>> = {
  'io.debezium.data.geometry.Geometry': 'GEOMETRY',
  'io.debezium.data.geometry.Point': 'POINT',
  'io.debezium.data.Json': 'JSON',
  'io.debezium.data.Uuid': 'CHAR(36)',
  'io.debezium.data.VariableScaleDecimal': 'DECIMAL(65,30)',
  'io.debezium.time.IsoDate': 'DATE',
  'io.debezium.time.IsoTime': 'TIME(6)',
  'io.debezium.time.IsoTimestamp': 'DATETIME(6)',
  'io.debezium.time.ZonedTimestamp': 'DATETIME(6)',
}

const MAX_BITS = 64

/** Returns the type for a new column. Key columns get a collation under which different strings never compare equal. */
export function newType(schema: Schema, keyCollation: string | null): string {
  const time = TIME_TYPES.get(schema.name)
  if (time?.of === 'date') return 'DATE'
  if (time !== undefined) return `${time.of === 'time' ? 'TIME' : 'DATETIME'}(${time.perMs === 1 ? 3 : 6})`
  const type =
    schema.type === 'bytes' && schema.name === DECIMAL
      ? decimalType(schema)
      : (bitsType(schema, MAX_BITS) ?? NAMED_TYPES[schema.name ?? ''])
  if (keyCollation !== null && schema.type === 'string' && type === undefined)
    // Use VARCHAR, because an indexed column needs a maximum length. Set the collation, because the default would treat
    // "A" and "a" as the same key.
    return `VARCHAR(255) CHARACTER SET utf8mb4 COLLATE ${keyCollation}`
  if (keyCollation !== null && schema.type === 'bytes' && type === undefined) return 'VARBINARY(255)'
  return type ?? TYPES[schema.type]
}
