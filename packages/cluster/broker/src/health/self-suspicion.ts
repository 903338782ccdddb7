import { HEALTH } from '@millrace/base'

/** The machines of the peers, by whether anything arrives from them. The own machine is among those that are heard. */
export interface Reception {
  readonly heard: ReadonlySet<string>
  readonly silent: ReadonlySet<string>
}

/**
 * Decides whether this broker is the one that is cut off. If most machines fall silent together, the fault is more
 * likely its own link. It then blames no peer, and must expect that the others take it for vanished.
 */
export class SelfSuspicion {
  private readonly sessionUs: number
  private isCutOff = false
  private beganUs = -Infinity
  private lastUs = -Infinity

  constructor(sessionTimeoutMs: number) {
    this.sessionUs = sessionTimeoutMs * 1000
  }

  /** Returns true if a suspicion begins. */
  update({ heard, silent }: Reception, nowUs: number): boolean {
    const wasCutOff = this.isCutOff
    this.isCutOff = [...silent].filter((machine) => !heard.has(machine)).length > heard.size
    if (!this.isCutOff) return false
    this.lastUs = nowUs
    if (!wasCutOff) this.beganUs = nowUs
    return !wasCutOff
  }

  /** Whether a peer's silence is evidence against it. When a link returns, the peers are not all heard at once. */
  mayBlamePeers(nowUs: number): boolean {
    return !this.isCutOff && nowUs - this.lastUs >= HEALTH.outageMs * 1000
  }

  /**
   * Whether this broker may have been fenced early without knowing it. `confirmedUs` is the time at which its last
   * confirmed heartbeat was sent. After a session, `IsolationDetector` decides what happens to clients.
   */
  mayBeFenced(nowUs: number, confirmedUs: number): boolean {
    return confirmedUs <= this.lastUs && nowUs - this.beganUs < this.sessionUs
  }
}
