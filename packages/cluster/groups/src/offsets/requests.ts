import { appendTo, MIRRORED_OFFSET_EPOCH, ErrorCode, isMirroredEpoch, LONG_MAX } from '@millrace/base'
import { idsFitRecord } from '../id-length.ts'
import { checkClassicCommit, validateConsumerCommit, validateOffsetFetch } from './commit-checks.ts'
import { isConsumed, mayReplace } from './mirrored-offsets.ts'
import type { GroupDecisionBuilder } from '../decision.ts'
import type { OffsetGroup, GroupRegistry } from '../registry.ts'
import type {
  OffsetCommit,
  OffsetCommitResponse,
  OffsetDelete,
  OffsetFetch,
  OffsetFetchResponse,
  TxnOffsetCommit,
} from '../requests.ts'
import type { GroupOffsets } from './group-offsets.ts'

type CommitTopic = OffsetCommit['topics'][number]
type CommitPartition = CommitTopic['partitions'][number]

/** OffsetCommit, all versions. */
export function commitOffsets(
  registry: GroupRegistry,
  request: OffsetCommit,
  nowMs: number,
  out: GroupDecisionBuilder,
): void {
  const { groupId } = request
  const group = registry.offsetGroup(groupId)
  const idError = validateGroupId(registry, groupId)
  // No group has the empty id, so a member that names it gets the error for a missing group, as in Kafka.
  const isMissing = groupId === '' && request.generation >= 0
  const error = idError === ErrorCode.NONE || isMissing ? validateCommit(group, request, nowMs) : idError
  const { maxMetadataBytes } = registry.context.config
  const { dateMs: commitMs } = out
  const expireMs = expiresAt(request.retentionMs, commitMs)
  const commit = (topic: CommitTopic, entry: CommitPartition): ErrorCode => {
    const { partition, offset, leaderEpoch, metadata } = entry
    // Mirrored commits bypass the membership check, because a group can consume some topics on this cluster while its
    // offsets for other topics are still mirrored.
    const isMirrored = isMirroredEpoch(leaderEpoch) && idError === ErrorCode.NONE
    if (error !== ErrorCode.NONE && !isMirrored) return error
    if (metadata.length > maxMetadataBytes) return ErrorCode.OFFSET_METADATA_TOO_LARGE
    if (isMirrored) {
      if (!mayReplace(registry, { groupId, topic: topic.name, partition, leaderEpoch })) return ErrorCode.NONE
      if (isConsumed(group, topic.name)) return ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC
    } else if (group?.type === 'consumer') {
      const problem = validatePartition(group, request, topic, entry)
      if (problem !== ErrorCode.NONE) return problem
    }
    const value = { offset, leaderEpoch, metadata, commitMs, expireMs, ownExpireMs: -1, topicId: topic.id }
    out.record({ name: 'offsetCommit', key: { groupId, topic: topic.name, partition }, value })
    return ErrorCode.NONE
  }
  const topics = request.topics.map((topic) => ({
    name: topic.name,
    partitions: topic.partitions.map((entry) => ({ partition: entry.partition, error: commit(topic, entry) })),
  }))
  const response: OffsetCommitResponse = { topics }
  out.respond(groupId, request.reply, response)
}

