// The SQL of the outbox. Each statement of the relay is a transaction of its own, and does no harm if it runs late.
// Results are text or bytes, and their columns are single words, so that no driver converts or renames them.
import { MillraceError } from '@millrace/base'
import type { Cluster } from '../cluster/cluster.ts'
import { type Data, headerEntries, type ProducerRecord } from '../records/record.ts'
import { withDeadline } from '../retry.ts'
import type { OutboxDatabase, OutboxSettings } from './options.ts'
import { ReadFloor, UNKNOWN_WRITER } from './read-floor.ts'

const BATCH_BYTES = 8 * 1024 * 1024
const ROW_BYTES = ['key', 'value', 'headers::text'].map((part) => `coalesce(octet_length(${part}), 0)`).join(' + ')
/** A condition that makes its statement wait for the WAL at commit. It keeps a stricter setting of the database. */
const DURABLY = `(SELECT set_config('synchronous_commit', replace(current_setting('synchronous_commit'), 'off', 'on'), true)) <> ''`

export const RENEWALS_PER_LEASE = 10

/** Identifies a row. The `id` alone does not, because a restored or truncated table uses its numbers again. */
export type RowId = readonly [id: string, eventId: string]

export interface Row {
  readonly id: string
  readonly uuid: string
  readonly incarnation: string
  readonly topic: string
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  /** A JSON object. */
  readonly headers: string | null
}

export class OutboxTable {
  private readonly cluster: Cluster
  private readonly settings: OutboxSettings
  private readonly holder: string
  private readonly floor: ReadFloor

  constructor(cluster: Cluster, settings: OutboxSettings) {
    this.cluster = cluster
    this.settings = settings
    this.holder = cluster.world.uuid()
    this.floor = new ReadFloor(
      () => cluster.world.now(),
      () => this.writers(),
    )
  }

  get schema(): string {
    const { table } = this.settings
    // The lock is needed because concurrent CREATE TABLE IF NOT EXISTS statements can fail.
    return `DO $$ BEGIN
  PERFORM pg_advisory_xact_lock(hashtext('${table}_relay'));
  CREATE TABLE IF NOT EXISTS ${table} (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    event_id uuid NOT NULL DEFAULT gen_random_uuid(),
    created_at timestamptz NOT NULL DEFAULT now(),
    topic text NOT NULL,
    key bytea,
    value bytea,
    headers jsonb CHECK (jsonb_typeof(headers) = 'object'),
    CONSTRAINT record_size CHECK (${ROW_BYTES} <= 1000000)
  );
  CREATE TABLE IF NOT EXISTS ${table}_relay (
    singleton boolean PRIMARY KEY DEFAULT true CHECK (singleton),
    outbox_id uuid NOT NULL DEFAULT gen_random_uuid(),
    name text NOT NULL,
    holder text NOT NULL,
    backend_pid integer NOT NULL,
    expires_at timestamptz NOT NULL
  );
END $$`
  }

  async insert(connection: OutboxDatabase, { topic, key = null, value, headers = {} }: ProducerRecord): Promise<void> {
    const bytes = (data: Data | null): Buffer | null => (data === null ? null : Buffer.from(data))
    await connection.query(
      `INSERT INTO ${this.settings.table} (topic, key, value, headers) VALUES ($1, $2, $3, $4::text::jsonb)`,
      [topic, bytes(key), bytes(value), JSON.stringify(Object.fromEntries(headerEntries(headers)))],
    )
  }

