import type { Data, RecordToPut, Schema, SinkContext } from '@millrace/connect'
import { jdbcSink } from '../../src/index.ts'

export interface TestDatabase extends AsyncDisposable {
  readonly url: string
  /** The type of a column with a date, a time and microseconds, but no time zone. */
  readonly timestamp: string
  /** A case-insensitive text type. */
  readonly looseText: string
  /** Runs a statement on a separate connection, and returns values as text. */
  query(sql: string): Promise<readonly Readonly<Record<string, string | null>>[]>
}

export const INT32: Schema = { type: 'int32' }
export const TEXT: Schema = { type: 'string', optional: true }

export function struct(fields: Readonly<Record<string, Schema>>, name?: string): Schema {
  const list = Object.entries(fields).map(([field, schema]) => ({ name: field, schema }))
  return Object.freeze({ type: 'struct', fields: list, ...(name !== undefined && { name }) })
}

const ID = struct({ id: INT32 })

/** Creates a record with the key `{ id }`. Without a value, it is a tombstone. */
export function keyed(topic: string, id: number, value?: Data): RecordToPut {
  return { topic, key: { schema: ID, value: { id } }, value: value ?? { schema: null, value: null } }
}

/** Returns the schema of Debezium's change event envelope for a row schema. */
export function envelope(row: Schema): Schema {
  const optional = { ...row, optional: true }
  const source = struct({ db: TEXT, schema: TEXT, table: TEXT })
  return struct({ before: optional, after: optional, source, op: { type: 'string' } }, 'shop.public.orders.Envelope')
}

export function change(schema: Schema, op: string, rows: { before?: object; after?: object }): Data {
  const source = { db: 'shop', schema: 'public', table: 'orders' }
  return { schema, value: { before: rows.before ?? null, after: rows.after ?? null, source, op } }
}

/** Returns the sink with some of its context functions replaced. */
export function sinkWith(
  parts: Partial<Pick<SinkContext<never>, 'reject' | 'certainty' | 'requestCommit' | 'lastReset'>>,
): typeof jdbcSink {
  return {
    ...jdbcSink,
    createTask() {
      const task = jdbcSink.createTask()
      const start = task.start?.bind(task)
      task.start = (context) => start?.({ ...context, ...parts })
      return task
    },
  }
}
