import { pluralize, ErrorCode, isInternalTopic, SCHEMAS_TOPIC } from '@millrace/base'
import { producerIdFloor } from '../producer-id-floor.ts'
import { FEATURES } from '../records/features.ts'
import type { ClusterImage, ConfigResource } from '../image/image.ts'
import type { MachineContext } from '../context.ts'
import { Rejected, succeeded } from '../outcome.ts'
import { Placement } from '../placement/placement.ts'
import { type MetadataRecord, rowRecord } from '../records/records.ts'
import type { Decision, Outcome, RequestOf } from '../requests.ts'
import {
  clusterSource,
  clusterSourceRecord,
  FORMER_CLUSTERS,
  staleSourceRecords,
  restoreAttempt,
  restoreAttemptRecord,
  type RestoredTopic,
} from './restore-state.ts'
import { aclRecord, quotaRecord, scramRecord } from '../security/security-state.ts'
import { configRecord } from '../image/snapshot.ts'
import { rememberRestore } from './recoverable-topics.ts'
import { claimRecords } from './tier-location.ts'
import { checkName, newPartitions } from '../topics/topics.ts'
import { deletionStep, incarnationRecords, openingRecords } from './undelete.ts'
import { reopenedErasures } from '../topics/erasures.ts'

const CLUSTER_WIDE = { kind: 'broker', name: '' } as const
/**
 * The number of producer IDs that a restore skips, so that no ID is reused. It is more than the lost cluster can have
 * allocated since its oldest retained snapshot or restore point.
 */
export const PRODUCER_ID_GAP = 1_000_000_000

/** Decides one step of a restore. Each step can be repeated. */
export function restoreMetadata(context: MachineContext, request: RequestOf<'restoreMetadata'>): Decision<Outcome> {
  try {
    const records = stepRecords(context, request)
    const times = records.flatMap((record) => restoreTimeRecords(context.state, record, request.nowMs ?? 0))
    return { records: [...times, ...records], response: succeeded }
  } catch (error) {
    return { records: [], response: Rejected.outcome(error) }
  }
}

/**
 * Returns why a restore cannot begin in this cluster, or null. The caller must also check that the schemas topic is
 * empty.
 */
export function restoreBlocker(image: ClusterImage): string | null {
  if (image.tierOwner === null) return 'not all brokers have the same remote.log.storage.url'
  if (restoreAttempt(image) !== null) return null
  const names = Array.from(image.topics.values(), ({ name }) => name)
  const own = names.filter((name) => !isInternalTopic(name) && name !== SCHEMAS_TOPIC)
  if (own.length === 0) return null
  return `it is not empty, but has ${pluralize(own.length, 'topic')} (${own.slice(0, 5).join(', ')}${own.length > 5 ? ', …' : ''})`
}

/**
 * Yields the cluster-wide metadata that a restore copies from the `lost` cluster, excluding topics and per-broker
 * state. Users of the `present` cluster keep their passwords, so that the operator is not locked out.
 *
 * `laterOwners` is the number of clusters that owned the bucket after the lost cluster. Each may have allocated
 * producer IDs, so one range of IDs is skipped for each.
 */
export function* restoredClusterRecords(
  lost: ClusterImage,
  present: ClusterImage,
  { nowMs, laterOwners }: { readonly nowMs: number; readonly laterOwners: number },
): Iterable<MetadataRecord> {
  for (const [name, level] of lost.features)
    if (FEATURES.some((feature) => feature.name === name)) yield { name: 'featureLevel', value: { name, level } }
  const groups = Array.from(lost.configured('group').keys(), (name): ConfigResource => ({ kind: 'group', name }))
  // Do not copy the cluster's name and former IDs, so that nobody mistakes a restored copy for the original cluster.
  for (const resource of [CLUSTER_WIDE, ...groups])
    for (const [name, value] of lost.configs(resource))
      if (name !== 'cluster.name' && name !== FORMER_CLUSTERS) yield configRecord(resource, name, value)
  for (const [user, row] of lost.table('removedUser')) yield rowRecord('removedUser', user, row)
  // Without a snapshot, the highest used producer ID is unknown. The Unix time in milliseconds (over 10^12) is large
  // enough to serve as an upper bound.
  const used = lost.clusterId === null ? Math.floor(nowMs) : producerIdFloor(lost, nowMs)
  // Skip the IDs by setting `producer.id.first`. Unlike an allocation record, the setting also makes brokers discard
  // the ID blocks that they already hold.
  yield configRecord(CLUSTER_WIDE, 'producer.id.first', String(used + laterOwners * PRODUCER_ID_GAP))
  for (const [user, credentials] of lost.scramUsers)
    for (const [mechanism, credential] of credentials)
      if (present.scramCredential(user, mechanism) === null) yield scramRecord(user, mechanism, credential)
  for (const acl of lost.acls) yield aclRecord(acl)
  for (const { entity, limits } of lost.quotas.values())
    for (const [limit, value] of limits) yield quotaRecord(entity, limit, value)
  for (const topicId of lost.purgedTieredTopics)
    yield { name: 'deletedTieredTopic', value: { topicId, name: '', purged: true } }
  for (const [topicId, name] of lost.deletedTieredTopics)
    yield { name: 'deletedTieredTopic', value: { topicId, name, purged: false } }
}

