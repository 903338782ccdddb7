// Tests the offsets, slots and publications that earlier releases leave behind. The fields are hard-coded here, so that
// they do not change with the connector. An outbox table has no form of its own, because only a transform knows it.
import type { SourceMap, SourcePosition, SourceRecord, SourceRun } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import type { Client } from 'pg'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { changeOf } from '../../cdc/test/records.ts'
import { createDatabase, startServer } from './databases.ts'

let server: TestServer
beforeAll(async () => {
  if (HAS_SERVERS) server = await startServer('postgres')
})
afterAll(async () => {
  if (HAS_SERVERS) await server[Symbol.asyncDispose]()
})

const TABLES = `CREATE TABLE items (id integer PRIMARY KEY); ALTER TABLE items REPLICA IDENTITY FULL;
  INSERT INTO items VALUES (1), (2), (3); CREATE TABLE signals (id text PRIMARY KEY, type text, data text)`
const SETTINGS = { 'signal.data.collection': 'public.signals', 'skipped.operations': 'none' }

/** Creates the publications as a given release did, and returns the offset fields specific to that release. */
type Release = (sql: Client, slot: string) => Promise<SourceMap>

const RELEASES: Readonly<Record<string, Release>> = {
  bfbfe45b: async (sql) => {
    await sql.query('CREATE PUBLICATION dbz_publication FOR ALL TABLES')
    return {}
  },
  '3521d7e3': async (sql, slot) => ({ table_keys: `{"${await createOwnPublications(sql, slot)}":["id"]}` }),
  '3bae461c, a2b24852 and 2b69e8157': async (sql, slot) => tableFields(await createOwnPublications(sql, slot)),
  '86cf13b44': async (sql, slot) => ({
    ...tableFields(await createOwnPublications(sql, slot)),
    table_files: '{"files":{},"truncated":[]}',
    table_horizon: await horizon(sql),
  }),
  '651ab63d3': async (sql, slot) => {
    const id = await createOwnPublications(sql, slot)
    const { rows } = await sql.query<{ oid: number }>(`SELECT oid FROM pg_class WHERE relname IN ('items', 'signals')
      UNION SELECT oid FROM pg_publication_rel ORDER BY 1`)
    return {
      ...tableFields(id),
      // 5f4 is the hash of the column name `id`.
      table_files: `{"files":{},"columns":{"${id}":"5f4"},"truncated":[]}`,
      table_catalog: JSON.stringify({ steps: rows.map(({ oid }, at) => oid - (rows[at - 1]?.oid ?? 0)) }),
      table_horizon: await horizon(sql),
    }
  },
}

function tableFields(id: number): SourceMap {
  return { table_keys: `{"${id}":["id"]}`, table_ids: `{"public.items":[${id}]}` }
}

async function horizon(sql: Client): Promise<number> {
  const { rows } = await sql.query<{ id: number }>('SELECT pg_snapshot_xmin(pg_current_snapshot())::text::float AS id')
  return rows[0]?.id ?? 0
}

/** Creates the publications that the connector manages, and returns the OID of `items`. */
async function createOwnPublications(sql: Client, slot: string): Promise<number> {
  await sql.query(`CREATE PUBLICATION dbz_publication FOR TABLE ONLY items, ONLY signals;
      CREATE PUBLICATION dbz_publication_inserts WITH (publish = 'insert, truncate')`)
  const { rows } = await sql.query<{ place: string; id: number }>(`SELECT 'items'::regclass::oid AS id,
      pg_current_wal_insert_lsn() || ' as ' || oid AS place FROM pg_publication WHERE pubname = 'dbz_publication'`)
  const comment = `The tables are chosen by the connector with the slot ${slot}, created at ${rows[0]?.place}`
  await sql.query(`COMMENT ON PUBLICATION dbz_publication IS '${comment}'`)
  return rows[0]?.id ?? 0
}

