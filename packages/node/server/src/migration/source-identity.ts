import type { World } from '@millrace/base'
import type { Client } from '@millrace/client'

const RESPONSE_TIMEOUT_MS = 5_000
const PAUSE_US = 2_000_000

/**
 * Finds the ID of the cluster that `migration.source.config` points to, so that commands can detect a mismatch before
 * any mirror topic exists. The source is queried only at startup and on demand, because it may have been shut down long
 * ago.
 */
export class SourceIdentity {
  private readonly clock: World['clock']
  private readonly openSource: () => Promise<Client>
  private known: string | null = null
  private source: Client | null = null
  /** The earliest time of the next query. Infinity while a query is in flight. */
  private nextUs = 0
  private isStopped = false

  constructor(clock: World['clock'], openSource: () => Promise<Client>) {
    this.clock = clock
    this.openSource = openSource
    void this.refresh()
  }

  /** Returns the cluster ID from the last query of the source, or null if it did not respond. */
  clusterId(): string | null {
    if (!this.isStopped && this.clock.monotonicUs() >= this.nextUs) void this.refresh()
    return this.known
  }

  async stop(): Promise<void> {
    this.isStopped = true
    await this.source?.close({ timeoutMs: 0 })
  }

  private async refresh(): Promise<void> {
    this.nextUs = Number.POSITIVE_INFINITY
    // Ignore failures. An unreachable source is reported by `millrace migrate plan`, and by the node once it has mirror
    // topics.
    this.known = await this.describe().catch(() => null)
    this.nextUs = this.clock.monotonicUs() + PAUSE_US
  }

  private async describe(): Promise<string | null> {
    const source = (this.source = await this.openSource())
    try {
      return this.isStopped ? null : (await source.admin.describeCluster({ timeoutMs: RESPONSE_TIMEOUT_MS })).clusterId
    } finally {
      this.source = null
      await source.close({ timeoutMs: 0 })
    }
  }
}
