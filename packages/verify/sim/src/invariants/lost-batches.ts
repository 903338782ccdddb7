import { type BatchList, batchText } from './batch-list.ts'
import { assertInvariant } from './assert-invariant.ts'
import { partitionText } from './metadata-checks.ts'
import type { PartitionModel } from './partition-model.ts'
import type { PartitionCheckDeps } from './partition-check-deps.ts'
import type { ReplicaMirror } from './replica-mirror.ts'
import type { ReplicaWatch } from './replica-watch.ts'

/**
 * Checks that a follower has not truncated a batch that was committed in or before its current leader epoch. The
 * follower's leader must have every such batch, so the truncation cannot be justified.
 */
export function lostToLeader({ model, mirror, replica, name }: ReplicaWatch, before: BatchList, at: number): void {
  const committed = model.committed.find(before.bases[at] as number)
  if (committed === -1 || !before.same(at, model.committed, committed)) return
  const { leaderEpoch } = replica.machine
  const by = model.by[committed] as number
  assertInvariant(
    by > leaderEpoch || model.uncleanEpoch >= 0,
    'NoTruncationOfCommitted',
    () =>
      `${name} truncates its log to ${mirror.list.end} in epoch ${leaderEpoch} and loses ${batchText(before, at)}, which was committed in epoch ${by}`,
  )
}

/** Checks that a batch that is missing after a crash was not yet durable. */
export function lostToCrash({ mirror, name }: ReplicaWatch, before: BatchList, at: number): void {
  const { durableBefore, logStart, list } = mirror
  assertInvariant(
    (before.nexts[at] as number) > durableBefore,
    'DurableSurvives',
    () =>
      `${name} restarts without ${batchText(before, at)}, although its log was durable up to ${durableBefore}; now the log is [${logStart},${list.end})`,
  )
}

/**
 * Whether the committed batch at index `at` is lost, because the new leader (`survivor`, whose log ends at `end`) lacks
 * it. A batch that is merely corrupt in the middle of that log does not count as lost, because other replicas still
 * have it.
 */
export function isLost(
  { committed, written }: PartitionModel,
  at: number,
  survivor: ReplicaMirror,
  end: number,
): boolean {
  const { list, logStart, damaged } = survivor
  const base = committed.bases[at] as number
  const held = list.find(base)
  if (base < logStart || (held !== -1 && committed.same(at, list, held))) return false
  if (!damaged || base >= end) return true
  return held !== -1 && written.has(base, list.crcs[held])
}

/**
 * Called when a new leader lacks the committed batch at index `at`. Checks that no intact replica has that batch, since
 * such a replica should have been elected instead.
 *
 * Topics that allow unclean elections are exempt. Replicas that were restored from a backup are not exempt. Nor are
 * forced elections, because the operator forces an election only once all brokers are running.
 */
export function checkNoBetterCopy(model: PartitionModel, at: number, deps: PartitionCheckDeps): void {
  const { name, state, committed, mirrors } = model
  if (!deps.fsync || deps.uncleanElection(state.topic)) return
  const intact = state.replicas.find((id) => {
    const mirror = mirrors.get(id)
    return mirror?.counts === true && !mirror.damaged && mirror.missing(committed, at) === null
  })
  assertInvariant(
    intact === undefined,
    'BetterCopyWins',
    () => `${name}: the leader lacks ${batchText(committed, at)}, which n${intact} has; ${partitionText(state)}`,
  )
}
