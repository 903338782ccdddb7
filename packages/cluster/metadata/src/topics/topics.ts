import {
  deletedWith,
  ErrorCode,
  isInternalTopic,
  mayCollide,
  randomUuid,
  RESTORE_GAP,
  restoreCount,
  topicCollisionKey,
  topicNameProblem,
  ZERO_UUID,
} from '@millrace/base'
import type { Uuid } from '@millrace/base'
import { topicSettings } from '../configs/configs.ts'
import { protectionProblem } from './delete-protection.ts'
import { type BrokerImage, type TopicImage, UNASSIGNED } from '../image/image.ts'
import { checkMayGrow, withCompaction } from './internal-topics.ts'
import type { MachineContext } from '../context.ts'
import type { SplitDecision } from '../split-decision.ts'
import { validateAssignments, Placement } from '../placement/placement.ts'
import { PENDING_FACTOR, replicationOf } from '../placement/pending-replicas.ts'
import { targetReplicas } from '../placement/reassignment.ts'
import type { MetadataRecord } from '../records/records.ts'
import { duplicates, Rejected, succeeded } from '../outcome.ts'
import type { ResponseOf, RequestOf, NewTopic, NewTopicResult, Outcome, TopicToDelete } from '../requests.ts'
import { DirectoryPlacement } from '../placement/directory-placement.ts'
import { isActive } from '../partitions/partition-decider.ts'
import { restoreAttempt, topicIncarnation } from '../tiering/restore-state.ts'
import { configRecord, partitionRecord } from '../image/snapshot.ts'
import { checkTiering, deletedTier } from '../tiering/tiered-topics.ts'
import { fittestLeader } from '../partitions/isr-floor.ts'
import { forgetDeletions, rememberDeletion } from '../tiering/recoverable-topics.ts'

/** The name under which Kafka's tools know the metadata log. */
export const METADATA_TOPIC = '__cluster_metadata'

/** Validates each topic independently, and creates all valid topics. */
export function* createTopics(
  context: MachineContext,
  { topics, validateOnly }: RequestOf<'createTopics'>,
): SplitDecision<ResponseOf<'createTopics'>> {
  /** The names of the topics created so far, keyed by `topicCollisionKey` to detect clashes such as "a.b" and "a_b". */
  const created = new Map<string, string>()
  const twice = duplicates(topics.map(({ name }) => name))
  const budget = createBudget(context)
  return yield* eachTopic(context, topics, (topic, records): NewTopicResult => {
    try {
      if (twice.has(topic.name)) throw new Rejected(ErrorCode.INVALID_REQUEST, 'the request names this topic twice')
      checkName(context, topic.name, created)
      if (topic.name === METADATA_TOPIC)
        throw new Rejected(ErrorCode.INVALID_REQUEST, `${METADATA_TOPIC} is the metadata log: choose another name`)
      const plan = planTopic(context, topic, budget)
      created.set(topicCollisionKey(topic.name), topic.name)
      context.splitter.visited += plan.records.length
      if (!validateOnly) records.push(...plan.records)
      return validateOnly ? { ...plan.result, topicId: ZERO_UUID } : plan.result
    } catch (error) {
      return { ...failed(topic), ...Rejected.outcome(error) }
    }
  })
}

/**
 * Decides a request topic by topic. The decision is split only between topics, so each topic changes atomically.
 * `decide` must append the topic's records to `records`, and add the topic's partitions to `splitter.visited`.
 */
function* eachTopic<T, R>(
  { splitter }: MachineContext,
  topics: readonly T[],
  decide: (topic: T, records: MetadataRecord[]) => R,
): SplitDecision<R[]> {
  let records: MetadataRecord[] = []
  const response: R[] = []
  for (const topic of topics) {
    if (splitter.isFull) records = yield* splitter.endPart(records)
    splitter.visited++
    response.push(decide(topic, records))
    // All records of a topic must go into one part, even if the topic is large. To block the event loop for less time,
    // yield an empty part, so that the records are written in a later turn.
    if (records.length > 2 * splitter.size) yield []
  }
  return { records, response }
}

function failed(topic: NewTopic): Omit<NewTopicResult, keyof Outcome> {
  return { name: topic.name, topicId: ZERO_UUID, partitions: -1, replicationFactor: -1, configs: new Map() }
}