/** A message in the slot: `I` for a new row, `M` for a logical message. */
interface Logged {
  readonly kind: string
  readonly lsn: number
  readonly txId: number
}

interface Stop {
  /** The statements that run before and after the old release stops. */
  readonly statements: readonly string[]
  /** Returns the fields of the release's last offset. `start` is the slot's starting LSN. */
  readonly offset: (start: number, log: readonly Logged[]) => SourceMap
  readonly records: string
  /** The releases that store this form. By default, all do. */
  readonly only?: RegExp
  /** Changes the fields that are specific to the release. */
  readonly own?: (fields: SourceMap) => SourceMap
  /** The table states that the release has stored beside the position. */
  readonly states?: readonly SourcePosition[]
  /** A text that the task's status must have afterwards. */
}

const between = (lsn: number): SourceMap => ({ lsn_proc: lsn, lsn_commit: lsn, lsn })
const behindFirstRow = (committed: number, log: readonly Logged[]): SourceMap => {
  const { lsn, txId } = log.find(({ kind }) => kind === 'I') as Logged
  return { lsn_proc: lsn, lsn_commit: committed, lsn, txId, lsn_events_processed: 1 }
}

const inSnapshot = (lsn: number): SourceMap => ({
  lsn,
  snapshot: 'INITIAL',
  last_snapshot_record: false,
  snapshot_completed: false,
})
/** The horizon is stored once streaming has started. */
const beforeStreaming = (fields: SourceMap): SourceMap => without(fields, 'table_horizon')
const without = (fields: SourceMap, ...names: string[]): SourceMap =>
  Object.fromEntries(Object.entries(fields).filter(([name]) => !names.includes(name)))

const READING = { sourcePartition: { server: 't', read_table: 'public.items' }, sourceOffset: { reading: true } }
const COLLECTIONS =
  '[{"incremental_snapshot_collections_id":"public.items","incremental_snapshot_collections_additional_condition":null,"incremental_snapshot_collections_surrogate_key":null,"incremental_snapshot_collections_correlation_id":"1"}]'

const STOPS: Readonly<Record<string, Stop>> = {
  'between two transactions': { statements: ['INSERT INTO items VALUES (4)'], offset: between, records: 'c4' },
  'within a transaction': {
    statements: ['INSERT INTO items VALUES (4), (5), (6)'],
    offset: behindFirstRow,
    records: 'c5 c6',
  },
  'within a transaction whose commit follows a message': {
    statements: ["INSERT INTO items VALUES (4), (5); SELECT pg_logical_emit_message(false, 'beat', '')"],
    offset: (_, log) => behindFirstRow((log.find(({ kind }) => kind === 'M')?.lsn ?? 0) + 1, log),
    records: 'c5',
  },
  'in a snapshot': {
    statements: ['DELETE FROM items WHERE id = 1'],
    offset: inSnapshot,
    only: /^(?!86cf13b44|651ab63d3)/,
    records: 'd1 tombstone r2 r3',
  },
  'in a snapshot, whose offset has no files yet': {
    statements: ['DELETE FROM items WHERE id = 1'],
    offset: inSnapshot,
    only: /86cf13b44/,
    own: (fields) => without(fields, 'table_horizon', 'table_files'),
    records: 'd1 tombstone r2 r3',
  },
  'in a snapshot, with the state of its table': {
    statements: ['DELETE FROM items WHERE id = 1'],
    offset: inSnapshot,
    only: /651ab63d3/,
    own: beforeStreaming,
    states: [READING],
    records: 'd1 tombstone r2 r3',
  },
  'in a snapshot after a gap in the WAL': {
    statements: [],
    offset: (lsn) => ({ ...inSnapshot(lsn), snapshot_after_gap: true }),
    only: /86cf13b44|651ab63d3/,
    own: beforeStreaming,
    records: 't r1 r2 r3',
  },
  'in the read of an added table': {
    statements: [],
    offset: between,
    only: /2b69e8157|86cf13b44/,
    own: (fields) => ({ ...fields, table_ids: '{"public.items":[0]}' }),
    records: 't r1 r2 r3',
  },
  'in the read of an added table, with its state': {
    statements: [],
    offset: between,
    only: /651ab63d3/,
    own: (fields) => ({ ...fields, table_ids: String(fields['table_ids']).replace('[', '[0,0,') }),
    states: [READING],
    records: 't r1 r2 r3',
  },
  'with a table that is marked as stale': {
    statements: ['INSERT INTO items VALUES (4)'],
    offset: between,
    only: /86cf13b44|651ab63d3/,
    states: [
      {
        sourcePartition: { server: 't', stale_table: 'public.items' },
        sourceOffset: { id: 'c561a2f6-ef72-4e67-8827-b605de8fe501', reasons: 'altered' },
      },
    ],
    records: 'c4 r1 r2 r3',
  },
  'before the first chunk of an incremental snapshot': {
    statements: [],
    offset: (lsn) => ({ ...between(lsn), incremental_snapshot_collections: COLLECTIONS }),
    records: 'r1 r2 r3',
  },
  'in an incremental snapshot': {
    statements: [],
    offset: (lsn) => ({
      ...between(lsn),
      incremental_snapshot_collections: COLLECTIONS,
      incremental_snapshot_after: '["1"]',
      incremental_snapshot_until: '["3"]',
    }),
    records: 'r2 r3',
  },
  'before a table was replaced': {
    statements: [
      'INSERT INTO items VALUES (4)',
      'CREATE TABLE copy (id integer PRIMARY KEY); INSERT INTO copy VALUES (7); DROP TABLE items; ALTER TABLE copy RENAME TO items',
    ],
    offset: between,
    records: 'c4 t r7',
  },
}

