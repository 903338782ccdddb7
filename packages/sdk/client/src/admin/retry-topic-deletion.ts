import { ErrorCode, namedCommand } from '@millrace/base'
import { retryTopic } from '@millrace/protocol'
import { KafkaError } from '../errors.ts'
import { AuthorizationError } from '../security/authorization-error.ts'
import type { AdminCall } from './calls.ts'
import { deleteTopics } from './topic-deletion.ts'

/**
 * Deletes the retry topic of a deleted group, unless the broker has done so. A new group of the same name would read it
 * from the start, and repeat every old retry.
 */
export async function deleteRetryTopic(call: AdminCall, groupId: string): Promise<void> {
  const topic = retryTopic(groupId)
  // Brokers do not tell a caller without `describe` whether the topic exists. Most groups have none.
  await call.retry(`topic ${topic}`, () => call.cluster.update([topic]))
  if (call.cluster.cachedTopic(topic) === null) return
  const [error] = await deleteTopics(call, [topic])
  if (!(error instanceof Error)) return
  if (error instanceof KafkaError && error.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return
  const what = `group ${groupId} was deleted, but its retry topic ${topic} was not`
  const fix = `Run "${namedCommand('topic delete', topic)}", or a new group of this name repeats the old retries.`
  if (error instanceof AuthorizationError) throw Object.assign(error.with({ what, operation: 'delete' }), { fix })
  const code = error instanceof KafkaError ? error.code : ErrorCode.UNKNOWN_SERVER_ERROR
  throw Object.assign(new KafkaError(code, what, error.message), { fix, cause: error })
}

/** Names the retry topic in the error with which Millrace keeps a group whose retry topic the caller may not delete. */
export function withRetryTopic(error: unknown, groupId: string): unknown {
  if (!(error instanceof AuthorizationError) || error.code !== ErrorCode.TOPIC_AUTHORIZATION_FAILED) return error
  const what = `group ${groupId} was not deleted, because it has a retry topic`
  return error.with({ what, resourceNames: [retryTopic(groupId)], operation: 'delete' })
}
