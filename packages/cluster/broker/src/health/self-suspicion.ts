import { HEALTH } from '@millrace/base'

/** The state of this broker's links. Each count is a number of machines, and the own machine is never lost. */
export interface Links {
  readonly machines: number
  /** The machines from which nothing arrives. */
  readonly silent: number
  /** The machines with a recent outage or probe timeout. It is 0 if no probe timed out, as when peers only pause. */
  readonly unreliable: number
  /** Whether an in-sync follower has lacked a record for a second. */
  readonly isReplicationLate: boolean
  readonly isControllerLost: boolean
}

/**
 * Whether a broker may have been fenced as vanished, without knowing it.
 *
 * - `likely`: it has lost at least half of the machines.
 * - `possible`: it has lost the active controller's machine, which may just as well have vanished itself.
 */
export type FencingRisk = 'none' | 'possible' | 'likely'

/**
 * Decides whether this broker is the one that is cut off. If most machines fall silent together, the fault is more
 * likely its own link. It then blames no peer, and must expect that the others take it for vanished.
 */
export class SelfSuspicion {
  private readonly sessionUs: number
  private readonly mostSilent = new Episode()
  private readonly halfLost = new Episode()
  private readonly controllerLost = new Episode()

  constructor(sessionTimeoutMs: number) {
    this.sessionUs = sessionTimeoutMs * 1000
  }

  /** Returns true if a suspicion begins. */
  update({ machines, silent, unreliable, isReplicationLate, isControllerLost }: Links, nowUs: number): boolean {
    this.controllerLost.update(isControllerLost, nowUs)
    // In a tie, the controller decides which half is fenced. Over a lossy or one-way link, stray messages arrive here
    // while the others hear nothing.
    this.halfLost.update(2 * silent >= machines || (2 * unreliable > machines && isReplicationLate), nowUs)
    return this.mostSilent.update(2 * silent > machines, nowUs)
  }

  /** Whether a peer's silence is evidence against it. When a link returns, the peers are not all heard at once. */
  mayBlamePeers(nowUs: number): boolean {
    return !this.mostSilent.isOpen && nowUs - this.mostSilent.lastUs >= HEALTH.outageMs * 1000
  }

  /**
   * A risk lasts until the controller confirms a later heartbeat, which was sent at `confirmedUs`. After a session,
   * `IsolationDetector` decides what happens to clients.
   */
  fencingRisk(nowUs: number, confirmedUs: number): FencingRisk {
    const isUnresolved = ({ beganUs, lastUs }: Episode): boolean =>
      confirmedUs <= lastUs && nowUs - beganUs < this.sessionUs
    if (isUnresolved(this.halfLost)) return 'likely'
    return isUnresolved(this.controllerLost) ? 'possible' : 'none'
  }
}

/** The last period in which a condition held. */
class Episode {
  isOpen = false
  beganUs = -Infinity
  lastUs = -Infinity

  /** Returns true if a period begins. */
  update(holds: boolean, nowUs: number): boolean {
    const begins = holds && !this.isOpen
    this.isOpen = holds
    if (begins) this.beganUs = nowUs
    if (holds) this.lastUs = nowUs
    return begins
  }
}
