import { ErrorCode, isRetriable } from '@millrace/base'
import type { Cluster } from '../../cluster/cluster.ts'
import { KafkaError, mayContinue } from '../../errors.ts'

/**
 * Whether a member tries again after a failed join or heartbeat. If its group or the broker's memory for groups is
 * full, it warns and waits for room.
 */
export function retriesMembership(
  cluster: Cluster,
  { group, hasJoined }: { readonly group: string; readonly hasJoined: boolean },
  error: unknown,
): boolean {
  if (!(error instanceof KafkaError) || error.code !== ErrorCode.GROUP_MAX_SIZE_REACHED)
    return hasJoined ? mayContinue(error) : isRetriable(error)
  const describe = (): string => `${error.message}. This member gets no records until there is room. ${error.fix}`
  cluster.warn('MILLRACE_GROUP_REFUSES', group, describe)
  return true
}
