import type { Client } from '@millrace/client'
import { COPIES_TOPIC, type TopicPartition, TRANSFERS_TOPIC } from '@millrace/history-checker'

/** The topic that is written with acks=all. */
export const WRITES_TOPIC = 'writes'
/**
 * The topic that is written with acks=1. Losing one of its records is a violation only if a client has already read
 * that record.
 */
export const QUICK_TOPIC = 'quick'

const PARTITIONS: Readonly<Record<string, number>> = {
  [WRITES_TOPIC]: 6,
  [QUICK_TOPIC]: 3,
  [TRANSFERS_TOPIC]: 3,
  [COPIES_TOPIC]: 3,
}

/**
 * Translates the names of topics, groups and transactional IDs between the cluster and the history. The names have a
 * prefix in the cluster, but not in the history.
 */
export class Names {
  readonly prefix: string

  constructor(prefix: string) {
    this.prefix = prefix
  }

  real(name: string): string {
    return this.prefix + name
  }

  plain(name: string): string {
    return name.slice(this.prefix.length)
  }
}

export function allPartitions(...topics: readonly string[]): readonly TopicPartition[] {
  return topics.flatMap((topic) =>
    Array.from({ length: PARTITIONS[topic] ?? 0 }, (_, partition) => ({ topic, partition })),
  )
}

/** How the topics differ from the cluster's defaults, which is what its applications get. */
export interface TopicSettings {
  readonly replicationFactor?: number | undefined
  readonly topicConfigs?: Readonly<Record<string, string>>
}

/** The checks need every record, so these settings cannot be changed. */
export const KEEP_EVERYTHING = { 'cleanup.policy': 'delete', 'retention.ms': '-1', 'retention.bytes': '-1' }

export async function createTopics(
  { admin }: Client,
  names: Names,
  { topics, replicationFactor, topicConfigs }: TopicSettings & { readonly topics: readonly string[] },
): Promise<void> {
  const common = {
    configs: { ...topicConfigs, ...KEEP_EVERYTHING },
    ...(replicationFactor !== undefined && { replicationFactor }),
  }
  await admin.createTopics(
    topics.map((name) => ({ name: names.real(name), partitions: PARTITIONS[name] ?? 1, ...common })),
  )
}

/** Deletes the topics and groups with the prefix. */
export async function deleteAll({ admin }: Client, names: Names): Promise<void> {
  const hasPrefix = (name: string): boolean => name.startsWith(names.prefix)
  const topics = (await admin.listTopics()).map(({ name }) => name).filter(hasPrefix)
  if (topics.length > 0) await admin.deleteTopics(topics)
  const groups = (await admin.groups.list()).map(({ groupId }) => groupId).filter(hasPrefix)
  if (groups.length > 0) await admin.groups.deleteAll(groups)
}