/** Throws `Rejected` unless a new topic may have this name. */
export function checkName({ state }: MachineContext, name: string, created: ReadonlyMap<string, string>): void {
  const problem = topicNameProblem(name)
  if (problem !== null) throw new Rejected(ErrorCode.INVALID_TOPIC_EXCEPTION, problem)
  if (state.topicByName(name) !== null)
    throw new Rejected(ErrorCode.TOPIC_ALREADY_EXISTS, `topic "${name}" already exists`)
  if (restoreAttempt(state) !== null && !isInternalTopic(name))
    throw new Rejected(ErrorCode.LEADER_NOT_AVAILABLE, 'the cluster is being restored')
  const similar = state.collision(name) ?? created.get(topicCollisionKey(name))
  if (similar !== undefined && mayCollide(name))
    throw new Rejected(
      ErrorCode.INVALID_TOPIC_EXCEPTION,
      `topic name "${name}" collides with "${similar}": names may not differ only in "." and "_", because metric names use the same character for both`,
    )
}

/** The number of partitions that a request may still create, and the state for placing them. */
interface Budget {
  partitions: number
  /** The cluster's partition count before the request. */
  readonly existing: number
  readonly placement: Placement
  readonly directories: DirectoryPlacement
}

function createBudget(context: MachineContext): Budget {
  const { config, state } = context
  return {
    partitions: config.maxPartitionsPerRequest,
    existing: state.partitionCount,
    placement: new Placement(context),
    directories: new DirectoryPlacement(state),
  }
}

interface Plan {
  readonly records: readonly MetadataRecord[]
  readonly result: NewTopicResult
}

function planTopic(context: MachineContext, topic: NewTopic, budget: Budget): Plan {
  const settings = withCompaction(topic.name, topicSettings(context, topic.configs))
  checkTiering(context.state, topic.name, settings)
  const { factor, wanted } = replicationOf(context, topic)
  const assignments = assignReplicas(context, { ...topic, factor }, budget)
  const isPending = topic.assignments.length === 0 && factor < wanted
  budget.partitions -= assignments.length
  const topicId = newTopicId(context)
  const partitions = newPartitions(
    { state: context.state, directories: budget.directories },
    { id: topicId, name: topic.name, partitions: [] },
    assignments,
  )
  const resource = { kind: 'topic', name: topic.name } as const
  return {
    records: [
      { name: 'topic', value: { topicId, name: topic.name } },
      ...partitions,
      ...[...settings].map(([name, value]) => configRecord(resource, name, value)),
      ...(isPending ? [configRecord(resource, PENDING_FACTOR, String(wanted))] : []),
    ],
    result: {
      ...succeeded,
      name: topic.name,
      topicId,
      partitions: assignments.length,
      replicationFactor: assignments[0]?.length ?? 0,
      configs: settings,
    },
  }
}

function newTopicId({ state, config }: MachineContext): Uuid {
  for (;;) {
    const id = randomUuid(config.random)
    if (!state.topics.has(id)) return id
  }
}

function assignReplicas(
  context: MachineContext,
  topic: NewTopic & { readonly factor: number },
  budget: Budget,
): readonly (readonly number[])[] {
  if (topic.assignments.length > 0) {
    if (topic.partitions !== -1 || topic.replicationFactor !== -1)
      throw new Rejected(
        ErrorCode.INVALID_REQUEST,
        'if the request assigns replicas, the number of partitions and the replication factor must be -1',
      )
    const inOrder = [...topic.assignments].sort((a, b) => a.partition - b.partition)
    if (inOrder.some(({ partition }, at) => partition !== at))
      throw new Rejected(
        ErrorCode.INVALID_REPLICA_ASSIGNMENT,
        'the assigned partitions must be numbered from 0 without a gap',
      )
    checkCount(context, inOrder.length, budget)
    return validateAssignments(
      context.state,
      inOrder.map(({ replicas }) => replicas),
      inOrder[0]?.replicas.length ?? 0,
    )
  }
  const count = topic.partitions === -1 ? context.config.defaultPartitions : topic.partitions
  checkCount(context, count, budget)
  return budget.placement.assign({ count, factor: topic.factor, existing: [] })
}

