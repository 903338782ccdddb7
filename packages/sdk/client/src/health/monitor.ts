import type { Cluster } from '../cluster/cluster.ts'
import { describeThrown } from '../thrown.ts'
import type { ClientTimer } from '../world.ts'
import { ProgressTracker } from './progress-tracker.ts'

/** The answer to a readiness or liveness probe. */
export interface Health {
  /** Whether it can do its work now. False while it starts or closes, during a broker outage, and if it is not live. */
  readonly ready: boolean
  /**
   * False if the process should be restarted: an error has stopped it, or it has work and has made no progress for
   * `stallTimeoutMs`. It stays true while it is idle or paused, and during a broker outage.
   */
  readonly live: boolean
  /** The state in words, for the body of a probe's response. */
  readonly reason: string
}

/** The state of a producer, consumer or worker at one moment. */
export interface HealthSample {
  /** The error that has stopped it for good. */
  readonly failure?: { readonly error: unknown } | null
  /** Why it is not ready although nothing is wrong, such as `joining the group`. */
  readonly notReady?: string | null
  /** Why it is waiting for a broker or another server. A restart would not help. */
  readonly outage?: string | null
  /** Why a record waits for a dependency. Unlike an outage, this does not excuse a handler call that hangs. */
  readonly wait?: string | null
  /** The work that has begun and not ended, such as `topic orders partition 0 offset 7`. See `ProgressTracker`. */
  readonly pending?: readonly string[]
}

/** What a `HealthMonitor` observes. */
export interface HealthSource {
  /** The subject of reasons and warnings, such as `group billing`. */
  readonly name: string
  readonly stallTimeoutMs?: number | undefined
  readonly sample: () => HealthSample
}

/** The default of `stallTimeoutMs`, which is that of Kafka's `max.poll.interval.ms`. */
export const STALL_TIMEOUT_MS = 300_000
const SAMPLE_MS = 1_000
/** An outage is logged once it has lasted this long, so that a leader election is not. */
const QUIET_MS = 5_000

/** Derives readiness and liveness from periodic samples, and logs outages and stalls. */
export class HealthMonitor {
  private readonly cluster: Cluster
  private readonly source: HealthSource
  private readonly stallTimeoutMs: number
  private readonly progress = new ProgressTracker()
  private timer: ClientTimer | null
  private sampledMs: number
  private outageMs: number | null = null
  /** Whether the application uses `health()`. Only then is the cluster probed. */
  private isWatched = false

  constructor(cluster: Cluster, source: HealthSource) {
    this.cluster = cluster
    this.source = source
    this.stallTimeoutMs = source.stallTimeoutMs ?? STALL_TIMEOUT_MS
    this.sampledMs = cluster.world.now()
    this.timer = cluster.world
      .every(Math.min(SAMPLE_MS, Math.ceil(this.stallTimeoutMs / 4)), () => this.check())
      .unref()
    if (cluster.signal.aborted) this.close()
  }

  health(): Health {
    this.isWatched = true
    const { ready, live, reason } = this.check()
    return { ready, live, reason: `${this.source.name}: ${reason}` }
  }

  /** Stops sampling. From now on, the source is not ready, and it is live unless it has failed. */
  close(): void {
    this.timer?.cancel()
    this.timer = null
    this.cluster.outages.affected.delete(this)
  }

  private check(): Health {
    const { world, outages, signal } = this.cluster
    const { failure = null, notReady = null, outage: own = null, wait = null, pending = [] } = this.source.sample()
    if (signal.aborted) this.close()
    outages.affected.delete(this)
    if (failure !== null)
      return { ready: false, live: false, reason: `stopped: ${describeThrown(failure.error).message}` }
    if (this.timer === null) return { ready: false, live: true, reason: 'closed' }
    const elapsedMs = world.now() - this.sampledMs
    this.sampledMs += elapsedMs
    const outage = (this.isWatched ? outages.probe() : null) ?? own
    if (outage !== null) outages.affected.add(this)
    const awaited = outage ?? wait
    this.logOutage(awaited, elapsedMs)
    // The time does not count while any part of the client waits for a broker, since a handler may await a producer.
    const oldest = this.progress.observe(pending, outages.affected.size > 0 ? 0 : elapsedMs)
    if (oldest !== null && oldest.pendingMs >= this.stallTimeoutMs && outages.affected.size === 0)
      return this.stalled(`no progress at ${oldest.name} for ${Math.round(oldest.pendingMs)} ms (stallTimeoutMs)`)
    const problem = notReady === null || awaited === null ? (notReady ?? awaited) : `${notReady}; ${awaited}`
    return { ready: problem === null, live: true, reason: problem ?? (oldest === null ? 'idle' : 'working') }
  }

  private stalled(reason: string): Health {
    if (this.isWatched) this.cluster.warn('MILLRACE_STALLED', this.source.name, () => reason)
    return { ready: false, live: false, reason }
  }

  private logOutage(outage: string | null, elapsedMs: number): void {
    const { cluster } = this
    const { name } = this.source
    const durationMs = this.outageMs === null ? 0 : Math.round(this.outageMs + elapsedMs)
    this.outageMs = outage === null ? null : durationMs
    if (durationMs < QUIET_MS) return
    if (outage === null) cluster.options.telemetry.log?.('info', 'outage ended', { subject: name, durationMs })
    else cluster.warn('MILLRACE_OUTAGE', name, () => `retrying for ${Math.round(durationMs / 1_000)} s: ${outage}`)
  }
}
