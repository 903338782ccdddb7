// Checks the committed offsets of a group repeatedly: none may decrease or disappear.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from '@millrace/client'
import type { Reading } from './readings.ts'

const INTERVAL_MS = 500
/**
 * How long after a commit another member may still read the committed records. A member that has lost a partition can
 * keep reading it, but only until that member's session expires.
 */
const STALE_MS = 30_000

/** A committed offset, and when it was seen first. */
export interface SeenCommit {
  readonly atMs: number
  readonly offset: number
}

export class CommitMonitor {
  /** Descriptions of the problems found. */
  readonly trouble: string[] = []
  private readonly client: Client
  private readonly group: string
  private readonly intervalMs: number
  /** All committed offsets of each partition, in order. */
  readonly history = new Map<number, SeenCommit[]>()
  private stopped = false
  private readonly running: Promise<void>

  constructor(client: Client, group: string, intervalMs = INTERVAL_MS) {
    this.client = client
    this.group = group
    this.intervalMs = intervalMs
    this.running = this.run()
  }

  async stop(): Promise<void> {
    this.stopped = true
    await this.running
  }

  /** Returns the current committed offset of each partition. */
  async committed(): Promise<ReadonlyMap<number, number>> {
    const offsets = await this.client.admin.groups.offsets(this.group)
    return new Map(offsets.map(({ partition, offset }) => [partition, offset]))
  }

  /**
   * Finds records that were read again long after the group had committed them. Such a read shows that a consumer did
   * not resume at the committed offset.
   */
  resets(readings: readonly Reading[]): Reading[] {
    return readings.filter(({ partition, offset, atMs }) => {
      const then = this.history.get(partition)?.findLast((seen) => seen.atMs <= atMs - STALE_MS)
      return then !== undefined && offset < then.offset
    })
  }

  private async run(): Promise<void> {
    for (; !this.stopped; await sleep(this.intervalMs)) {
      // Ignore errors, because the coordinator may be unavailable.
      const now = await this.committed().catch(() => null)
      if (now !== null) this.compare(now)
    }
  }

  private compare(now: ReadonlyMap<number, number>): void {
    const atMs = Date.now()
    for (const [partition, history] of this.history)
      if (history.length > 0 && !now.has(partition))
        this.trouble.push(`the committed offset ${history.at(-1)?.offset} of partition ${partition} disappeared`)
    for (const [partition, offset] of now) {
      const history = this.history.get(partition) ?? []
      this.history.set(partition, history)
      const before = history.at(-1)?.offset ?? -1
      if (offset < before)
        this.trouble.push(`the committed offset of partition ${partition} decreased from ${before} to ${offset}`)
      if (offset !== before) history.push({ atMs, offset })
    }
  }
}
