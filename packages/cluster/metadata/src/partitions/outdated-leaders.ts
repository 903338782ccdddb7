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
 * Replaces leaders that lack acknowledged records, according to their followers. The leader's copy is then outdated,
 * for example because its directory was restored from a backup. It leaves the ISR and ELR, and the next leader is
 * elected by the usual rules. If that one lacks records as well it is also replaced. If no other replica is known to be
 * complete, the follower that reported the records becomes the leader.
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
    // Ignore the report if its sender cannot lead yet. It will send the report again.
    if (!decider.eligible(brokerId, partition.directories[partition.replicas.indexOf(brokerId)] as string)) return null
    // Find the first epoch that the outdated replica led. If its broker has restarted, that may be before the last
    // non-ISR election. A follower with an empty log cannot report that epoch.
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
 * Whether the leader's copy is outdated, by the same rule as the follower's (`MissingRecords` in the replication
 * package) but with the latest metadata.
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
 * Whether the follower's records conflict with uploaded records. Uploads are final, so that follower would have to
 * discard its log even as the leader.
 */
function contradicts({ from, writtenEpoch }: MissingRecords, head: TierHead | null): boolean {
  return head !== null && writtenEpoch >= 0 && (from < head.endOffset || writtenEpoch < head.lastEpoch)
}

function withoutLeader({ isr, leader }: PartitionImage, outdated: OutdatedLeader): RequestedChange {
  const itself = new Set([leader])
  return { isr: isr.filter((member) => member !== leader), untrusted: itself, damaged: itself, outdated }
}
