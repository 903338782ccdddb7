// The topics of delayed delivery. Their prefixes keep them apart from the topics of applications, and from patterns such as `orders.*`.
import { isInternalTopic, topicNameProblem } from './names.ts'

const SCHEDULE_PREFIX = '__scheduled.'
const UNDELIVERABLE_PREFIX = '__undeliverable.'
/** Followed by the name of a group, it names the topic from which that group reads its delayed retries. */
export const RETRY_PREFIX = '__retry.'

/** The topic in which records wait until they are due in `target`. */
export function scheduleTopic(target: string): string {
  return SCHEDULE_PREFIX + target
}

/** The target of a schedule topic; null for any other topic. */
export function scheduleTarget(topic: string): string | null {
  return topic.startsWith(SCHEDULE_PREFIX) ? topic.slice(SCHEDULE_PREFIX.length) : null
}

/** The dead letter topic for scheduled records that `target` has rejected. */
export function undeliverableTopic(target: string): string {
  return UNDELIVERABLE_PREFIX + target
}

/** The topic whose ACLs apply: the target for one that has its records, and otherwise the topic itself. The progress of `send-back` has no records of it. */
export function authorizingTopic(topic: string): string {
  const hasDeadLetters = topic.startsWith(UNDELIVERABLE_PREFIX) && !topic.endsWith('.sent-back')
  return hasDeadLetters ? topic.slice(UNDELIVERABLE_PREFIX.length) : (scheduleTarget(topic) ?? topic)
}

export function isRetryTopic(topic: string): boolean {
  return topic.startsWith(RETRY_PREFIX)
}

/** Whether it is one of these topics. No subscription pattern matches them, because their records were never delivered, or belong to one group. */
export function isDeliveryTopic(topic: string): boolean {
  return topic.startsWith(SCHEDULE_PREFIX) || topic.startsWith(UNDELIVERABLE_PREFIX) || isRetryTopic(topic)
}

/** Whether the metadata for clients marks a topic as internal. Dead letters are not, so that tools show them. */
export function isListedAsInternal(topic: string): boolean {
  return isInternalTopic(topic) || topic.startsWith(SCHEDULE_PREFIX) || isRetryTopic(topic)
}

/** Why records cannot be scheduled for a topic; null if they can. */
export function scheduleTargetProblem(target: string): string | null {
  if (isInternalTopic(target) || authorizingTopic(target) !== target) return 'it is an internal topic'
  if (topicNameProblem(target) !== null) return topicNameProblem(target)
  return topicNameProblem(undeliverableTopic(target)) === null ? null : 'its name has more than 233 characters'
}

/** Room for the ID and the headers of a scheduled record. */
const OVERHEAD_BYTES = 4_096

/** The settings of a new schedule topic, which has one partition. `maxMessageBytes` is that of its target. */
export function scheduleTopicConfigs(maxMessageBytes: number): Record<string, string> {
  return {
    'cleanup.policy': 'compact',
    'message.timestamp.type': 'CreateTime',
    // A scheduler that starts reads the whole log, so delivered records should leave it soon.
    'segment.bytes': String(Math.min(Math.max(64 << 20, 2 * maxMessageBytes), 2 ** 31 - 1)),
    'segment.ms': '3600000',
    // A mirror or a scheduler that is cut off for longer misses tombstones.
    'delete.retention.ms': '86400000',
    'max.message.bytes': String(Math.min(Math.max(1 << 20, maxMessageBytes) + OVERHEAD_BYTES, 2 ** 31 - 1)),
  }
}
