import type { Cluster } from '../../cluster/cluster.ts'
import type { TopicPartition } from '../../records/topic-partition.ts'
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
  cluster.warnings.warn('MILLRACE_HANDLER_FAILED', `group ${group}, topic ${at.topic}`, (omitted) => {
    const { name, message } = describeThrown(error)
    const others = omitted === 0 ? '' : ` (and ${omitted} more since the last warning)`
    return `attempt ${attempt} at partition ${at.partition} offset ${at.offset} failed${others}: ${name}: ${message}`
  })
}