  /**
   * Takes or renews the lease. Resolves with the outbox's ID, or with null if another instance has the lease. A lease
   * ends early if the connection that last renewed it is gone, so that a crashed instance is replaced soon. It must
   * also have missed a renewal, because a pooler closes the connections of healthy instances.
   */
  async acquire(): Promise<string | null> {
    const { table, name, leaseMs } = this.settings
    const [lease] = await this.query<{ readonly id: string | null; readonly name: string | null }>(
      `WITH acquired AS (
        INSERT INTO ${table}_relay AS lease (name, holder, backend_pid, expires_at)
        VALUES ($1, $2, pg_backend_pid(), now() + $3 * interval '1 millisecond')
        ON CONFLICT (singleton) DO UPDATE
        SET holder = $2, backend_pid = excluded.backend_pid, expires_at = excluded.expires_at
        WHERE lease.name = $1 AND (lease.holder = $2 OR lease.expires_at <= now()
          OR lease.expires_at <= excluded.expires_at - $4 * interval '1 millisecond'
            AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE pid = lease.backend_pid))
        RETURNING outbox_id
      ) SELECT (SELECT outbox_id::text FROM acquired) AS id, (SELECT name FROM ${table}_relay)`,
      [name, this.holder, leaseMs, (2 * leaseMs) / RENEWALS_PER_LEASE],
    )
    // Relays with different names would not fence each other.
    if ((lease?.name ?? name) === name) return lease?.id ?? null
    throw new MillraceError('CONFIG_INVALID', `Table ${table} belongs to the outbox ${lease?.name}, not to ${name}.`, {
      fix: `Use that name. To rename the outbox, stop its relays while ${table} is empty, and delete the row of ${table}_relay.`,
    })
  }

  async release(): Promise<void> {
    await this.query(`UPDATE ${this.settings.table}_relay SET expires_at = now() WHERE holder = $1`, [this.holder])
  }

  /**
   * Reads the oldest rows, and makes them durable: a row that was committed asynchronously is visible while a crash can
   * still undo it. Locking the lease writes to the WAL, so this statement's commit flushes all earlier ones.
   */
  read(maxRows: number): Promise<readonly Row[]> {
    const { table } = this.settings
    const incarnation = `concat(extract(epoch FROM pg_postmaster_start_time()), ' ', pg_relation_filenode('${table}'))`
    // If the application has a transaction open on the same connection, its rows may still be rolled back.
    const text = `SELECT id::text, event_id::text AS uuid, topic, key, value,
        (SELECT json_object_agg(header.key, header.value)::text FROM jsonb_each_text(headers) header) AS headers,
        (SELECT ${incarnation} FROM ${table}_relay WHERE ${DURABLY} FOR KEY SHARE) AS incarnation
      FROM (
        SELECT *, sum(bytes) OVER (ORDER BY id) - bytes AS bytes_before
        FROM (
          SELECT *, ${ROW_BYTES} AS bytes FROM ${table}
          WHERE id >= (SELECT CASE ${incarnation} WHEN $3 THEN $4::bigint ELSE -9223372036854775808 END)
          ORDER BY id LIMIT $1
        ) oldest
      ) batch
      WHERE bytes_before < $2 AND txid_current_if_assigned() IS NULL ORDER BY batch.id`
    return this.floor.read((from) => this.query<Row>(text, [maxRows, BATCH_BYTES, from.incarnation, from.id]))
  }

  /** Deletes rows durably, because the progress topic covers only the last batch. */
  async delete(rows: readonly RowId[]): Promise<void> {
    await this.query(
      `DELETE FROM ${this.settings.table}
      WHERE id = ANY ($1::bigint[]) AND event_id = ANY ($2::uuid[]) AND ${DURABLY}`,
      [rows.map(([id]) => id), rows.map(([, eventId]) => eventId)],
    )
  }

  /** Lists the transactions that may have inserted rows. */
  private async writers(): Promise<readonly string[]> {
    const rows = await this.query<{ readonly writer: string | null }>(
      `SELECT pid || ' ' || virtualtransaction AS writer FROM pg_locks
      WHERE relation = '${this.settings.table}'::regclass AND mode = 'RowExclusiveLock'`,
      [],
    )
    return rows.map(({ writer }) => writer ?? UNKNOWN_WRITER)
  }

  private async query<T>(text: string, values: unknown[]): Promise<readonly T[]> {
    const { world, signal, options } = this.cluster
    const deadline = world.now() + options.requestTimeoutMs
    const problem = `the database did not respond within ${options.requestTimeoutMs} ms (requestTimeoutMs)`
    const { rows } = await withDeadline(this.settings.database.query(text, values), {
      world,
      signal,
      deadline,
      problem,
    })
    return rows as readonly T[]
  }
}
