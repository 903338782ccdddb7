// A partition can lose a transaction's marker in an unclean election, and then asks for the outcome. The producer may
// have ended many other transactions by then, so the coordinator remembers their outcomes, as runs of producer epochs.
import type { TransactionOutcome } from './requests.ts'
import { type TransactionState, TransactionStatus } from './transaction-record.ts'

/** Every record of a transactional ID repeats its runs, so only this many are kept. */
const MAX_RUNS = 16

type History = Pick<TransactionState, 'outcomes' | 'outcomesFrom'>

/** Returns the history to store with the next state of a transactional ID. */
export function nextHistory(before: TransactionState, after: TransactionState): History {
  if (before.producerId !== after.producerId) return { outcomes: [], outcomesFrom: 0 }
  const { producerEpoch: epoch, status, outcomes = [] } = before
  // A record of an older release has no history, and may follow other transactions of the same epoch.
  const { outcomesFrom = status === TransactionStatus.Empty ? epoch : epoch + 1 } = before
  if (status !== TransactionStatus.Ongoing || after.status === status) return { outcomes, outcomesFrom }
  const commit = after.status === TransactionStatus.PrepareCommit
  const latest = outcomes.at(-1)
  if (latest?.commit === commit)
    return { outcomes: outcomes.with(outcomes.length - 1, { ...latest, lastEpoch: epoch }), outcomesFrom }
  const runs = [...outcomes, { firstEpoch: epoch, lastEpoch: epoch, commit }]
  const forgottenEpoch = runs.at(-MAX_RUNS - 1)?.lastEpoch ?? -1
  return { outcomes: runs.slice(-MAX_RUNS), outcomesFrom: Math.max(outcomesFrom, forgottenEpoch + 1) }
}

/**
 * Returns how a finished transaction of this producer epoch ended. A client that predates KIP-890 has many transactions
 * in one epoch, so the outcome is known only if they all ended in the same way.
 */
export function outcomeInEpoch({ outcomes = [], outcomesFrom = Infinity }: History, epoch: number): TransactionOutcome {
  const [run, other] = outcomes.filter(({ firstEpoch, lastEpoch }) => firstEpoch <= epoch && epoch <= lastEpoch)
  if (epoch < outcomesFrom || run === undefined || other !== undefined) return 'forgotten'
  return run.commit ? 'committed' : 'aborted'
}
