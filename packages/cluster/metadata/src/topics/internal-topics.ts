import { ErrorCode, hasOnePartition, INTERNAL_TOPICS, OFFSETS_TOPIC, SHARE_STATE_TOPIC } from '@millrace/base'
import type { Properties } from '@millrace/settings'
import { Rejected } from '../outcome.ts'

const CLEANUP_POLICY = 'cleanup.policy'
const COMPACT = 'compact'

/** What the brokers store in an internal topic, for messages. */
function describeContent(topic: string): string {
  if (topic === SHARE_STATE_TOPIC) return 'the state of share groups'
  return topic === OFFSETS_TOPIC ? 'consumer groups and their offsets' : 'the state of transactions'
}

/**
 * Throws `Rejected` if no partitions may be added to the topic. The number of partitions decides where a coordinator looks for a group or a
 * transactional id, so with another number it would not find them.
 */
export function checkMayGrow(topic: string): void {
  if (hasOnePartition(topic))
    throw new Rejected(
      ErrorCode.INVALID_TOPIC_EXCEPTION,
      `no partitions can be added to ${topic}: only the first is delivered`,
    )
  if (!INTERNAL_TOPICS.has(topic)) return
  throw new Rejected(
    ErrorCode.INVALID_TOPIC_EXCEPTION,
    `no partitions can be added to ${topic}: the brokers would no longer find ${describeContent(topic)}`,
  )
}

/**
 * The settings of a topic, where internal topics are always compacted: retention would delete state that is still in use. Throws `Rejected` if
 * a request specifies otherwise. `before` are the stored settings: earlier releases accepted any policy.
 */
export function withCompaction(topic: string, settings: Properties, before?: Properties): Properties {
  if (!INTERNAL_TOPICS.has(topic)) return settings
  const policy = settings.get(CLEANUP_POLICY)
  if (policy === COMPACT) return settings
  if (policy === undefined || policy === before?.get(CLEANUP_POLICY))
    return new Map(settings).set(CLEANUP_POLICY, COMPACT)
  throw new Rejected(
    ErrorCode.INVALID_CONFIG,
    `${CLEANUP_POLICY} of ${topic} must be ${COMPACT}, not "${policy}": retention would delete ${describeContent(topic)}`,
  )
}