/**
 * Notes the time whenever a restore changes its phase, because the retention of restored records counts from the last
 * of these times.
 */
function restoreTimeRecords(image: ClusterImage, { name, value }: MetadataRecord, nowMs: number): MetadataRecord[] {
  if (name === 'restoreAttempt' || name === 'restoreSource') return rememberRestore(image, null, nowMs)
  return name === 'restoreTopicSource' && image.topics.has(value.key) ? rememberRestore(image, value.key, nowMs) : []
}

function stepRecords(
  context: MachineContext,
  { attempt, step, records, topics, nowMs = 0 }: RequestOf<'restoreMetadata'>,
): readonly MetadataRecord[] {
  const { state } = context
  const current = restoreAttempt(state)
  const missing = topics.filter(({ topicId }) => !state.topics.has(topicId))
  if (step === 'check' || step === 'close' || step === 'reopen' || step === 'delete')
    return deletionStep(context, { attempt, step, records, topics, nowMs })
  if (step === 'open') return openingRecords(context, topics)
  if (step === 'topic' || step === 'undelete') {
    for (const { name } of missing) checkName(context, name, new Map())
    const undeleted = step === 'undelete' ? missing : []
    return [
      ...staleSourceRecords(state),
      ...records,
      ...incarnationRecords(context, undeleted),
      ...undeleted.flatMap(({ topicId }) => reopenedErasures(state, topicId)),
      ...creationRecords(context, missing),
    ]
  }
  if (step === 'begin') {
    const blocker = restoreBlocker(state)
    if (blocker !== null) throw new Rejected(ErrorCode.POLICY_VIOLATION, blocker)
    return [restoreAttemptRecord(attempt), ...claimRecords(state, attempt)]
  }
  if (step === 'end' && current === null) return []
  if (current !== attempt) throw new Rejected(ErrorCode.POLICY_VIOLATION, 'a later restore has replaced this one')
  if (step === 'end') return [restoreAttemptRecord(null), clusterSourceRecord(null)]
  const created = missing.filter((topic) => !keepsLocalTopic(state, topic))
  return [...records, ...creationRecords(context, created)]
}

/**
 * Whether to keep an internal topic that already exists in this cluster, instead of restoring it. The existing topic is
 * kept if the backup has no records for it.
 */
function keepsLocalTopic(image: ClusterImage, { name, records }: RestoredTopic): boolean {
  const hasRecords = clusterSource(image) !== null || records.some((record) => record.name === 'tierHead')
  return isInternalTopic(name) && image.topicByName(name) !== null && !hasRecords
}

function creationRecords(context: MachineContext, created: readonly RestoredTopic[]): readonly MetadataRecord[] {
  const { state, config } = context
  const count = created.reduce((sum, { partitions }) => sum + partitions, 0)
  if (state.partitionCount + count > config.maxPartitions)
    throw new Rejected(
      ErrorCode.INVALID_PARTITIONS,
      `the cluster may have at most ${config.maxPartitions} partitions; raise max.partitions on the controllers`,
    )
  context.splitter.visited += count
  const placement = new Placement(context)
  return created.flatMap((topic) => topicRecords(context, topic, placement))
}

/**
 * Builds the records that create a restored topic. Any existing topic with that name is internal or empty, and is
 * replaced.
 */
function topicRecords(context: MachineContext, topic: RestoredTopic, placement: Placement): readonly MetadataRecord[] {
  const { topicId, name, leaderEpoch } = topic
  const replaced = context.state.topicByName(name)
  const assignments = placement.assign({ count: topic.partitions, factor: topic.replicationFactor, existing: [] })
  return [
    ...(replaced === null ? [] : [{ name: 'removeTopic', value: { topicId: replaced.id } } as const]),
    { name: 'topic', value: { topicId, name } },
    ...newPartitions(context, { id: topicId, name, partitions: [] }, assignments).map((record) =>
      record.name === 'partition'
        ? { ...record, value: { ...record.value, leaderEpoch, lastNonIsrElectionEpoch: leaderEpoch } }
        : record,
    ),
    ...topic.records,
  ]
}
