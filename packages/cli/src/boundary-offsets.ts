import { MillraceError, namedCommand } from '@millrace/base'
import type { Client, NewOffset, TopicPartition } from '@millrace/client'

/** Returns the start or end offsets of partitions. Throws if a partition does not exist or has no leader. */
export async function boundaryOffsets(
  admin: Client['admin'],
  topicPartitions: readonly TopicPartition[],
  boundary: 'earliest' | 'latest',
): Promise<readonly NewOffset[]> {
  const offsets = await admin.partitionOffsets(topicPartitions, boundary)
  return topicPartitions.map(({ topic, partition }, at) => {
    const offset = offsets[at] ?? null
    if (offset !== null) return { topic, partition, offset }
    throw unavailableError({ topic, partition })
  })
}

export function unavailableError(topicPartition: TopicPartition): MillraceError {
  return new MillraceError('REQUEST_REFUSED', `There is no ${partitionText(topicPartition)}, or it has no leader.`, {
    fix: `Check the topic (${namedCommand('topic describe', topicPartition.topic)}), or name other partitions.`,
  })
}

export function partitionText({ topic, partition }: TopicPartition): string {
  return `topic ${topic} partition ${partition}`
}

/**
 * Throws if the topic does not exist, so that a typo is not mistaken for an empty result. Does nothing if the user may
 * not describe the topic.
 */
export async function requireTopic({ admin }: Client, topic: string): Promise<void> {
  await admin.describeTopic(topic).catch((error: Error & { readonly codeName?: string }) => {
    if (error.codeName === 'TOPIC_AUTHORIZATION_FAILED') return
    if (error.codeName !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error
    throw new MillraceError('REQUEST_REFUSED', `There is no topic ${topic}.`, {
      fix: 'List the topics: millrace topic list.',
    })
  })
}