/** TxnOffsetCommit, all versions. The offsets take effect when the transaction is committed. */
export function commitInTransaction(
  registry: GroupRegistry,
  request: TxnOffsetCommit,
  nowMs: number,
  out: GroupDecisionBuilder,
): void {
  const { groupId, producerId } = request
  const group = registry.offsetGroup(groupId)
  const idError = validateGroupId(registry, groupId)
  const error = idError === ErrorCode.NONE ? validateTxnCommit(group, request, nowMs) : idError
  const { maxMetadataBytes } = registry.context.config
  const commit = (topic: CommitTopic, entry: CommitPartition): ErrorCode => {
    if (error !== ErrorCode.NONE) return error
    if (entry.metadata.length > maxMetadataBytes) return ErrorCode.OFFSET_METADATA_TOO_LARGE
    const isMember = group?.type === 'consumer' && hasMember(request)
    const epochAwareRequest = { ...request, knowsMemberEpochs: true }
    const problem = isMember
      ? validateConsumerCommit(group.replayed, epochAwareRequest, topic.id, entry.partition)
      : ErrorCode.NONE
    // Translate the error, because producers do not know STALE_MEMBER_EPOCH and would treat it as fatal.
    if (problem === ErrorCode.STALE_MEMBER_EPOCH) return ErrorCode.ILLEGAL_GENERATION
    if (problem !== ErrorCode.NONE) return problem
    const { partition, offset, leaderEpoch, metadata } = entry
    const value = {
      offset,
      leaderEpoch,
      metadata,
      commitMs: out.dateMs,
      expireMs: -1,
      ownExpireMs: -1,
      topicId: topic.id,
    }
    const record = { name: 'offsetCommit', key: { groupId, topic: topic.name, partition }, value } as const
    out.recordInTransaction(request, record)
    registry.addPending(producerId, record)
    return ErrorCode.NONE
  }
  const topics = request.topics.map((topic) => ({
    name: topic.name,
    partitions: topic.partitions.map((entry) => ({ partition: entry.partition, error: commit(topic, entry) })),
  }))
  out.respond(groupId, request.reply, { topics })
}

/** Whether the request identifies a member. Versions before 3 do not, and skip the member check (KIP-447). */
function hasMember({ generation, memberId, groupInstanceId }: TxnOffsetCommit): boolean {
  return generation >= 0 || memberId !== '' || groupInstanceId !== null
}

function validateTxnCommit(group: OffsetGroup | null, request: TxnOffsetCommit, nowMs: number): ErrorCode {
  if (!hasMember(request)) return ErrorCode.NONE
  if (group === null) return request.generation < 0 ? ErrorCode.NONE : ErrorCode.ILLEGAL_GENERATION
  if (group.type === 'consumer') return ErrorCode.NONE
  const error = checkClassicCommit(group, request, nowMs)
  // Accept a transactional commit even while the group is waiting for its new assignment.
  return error === ErrorCode.REBALANCE_IN_PROGRESS ? ErrorCode.NONE : error
}

/** Whether offsets can be stored under this id at all. */
function validateGroupId(registry: GroupRegistry, groupId: string): ErrorCode {
  // Reject an empty group id. Kafka accepts it, but its tools then fail to list groups.
  if (groupId === '' || !idsFitRecord(groupId)) return ErrorCode.INVALID_GROUP_ID
  return registry.isShareGroup(groupId) ? ErrorCode.GROUP_ID_NOT_FOUND : ErrorCode.NONE
}

/** Checks a commit for errors that apply to the whole request. */
function validateCommit(group: OffsetGroup | null, request: OffsetCommit, nowMs: number): ErrorCode {
  if (group?.type === 'classic') return checkClassicCommit(group, request, nowMs)
  if (group !== null || request.generation < 0) return ErrorCode.NONE
  return request.knowsMemberEpochs ? ErrorCode.GROUP_ID_NOT_FOUND : ErrorCode.ILLEGAL_GENERATION
}

/** Checks the commit of a single partition in a consumer group. */
function validatePartition(
  group: OffsetGroup & { type: 'consumer' },
  request: OffsetCommit,
  topic: CommitTopic,
  { partition }: CommitPartition,
): ErrorCode {
  if (request.generation < 0 && group.size === 0) return ErrorCode.NONE
  return validateConsumerCommit(group.replayed, request, topic.id, partition)
}

function expiresAt(retentionMs: number, nowMs: number): number {
  if (retentionMs === -1) return -1
  return retentionMs > Number.MAX_SAFE_INTEGER - nowMs ? LONG_MAX : Math.max(nowMs + retentionMs, 0)
}

