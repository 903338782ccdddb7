import type { Column, ColumnKind } from '../database/database.ts'

/** What the names of types contain. The first match wins. */
const KINDS: readonly (readonly [RegExp, ColumnKind])[] = [
  [/\[\]$/, 'array'],
  [/^BOOL/, 'boolean'],
  [/^INTERVAL/, 'interval'],
  [/INT/, 'integer'],
  [/^TIMESTAMPTZ/, 'instant'],
  [/^(?:TIMESTAMP|DATETIME)/, 'timestamp'],
  [/^DATE/, 'date'],
  [/^TIME(?!TZ)/, 'time'],
  [/^JSON/, 'json'],
  [/^(?:VAR)?BIT/, 'bits'],
  [/CHAR|TEXT/, 'text'],
  [/BYTEA|BLOB|BINARY/, 'bytes'],
  [/^(?:REAL|FLOAT|DOUBLE)/, 'float'],
  [/^(?:DEC|NUM)/, 'decimal'],
]

/** A column that does not exist yet, as far as the value of its default depends on it. */
export function newColumn(name: string, type: string): Column {
  const kind = KINDS.find(([pattern]) => pattern.test(type))?.[1] ?? 'other'
  const element = kind === 'array' ? { element: newColumn(name, type.slice(0, -2)) } : {}
  return { name, type, kind, isOptional: true, isAutomatic: false, ...element }
}
