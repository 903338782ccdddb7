import type { Operation } from '@millrace/history-checker'
import { OFFSETS_TOPIC } from '@millrace/base'
import type { FaultBudget } from '@millrace/sim-world'
import type { Plan } from '../plan/plan.ts'

/**
 * Tracks a run's legitimate data losses. They occur with unclean elections, and with `flush.mode=pagecache`. In that
 * mode, brokers acknowledge without syncing, so any log may lack records after a crash.
 */
export class AcceptedLosses {
  readonly inPageCache: boolean
  /** When each `topic-partition` last elected a leader that may lack records. */
  readonly byPartition = new Map<string, number>()
  private readonly nowUs: () => number

  constructor({ properties }: Plan, nowUs: () => number) {
    this.inPageCache = properties['flush.mode'] === 'pagecache'
    this.nowUs = nowUs
  }

  /**
   * Records that a partition's new leader may legitimately lack records. Call it when an operator forced the election,
   * or when the last leader returned from a total outage with a damaged disk. It has no effect outside page-cache mode.
   */
  accept(partition: string): void {
    if (this.inPageCache) this.byPartition.set(partition, this.nowUs())
  }

  /** Accepts that records served up to now may be lost, after an unclean election that the topic allows. */
  allow(partition: string): void {
    this.byPartition.set(partition, this.nowUs())
  }

  /** Whether no replica is known to be complete, so that the partition may stay leaderless until an operator acts. */
  trustsNone(replicas: readonly number[], budget: FaultBudget): boolean {
    return this.inPageCache && replicas.some((id) => budget.wipeCount(id) > 0 || budget.isCorrupt(id))
  }
}

/**
 * Rewrites a history so that the checker tolerates legitimate data loss. `losses` maps each `topic-partition` to the
 * time of the election that lost data. Records acknowledged or read before that time may be missing, and their offsets
 * may be reused. Later operations are checked as usual, unless they refer to a position from before the loss.
 */
export function withoutAcceptedLoss(
  history: readonly Operation[],
  losses: ReadonlyMap<string, number>,
): readonly Operation[] {
  if (losses.size === 0) return history
  const offsetsLostUs = [...losses].filter(([name]) => name.startsWith(`${OFFSETS_TOPIC}-`)).map(([, atUs]) => atUs)
  const offsetsLost = offsetsLostUs.length > 0
  return history.flatMap((operation) => {
    if (operation.kind === 'claim') return [scopeClaimToLoss(operation, offsetsLostUs)]
    const lostUs = losses.get(`${operation.topic}-${operation.partition}`) ?? Number.NEGATIVE_INFINITY
    if (ofGroup(operation) && offsetsLost) return []
    if (lostUs >= 0 && (ofGroup(operation) || operation.asked === 'epoch-end')) return []
    if (operation.invokedUs > lostUs) return [operation]
    switch (operation.kind) {
      case 'send':
        return [toIndeterminate(operation)]
      case 'poll':
      case 'lookup':
        return []
      default:
        return [operation]
    }
  })
}

/** Whether the operation reflects a group coordinator's state. */
function ofGroup({ kind }: Operation): boolean {
  return kind === 'commit' || kind === 'committed' || kind === 'expelled'
}

/**
 * Renames the group in a `claim` operation, so that the checker sees a new group after each loss of group state. This
 * is needed because a loss restarts the generations at 1.
 */
function scopeClaimToLoss(claim: Operation, offsetsLostUs: readonly number[]): Operation {
  const losses = offsetsLostUs.filter((atUs) => atUs < claim.endedUs).length
  return losses === 0 ? claim : { ...claim, group: `${claim.group} after ${losses} losses` }
}

/**
 * Marks the outcome of a send that preceded a data loss as unknown, because its records may now be missing or at other
 * offsets. A rejected send must still be absent. Sequence numbers are no longer checked, because a log that lost a
 * producer's batches accepts any sequence number.
 */
function toIndeterminate(send: Operation): Operation {
  const values = send.values.map(({ value }) => ({ value, offset: -1 }))
  const unsure: Operation = { ...send, outcome: send.outcome === 'ok' ? 'info' : send.outcome, values }
  delete unsure.numbered
  return unsure
}
