// Argument validation for `client.admin` and `client.admin.groups`. The other admin APIs define theirs next to their types.
import { argument } from '@millrace/base'
import type { NewOffset, OffsetCopy } from '../cluster/committed-offsets.ts'
import { abortSignal } from '../options.ts'
import { PARTITION, type TopicPartition } from '../records/topic-partition.ts'
import type { DescribeClusterOptions } from './brokers.ts'
import type { CallOptions } from './calls.ts'
import type { OffsetReset } from './group-lag.ts'
import type { GroupListOptions, MemberRef } from './groups.ts'
import type { PartitionMove } from './partitions.ts'
import type { RecordDeletion } from './records.ts'
import type { ChangeOptions, NewPartitionsOptions, NewTopic } from './topics.ts'

const { flag, listOf, numberFrom, objectOf, oneOf, optional, orNull, text, valuesOf, whole, wholeFrom } = argument

export const OPTIONS = 'an options object'
export const limits = {
  signal: optional(abortSignal),
  timeoutMs: optional(numberFrom(0)),
}
/** The options that all calls accept. */
export const options = optional(objectOf<CallOptions>(OPTIONS, limits))
export const changeFields = { ...limits, validateOnly: optional(flag) }
export const changeOptions = optional(objectOf<ChangeOptions>(OPTIONS, changeFields))

/** The arguments of a function, by name. */
export function argumentsOf(fields: Readonly<Record<string, argument.Kind>>): argument.Kind {
  return objectOf<Record<string, unknown>>('arguments', fields)
}

/** A value of one of two kinds. */
export function either(expected: string, one: argument.Kind, other: argument.Kind): argument.Kind {
  return {
    expected,
    fits: (value) => one.fits(value) || other.fits(value),
    parts: (value, at) => (one.fits(value) ? one : other).parts?.(value, at),
  }
}

/** Rejects unknown properties with matching names, because ignoring them would make a change broader than intended. */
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
    configs: optional(orNull(valuesOf(text, 'an object of settings'))),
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
const deletions = listOf(
  objectOf<RecordDeletion>(
    'an object with topic, partition and before',
    { ...topicPartition, before: whole },
    { open: true },
  ),
  'a list of { topic, partition, before }',
)

const offsetPlace = either(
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
  objectOf<{ readonly timestamp: number }>('{ timestamp }', { timestamp: wholeFrom(0) }),
)

/** The arguments of the functions of `client.admin`. */
export const ADMIN = {
  createTopic: argumentsOf({ topic: NEW_TOPIC, options: changeOptions }),
  createTopics: argumentsOf({ topics: listOf(NEW_TOPIC, 'a list of topics'), options: changeOptions }),
  deleteTopic: argumentsOf({ topic: topicRef, options }),
  deleteTopics: argumentsOf({ topics: topicRefs, options }),
  createPartitions: argumentsOf({
    name: text,
    total: whole,
    options: optional(objectOf<NewPartitionsOptions>(OPTIONS, { ...changeFields, assignments })),
  }),
  reassign: argumentsOf({ topic: text, moves, options }),
  reassignments: argumentsOf({ topic: optional(text), options }),
  electLeaders: argumentsOf({ election: oneOf('preferred', 'unclean'), partitions: optional(partitions), options }),
  listTopics: argumentsOf({ options }),
  topicPages: argumentsOf({ options }),
  describeTopic: argumentsOf({ topic: topicRef, options }),
  describeTopics: argumentsOf({ topics: topicRefs, options }),
  topicConfigs: argumentsOf({ name: text, options }),
  brokerConfigs: argumentsOf({ id: whole, options }),
  alterTopicConfigs: argumentsOf({
    name: text,
    changes: valuesOf(orNull(text), 'an object of settings'),
    options: changeOptions,
  }),
  describeCluster: argumentsOf({
    options: optional(objectOf<DescribeClusterOptions>(OPTIONS, { ...limits, includeFenced: optional(flag) })),
  }),
  unregisterBroker: argumentsOf({ id: whole, options }),
  waitForBrokers: argumentsOf({ count: numberFrom(0), options }),
  offsets: argumentsOf({ ...topicPartition, options }),
  partitionOffsets: argumentsOf({ partitions, at: offsetPlace, options }),
  firstRecords: argumentsOf({
    places: listOf(
      objectOf<TopicPartition & { readonly offset: number }>(
        '{ topic, partition, offset }',
        { ...topicPartition, offset: whole },
        { open: true },
      ),
      'a list of { topic, partition, offset }',
    ),
    options,
  }),
  offsetsAt: argumentsOf({ topic: text, timestamp: wholeFrom(0), options }),
  deleteRecords: argumentsOf({ ...topicPartition, before: whole, options }),
  deleteRecordsOf: argumentsOf({ deletions, options }),
  writeBatch: argumentsOf({
    place: PARTITION,
    batch: { expected: 'bytes', fits: (value) => value instanceof Uint8Array },
    options,
  }),
  producers: argumentsOf({ ...topicPartition, options }),
}

const groupId = text
const OFFSET = 'an object with topic, partition and offset'
const OFFSETS = 'a list of { topic, partition, offset }'
const offsetFields = { ...topicPartition, offset: wholeFrom(0), metadata: optional(orNull(text)) }
const newOffsets = listOf(objectOf<NewOffset>(OFFSET, offsetFields, { open: true }), OFFSETS)
const offsetCopies = listOf(
  objectOf<OffsetCopy>(OFFSET, { ...offsetFields, copies: optional(wholeFrom(1)) }, { open: true }),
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

/** The arguments of the functions of `client.admin.groups`. */
export const GROUPS = {
  list: argumentsOf({
    options: optional(
      objectOf<GroupListOptions>(OPTIONS, { ...limits, states: optional(texts), types: optional(texts) }),
    ),
  }),
  describe: argumentsOf({ groupIds: listOf(text, 'a list of group ids'), options }),
  offsets: argumentsOf({ groupId, options }),
  offsetsOfAll: argumentsOf({ groupIds: listOf(text, 'a list of group ids'), options }),
  memberMetadata: argumentsOf({ groupId, options }),
  lag: argumentsOf({ groupId, options }),
  alterOffsets: argumentsOf({ groupId, offsets: newOffsets, options }),
  copyOffsets: argumentsOf({ groupId, offsets: offsetCopies, options }),
  resetOffsets: argumentsOf({
    groupId,
    reset: objectOf<OffsetReset>(
      "an object such as { to: 'earliest' }",
      {
        to: either(
          '"earliest", "latest" or { timestamp }',
          oneOf('earliest', 'latest'),
          objectOf<{ readonly timestamp: number }>('{ timestamp }', { timestamp: wholeFrom(0) }),
        ),
        topics: optional(texts),
      },
      notIgnored(/topic|partition/i, 'topics, a list of names; for single partitions there is alterOffsets'),
    ),
    options,
  }),
  deleteOffsets: argumentsOf({ groupId, partitions, options }),
  removeMembers: argumentsOf({
    groupId,
    members: optional(members),
    options: optional(objectOf<CallOptions & { reason?: string }>(OPTIONS, { ...limits, reason: optional(text) })),
  }),
  delete: argumentsOf({ groupId, options }),
  deleteAll: argumentsOf({ groupIds: listOf(text, 'a list of group ids'), options }),
}
