// The scheduler's admin requests for describing and creating topics.
import { companionConfigs, ErrorCode, scheduleTopic, undeliverableTopic } from '@millrace/base'
import { type Client, KafkaError, type TopicMetadata } from '@millrace/client'
import { inheritedReplicationFactor, withOriginalReplicas } from '@millrace/client/internal'
import type { TargetLimits } from './routing.ts'

export interface Target {
  readonly metadata: TopicMetadata
  readonly limits: TargetLimits
  /** The partitions without a leader, or with too few in-sync replicas. */
  readonly unwritable: ReadonlySet<number>
}

/** Describes a target topic, or returns null if it does not exist. */
export async function describeTarget(client: Client, topic: string): Promise<Target | null> {
  // This call retries for three seconds, because a broker may not know a new topic yet.
  const metadata = await unlessCode(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, client.metadata(topic, { refresh: true }))
  if (metadata === null) return null
  const configs = new Map((await client.admin.topicConfigs(topic)).map(({ name, value }) => [name, value]))
  const limit = (name: string): number => Number(configs.get(name) ?? Infinity)
  const checksTimestamps = configs.get('message.timestamp.type') !== 'LogAppendTime'
  const limits = {
    partitions: metadata.partitions.length,
    isCompacted: configs.get('cleanup.policy')?.includes('compact') === true,
    maxMessageBytes: Math.min(limit('max.message.bytes'), limit('segment.bytes')),
    timestampBeforeMaxMs: checksTimestamps ? limit('message.timestamp.before.max.ms') : Infinity,
    timestampAfterMaxMs: checksTimestamps ? limit('message.timestamp.after.max.ms') : Infinity,
  }
  const minInSync = Number(configs.get('min.insync.replicas') ?? 1)
  const unwritable = ({ partitions }: TopicMetadata): readonly number[] =>
    partitions
      .filter(({ leader, isr, replicas }) => leader < 0 || isr.length < Math.min(minInSync, replicas.length))
      .map(({ partition }) => partition)
  const [original = metadata] =
    unwritable(metadata).length > 0 ? await withOriginalReplicas(client.admin, [metadata]) : []
  return { metadata, limits, unwritable: new Set(unwritable(original)) }
}

/**
 * Creates a schedule topic or dead letter topic if it is missing, with settings inherited from the topic `from`.
 * Bypasses the metadata cache, because an operator may have deleted the topic. Needs the Create permission only if the
 * topic is missing.
 */
export async function ensureCompanion(
  client: Client,
  name: string,
  { from, overrides }: { readonly from: string; readonly overrides?: Readonly<Record<string, string>> },
): Promise<TopicMetadata> {
  const { admin } = client
  if ((await unlessCode(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, admin.describeTopic(name))) === null) {
    const entries = new Map((await admin.topicConfigs(from)).map((entry) => [entry.name, entry]))
    const minInSync = entries.get('min.insync.replicas')
    const inherited = companionConfigs(name, {
      maxMessageBytes: Number(entries.get('max.message.bytes')?.value ?? Infinity),
      minInSync: minInSync?.source === 'topic' ? (minInSync.value ?? undefined) : undefined,
    })
    const replicationFactor = await inheritedReplicationFactor(admin, await admin.describeTopic(from))
    const topic = { name, partitions: 1, replicationFactor, configs: { ...inherited, ...overrides } }
    await unlessCode(ErrorCode.TOPIC_ALREADY_EXISTS, admin.createTopic(topic))
  }
  return client.metadata(name, { refresh: true })
}

/**
 * Creates the topic for undeliverable records. Its settings are inherited from the schedule topic rather than the
 * target topic, because on Apache Kafka the target may have been deleted.
 */
export async function ensureDeadLetterTopic(client: Client, target: string): Promise<void> {
  await ensureCompanion(client, undeliverableTopic(target), { from: scheduleTopic(target) })
}

async function unlessCode<T>(code: ErrorCode, request: Promise<T>): Promise<T | null> {
  try {
    return await request
  } catch (error) {
    if (error instanceof KafkaError && error.code === code) return null
    throw error
  }
}
