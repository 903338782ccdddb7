import { type Logger, MillraceError } from '@millrace/base'
import type { Client } from '@millrace/client'
import type { ClientTimer } from '@millrace/client/internal'
import { OutageWatch, type OutageWatchDeps } from '../outage-watch.ts'
import { type RestoreCounts, restoreCounts, predatesRestore } from '../resume/restore-counts.ts'
import { findTopics } from '../topics.ts'

const POLL_INTERVAL_MS = { min: 1_000, max: 10_000 }

export interface InputWatchDeps extends OutageWatchDeps {
  readonly client: Client
  /** The input topics, plus the topic that stores the topology. */
  readonly topics: readonly string[]
  /** Returns how many partitions of a topic the worker reads, or `Infinity` to ignore added ones. */
  readonly partitionCount: (topic: string) => number
  /** Whether another worker has changed which partitions the tasks read. That counts as growth. */
  readonly isOutdated?: () => Promise<boolean>
  readonly log: Logger
  /**
   * Called when partitions were added or the cluster was restored, to refresh the partition counts. If the callback
   * rejects, it is called again at the next check.
   */
  readonly changed: (change: 'grown' | 'restored') => Promise<void>
}

/**
 * Detects that partitions were added to the inputs of a running application, or that its cluster was restored from a
 * backup.
 */
export class InputWatch {
  /**
   * Whether the cluster has none of the application's topics, as when a replacement cluster has not yet been restored
   * from its backup.
   */
  isClusterEmpty = false
  /**
   * Detects cluster outages on behalf of all tasks, because a task cannot notice an outage while it is restarting or
   * waiting for a commit.
   */
  readonly outage: OutageWatch
  private readonly deps: InputWatchDeps
  private readonly timer: ClientTimer
  private readonly closing = new AbortController()
  private polling: Promise<void> | null = null
  private polledAt = -Infinity
  private restores: RestoreCounts = {}

  constructor(deps: InputWatchDeps) {
    this.deps = deps
    this.outage = new OutageWatch(deps)
    // Poll often enough to notice an outage before it makes an input look idle.
    const intervalMs = Math.min(Math.max(deps.idleMs / 4, POLL_INTERVAL_MS.min), POLL_INTERVAL_MS.max)
    this.timer = deps.world.every(intervalMs, () => void this.look()).unref()
  }

  /** Checks now, unless the last check is younger than `maxAgeMs`. Never rejects. */
  async look(maxAgeMs = 0): Promise<void> {
    if (this.deps.world.now() - this.polledAt < maxAgeMs) return
    await (this.polling ??= this.compare()
      .catch((error: unknown) => {
        if (!this.closing.signal.aborted) this.deps.log.warn({ error }, 'cannot check the inputs for new partitions')
      })
      .finally(() => (this.polling = null)))
  }

  /**
   * Checks the inputs like `look`, and also rejects if the cluster has none of the application's topics. Such a cluster
   * may be about to be restored from a backup. A write could auto-create a topic, which would block that restore.
   */
  async verify(maxAgeMs = 0): Promise<void> {
    await this.look(maxAgeMs)
    if (this.isClusterEmpty)
      throw new MillraceError('REQUEST_REFUSED', 'The cluster has none of the topics of the application any more.', {
        retriable: true,
        fix: 'Restore the cluster from its backup, and the task continues. Otherwise create the inputs and restart the worker.',
      })
  }

  close(): void {
    this.timer.cancel()
    this.closing.abort()
  }

  private async compare(): Promise<void> {
    const { client, topics, partitionCount, changed } = this.deps
    const present = await this.outage.observe(findTopics(client, topics, { signal: this.closing.signal }))
    const restores = restoreCounts(present)
    const hasGrown = present.some(({ name, partitions }) => partitions.length > partitionCount(name))
    if (predatesRestore({ restores: this.restores }, restores)) await changed('restored')
    else if (hasGrown || (present.length > 0 && (await this.deps.isOutdated?.()))) await changed('grown')
    this.isClusterEmpty = present.length === 0
    this.restores = { ...this.restores, ...restores }
    this.polledAt = this.deps.world.now()
  }
}
