// oxlint-disable typescript/no-unnecessary-type-conversion -- JavaScript programs omit flags, and pass numbers as strings
import { ErrorCode } from '@millrace/base'
import type { Admin as NativeAdmin, NewTopic } from '@millrace/client'
import { protocolError } from '../error-mapping.ts'
import { KafkaJSAggregateError, KafkaJSCreateTopicError } from '../errors.ts'
import { toPartitionMetadata } from '../metadata.ts'
import { callOptions, rejectedItems } from './calls.ts'
import { toSettings } from './configs.ts'
import type { ITopicConfig, Request, Result } from './types.ts'
import { checkArray, checkName, checkTopicEntries, ensure, isString } from './validation.ts'

export async function describeCluster(admin: NativeAdmin): Promise<Result<'describeCluster'>> {
  const { brokers, controllerId, clusterId } = await admin.describeCluster()
  return {
    brokers: brokers.map(({ id, host, port }) => ({ nodeId: id, host, port })),
    controller: controllerId < 0 ? null : controllerId,
    clusterId,
  }
}

export async function listTopics(admin: NativeAdmin): Promise<string[]> {
  return (await admin.listTopics()).map(({ name }) => name)
}

export async function fetchTopicMetadata(
  admin: NativeAdmin,
  request?: Request<'fetchTopicMetadata'>,
): Promise<Result<'fetchTopicMetadata'>> {
  const names = request?.topics ?? []
  checkArray('topics', names)
  for (const name of names) checkName('topic', name)
  const topics = await (names.length === 0 ? admin.listTopics() : admin.describeTopics([...new Set(names)]))
  return { topics: topics.map((topic) => ({ name: topic.name, partitions: toPartitionMetadata(topic) })) }
}

export async function createTopics(admin: NativeAdmin, request: Request<'createTopics'>): Promise<boolean> {
  const { topics, validateOnly } = request
  checkTopicEntries('topics', topics)
  for (const topic of topics) checkConfigEntries(topic)
  const options = { ...callOptions(request), validateOnly: Boolean(validateOnly) }
  const valid = topics.filter(hasConsecutivePartitions)
  const rejected = await rejectedItems(valid, admin.createTopics(valid.map(toNewTopic), options))
  const errors = [
    ...rejected.map(({ item, error }) => new KafkaJSCreateTopicError(error, item.topic)),
    ...topics.filter((topic) => !hasConsecutivePartitions(topic)).map(assignmentError),
  ].toSorted((a, b) => a.topic.localeCompare(b.topic))
  if (errors.every(({ type }) => type === 'TOPIC_ALREADY_EXISTS')) return errors.length === 0
  throw new KafkaJSAggregateError('Topic creation errors', errors)
}

function checkConfigEntries({ topic, configEntries }: ITopicConfig): void {
  const entries = configEntries ?? []
  const invalid = `Invalid configEntries for topic "${topic}"`
  ensure(Array.isArray(entries), `${invalid}: use an array`)
  for (const [at, entry] of entries.entries()) {
    ensure(entry && typeof entry === 'object', `${invalid}: entry ${at} is not an object`)
    for (const field of ['name', 'value'] as const)
      ensure(isString(entry[field]), `${invalid}: "${field}" of entry ${at} is not a string`)
  }
}

/**
 * Whether a replica assignment numbers its partitions from 0 without gaps. The broker cannot check this, because the
 * native client renumbers the partitions before sending them.
 */
function hasConsecutivePartitions({ replicaAssignment }: ITopicConfig): boolean {
  const partitions = (replicaAssignment ?? []).map(({ partition }) => Number(partition))
  return partitions.toSorted((a, b) => a - b).every((partition, at) => partition === at)
}

function assignmentError({ topic }: ITopicConfig): KafkaJSCreateTopicError {
  const detail = 'The partitions of replicaAssignment must be numbered from 0, without gaps'
  return Object.assign(new KafkaJSCreateTopicError(protocolError(ErrorCode.INVALID_REPLICA_ASSIGNMENT), topic), {
    detail,
  })
}

/** Converts a topic config. Numeric strings are accepted, because applications pass environment variables. */
function toNewTopic({
  topic,
  numPartitions,
  replicationFactor,
  replicaAssignment,
  configEntries,
}: ITopicConfig): NewTopic {
  return {
    name: topic,
    partitions: Number(numPartitions ?? -1),
    replicationFactor: Number(replicationFactor ?? -1),
    assignments: (replicaAssignment ?? [])
      .toSorted((a, b) => a.partition - b.partition)
      .map(({ replicas }) => replicas),
    configs: toSettings(configEntries ?? []),
  }
}

export async function createPartitions(admin: NativeAdmin, request: Request<'createPartitions'>): Promise<void> {
  const { topicPartitions, validateOnly } = request
  checkTopicEntries('topic partitions', topicPartitions)
  ensure(topicPartitions.length > 0, 'Empty topic partitions array')
  const options = { ...callOptions(request), validateOnly: Boolean(validateOnly) }
  const calls = topicPartitions.map(({ topic, count, assignments }) =>
    admin.createPartitions(topic, Number(count), assignments?.length ? { ...options, assignments } : options),
  )
  // Wait for all calls before throwing, so that no change is still in progress when the caller sees the error.
  await Promise.allSettled(calls)
  await Promise.all(calls)
}

export async function deleteTopics(admin: NativeAdmin, request: Request<'deleteTopics'>): Promise<void> {
  checkArray('topics', request.topics)
  ensure(request.topics.every(isString), 'Invalid topics array: a topic name is not a string')
  await admin.deleteTopics(request.topics, callOptions(request))
}
