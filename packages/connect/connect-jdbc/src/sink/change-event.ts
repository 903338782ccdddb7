import { type Data, isFields, isTombstone, type Schema, type SinkRecord, withAllDigits } from '@millrace/connect'
import { RefusedError } from '../database/database.ts'

export type Fields = Readonly<Record<string, unknown>>

/** The row change that a record describes. */
export interface ChangeEvent {
  readonly operation: 'write' | 'delete' | 'truncate' | 'none'
  /** The row after the change; null after a deletion. */
  readonly row: Fields | null
  /** The schema of the row; null for plain JSON. */
  readonly schema: Schema | null
  /** The row before the change, if the source provides it. */
  readonly before: Fields | null
  /** Whether the change updates or deletes a row that must exist. */
  readonly hasOldRow: boolean
  /** The `source` block of a Debezium change event. */
  readonly source: Fields | null
  /** Whether this is a single-row change from the database log, rather than a snapshot row. */
  readonly isFromLog: boolean
}

/** The field values for a plain row or a tombstone, which has no change event envelope. */
const PLAIN = { before: null, hasOldRow: false, source: null, isFromLog: false } as const

/** Reads a row, a tombstone, or a change event in the format of Debezium. Throws if the value is something else. */
export function changeEvent(data: Data): ChangeEvent {
  const { schema } = data
  const value = schema === null ? withAllDigits(data.value) : data.value
  if (isTombstone({ value: data })) return { ...PLAIN, operation: 'delete', row: null, schema: null }
  if (!isFields(value) || (schema !== null && schema.type !== 'struct'))
    throw new RefusedError(
      `The value must be a struct or JSON object, but is ${schema?.type ?? typeof value}. Use the HoistField transformation to wrap a single value in a struct.`,
    )
  return isEnvelope(schema, value)
    ? unwrapEnvelope(schema, value)
    : { ...PLAIN, operation: 'write', row: value, schema }
}

export type RecordKind = 'keyed-change' | 'other'

/**
 * Tells change events with a key from other records. Flattened events and tombstones show their origin only in the
 * names of their schemas or in a header, so a tombstone without these has the kind of the record before it.
 */
export function recordKind(record: SinkRecord, before: RecordKind): RecordKind {
  const { key, value } = record
  if ((key.value ?? null) === null) return 'other'
  if (key.schema === null && isFields(key.value) && isFromMillrace(record)) return 'keyed-change'
  if (isTombstone(record)) return hasEventNames(record, null) ? 'keyed-change' : before
  const isEvent = hasEventNames(record, value) || (isFields(value.value) && isEnvelope(value.schema, value.value))
  return isEvent ? 'keyed-change' : 'other'
}

/** Whether the key and the row, if there is one, have the schema names of a change event. */
export function hasEventNames({ key }: SinkRecord, row: Pick<Data, 'schema'> | null): boolean {
  return /(^|\.)Key$/.test(key.schema?.name ?? '') && (row === null || /(^|\.)Value$/.test(row.schema?.name ?? ''))
}

/** Whether a Millrace source wrote the record. It writes rows again if DDL has given them other values or keys. */
export function isFromMillrace({ headers }: SinkRecord): boolean {
  return headers.some(({ key }) => key === '__connect.writer')
}

/** Returns the fields of a `source` block that identify the table, as JSON. */
export function sourceTableOf(source: Fields | null): string {
  return JSON.stringify(source, ['name', 'db', 'schema', 'table'])
}

function unwrapEnvelope(envelope: Schema | null, event: Fields): ChangeEvent {
  const schema = envelope?.fields?.find(({ name }) => name === 'after')?.schema ?? null
  const row = fieldsOrNull(event['after'])
  const operation = OPERATIONS[String(event['op'])] ?? 'none'
  return {
    operation: operation === 'write' && row === null ? 'none' : operation,
    row,
    schema,
    before: fieldsOrNull(event['before']),
    hasOldRow: event['op'] === 'u' || event['op'] === 'd',
    source: fieldsOrNull(event['source']),
    isFromLog: /^[cud]$/.test(String(event['op'])),
  }
}

/** Maps Debezium's operation codes. Snapshot reads (`r`) are ordinary writes, and messages (`m`) affect no row. */
const OPERATIONS: Readonly<Record<string, ChangeEvent['operation']>> = {
  c: 'write',
  r: 'write',
  u: 'write',
  d: 'delete',
  t: 'truncate',
}

function isEnvelope(schema: Schema | null, value: Fields): boolean {
  if (schema !== null) return /(^|\.)Envelope$/.test(schema.name ?? '')
  return typeof value['op'] === 'string' && 'after' in value && 'before' in value && isFields(value['source'])
}

function fieldsOrNull(value: unknown): Fields | null {
  return isFields(value) ? value : null
}