/** Checks the number of new partitions against the limits of the request and of the cluster. */
function checkCount({ config }: MachineContext, count: number, budget: Budget): void {
  if (count < 1)
    throw new Rejected(
      ErrorCode.INVALID_PARTITIONS,
      `the number of partitions must be at least 1, or -1 for the default, not ${count}`,
    )
  if (count > budget.partitions)
    throw new Rejected(
      ErrorCode.INVALID_PARTITIONS,
      `cannot create ${count} partitions: one request may create at most ${config.maxPartitionsPerRequest}`,
    )
  const present = budget.existing + config.maxPartitionsPerRequest - budget.partitions
  if (present + count > config.maxPartitions)
    throw new Rejected(
      ErrorCode.INVALID_PARTITIONS,
      `cannot create ${count} partitions: the cluster has ${present} and may have at most ${config.maxPartitions}; delete topics, or raise max.partitions on the controllers`,
    )
}

/** Builds the records for new partitions, numbered after the topic's existing partitions. */
export function newPartitions(
  {
    state,
    directories: placement = new DirectoryPlacement(state),
  }: Pick<MachineContext, 'state'> & { readonly directories?: DirectoryPlacement },
  topic: TopicImage,
  assignments: readonly (readonly number[])[],
): readonly MetadataRecord[] {
  // Start above any epoch that these partitions may have had before a restore, because clients ignore a leader with a
  // lower epoch than they have seen.
  const leaderEpoch = Math.max(restoreCount(topic) * RESTORE_GAP, topicIncarnation(state, topic.id))
  // Check the directory that would actually be chosen, which can be a full disk if the others are cordoned.
  const hasSpace = (broker: BrokerImage): boolean => !broker.fullDirectories.includes(placement.peek(broker))
  const brokers = { broker: (id: number) => state.brokers.get(id) }
  return assignments.map((replicas, at) => {
    const active = replicas.filter((id) => isActive(state.brokers.get(id) as BrokerImage))
    const withFreeSpace = active.filter((id) => hasSpace(state.brokers.get(id) as BrokerImage))
    const isr = withFreeSpace.length > 0 ? withFreeSpace : active
    const partition = topic.partitions.length + at
    // Assign no directory to a replica on an inactive broker. This marks the replica as never having had records, so if
    // the other replicas turn out to be empty too, an election need not wait for that broker.
    const directories = replicas.map((id) =>
      active.includes(id) ? placement.assign(state.brokers.get(id) as BrokerImage) : UNASSIGNED,
    )
    return partitionRecord({
      topicId: topic.id,
      topic: topic.name,
      partition,
      replicas,
      directories,
      // The leader removes a demoted replica at its first tick, if the topic's settings allow that.
      isr,
      elr: [],
      lastKnownElr: [],
      addingReplicas: [],
      removingReplicas: [],
      leader: fittestLeader(isr, brokers) ?? -1,
      leaderEpoch,
      partitionEpoch: 0,
      leaderRecovery: 'recovered',
      lastNonIsrElectionEpoch: leaderEpoch,
      lostFromEpoch: 0,
      lostToEpoch: 0,
      keptEpochs: [],
      staleLeaderEpoch: 0,
      uncompared: [],
      rebuilding: [],
    })
  })
}

/**
 * Deletes topics by name or by id. The name can be used again at once, with a new id. A topic that the request names
 * twice, by name or id, is not deleted.
 */
export function* deleteTopics(
  context: MachineContext,
  { topics, nowMs = 0 }: RequestOf<'deleteTopics'>,
): SplitDecision<ResponseOf<'deleteTopics'>> {
  const { state, splitter } = context
  const find = ({ name, topicId }: TopicToDelete): TopicImage | null =>
    name === null ? (state.topics.get(topicId) ?? null) : state.topicByName(name)
  const nameOf = (wanted: TopicToDelete): string => find(wanted)?.name ?? wanted.name ?? `/${wanted.topicId}`
  const names = topics.filter((wanted) => namingProblem(wanted) === null).map(nameOf)
  const [twice, named] = [duplicates(names), new Set(names)]
  const found = topics.map((wanted) => ({ wanted, topic: find(wanted) }))
  const decision = yield* eachTopic(context, found, ({ wanted, topic }, records): Outcome & TopicToDelete => {
    const problem = namingProblem(wanted) ?? (twice.has(nameOf(wanted)) ? 'the request names this topic twice' : null)
    const outcome =
      problem === null
        ? deletionOutcome(context, wanted, topic)
        : { error: ErrorCode.INVALID_REQUEST, message: problem }
    if (outcome.error === ErrorCode.NONE && topic !== null) {
      records.push(...rememberDeletion(context, topic.name, nowMs))
      const companions = deletedWith(topic.name).filter((name) => !named.has(name))
      for (const removed of [topic, ...companions.flatMap((name) => state.topicByName(name) ?? [])]) {
        splitter.visited += removed.partitions.length
        records.push(...removalRecords(state, removed))
      }
    }
    return { ...outcome, name: topic?.name ?? wanted.name, topicId: topic?.id ?? wanted.topicId }
  })
  return { ...decision, records: [...decision.records, ...forgetDeletions(context, named, nowMs)] }
}

