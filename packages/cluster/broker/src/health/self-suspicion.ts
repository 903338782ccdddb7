import { HEALTH } from '@millrace/base'

/** The machines of the peers, by whether anything arrives from them. The own machine is among those that are heard. */
export interface Reception {
  readonly heard: ReadonlySet<string>
  readonly silent: ReadonlySet<string>
  readonly isControllerSilent: boolean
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
  private readonly halfSilent = new Episode()
  private readonly controllerSilent = new Episode()

  constructor(sessionTimeoutMs: number) {
    this.sessionUs = sessionTimeoutMs * 1000
  }

  /** Returns true if a suspicion begins. */
  update({ heard, silent, isControllerSilent }: Reception, nowUs: number): boolean {
    const count = [...silent].filter((machine) => !heard.has(machine)).length
    this.controllerSilent.update(isControllerSilent, nowUs)
    // In a tie, the controller decides which half is fenced.
    this.halfSilent.update(count >= heard.size, nowUs)
    return this.mostSilent.update(count > heard.size, nowUs)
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
    if (isUnresolved(this.halfSilent)) return 'likely'
    return isUnresolved(this.controllerSilent) ? 'possible' : 'none'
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
