import type { Rebalance, RebalanceReason } from '@millrace/groups'
import type { RebalanceStats } from './types.ts'

export class RebalanceCounter implements RebalanceStats {
  count = 0
  totalMs = 0
  readonly reasons = new Map<RebalanceReason, number>()

  add({ startedMs, endedMs, causes }: Rebalance): void {
    this.count++
    this.totalMs += Math.max(0, endedMs - startedMs)
    const reason = causes[0]?.reason
    if (reason !== undefined) this.reasons.set(reason, (this.reasons.get(reason) ?? 0) + 1)
  }
}

export const NO_REBALANCES: RebalanceStats = Object.freeze({ count: 0, totalMs: 0, reasons: new Map() })
