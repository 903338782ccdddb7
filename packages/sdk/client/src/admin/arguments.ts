// Argument validation for `client.admin` and `client.admin.groups`. The other admin APIs keep their validators next to
// their types.
import { argument } from '@millrace/base'
import type { NewOffset, OffsetCopy } from '../cluster/committed-offsets.ts'
import { abortSignal } from '../options.ts'
import { PARTITION, type TopicPartition } from '../records/topic-partition.ts'
import type { DescribeClusterOptions } from './brokers.ts'
import type { CallOptions } from './calls.ts'
import type {
  CommittedOffsetsOptions,
  DescribeGroupsOptions,
  GroupListOptions,
  GroupOffsetsOptions,
  MemberRef,
} from './group-descriptions.ts'
import type { OffsetReset } from './group-lag.ts'
import type { PartitionMove } from './partitions.ts'
import type { RecordDeletion } from './records.ts'
import type { DeleteTopicOptions } from './topic-deletion.ts'
import type { ChangeOptions, NewPartitionsOptions, NewTopic, TopicListOptions } from './topics.ts'

const { flag, listOf, numberAtLeast, objectOf, oneOf, optional, orNull, text, recordOf, whole, integerAtLeast } =
  argument

export const OPTIONS = 'an options object'
export const limits = {
  signal: optional(abortSignal),
  timeoutMs: optional(numberAtLeast(0)),
}
/** The options that all calls accept. */
export const options = optional(objectOf<CallOptions>(OPTIONS, limits))
export const changeFields = { ...limits, validateOnly: optional(flag) }
export const changeOptions = optional(objectOf<ChangeOptions>(OPTIONS, changeFields))
const deleteOptions = optional(objectOf<DeleteTopicOptions>(OPTIONS, { ...limits, skipBackup: optional(flag) }))

/** Builds a validator for a function's arguments from one validator per argument name. */
export function namedArguments(fields: Readonly<Record<string, argument.Validator>>): argument.Validator {
  return objectOf<Record<string, unknown>>('arguments', fields)
}

/** Returns a validator that accepts a value if either validator does. */
export function either(expected: string, one: argument.Validator, other: argument.Validator): argument.Validator {
  return {
    expected,
    fits: (value) => one.fits(value) || other.fits(value),
    parts: (value, at) => (one.fits(value) ? one : other).parts?.(value, at),
  }
}

/** Rejects unknown properties that match `names`, because ignoring them would make a change broader than intended. */
export function notIgnored(names: RegExp, known: string): argument.UnknownNames {
  const refused = { why: 'ignoring it would make an unintended change.', fix: `Use ${known}.` }
  return { refusal: (name) => (names.test(name) ? refused : null) }
}

export const texts = listOf(text, 'a list of strings')
const brokerIds = listOf(whole, 'a list of broker ids')
const assignments = optional(listOf(brokerIds, 'a list with the broker ids of each partition'))

const NEW_TOPIC = objectOf<NewTopic>(
  "a topic, as in { name: 'orders', partitions: 6 }",
  {
    name: text,
    partitions: optional(orNull(whole)),
    replicationFactor: optional(orNull(whole)),
    assignments,
    configs: optional(orNull(recordOf(text, 'an object of settings'))),
  },
  {
    open: true,
    instead: {
      topic: 'use name',
      numPartitions: 'use partitions',
      replicaAssignment: 'use assignments, a list with the broker ids of each partition',
      configEntries: 'use configs, an object of names and values',
      config: 'use configs',
    },
  },
)
const topicRef = either(
  'the name of a topic, or { topicId }',
  text,
  objectOf<{ readonly topicId: string }>('{ topicId }', { topicId: text }, { open: true }),
)
const topicRefs = listOf(topicRef, 'a list of topics')

const topicPartition = { topic: text, partition: whole }
export const partitions = listOf(PARTITION, 'a list of { topic, partition }')
const move = { partition: whole, replicas: orNull(brokerIds) }
const moves = listOf(
  objectOf<PartitionMove>('an object with partition and replicas', move, { open: true }),
  'a list of { partition, replicas }',
)
const topicMoves = listOf(
  objectOf<PartitionMove & TopicPartition>(
    'an object with topic, partition and replicas',
    { ...move, topic: text },
    { open: true },
  ),
  'a list of { topic, partition, replicas }',
)
const deletions = listOf(
  objectOf<RecordDeletion>(
    'an object with topic, partition and before',
    { ...topicPartition, before: whole },
    { open: true },
  ),
  'a list of { topic, partition, before }',
)

const offsetSpec = either(
  '"earliest", "latest", "last-stable", "log-end", "max-timestamp", "earliest-local", "latest-tiered", "earliest-pending-upload" or { timestamp }',
  oneOf(
    'earliest',
    'latest',
    'last-stable',
    'log-end',
    'max-timestamp',
    'earliest-local',
    'latest-tiered',
    'earliest-pending-upload',
  ),
  objectOf<{ readonly timestamp: number }>('{ timestamp }', { timestamp: integerAtLeast(0) }),
)

