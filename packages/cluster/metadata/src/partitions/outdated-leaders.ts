import { ErrorCode } from '@millrace/base'
import { epochError } from '../brokers/brokers.ts'
import { type PartitionImage, partitionIdKey } from '../image/image.ts'
import { isLost } from './leader-lineage.ts'
import type { MachineContext } from '../context.ts'
import type { OutdatedLeader, RequestedChange } from './requested-change.ts'
import type { SplitDecision } from '../split-decision.ts'
import type { RecordValue } from '../records/records.ts'
import type { ResponseOf, RequestOf, MissingRecords, ReplacedLeader } from '../requests.ts'
import { PartitionDecider } from './partition-decider.ts'
import type { TierHead } from '../tiering/tier-head.ts'

/**
 * Replaces leaders that lack acknowledged records, as reported by a follower. Such a leader has a stale log, for
 * example because its directory was restored from a backup.
 *
 * The leader is removed from the ISR and ELR, and a new leader is elected by the usual rules. If the new leader also
 * lacks records, it is replaced in turn. Once no other replica is known to be complete, the reporting follower becomes
 * the leader.
 */
export function* replaceLeaders(
  { state, config, splitter }: MachineContext,
  { brokerId, brokerEpoch, missing }: RequestOf<'replaceLeaders'>,
): SplitDecision<ResponseOf<'replaceLeaders'>> {
  if (epochError(state.brokers.get(brokerId), brokerEpoch) !== ErrorCode.NONE) return { records: [], response: [] }
  const decider = new PartitionDecider(state, config.properties)
  const replaced = new Map<string, ReplacedLeader>()
  const records = yield* splitter.each(missing, (report) => {
    const partition = state.partition(report.topicId, report.partition)
    const key = partitionIdKey(report)
    if (partition === null || replaced.has(key) || !isOutdated(partition, report, brokerId)) return null
    if (contradicts(report, state.tierHead(report.topicId, report.partition))) return null
    // Ignore the report if the reporting follower is not yet eligible to lead. The follower will repeat the report.
    if (!decider.eligible(brokerId, partition.directories[partition.replicas.indexOf(brokerId)] as string)) return null
    // Find the first epoch in which the stale replica led. Normally that is `lastNonIsrElectionEpoch`, but the replica
    // may have led before that, restarted, and been elected again. In that case `report.nextEpoch` has the first epoch.
    // It cannot be used if the follower's log is empty.
    const nextEpoch = report.writtenEpoch === -1 ? null : report.nextEpoch
    const firstEpoch = Math.min(partition.lastNonIsrElectionEpoch, nextEpoch ?? Infinity)
    const lostFromEpoch = Math.max(firstEpoch, report.writtenEpoch + 1)
    const record = decider.change(partition, withoutLeader(partition, { successor: brokerId, lostFromEpoch }))
    if (record === null) return null
    const { leader: successor } = record.value as RecordValue<'partitionChange'>
    const { topic, leader } = partition
    const { from, to } = report
    replaced.set(key, { topic, partition: partition.partition, leader, successor, from, to })
    return record
  })
  return { records, response: [...replaced.values()] }
}

/**
 * Whether a follower's report shows that the leader's log is stale. This repeats the follower's own check
 * (`MissingRecords` in the replication package) against the latest metadata.
 */
function isOutdated(
  partition: PartitionImage,
  { leaderEpoch, writtenEpoch }: MissingRecords,
  reporter: number,
): boolean {
  const { leader, replicas, isr, elr, lastNonIsrElectionEpoch } = partition
  if (leader === -1 || leader === reporter || leaderEpoch !== partition.leaderEpoch || !replicas.includes(reporter))
    return false
  if (isLost(partition, writtenEpoch)) return false
  return writtenEpoch < lastNonIsrElectionEpoch || isr.includes(reporter) || elr.includes(reporter)
}

/**
 * Whether the records that a follower reports conflict with records already uploaded to tiered storage. If so, electing
 * the follower is pointless: uploads are final, so it would have to discard its log anyway.
 */
function contradicts({ from, writtenEpoch }: MissingRecords, head: TierHead | null): boolean {
  return head !== null && writtenEpoch >= 0 && (from < head.endOffset || writtenEpoch < head.lastEpoch)
}

function withoutLeader({ isr, leader }: PartitionImage, outdated: OutdatedLeader): RequestedChange {
  const itself = new Set([leader])
  return { isr: isr.filter((member) => member !== leader), untrusted: itself, damaged: itself, outdated }
}
