import type { Logger } from '@millrace/base'
import type { Client } from '@millrace/client'
import type { PartitionCounts } from './topics.ts'

const LOOK_MS = 60_000

export interface GrowthWatchParts {
  readonly client: Client
  /** The topics that are read. */
  readonly topics: readonly string[]
  readonly counts: PartitionCounts
  readonly log: Logger
  /** Refreshes `counts`. It is retried if it rejects. */
  readonly grown: () => Promise<void>
}

/** Detects partitions that are added to the topics of an application while it runs. */
export class GrowthWatch {
  private readonly parts: GrowthWatchParts
  private readonly timer: NodeJS.Timeout
  private readonly closing = new AbortController()
  private isLooking = false

  constructor(parts: GrowthWatchParts) {
    this.parts = parts
    this.timer = setInterval(() => this.look(), LOOK_MS).unref()
  }

  /** Checks now, instead of within a minute. */
  look(): void {
    if (this.isLooking) return
    this.isLooking = true
    void this.compare()
      .catch((error: unknown) => {
        if (!this.closing.signal.aborted) this.parts.log.warn({ error }, 'cannot check the inputs for new partitions')
      })
      .finally(() => (this.isLooking = false))
  }

  close(): void {
    clearInterval(this.timer)
    this.closing.abort()
  }

  private async compare(): Promise<void> {
    const { client, topics, counts, grown } = this.parts
    const present = await client.admin.describeTopics([...topics], { signal: this.closing.signal })
    if (present.some(({ name, partitions }) => partitions.length > (counts.get(name) ?? Infinity))) await grown()
  }
}
