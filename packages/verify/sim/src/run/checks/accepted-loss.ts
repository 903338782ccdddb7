import type { Operation } from '@millrace/history-checker'
import { OFFSETS_TOPIC } from '@millrace/base'
import type { FaultBudget } from '@millrace/sim-world'
import type { Plan } from '../plan/plan.ts'

/** The acceptable data losses of a run: with unclean elections, and in page-cache mode, where no log is trusted after its process has died. */
export class AcceptedLosses {
  readonly inPageCache: boolean
  /** When a leader was elected that may lack records, by `topic-partition`. */
  readonly byPartition = new Map<string, number>()
  private readonly nowUs: () => number

  constructor({ properties }: Plan, nowUs: () => number) {
    this.inPageCache = properties['flush.mode'] === 'pagecache'
    this.nowUs = nowUs
  }

  /**
   * A partition continues under a leader that may lack records: an operator has elected it, or it was the last one before all processes died, and its disk was
   * damaged meanwhile.
   */
  accept(partition: string): void {
    if (this.inPageCache) this.byPartition.set(partition, this.nowUs())
  }

  /** After an unclean election that the topic allows, a replica may have served records until now that are lost. */
  allow(partition: string): void {
    this.byPartition.set(partition, this.nowUs())
  }

  /** Whether the cluster may wait for an operator, although a replica has everything. */
  trustsNone(replicas: readonly number[], budget: FaultBudget): boolean {
    return this.inPageCache && replicas.some((id) => budget.wipeCount(id) > 0 || budget.isCorrupt(id))
  }
}

/**
 * Adapts the history for the checkers after an operator has elected a leader that may lack records. What was acknowledged or read before that time may be
 * lost, and other records may have its offsets. Later operations are checked as usual, except those that refer to positions from before. `losses` are the
 * times of these elections by `topic-partition`.
 */
export function withoutAcceptedLoss(
  history: readonly Operation[],
  losses: ReadonlyMap<string, number>,
): readonly Operation[] {
  if (losses.size === 0) return history
  const offsetsLostUs = [...losses].filter(([name]) => name.startsWith(`${OFFSETS_TOPIC}-`)).map(([, atUs]) => atUs)
  const offsetsLost = offsetsLostUs.length > 0
  return history.flatMap((operation) => {
    if (operation.kind === 'claim') return [ofItsTime(operation, offsetsLostUs)]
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

/** Whether the operation shows what a coordinator knows of a group. */
function ofGroup({ kind }: Operation): boolean {
  return kind === 'commit' || kind === 'committed' || kind === 'expelled'
}

/** A group whose state was lost starts again with generation 1. So the owners of a generation are only compared with those after the loss. */
function ofItsTime(claim: Operation, offsetsLostUs: readonly number[]): Operation {
  const losses = offsetsLostUs.filter((atUs) => atUs < claim.endedUs).length
  return losses === 0 ? claim : { ...claim, group: `${claim.group} after ${losses} losses` }
}

/**
 * An acknowledged batch may be missing now, or be at another offset. A rejected batch must still be missing. Sequence numbers are not checked across the
 * loss, because a log that has lost all batches of a producer accepts any next number.
 */
function toIndeterminate(send: Operation): Operation {
  const values = send.values.map(({ value }) => ({ value, offset: -1 }))
  const unsure: Operation = { ...send, outcome: send.outcome === 'ok' ? 'info' : send.outcome, values }
  delete unsure.numbered
  return unsure
}
