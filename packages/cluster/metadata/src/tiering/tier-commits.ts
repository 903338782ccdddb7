import { ErrorCode } from '@millrace/base'
import { epochError } from '../brokers/brokers.ts'
import { type ClusterImage, type PartitionImage, partitionIdKey } from '../image/image.ts'
import { logStartRecord } from '../partitions/log-starts.ts'
import type { MachineContext } from '../context.ts'
import type { Decision, RequestOf, ResponseOf } from '../requests.ts'
import { generationRecords } from './tier-generation.ts'
import { NO_TIER_HEAD, type TierCommit, type TierHead } from './tier-head.ts'
import { claimRecords, brokerTierLocation } from './tier-location.ts'
import { isTiered } from './tiered-topics.ts'

const MAX_NAME_LENGTH = 1024
const MAX_SEGMENTS = 0x7fff_ffff

/**
 * Handles a broker's updates to the tiered storage state:
 *
 * - `claim` is accepted if the bucket has not been claimed yet.
 * - `generation` is accepted if it is the next tier generation.
 * - `commits` are decided independently and in order. For an untiered partition, only the log start is committed.
 * - `purged` topics are removed from the list of deleted topics that await cleanup.
 */
export function commitTiers(
  { state, splitter }: MachineContext,
  { brokerId, brokerEpoch, commits, purged, claim = null, generation = 0 }: RequestOf<'commitTiers'>,
): Decision<ResponseOf<'commitTiers'>> {
  const stale = epochError(state.brokers.get(brokerId), brokerEpoch)
  if (stale !== ErrorCode.NONE) return { records: [], response: [...commits, ...purged].map(() => stale) }
  // Ignore work done by a broker whose bucket is not the cluster's.
  const isElsewhere = brokerTierLocation(state, brokerId) !== state.tierLocation
  const records = claim === null || isElsewhere || state.tierClaim !== null ? [] : claimRecords(state, claim)
  if (!isElsewhere) records.push(...generationRecords(state, generation))
  const changed = new Map<string, TierHead>()
  const response = commits.map((commit): ErrorCode => {
    const { topicId, partition, next } = commit
    const old = changed.get(partitionIdKey(commit)) ?? state.tierHead(topicId, partition) ?? NO_TIER_HEAD
    if (isElsewhere && next !== null) return ErrorCode.INVALID_CONFIG
    const error =
      leaderError(state, brokerId, commit) ?? successorError(old, commit) ?? suspectLeaderError(state, old, commit)
    if (error !== null) return error
    const startOffset = Math.max(old.startOffset, commit.startOffset, state.deletedEnd(topicId, partition))
    const head = { ...(next === null || next.version === old.version ? old : next), startOffset }
    if (head.version === old.version && startOffset === old.startOffset) return ErrorCode.NONE
    changed.set(partitionIdKey(commit), head)
    const { topic } = state.partition(topicId, partition) as PartitionImage
    if (isTiered(state, topic)) records.push({ name: 'tierHead', value: { ...head, topicId, partition } })
    else records.push(logStartRecord({ topicId, partition, offset: startOffset }))
    return ErrorCode.NONE
  })
  for (const topicId of purged) {
    const name = isElsewhere ? undefined : state.deletedTieredTopics.get(topicId)
    if (name !== undefined) records.push({ name: 'deletedTieredTopic', value: { topicId, name, purged: true } })
    response.push(isElsewhere ? ErrorCode.INVALID_CONFIG : ErrorCode.NONE)
  }
  splitter.visited += response.length
  return { records, response }
}

/**
 * Whether the leader may upload segments. An upload cannot be undone, so uploads wait as long as another replica might
 * have a more complete log and replace this leader.
 */
export function mayUpload({ staleLeaderEpoch, uncompared }: PartitionImage): boolean {
  return staleLeaderEpoch === 0 || uncompared.length === 0
}

function suspectLeaderError(
  image: ClusterImage,
  old: TierHead,
  { topicId, partition, next }: TierCommit,
): ErrorCode | null {
  const grows = next !== null && next.endOffset > old.endOffset
  return grows && !mayUpload(image.partition(topicId, partition) as PartitionImage)
    ? ErrorCode.REPLICA_NOT_AVAILABLE
    : null
}

function leaderError(image: ClusterImage, brokerId: number, commit: TierCommit): ErrorCode | null {
  const partition = image.partition(commit.topicId, commit.partition)
  if (partition === null) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  if (partition.leaderEpoch !== commit.leaderEpoch) return ErrorCode.FENCED_LEADER_EPOCH
  if (partition.leader !== brokerId) return ErrorCode.NOT_LEADER_OR_FOLLOWER
  return commit.next === null || isTiered(image, partition.topic) ? null : ErrorCode.INVALID_CONFIG
}

function successorError(old: TierHead, { startOffset, next }: TierCommit): ErrorCode | null {
  if (!Number.isSafeInteger(startOffset)) return ErrorCode.INVALID_REQUEST
  // Manifest names are unique, so a matching name means a retry of a commit whose response was lost.
  if (next === null || (next.version === old.version && next.manifest === old.manifest)) return null
  if (next.version !== old.version + 1) return ErrorCode.INVALID_UPDATE_VERSION
  const { manifest, endOffset, bytes, segments } = next
  const areCounts = [endOffset, bytes, segments].every((count) => Number.isSafeInteger(count) && count >= 0)
  const isNamed = manifest === null ? endOffset === 0 : manifest !== '' && manifest.length <= MAX_NAME_LENGTH
  const isValid = areCounts && isNamed && segments <= MAX_SEGMENTS && endOffset >= old.endOffset
  return isValid ? null : ErrorCode.INVALID_REQUEST
}
