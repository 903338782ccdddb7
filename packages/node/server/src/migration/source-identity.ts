import type { World } from '@millrace/base'
import type { Client } from '@millrace/client'

const RESPONSE_TIMEOUT_MS = 5_000
const PAUSE_US = 2_000_000

/**
 * Finds the ID of the cluster that `migration.source.config` points to. With this ID, commands can check that the node
 * uses the expected source cluster, even before any mirror topic exists. The source may have been shut down long ago,
 * so it is not polled, but queried only at startup and on demand.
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

  /**
   * Returns the cluster ID that the source reported when it was last queried, or null if the source did not respond.
   */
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
    // Ignore failures here. An unreachable source is reported elsewhere: by `millrace migrate plan` and, once there are
    // mirror topics, by the node itself.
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
