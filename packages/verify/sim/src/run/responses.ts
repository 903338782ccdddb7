import { checkHistory, checkLives, checkTransactions, type TopicLife } from '@millrace/history-checker'
import type { Workload } from '../workload/types.ts'
import { withoutAcceptedLoss } from './accepted-loss.ts'
import { withoutDamage } from './found-damage.ts'

/** What has happened in a run that clients cannot know. */
export interface Background {
  /** The times of accepted losses, by `topic-partition`. */
  readonly losses: ReadonlyMap<string, number>
  readonly isDamaged: boolean
  readonly lives: readonly TopicLife[]
}

/** Checks all responses to clients in a run, and throws the first violation. */
export function checkResponses(
  { history, ledger, recurring }: Workload,
  { losses, isDamaged, lives }: Background,
): void {
  const [first] = checkHistory(withoutDamage(withoutAcceptedLoss(history, losses), isDamaged))
  if (first !== undefined) throw first
  // Losses and damage that no client can notice also change what a transaction has written.
  if (losses.size > 0 || isDamaged) return
  if (ledger !== null) checkTransactions(ledger)
  if (recurring === null) return
  const isRecurring = ({ name }: TopicLife): boolean => recurring.names.includes(name)
  const [contradiction] = checkLives(recurring.history, lives.filter(isRecurring))
  if (contradiction !== undefined) throw contradiction
}
