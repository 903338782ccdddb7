import type { Clock } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import type { MetadataDelta } from './metadata-delta.ts'

/**
 * How long a response may wait for a leader election. If the failed leader was also the active controller, electing a
 * new controller and then new leaders takes 0.7 to 1 s on a busy host.
 */
const ELECTION_US = 1_000_000
/**
 * How long we keep clients away from a disconnected broker if no controller is reachable to confirm its failure. See
 * `liveness`.
 */
const WITHOUT_CONTROLLER_US = 5_000_000
/**
 * How long a broker counts as recently fenced. During this time, its clients are probably looking for the new leaders.
 */
const RECENTLY_FENCED_US = 3_000_000

export interface BrokerFailuresDeps {
  readonly clock: Clock
  readonly image: ClusterImage
  readonly brokerId: number
  /** Whether this broker has a session with the active controller. */
  readonly connected: boolean
}

/**
 * Whether another broker appears to be running.
 *
 * - `suspect`: a connection to it broke less than a second ago, and the controller may be electing new leaders.
 * - `lost`: that second has passed, and the broker has neither been fenced nor reconnected.
 */
export type Liveness = 'alive' | 'suspect' | 'lost'

/**
 * Whether this broker is cut off from the cluster. We decide this once no controller has been reachable for a session
 * timeout.
 *
 * - `certain`: another broker can reach a controller. That controller must have fenced us by now.
 * - `possible`: the other nodes do not respond. Either they are down or the network is partitioned.
 */
export type Isolation = 'none' | 'possible' | 'certain'

/**
 * Tracks brokers that may have just failed. Until the controller elects new leaders, the metadata still lists a dead
 * broker as leader. A client that tried that broker would back off for a second or more, so we delay responses that
 * would name it until the election is over.
 */
export class BrokerFailures {
  /** Whether this broker is itself isolated from the cluster. */
  isolation: Isolation = 'none'
  private readonly deps: BrokerFailuresDeps
  /** The time at which the connection to each suspected broker broke. */
  private readonly suspects = new Map<number, number>()
  /** The brokers that have no connection to the controller. */
  private lostByController: ReadonlySet<number> = new Set()
  private unfenced = new Set<number>()
  /** The time at which each broker was fenced, oldest first. */
  private readonly fencedUs = new Map<number, number>()
  private readonly waiting = new Set<() => void>()

  constructor(deps: BrokerFailuresDeps) {
    this.deps = deps
  }

  /** Called when the connection to a broker breaks unexpectedly. */
  connectionLost(brokerId: number): void {
    const broker = this.deps.image.brokers.get(brokerId)
    if (brokerId === this.deps.brokerId || broker === undefined || broker.fenced) return
    if (this.liveness(brokerId) === 'alive') this.suspects.set(brokerId, this.deps.clock.monotonicUs())
  }

  connectionOpened(brokerId: number): void {
    if (!this.lostByController.has(brokerId)) this.decided([brokerId])
  }

  /**
   * Receives the list of brokers that the controller has lost contact with, whenever it changes. Some may already be
   * fenced.
   */
  controllerLost(brokers: readonly number[]): void {
    const before = this.lostByController
    this.lostByController = new Set(brokers)
    for (const id of brokers) this.connectionLost(id)
    this.decided([...before].filter((id) => !this.lostByController.has(id)))
  }

  /** Discards what the previous controller reported. */
  controllerChanged(): void {
    this.lostByController = new Set()
  }

  /** Stops suspecting brokers that have been fenced or have registered again. */
  imageChanged(changes: MetadataDelta): void {
    const ids = changes.all ? [...this.deps.image.brokers.keys(), ...this.unfenced] : [...changes.brokers]
    const now = this.deps.clock.monotonicUs()
    for (const id of ids) {
      const fenced = this.deps.image.brokers.get(id)?.fenced ?? true
      if (!fenced) this.unfenced.add(id)
      else if (this.unfenced.delete(id)) this.fencedUs.set(id, now)
    }
    this.decided(ids)
  }

  /**
   * Returns a broker's liveness, which decides whether we direct clients to it.
   *
   * If we can reach neither that broker nor a controller, the fault may be on our side, and clients may still reach the
   * broker. In that case, `lost` reverts to `alive` after a few seconds.
   */
  liveness(brokerId: number): Liveness {
    const since = this.suspects.get(brokerId)
    if (since === undefined) return 'alive'
    const age = this.deps.clock.monotonicUs() - since
    if (age < ELECTION_US) return 'suspect'
    if (this.deps.connected ? this.lostByController.has(brokerId) : age < WITHOUT_CONTROLLER_US) return 'lost'
    this.suspects.delete(brokerId)
    return 'alive'
  }

  /** How long responses should still wait for the controller's decision about a suspected broker. */
  electionWaitUs(brokerId: number): number {
    const since = this.suspects.get(brokerId)
    return since === undefined ? 0 : Math.max(0, since + ELECTION_US - this.deps.clock.monotonicUs())
  }

  /** Returns the brokers that were fenced in the last few seconds. */
  recentlyFenced(): readonly number[] {
    const oldest = this.deps.clock.monotonicUs() - RECENTLY_FENCED_US
    for (const [id, at] of this.fencedUs) if (at <= oldest || this.unfenced.has(id)) this.fencedUs.delete(id)
    return [...this.fencedUs.keys()]
  }

  /** Calls `decided` whenever a broker is no longer suspected. Returns a function that unsubscribes. */
  watch(decided: () => void): () => void {
    this.waiting.add(decided)
    return () => void this.waiting.delete(decided)
  }

  private decided(brokers: readonly number[]): void {
    let any = false
    for (const id of brokers) any = this.suspects.delete(id) || any
    if (any) for (const decided of this.waiting) decided()
  }
}
