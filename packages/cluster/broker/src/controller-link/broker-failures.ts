import type { Clock } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import type { MetadataDelta } from './metadata-delta.ts'

/**
 * The maximum time that a response waits for an election. If the dead leader was the active controller too, a busy host needs 0.7 to 1 s until the
 * quorum has a new controller and that one has elected new leaders.
 */
const ELECTION_US = 1_000_000
/** While there is no controller, a suspected broker is treated as lost for this long. See `liveness`. */
const WITHOUT_CONTROLLER_US = 5_000_000
/** Clients that used a broker that was fenced look for the new leaders within this time. */
const RECENTLY_FENCED_US = 3_000_000

export interface BrokerFailuresDeps {
  readonly clock: Clock
  readonly image: ClusterImage
  readonly brokerId: number
  /** Whether this broker has a session with the active controller. */
  readonly connected: boolean
}

/**
 * `suspect`: a connection to the broker broke less than a second ago, and the controller may be electing new leaders.
 * `lost`: a second later it was neither fenced nor connected again.
 */
export type Liveness = 'alive' | 'suspect' | 'lost'

/**
 * Whether this broker, which has had no controller for a session timeout, is isolated. `certain`: another broker has a controller, so this
 * one is fenced. `possible`: the other nodes do not respond, so either they have failed or this broker is partitioned from them.
 */
export type Isolation = 'none' | 'possible' | 'certain'

/**
 * Brokers that may have failed a moment ago. The image names a dead leader until the controller has elected another one. A client that is
 * sent to a dead leader backs off for a second or more, so responses that would name a suspected broker wait for the election.
 */
export class BrokerFailures {
  /** Whether this broker is itself isolated from the cluster. */
  isolation: Isolation = 'none'
  private readonly deps: BrokerFailuresDeps
  /** When the connection broke, by broker. */
  private readonly suspects = new Map<number, number>()
  /** The brokers that have no connection to the controller. */
  private lostByController: ReadonlySet<number> = new Set()
  private unfenced = new Set<number>()
  /** When brokers were fenced, in that order. */
  private readonly fencedUs = new Map<number, number>()
  private readonly waiting = new Set<() => void>()

  constructor(deps: BrokerFailuresDeps) {
    this.deps = deps
  }

  /** The connection to a broker broke: neither side had closed it. */
  connectionLost(brokerId: number): void {
    const broker = this.deps.image.brokers.get(brokerId)
    if (brokerId === this.deps.brokerId || broker === undefined || broker.fenced) return
    if (this.liveness(brokerId) === 'alive') this.suspects.set(brokerId, this.deps.clock.monotonicUs())
  }

  connectionOpened(brokerId: number): void {
    if (!this.lostByController.has(brokerId)) this.decided([brokerId])
  }

  /** The controller sends the brokers that it has lost the connection to, again whenever they change. They may be fenced by now. */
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

  /** A broker that was fenced, or registered again, is no longer suspected. */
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
   * Whether clients may be sent to a broker. Without a controller a suspected broker is lost for a few seconds only: this broker may be the one
   * behind a network partition, and then it must not keep clients away from leaders that they can reach.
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

  /** The brokers that were fenced in the last seconds. */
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
