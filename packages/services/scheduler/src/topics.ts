// What the scheduler asks and changes about topics.
import { ErrorCode, scheduleTopic, undeliverableTopic } from '@millrace/base'
import { type Client, KafkaError, type NewTopic, type TopicMetadata } from '@millrace/client'
import type { TargetLimits } from './routing.ts'

/** A dead letter that did not fit would block all later records, and a producer cannot send a much larger one. */
const DEAD_LETTER_BYTES = 100 << 20

export interface Target {
  readonly metadata: TopicMetadata
  readonly limits: TargetLimits
  /** The partitions without a leader, or with too few in-sync replicas. */
  readonly unwritable: ReadonlySet<number>
}

/** Null if the topic does not exist. */
export async function describeTarget(client: Client, topic: string): Promise<Target | null> {
  // This call keeps asking for three seconds, because one broker may not know a new topic yet.
  const metadata = await unlessCode(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, client.metadata(topic, { refresh: true }))
  if (metadata === null) return null
  const configs = new Map((await client.admin.topicConfigs(topic)).map(({ name, value }) => [name, value]))
  const limit = (name: string): number => Number(configs.get(name) ?? Infinity)
  const checksTimestamps = configs.get('message.timestamp.type') !== 'LogAppendTime'
  const limits = {
    partitions: metadata.partitions.length,
    isCompacted: configs.get('cleanup.policy')?.includes('compact') === true,
    maxMessageBytes: limit('max.message.bytes'),
    timestampBeforeMaxMs: checksTimestamps ? limit('message.timestamp.before.max.ms') : Infinity,
    timestampAfterMaxMs: checksTimestamps ? limit('message.timestamp.after.max.ms') : Infinity,
  }
  const minInSync = Number(configs.get('min.insync.replicas') ?? 1)
  const unwritable = metadata.partitions
    .filter(({ leader, isr, replicas }) => leader < 0 || isr.length < Math.min(minInSync, replicas.length))
    .map(({ partition }) => partition)
  return { metadata, limits, unwritable: new Set(unwritable) }
}

/** Creates a topic unless it exists. Only a missing topic needs the permission to create it. */
export async function ensureTopic({ admin }: Client, topic: NewTopic): Promise<void> {
  if ((await unlessCode(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, admin.describeTopic(topic.name))) === null)
    await unlessCode(ErrorCode.TOPIC_ALREADY_EXISTS, admin.createTopic(topic))
}

/** Creates the dead letter topic of a target, with as many replicas as its schedule topic has now. It uses no cached metadata, because an operator may delete the topic. */
export async function ensureDeadLetterTopic(client: Client, target: string): Promise<void> {
  const schedule = await client.admin.describeTopic(scheduleTopic(target))
  await ensureTopic(client, {
    name: undeliverableTopic(target),
    partitions: 1,
    replicationFactor: schedule.partitions[0]?.replicas.length ?? 1,
    configs: { 'cleanup.policy': 'delete', 'max.message.bytes': String(DEAD_LETTER_BYTES) },
  })
  await client.metadata(undeliverableTopic(target), { refresh: true })
}

async function unlessCode<T>(code: ErrorCode, request: Promise<T>): Promise<T | null> {
  try {
    return await request
  } catch (error) {
    if (error instanceof KafkaError && error.code === code) return null
    throw error
  }
}
