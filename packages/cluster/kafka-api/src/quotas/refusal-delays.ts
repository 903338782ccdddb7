import type { Clock } from '@millrace/base'
import { type Caller, principalText } from '@millrace/security'

/** The time between two refusals of one caller. */
const SPACING_US = 50_000
/** This is far below the request and session timeouts of clients, even if several of their requests are refused. */
export const MAX_DELAY_US = 1_000_000

/** Identifies a principal at an address, whatever its connection and client ID. */
export function callerKey({ principal, host }: Caller): string {
  return `${host} ${principalText(principal)}`
}

/**
 * Decides how long a request waits after a state budget has refused it. The refusals of a principal at an address are
 * spaced out, so a rare one costs little, and a flood gains nothing from new connections or client IDs.
 */
export class RefusalDelays {
  private readonly clock: Clock
  /** When the latest delay of each caller ends. */
  private readonly endsUs = new Map<string, number>()

  constructor(clock: Clock) {
    this.clock = clock
  }

  /** Records a refused request, and returns its delay in milliseconds. */
  add(caller: Caller): number {
    const key = callerKey(caller)
    const nowUs = this.clock.monotonicUs()
    const aheadUs = Math.max(0, (this.endsUs.get(key) ?? nowUs) - nowUs)
    const delayUs = Math.min(aheadUs + SPACING_US, MAX_DELAY_US)
    this.endsUs.set(key, nowUs + delayUs)
    return delayUs / 1000
  }

  removeIdle(): void {
    const nowUs = this.clock.monotonicUs()
    for (const [key, endUs] of this.endsUs) if (endUs <= nowUs) this.endsUs.delete(key)
  }
}
