import { BatchList, batchText } from './batch-list.ts'
import { demand } from './demand.ts'
import { partitionText } from './metadata-checks.ts'
import type { PartitionModel } from './partition-model.ts'
import type { PartitionRules } from './partition-rules.ts'

/**
 * Only an unclean election that was allowed gives up a committed batch which an intact replica has. The controller may elect an older copy if it keeps its
 * doubt: then the intact replica must win in the end.
 */
export class BetterCopies {
  private readonly model: PartitionModel
  /** The first committed batch that a leader in doubt has lacked. */
  private readonly owed = new BatchList()

  constructor(model: PartitionModel) {
    this.model = model
  }

  /** Whether clients may have met a leader that lacks committed records. */
  get wereMissed(): boolean {
    return this.owed.length > 0
  }

  /** A new leader lacks the committed batches from this one on. */
  missed(at: number, rules: PartitionRules): void {
    const { name, state, committed, mirrors } = this.model
    if (!rules.fsync || rules.uncleanElection(state.topic)) return
    const intact = state.replicas.find((id) => {
      const mirror = mirrors.get(id)
      return mirror?.counts === true && !mirror.damaged && mirror.missing(committed, at) === null
    })
    if (intact === undefined) return
    demand(
      state.doubtEpoch > 0,
      'BetterCopyWins',
      () => `${name}: the leader lacks ${batchText(committed, at)}, which n${intact} has; ${partitionText(state)}`,
    )
    if (!this.wereMissed) this.owed.push(committed.at(at))
  }

  /** Call it when all replicas have run for some time. */
  haveWon(rules: PartitionRules): void {
    const { name, state, mirrors } = this.model
    if (!this.wereMissed || rules.uncleanElection(state.topic)) return
    const leader = mirrors.get(state.leader)
    const isDeleted = (leader?.logStart ?? 0) > (this.owed.bases[0] as number)
    demand(
      isDeleted || leader?.missing(this.owed, 0) === null,
      'BetterCopyWins',
      () => `${name} has lost ${batchText(this.owed, 0)}, which an intact replica had; ${partitionText(state)}`,
    )
  }
}
