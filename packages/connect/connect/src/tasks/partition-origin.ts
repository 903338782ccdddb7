import type { Logger } from '@millrace/base'
import { type Admin, isAuthorizationError } from '@millrace/client'
import { topicOrigin } from '@millrace/client/internal'
import type { PartitionOrigin } from '../connector.ts'
import type { TopicPartition } from '../record.ts'

/**
 * Implements `SinkContext.origin`: returns where a migrated partition was copied from.
 *
 * Without the `DescribeConfigs` ACL, this logs a warning and returns null. It must not fail, because sinks call it
 * whenever a topic's ID has changed, even if the topic was only deleted and recreated.
 */
export async function partitionOrigin(
  { admin, log }: { readonly admin: Admin; readonly log: Logger },
  { topic, partition }: TopicPartition,
): Promise<PartitionOrigin | null> {
  const settings = await admin.topicConfigs(topic).catch((error: unknown) => {
    if (!isAuthorizationError(error)) throw error
    log.warn({ topic, error }, 'cannot check whether the topic was migrated; redelivered records can be stored twice')
    return []
  })
  const origin = topicOrigin(new Map(settings.map(({ name, value }) => [name, value])))
  if (origin === null) return null
  const endOffset = origin.isPromoted ? (origin.endOffsets[partition] ?? null) : Number.POSITIVE_INFINITY
  return endOffset === null ? null : { id: origin.topicId, endOffset }
}