/** OffsetFetch of one group, all versions. An unknown group is not an error: it has no committed offsets. */
export function fetchOffsets(registry: GroupRegistry, request: OffsetFetch, out: GroupDecisionBuilder): void {
  const { groupId, memberId, memberEpoch } = request
  const group = registry.offsetGroup(groupId)
  const isFromMember = group?.type === 'consumer' && (memberId !== null || memberEpoch >= 0)
  const error = isFromMember ? validateOffsetFetch(group.replayed, memberId ?? '', memberEpoch) : ErrorCode.NONE
  const topics = error === ErrorCode.NONE ? readOffsets(registry, request) : []
  out.respond(groupId, request.reply, { error, topics })
}

type Fetched = OffsetFetchResponse['topics']

function readOffsets(
  registry: GroupRegistry,
  { groupId, memberEpoch, topics: asked, requireStable }: OffsetFetch,
): Fetched {
  const offsets = registry.offsetsOf(groupId)
  const topics = asked ?? allPartitions(offsets)
  // A special leader epoch marks an offset as mirrored from another cluster. Hide that mark while members are consuming
  // the topic, because they now control the offset.
  const showsMirrored = (topic: string): boolean =>
    memberEpoch === MIRRORED_OFFSET_EPOCH && !isConsumed(registry.offsetGroup(groupId), topic)
  return topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map((partition) => {
      if (requireStable === true && registry.isUnstable(groupId, name, partition))
        return { partition, ...NOTHING, error: ErrorCode.UNSTABLE_OFFSET_COMMIT }
      const { offset, leaderEpoch: stored, metadata } = offsets?.get(name, partition) ?? NOTHING
      const isShown = !isMirroredEpoch(stored) || showsMirrored(name)
      const leaderEpoch = isShown ? stored : -1
      return { partition, offset, leaderEpoch, metadata, error: ErrorCode.NONE }
    }),
  }))
}

const NOTHING = { offset: -1, leaderEpoch: -1, metadata: '' }

function allPartitions(offsets: GroupOffsets | null): NonNullable<OffsetFetch['topics']> {
  const topics = new Map<string, number[]>()
  for (const { topic, partition } of offsets?.all() ?? []) {
    appendTo(topics, topic, partition)
  }
  return Array.from(topics, ([name, partitions]) => ({ name, partitions }))
}

/** OffsetDelete: removes offsets of topics that no member subscribes to. */
export function deleteOffsets(registry: GroupRegistry, request: OffsetDelete, out: GroupDecisionBuilder): void {
  const { groupId } = request
  const group = registry.offsetGroup(groupId)
  const error = groupId === '' ? ErrorCode.INVALID_GROUP_ID : validateOffsetDelete(group)
  if (group === null || error !== ErrorCode.NONE) {
    out.respond(groupId, request.reply, { error, topics: [] })
    return
  }
  const topics = request.topics.map(({ name, partitions }) => {
    const isRead = group.isSubscribed(name)
    return {
      name,
      partitions: partitions.map((partition) => {
        if (isRead) return { partition, error: ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC }
        const isCommitted = registry.offsetsOf(groupId)?.has(name, partition) === true
        if (isCommitted || registry.pending.has(groupId, name, partition))
          out.record({ name: 'offsetCommit', key: { groupId, topic: name, partition }, value: null })
        return { partition, error: ErrorCode.NONE }
      }),
    }
  })
  out.respond(groupId, request.reply, { error, topics })
}

/**
 * Checks that the group's offsets may be deleted. A group with non-consumer members is rejected, because we cannot tell
 * which topics they use.
 */
function validateOffsetDelete(group: OffsetGroup | null): ErrorCode {
  if (group === null) return ErrorCode.GROUP_ID_NOT_FOUND
  const isOpaque = group.type === 'classic' && group.size > 0 && !group.isConsumerProtocol
  return isOpaque ? ErrorCode.NON_EMPTY_GROUP : ErrorCode.NONE
}
