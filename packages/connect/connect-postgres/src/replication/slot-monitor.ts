import { hasElapsed } from '@millrace/cdc'
import type { SourceContext } from '@millrace/connect'
import type { Client } from 'pg'
import type { PostgresConfig } from '../config.ts'
import { queryWithTimeout } from '../server/connection.ts'
import { findSlot, type Slot } from './slot.ts'

const INTERVAL_MS = 2_000

const KEPT = `
  SELECT pg_wal_lsn_diff(CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END, restart_lsn)::text AS kept,
    pg_size_bytes(current_setting('max_slot_wal_keep_size', true))::text AS limit
  FROM pg_replication_slots WHERE slot_name = $1`

/**
 * Monitors the slot while the connector runs. A lagging slot retains WAL until the disk is full or the server
 * invalidates the slot.
 */
export class SlotMonitor {
  private readonly context: SourceContext<PostgresConfig>
  private lastMs = 0
  private hasWarned = false

  constructor(context: SourceContext<PostgresConfig>) {
    this.context = context
  }

  /**
   * Reports how much WAL the slot retains. Returns the slot if it was queried, and undefined if the last query was too
   * recent.
   */
  async check(sql: Client): Promise<Slot | null | undefined> {
    if (!hasElapsed(this.lastMs + INTERVAL_MS, INTERVAL_MS)) return undefined
    const name = this.context.config['slot.name']
    const slot = await findSlot(sql, name)
    const { rows } = await sql.query<{ kept: string | null; limit: string }>(queryWithTimeout(KEPT, [name]))
    this.lastMs = Date.now()
    const [row] = rows
    if (row?.kept) this.context.gauge('retained_wal_bytes', Number(row.kept))
    if (slot?.safeBytes !== null && slot !== null) this.warn(slot.safeBytes, Number(row?.limit))
    return slot
  }

  private warn(safeBytes: number, limit: number): void {
    if (safeBytes > limit / 2) this.hasWarned = false
    else if (!this.hasWarned) {
      this.hasWarned = true
      this.context.log.warn(
        { slot: this.context.config['slot.name'], safeBytes, maxSlotWalKeepSize: limit },
        'the slot has used half of max_slot_wal_keep_size; PostgreSQL removes required WAL when the limit is reached',
      )
    }
  }
}
