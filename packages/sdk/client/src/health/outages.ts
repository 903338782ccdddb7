import { PROMPT_MS } from '../cluster/connection.ts'
import type { Telemetry } from '../telemetry/telemetry.ts'
import type { ClientWorld } from '../world.ts'

/** The cluster is probed when no broker has responded for this long. */
const PROBE_MS = 2_000

/** Tracks whether a client can reach its cluster, and whether any of its parts is waiting for a broker. */
export class Outages {
  /** The producers, consumers and workers that are waiting for a broker. */
  readonly affected = new Set<object>()
  private readonly world: Pick<ClientWorld, 'now'>
  private readonly telemetry: Pick<Telemetry, 'responses'>
  private readonly ping: () => Promise<void>
  /** The number of responses at the last check, and when that number last grew or a probe began. */
  private seen = { responses: 0, atMs: Number.NEGATIVE_INFINITY }
  private isProbing = false
  private error: Error | null = null

  constructor(world: Outages['world'], telemetry: Outages['telemetry'], ping: () => Promise<void>) {
    this.world = world
    this.telemetry = telemetry
    this.ping = ping
  }

  /**
   * Returns why the cluster is unreachable, or null. An idle client is probed in the background, because a service
   * that is not ready gets no traffic, and would otherwise never find out that the cluster is back.
   */
  probe(): string | null {
    const { responses } = this.telemetry
    const atMs = this.world.now()
    if (responses > this.seen.responses) {
      this.seen = { responses, atMs }
      this.error = null
    }
    const silentMs = atMs - this.seen.atMs
    if (this.isProbing && silentMs >= PROMPT_MS) this.error ??= new Error(`no response within ${PROMPT_MS} ms`)
    if (!this.isProbing && silentMs >= PROBE_MS) {
      this.seen = { responses, atMs }
      void this.sendProbe()
    }
    if (this.error !== null) return `no broker is reachable: ${this.error.message}`
    return responses === 0 ? 'no broker has responded yet' : null
  }

  private async sendProbe(): Promise<void> {
    this.isProbing = true
    await this.ping().catch((error: Error) => (this.error = error))
    this.isProbing = false
  }
}
