// Checks the committed offsets of a group repeatedly: none may decrease or disappear.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from '@millrace/client'

const INTERVAL_MS = 100

/** A committed offset, and when it was seen first. */
export interface SeenCommit {
  readonly atMs: number
  readonly offset: number
}

export class CommitMonitor implements Disposable {
  /** Descriptions of the problems found. */
  readonly trouble: string[] = []
  /** All committed offsets of each partition, in order. */
  readonly history = new Map<number, SeenCommit[]>()
  private isStopped = false

  constructor(client: Client, group: string) {
    void this.run(client, group)
  }

  [Symbol.dispose](): void {
    this.isStopped = true
  }

  private async run({ admin }: Client, group: string): Promise<void> {
    for (; !this.isStopped; await sleep(INTERVAL_MS)) {
      // Ignore errors, because the coordinator may be unavailable.
      const offsets = await admin.groups.offsets(group).catch(() => null)
      if (offsets !== null) this.compare(new Map(offsets.map(({ partition, offset }) => [partition, offset])))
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