/** Returns an error message unless the request identifies the topic by exactly one of name and id. */
function namingProblem({ name, topicId }: TopicToDelete): string | null {
  if (name === null)
    return topicId === ZERO_UUID ? 'the request specifies neither the name nor the id of a topic' : null
  return topicId === ZERO_UUID ? null : 'the request specifies both the name and the id of a topic; use only one'
}

/** The records that remove one topic, without its companions. */
export function removalRecords(state: MachineContext['state'], topic: TopicImage): readonly MetadataRecord[] {
  return [{ name: 'removeTopic', value: { topicId: topic.id } }, ...deletedTier(state, topic)]
}

/** Whether a topic may be deleted. `topic` is null if it does not exist. */
export function deletionOutcome(
  { state, config }: MachineContext,
  wanted: TopicToDelete,
  topic: TopicImage | null,
): Outcome {
  if (!config.deleteTopics)
    return {
      error: ErrorCode.TOPIC_DELETION_DISABLED,
      message: 'topics cannot be deleted: delete.topic.enable is false on the controller',
    }
  if (topic === null)
    return wanted.name === null
      ? { error: ErrorCode.UNKNOWN_TOPIC_ID, message: `no topic has the id ${wanted.topicId}` }
      : { error: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, message: `topic "${wanted.name.slice(0, 249)}" does not exist` }
  const message = protectionProblem(state, topic.name)
  return message === null ? succeeded : { error: ErrorCode.POLICY_VIOLATION, message }
}

/**
 * Adds partitions to topics. Existing records are not moved, so new records may land in a different partition than
 * older records with the same key.
 */
export function* createPartitions(
  context: MachineContext,
  { topics, validateOnly }: RequestOf<'createPartitions'>,
): SplitDecision<ResponseOf<'createPartitions'>> {
  const twice = duplicates(topics.map(({ topic }) => topic))
  const budget = createBudget(context)
  return yield* eachTopic(context, topics, (wanted, records) => {
    try {
      if (twice.has(wanted.topic)) throw new Rejected(ErrorCode.INVALID_REQUEST, 'the request names this topic twice')
      const more = morePartitions(context, wanted, budget)
      context.splitter.visited += more.length
      if (!validateOnly) records.push(...more)
      return { ...succeeded, topic: wanted.topic }
    } catch (error) {
      return { ...Rejected.outcome(error), topic: wanted.topic }
    }
  })
}

function morePartitions(
  context: MachineContext,
  { topic: name, count, assignments }: RequestOf<'createPartitions'>['topics'][number],
  budget: Budget,
): readonly MetadataRecord[] {
  const topic = context.state.topicByName(name)
  if (topic === null)
    throw new Rejected(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `topic "${name.slice(0, 249)}" does not exist`)
  checkMayGrow(name)
  const more = count - topic.partitions.length
  if (more <= 0)
    throw new Rejected(
      ErrorCode.INVALID_PARTITIONS,
      `topic "${name}" already has ${topic.partitions.length} partitions; the new number must be higher than that, not ${count}`,
    )
  if (assignments !== null && assignments.length !== more)
    throw new Rejected(
      ErrorCode.INVALID_REPLICA_ASSIGNMENT,
      `${more} new partitions need ${more} assignments, not ${assignments.length}`,
    )
  checkCount(context, more, budget)
  const existing = topic.partitions.map(targetReplicas)
  const factor = existing[0]?.length ?? 1
  const replicas =
    assignments === null
      ? budget.placement.assign({ count: more, factor, existing })
      : validateAssignments(context.state, assignments, factor)
  budget.partitions -= more
  return newPartitions({ state: context.state, directories: budget.directories }, topic, replicas)
}
