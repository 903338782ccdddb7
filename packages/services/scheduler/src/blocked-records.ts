import type { Client } from '@millrace/client'
import type { ClientClock } from '@millrace/client/internal'
import { isTransactional, nextOffset, producerId } from '@millrace/records'
import { completeBatches, decodeBatch } from './payloads.ts'
import { ScheduleIndex } from './schedule-index.ts'
import { dueTime, type ScheduleLog } from './schedule-log.ts'

interface BlockedDeps {
  readonly client: Client
  readonly clock: ClientClock
}

/** A part of a schedule topic that `ScheduleLog` has not read yet. `start` is that log's position. */
interface Tail {
  readonly start: number
  readonly index: ScheduleIndex
  end: number
  /** The producer whose transaction is open at `start`, or null if none is known. */
  blocker: number | null
}

const INTERVAL_MS = 10_000
const FETCH_BYTES = 256 << 10

/**
 * Finds scheduled records that are blocked behind an open transaction. `ScheduleLog` reads only up to the last stable
 * offset, so it cannot see that these records are late. This class only reports blocked records, and never delivers
 * them.
 */
export class BlockedRecords {
  private readonly deps: BlockedDeps
  private readonly log: ScheduleLog
  private tail: Tail | null = null

  constructor(deps: BlockedDeps, log: ScheduleLog) {
    this.deps = deps
    this.log = log
  }

  /** The earliest due time of a blocked record, or Infinity if there is none. */
  get nextDueMs(): number {
    return this.tail?.start === this.log.position ? this.tail.index.nextDueMs : Infinity
  }

  /** Checks for blocked records periodically, until the `ScheduleLog` stops reading. Never rejects. */
  async watch(isActive: () => boolean): Promise<void> {
    const { log } = this
    const { clock } = this.deps
    while (!log.hasEnded) {
      const nextMs = clock.now() + INTERVAL_MS
      // Ignore read errors, which the scheduler already reports.
      if (isActive()) await this.check().catch(() => undefined)
      else this.tail = null
      await log.changes.until(() => log.hasEnded, Math.max(0, nextMs - clock.now()))
    }
  }

  private async check(): Promise<void> {
    const { log } = this
    const { client } = this.deps
    const start = log.position
    if (this.tail?.start !== start) this.tail = { start, end: start, index: new ScheduleIndex(), blocker: null }
    const { tail } = this
    const partition = { topic: log.topic, partition: 0 }
    const [latest] = await client.admin.partitionOffsets([partition], 'latest')
    const hasMore = (): boolean => tail.end < (latest ?? 0) && log.position === start && !log.hasEnded
    if (!hasMore()) return
    const reader = client.batchReader(FETCH_BYTES)
    try {
      while (hasMore()) {
        const { bytes } = await reader.read({ ...partition, topicId: log.metadata.topicId, offset: tail.end })
        const batches = completeBatches(bytes, tail.end)
        if (batches.length === 0) return
        for (const batch of batches) append(tail, batch)
      }
    } finally {
      reader.close()
    }
  }
}

function append(tail: Tail, batch: Uint8Array): void {
  if (tail.end === tail.start && isTransactional(batch, 0)) tail.blocker = producerId(batch, 0)
  tail.end = nextOffset(batch, 0)
  // Skip the open transaction's own records. They are not committed, so they cannot be late.
  if (producerId(batch, 0) === tail.blocker) return
  for (const record of decodeBatch(batch)) {
    const { key, value, offset } = record
    if (key !== null) tail.index.set(key, value === null ? null : { dueMs: dueTime(record), offset })
  }
}
