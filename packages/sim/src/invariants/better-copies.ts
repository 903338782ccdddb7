import { batchText } from './batch-list.ts'
import { demand } from './demand.ts'
import { partitionText } from './metadata-checks.ts'
import type { PartitionModel } from './partition-model.ts'
import type { PartitionRules } from './partition-rules.ts'

/**
 * A new leader lacks the committed batch `at`. If an intact replica has it, the topic must allow unclean elections. A restored copy has no excuse, and nor
 * has the election of an operator, who waits until all brokers run.
 */
export function checkNoBetterCopy(model: PartitionModel, at: number, rules: PartitionRules): void {
  const { name, state, committed, mirrors } = model
  if (!rules.fsync || rules.uncleanElection(state.topic)) return
  const intact = state.replicas.find((id) => {
    const mirror = mirrors.get(id)
    return mirror?.counts === true && !mirror.damaged && mirror.missing(committed, at) === null
  })
  demand(
    intact === undefined,
    'BetterCopyWins',
    () => `${name}: the leader lacks ${batchText(committed, at)}, which n${intact} has; ${partitionText(state)}`,
  )
}
