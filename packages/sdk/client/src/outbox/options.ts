import { argument } from '@millrace/base'
import { abortSignal } from '../options.ts'
import type { ProducerOptions } from '../producer/options.ts'
import { ENCODER, type RecordFormats } from '../records/formats.ts'
import type { Data, ProducerRecord } from '../records/record.ts'

const { integerAtLeast, numberAtLeast, objectOf, optional } = argument

/** A connection to PostgreSQL, or a pool of them, such as a `Pool` or `PoolClient` of the package `pg`. */
export interface OutboxDatabase {
  /** Runs one statement with the parameters `$1`, `$2` and so on. */
  query(text: string, values?: unknown[]): Promise<{ readonly rows: readonly unknown[] }>
}

/** A record for `outbox.add`. */
export interface OutboxRecord<K = Data, V = Data> extends Pick<ProducerRecord<K, V>, 'topic' | 'key' | 'value'> {
  /** The headers. The relay adds the header `event-id`, with a UUID, unless it is set here. */
  readonly headers?: Readonly<Record<string, string>>
}

/** Options of `client.outbox`. `key` and `value` are the formats that `add` uses. */
export interface OutboxOptions<K = Data, V = Data> extends RecordFormats<K, V> {
  /** The relay's transactional ID and progress topic, such as `billing-outbox`. All instances use the same name. */
  readonly name: string
  /** The pool that the relay uses. It runs single statements, and never holds a connection or a lock between them. */
  readonly database: OutboxDatabase
  /** The table, optionally with its schema. The table of the lease adds the suffix `_relay`. Default `outbox`. */
  readonly table?: string
  /** How often an idle relay looks for rows. Default 100 ms. */
  readonly pollMs?: number
  /** How long after the active instance has hung or vanished another one takes over. Default 10 s. */
  readonly leaseMs?: number
  /** The maximum number of rows in a transaction, up to 10,000. Default 2,000. */
  readonly batchRows?: number
  /** Options of the relay's producer. */
  readonly producer?: Pick<ProducerOptions, 'compression' | 'partitioner' | 'transactionTimeoutMs'>
  /** Aborting this signal closes the relay. */
  readonly signal?: AbortSignal
}

export const OUTBOX_DEFAULTS = { table: 'outbox', pollMs: 100, leaseMs: 10_000, batchRows: 2_000 }
export type OutboxSettings = Pick<OutboxOptions, 'name' | 'database' | 'producer'> & typeof OUTBOX_DEFAULTS

function matching(pattern: RegExp, expected: string): argument.Validator {
  return { expected, fits: (value) => typeof value === 'string' && pattern.test(value) }
}

const topic = matching(/^[\w.-]{1,249}$/, 'a topic name of letters, digits, ".", "_" and "-"')
const database: argument.Validator = {
  expected: 'an object with the method query, such as a pool or a connection of the package pg',
  fits: (value) => typeof (value as Partial<OutboxDatabase> | null)?.query === 'function',
}
const anything: argument.Validator = { expected: 'any value', fits: () => true }

export const OUTBOX_OPTIONS = objectOf<OutboxOptions>("options, as in { name: 'billing-outbox', database: pool }", {
  name: topic,
  database,
  table: optional(matching(/^([a-z_]\w*\.)?[a-z_]\w{0,56}$/i, 'an unquoted table name, such as billing.outbox')),
  pollMs: optional(numberAtLeast(1)),
  leaseMs: optional(numberAtLeast(100)),
  batchRows: optional({
    expected: 'an integer from 1 to 10000',
    fits: (value) => integerAtLeast(1).fits(value) && Number(value) <= 10_000,
  }),
  producer: anything,
  signal: optional(abortSignal),
  key: optional(ENCODER),
  value: optional(ENCODER),
})

export const ADD_ARGUMENTS = objectOf<{ readonly connection: unknown; readonly record: unknown }>('arguments', {
  connection: database,
  record: objectOf<OutboxRecord>(
    'a record, as in { topic, key, value }',
    {
      topic,
      key: anything,
      value: anything,
      headers: optional(argument.recordOf(argument.text, 'an object of strings')),
    },
    { refusal: () => ({ why: 'the outbox does not store it.', fix: 'Use only topic, key, value and headers.' }) },
  ),
})
