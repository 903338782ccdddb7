import { ErrorCode } from '@millrace/base'
import { type Admin, AuthorizationError, KafkaError, type NewTopic } from '@millrace/client'

/**
 * Creates a topic that the caller writes to, unless it exists. Resolves with the number of partitions that it had, or null if it is new. A topic that the
 * user may not see is an error, and never taken for a missing one.
 */
export async function ensureTopic(admin: Admin, topic: NewTopic): Promise<number | null> {
  try {
    return (await admin.describeTopic(topic.name)).partitions.length
  } catch (error) {
    if (error instanceof AuthorizationError) throw error.needing('write')
    if (!isUnknownTopic(error)) throw error
  }
  await admin.createTopic(topic).catch((error: unknown) => {
    // Another worker or task has just created it.
    if (!(error instanceof KafkaError && error.code === ErrorCode.TOPIC_ALREADY_EXISTS)) throw error
  })
  return null
}

/** Why the user may not describe a topic; null if it may, whether or not the topic exists. */
export async function denialFor(admin: Admin, topic: string, signal?: AbortSignal): Promise<AuthorizationError | null> {
  try {
    await admin.describeTopic(topic, signal === undefined ? {} : { signal })
  } catch (error) {
    if (error instanceof AuthorizationError) return error
    if (!isUnknownTopic(error)) throw error
  }
  return null
}

/** Whether the brokers report that the user may not write to a topic. False if that is unknown, as for a topic that does not exist. */
export async function isWriteDenied(admin: Admin, topic: string, signal: AbortSignal): Promise<boolean> {
  try {
    const operations = await admin.authorizedTopicOperations(topic, { signal })
    // The request itself needs `describe`, so a list without it is from a broker that does not report operations.
    return operations !== null && operations.includes('describe') && !operations.includes('write')
  } catch (error) {
    return error instanceof AuthorizationError
  }
}

function isUnknownTopic(error: unknown): boolean {
  return error instanceof KafkaError && error.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
}