/** The argument validators for the methods of `client.admin`. */
export const ADMIN = {
  createTopic: namedArguments({ topic: NEW_TOPIC, options: changeOptions }),
  createTopics: namedArguments({ topics: listOf(NEW_TOPIC, 'a list of topics'), options: changeOptions }),
  deleteTopic: namedArguments({ topic: topicRef, options: deleteOptions }),
  deleteTopics: namedArguments({ topics: topicRefs, options }),
  createPartitions: namedArguments({
    name: text,
    total: whole,
    options: optional(objectOf<NewPartitionsOptions>(OPTIONS, { ...changeFields, assignments })),
  }),
  reassign: namedArguments({ topic: text, moves, options }),
  reassignAll: namedArguments({ moves: topicMoves, options }),
  reassignments: namedArguments({ topic: optional(text), options }),
  electLeaders: namedArguments({ election: oneOf('preferred', 'unclean'), partitions: optional(partitions), options }),
  listTopics: namedArguments({
    options: optional(
      objectOf<TopicListOptions>(OPTIONS, { ...limits, broker: optional(whole), authorizedOperations: optional(flag) }),
    ),
  }),
  topicPages: namedArguments({ options }),
  describeTopic: namedArguments({ topic: topicRef, options }),
  describeTopics: namedArguments({ topics: topicRefs, options }),
  topicConfigs: namedArguments({ name: text, options }),
  brokerConfigs: namedArguments({ id: whole, options }),
  alterTopicConfigs: namedArguments({
    name: text,
    changes: recordOf(orNull(text), 'an object of settings'),
    options: changeOptions,
  }),
  describeCluster: namedArguments({
    options: optional(objectOf<DescribeClusterOptions>(OPTIONS, { ...limits, includeFenced: optional(flag) })),
  }),
  unregisterBroker: namedArguments({ id: whole, options }),
  waitForBrokers: namedArguments({ count: numberAtLeast(0), options }),
  offsets: namedArguments({ ...topicPartition, options }),
  partitionOffsets: namedArguments({ partitions, at: offsetSpec, options }),
  topicOffsets: namedArguments({ topic: text, at: offsetSpec, options }),
  firstRecords: namedArguments({
    partitions: listOf(
      objectOf<TopicPartition & { readonly offset: number }>(
        '{ topic, partition, offset }',
        { ...topicPartition, offset: whole },
        { open: true },
      ),
      'a list of { topic, partition, offset }',
    ),
    options,
  }),
  offsetsAt: namedArguments({ topic: text, timestamp: integerAtLeast(0), options }),
  deleteRecords: namedArguments({ ...topicPartition, before: whole, options }),
  deleteRecordsOf: namedArguments({ deletions, options }),
  writeBatch: namedArguments({
    topicPartition: PARTITION,
    batch: { expected: 'bytes', fits: (value) => value instanceof Uint8Array },
    options,
  }),
  producers: namedArguments({ ...topicPartition, options }),
}

const groupId = text
const rawOptions = optional(objectOf<GroupOffsetsOptions>(OPTIONS, { ...limits, raw: optional(flag) }))
const OFFSET = 'an object with topic, partition and offset'
const OFFSETS = 'a list of { topic, partition, offset }'
const offsetFields = { ...topicPartition, offset: integerAtLeast(0), metadata: optional(orNull(text)) }
const newOffsets = listOf(objectOf<NewOffset>(OFFSET, offsetFields, { open: true }), OFFSETS)
const rawOffsets = listOf(
  objectOf<NewOffset>(OFFSET, { ...offsetFields, offset: integerAtLeast(-1) }, { open: true }),
  OFFSETS,
)
const offsetCopies = listOf(
  objectOf<OffsetCopy>(OFFSET, { ...offsetFields, copies: optional(integerAtLeast(1)) }, { open: true }),
  OFFSETS,
)
const members = listOf(
  objectOf<MemberRef>(
    'a member, as in { memberId } or { instanceId }',
    { memberId: optional(text), instanceId: optional(orNull(text)) },
    { open: true },
  ),
  'a list of members',
)

/** The argument validators for the methods of `client.admin.groups`. */
export const GROUPS = {
  list: namedArguments({
    options: optional(
      objectOf<GroupListOptions>(OPTIONS, {
        ...limits,
        states: optional(texts),
        types: optional(texts),
        describableOnly: optional(flag),
      }),
    ),
  }),
  describe: namedArguments({
    groupIds: listOf(text, 'a list of group ids'),
    options: optional(
      objectOf<DescribeGroupsOptions>(OPTIONS, { ...limits, raw: optional(flag), subscriptions: optional(flag) }),
    ),
  }),
  offsets: namedArguments({
    groupId,
    options: optional(
      objectOf<CommittedOffsetsOptions>(OPTIONS, { ...limits, raw: optional(flag), partitions: optional(partitions) }),
    ),
  }),
  shareOffsets: namedArguments({ groupId, options: rawOptions }),
  offsetsOfAll: namedArguments({ groupIds: listOf(text, 'a list of group ids'), options }),
  memberMetadata: namedArguments({ groupId, options }),
  lag: namedArguments({ groupId, options }),
  alterOffsets: namedArguments({ groupId, offsets: newOffsets, options: rawOptions }),
  alterRawOffsets: namedArguments({ groupId, offsets: rawOffsets, options: rawOptions }),
  copyOffsets: namedArguments({ groupId, offsets: offsetCopies, options }),
  resetOffsets: namedArguments({
    groupId,
    reset: objectOf<OffsetReset>(
      "an object such as { to: 'earliest' }",
      {
        to: either(
          '"earliest", "latest" or { timestamp }',
          oneOf('earliest', 'latest'),
          objectOf<{ readonly timestamp: number }>('{ timestamp }', { timestamp: integerAtLeast(0) }),
        ),
        topics: optional(texts),
      },
      notIgnored(/topic|partition/i, 'topics, a list of names; for single partitions there is alterOffsets'),
    ),
    options,
  }),
  deleteOffsets: namedArguments({ groupId, partitions, options }),
  removeMembers: namedArguments({
    groupId,
    members: optional(members),
    options: optional(objectOf<CallOptions & { reason?: string }>(OPTIONS, { ...limits, reason: optional(text) })),
  }),
  delete: namedArguments({ groupId, options }),
  deleteAll: namedArguments({ groupIds: listOf(text, 'a list of group ids'), options }),
}
