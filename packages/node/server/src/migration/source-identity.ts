import type { World } from '@millrace/base'
import type { Client } from '@millrace/client'

const RESPONSE_TIMEOUT_MS = 5_000
const PAUSE_US = 2_000_000

/**
 * Finds out which cluster `migration.source.config` names, so that commands can reject another one before the first copy exists. The source is asked at the
 * start and when somebody wants to know, but never by a timer: it may have been shut down long ago.
 */
export class SourceIdentity {
  private readonly clock: World['clock']
  private readonly openSource: () => Promise<Client>
  private known: string | null = null
  private source: Client | null = null
  /** Infinite while a request is in flight. */
  private nextUs = 0
  private isStopped = false

  constructor(clock: World['clock'], openSource: () => Promise<Client>) {
    this.clock = clock
    this.openSource = openSource
    void this.refresh()
  }

  /** The last response of the source; null if it gave none. */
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
    // "millrace migrate plan" reports a source that does not respond, and the node does so as soon as it has copies.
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
