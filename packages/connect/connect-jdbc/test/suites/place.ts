import type { Data, RecordToPut, Schema, SinkContext } from '@millrace/connect'
import { jdbcSink } from '../../src/index.ts'

/** A database for a suite. */
export interface TestDatabase extends AsyncDisposable {
  readonly url: string
  /** The type of a column with a date, a time and microseconds, but no time zone. */
  readonly timestamp: string
  /** A type for text in which upper and lower case are the same. */
  readonly looseText: string
  /** Runs a statement on a connection of its own. Values come as text. */
  query(sql: string): Promise<readonly Readonly<Record<string, string | null>>[]>
}

export const INT32: Schema = { type: 'int32' }
export const TEXT: Schema = { type: 'string', optional: true }

export function struct(fields: Readonly<Record<string, Schema>>, name?: string): Schema {
  const list = Object.entries(fields).map(([field, schema]) => ({ name: field, schema }))
  return Object.freeze({ type: 'struct', fields: list, ...(name !== undefined && { name }) })
}

const ID = struct({ id: INT32 })

/** A record with the key `{ id }`; without a value it deletes. */
export function keyed(topic: string, id: number, value?: Data): RecordToPut {
  return { topic, key: { schema: ID, value: { id } }, value: value ?? { schema: null, value: null } }
}

/** What a source of Debezium writes for a change of a row. */
export function envelope(row: Schema): Schema {
  const optional = { ...row, optional: true }
  const source = struct({ db: TEXT, schema: TEXT, table: TEXT })
  return struct({ before: optional, after: optional, source, op: { type: 'string' } }, 'shop.public.orders.Envelope')
}

export function change(schema: Schema, op: string, rows: { before?: object; after?: object }): Data {
  const source = { db: 'shop', schema: 'public', table: 'orders' }
  return { schema, value: { before: rows.before ?? null, after: rows.after ?? null, source, op } }
}

/** The sink with other parts in its context. */
export function sinkWith(
  parts: Partial<Pick<SinkContext<never>, 'reject' | 'certainty' | 'requestCommit'>>,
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
