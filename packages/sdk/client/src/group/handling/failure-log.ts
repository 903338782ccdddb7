import type { Cluster } from '../../cluster/cluster.ts'
import type { Cursor } from '../../consumer/cursor.ts'
import { MissingTopicError } from '../../errors.ts'
import type { Decision } from '../../failure-scope.ts'
import type { TopicPartition } from '../../records/topic-partition.ts'
import { findAuthorizationError, findCause } from '../../security/authorization-error.ts'
import { describeThrown } from '../../thrown.ts'

/** A failed handler call. For a batch, `at` is its first unhandled record. */
export interface FailedCall {
  readonly at: TopicPartition & { readonly offset: number }
  readonly attempt: number
  readonly error: unknown
}

/**
 * Logs a handler's error at a limited rate. Every way to consume calls this for the errors that do not reach the
 * application, because the record is retried or dead-lettered.
 */
export function logFailedCall(
  { cluster, group }: { readonly cluster: Cluster; readonly group: string },
  { at, attempt, error }: FailedCall,
): void {
  cluster.warn('MILLRACE_HANDLER_FAILED', `group ${group}, topic ${at.topic}`, (omitted) => {
    const { name, message } = describeThrown(error)
    const others = omitted === 0 ? '' : ` (and ${omitted} more since the last warning)`
    return `attempt ${attempt} at partition ${at.partition} offset ${at.offset} failed${others}: ${name}: ${message}`
  })
}

/** Tells `health()` whether the record at `offset` waits for a dependency. */
export function reportHealth(
  cursor: Cursor,
  health: Decision['health'],
  { offset, error }: { readonly offset: number; readonly error: unknown },
): void {
  cursor.wait = health === 'waiting' ? { offset, reason: describeWait(error) } : null
  if (health === 'waiting') cursor.owner.waits++
}

/** Says why a record waits, and how to end a wait for a missing topic. */
export function describeWait(error: unknown): string {
  const { message } = describeThrown(findAuthorizationError(error) ?? error)
  if (findCause(error, (cause) => cause instanceof MissingTopicError) === null) return message
  return `${message}. Create the topic, or add it to optionalOutputs of run if the record is at fault.`
}
