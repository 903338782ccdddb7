import { ErrorCode } from '@millrace/base'
import { type Admin, AuthorizationError, KafkaError, type NewTopic } from '@millrace/client'

/**
 * Creates a topic unless it exists. Resolves with the partition count of an existing topic, or null for a new topic.
 * Rejects if the user may not describe the topic, instead of treating the topic as missing.
 */
export async function ensureTopic(admin: Admin, topic: NewTopic): Promise<number | null> {
  try {
    return (await admin.describeTopic(topic.name)).partitions.length
  } catch (error) {
    if (error instanceof AuthorizationError) throw error.needing('write')
    if (!isUnknownTopic(error)) throw error
  }
  await admin.createTopic(topic).catch((error: unknown) => {
    // Another worker or task may have just created the topic.
    if (!(error instanceof KafkaError && error.code === ErrorCode.TOPIC_ALREADY_EXISTS)) throw error
  })
  return null
}

/**
 * Returns the authorization error if the user may not describe a topic. Otherwise returns null, whether or not the
 * topic exists.
 */
export async function denialFor(admin: Admin, topic: string, signal?: AbortSignal): Promise<AuthorizationError | null> {
  try {
    await admin.describeTopic(topic, signal === undefined ? {} : { signal })
  } catch (error) {
    if (error instanceof AuthorizationError) return error
    if (!isUnknownTopic(error)) throw error
  }
  return null
}

/**
 * Whether the brokers report that the user may not write to a topic. False if that is unknown, as for a topic that does
 * not exist.
 */
export async function isWriteDenied(admin: Admin, topic: string, signal: AbortSignal): Promise<boolean> {
  try {
    const operations = await admin.authorizedTopicOperations(topic, { signal })
    // The request succeeded, so the user must have `describe`. If the list lacks even that operation, the broker does
    // not report authorized operations, and a missing `write` proves nothing.
    return operations !== null && operations.includes('describe') && !operations.includes('write')
  } catch (error) {
    return error instanceof AuthorizationError
  }
}

function isUnknownTopic(error: unknown): boolean {
  return error instanceof KafkaError && error.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
}