async function take(run: SourceRun, count: number): Promise<string> {
  const records: SourceRecord[] = []
  while (records.length < count) records.push(...(await run.take(1)).filter(({ topic }) => topic === 't.public.items'))
  return records
    .map(changeOf)
    .map(([operation, row]) => operation + String((row?.['id'] as number | undefined) ?? ''))
    .join(' ')
}

describe.skipIf(!HAS_SERVERS).each(Object.entries(RELEASES))('an offset of %s continues', (name, release) => {
  it.each(Object.entries(STOPS).filter(([, { only }]) => only?.test(name) ?? true))('%s', async (_, stop) => {
    const { statements, offset, records, states = [] } = stop
    await using database = await createDatabase(server, TABLES)
    const { sql, properties, read } = database
    const slot = properties['slot.name'] ?? ''
    const own = await release(sql, slot)
    const { rows } = await sql.query<{ start: number; system: string }>(
      `SELECT (lsn - '0/0')::float AS start, system_identifier::text AS system
       FROM pg_create_logical_replication_slot($1, 'pgoutput'), pg_control_system()`,
      [slot],
    )
    for (const statement of statements) await sql.query(statement)
    const log = await sql.query<Logged>(
      `SELECT chr(get_byte(data, 0)) AS kind, (lsn - '0/0')::float AS lsn, xid::text::float AS "txId"
       FROM pg_logical_slot_peek_binary_changes($1, NULL, NULL, 'proto_version', '1', 'publication_names', 'dbz_publication', 'messages', 'true')`,
      [slot],
    )
    const { start = 0, system = '' } = rows[0] ?? {}
    const sourceOffset = {
      ...offset(start, log.rows),
      ts_usec: 1_797_927_022_351_000,
      system_id: system,
      timeline: 1,
      ...(stop.own?.(own) ?? own),
    }
    await using run = await read(SETTINGS, { offsets: [{ sourcePartition: { server: 't' }, sourceOffset }, ...states] })
    expect(await take(run, records.split(' ').length)).toBe(records)
    await sql.query('INSERT INTO items VALUES (9)')
    expect(await take(run, 1)).toBe('c9')
  })
})
