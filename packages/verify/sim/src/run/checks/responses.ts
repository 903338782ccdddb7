import { checkHistory, checkIncarnations, checkTransactions, type TopicIncarnation } from '@millrace/history-checker'
import type { Workload } from '../../workload/types.ts'
import { withoutAcceptedLoss } from './accepted-loss.ts'
import { withoutDamage } from './found-damage.ts'

/** Facts about a run that its clients cannot observe. */
export interface GroundTruth {
  /** The times of accepted losses, by `topic-partition`. */
  readonly losses: ReadonlyMap<string, number>
  readonly isDamaged: boolean
  readonly incarnations: readonly TopicIncarnation[]
  readonly hasBucket: boolean
}

/** Checks all responses to clients in a run, and throws the first violation. */
export function checkResponses(
  { history, ledger, recurring }: Workload,
  { losses, isDamaged, incarnations, hasBucket }: GroundTruth,
): void {
  const [first] = checkHistory(withoutDamage(withoutAcceptedLoss(history, losses), isDamaged))
  if (first !== undefined) throw first
  // Skip the remaining checks after data loss or damage, which can silently change what a transaction wrote.
  if (losses.size > 0 || isDamaged) return
  if (ledger !== null) checkTransactions(ledger)
  if (recurring === null) return
  const isRecurring = ({ name }: TopicIncarnation): boolean => recurring.names.includes(name)
  const [contradiction] = checkIncarnations(recurring.history, incarnations.filter(isRecurring), {
    sharesDeletions: hasBucket,
  })
  if (contradiction !== undefined) throw contradiction
}
