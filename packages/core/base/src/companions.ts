// A companion is a helper topic that belongs to another topic (its owner) or to a group. This module defines the names
// and settings of companions.
//
// A topic can have companions for scheduled records, for undeliverable records, and for tracking which dead letters
// were sent back for another attempt. A group can have a retry topic, and a queue a dead letter topic.
import { isInternalTopic, topicNameProblem } from './names.ts'

const SCHEDULE_PREFIX = '__scheduled.'
const UNDELIVERABLE_PREFIX = '__undeliverable.'
const PROGRESS_SUFFIX = '.sent-back'
/** The name prefix of a group's retry topic, which holds its delayed retries. The group's name follows the prefix. */
export const RETRY_PREFIX = '__retry.'
/** The name prefix of a queue's automatic dead letter topic. The group's name follows the prefix. */
export const DEAD_LETTER_PREFIX = '__dead.'

/** Returns the name of the topic in which records scheduled for `target` wait until they are due. */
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

/**
 * Returns the name of a dead letter topic's progress topic, which tracks the dead letters that were sent back for
 * another attempt.
 */
export function progressTopic(topic: string): string {
  return topic + PROGRESS_SUFFIX
}

/** The inverse of {@link progressTopic}. Returns null if `topic` is not a progress topic. */
export function progressSource(topic: string): string | null {
  return topic.endsWith(PROGRESS_SUFFIX) ? topic.slice(0, -PROGRESS_SUFFIX.length) : null
}

/** The names of all companions that a topic can have. Each is created when it is first needed. */
export function companionsOf(topic: string): readonly string[] {
  const undeliverable = undeliverableTopic(topic)
  return [scheduleTopic(topic), undeliverable, progressTopic(undeliverable), progressTopic(topic)]
}

/** Returns the topic that owns a companion. Null for any other topic, including a group's retry topic. */
export function ownerOf(topic: string): string | null {
  if (isRetryTopic(topic)) return null
  if (topic.startsWith(UNDELIVERABLE_PREFIX)) return (progressSource(topic) ?? topic).slice(UNDELIVERABLE_PREFIX.length)
  return scheduleTarget(topic) ?? progressSource(topic)
}

/**
 * Returns the name that a companion topic would have if it belonged to `owner`. For example, `__scheduled.a` becomes
 * `__scheduled.b` for the owner `b`. If `companion` is not a companion topic, returns `owner`.
 */
export function companionFor(companion: string, owner: string): string {
  return companionsOf(owner)[companionsOf(ownerOf(companion) ?? companion).indexOf(companion)] ?? owner
}

/**
 * The companions that the controller deletes together with a topic. Scheduled records are deleted, so that they cannot
 * reach a new topic of the same name. Undeliverable records are kept for an operator to review.
 */
export function deletedWith(topic: string): readonly string[] {
  return [scheduleTopic(topic)]
}

/**
 * Returns the companion topics that hold a topic's scheduled and undeliverable records. These companions inherit the
 * topic's ACLs, durability settings and record size limit.
 */
export function inheritingCompanions(topic: string): readonly string[] {
  return [scheduleTopic(topic), undeliverableTopic(topic)]
}

/**
 * Returns the topic whose ACLs govern access to the given topic. For a schedule topic or undeliverable topic, this is
 * the topic that it belongs to. Every other topic uses its own ACLs.
 */
export function authorizingTopic(topic: string): string {
  const hasDeadLetters = topic.startsWith(UNDELIVERABLE_PREFIX) && progressSource(topic) === null
  return hasDeadLetters ? topic.slice(UNDELIVERABLE_PREFIX.length) : (scheduleTarget(topic) ?? topic)
}

/** Whether the topic is the retry topic of a group. */
export function isRetryTopic(topic: string): boolean {
  return topic.startsWith(RETRY_PREFIX)
}

/** Whether the topic is the automatic dead letter topic of a queue, or the progress topic of one. */
export function isQueueDeadLetterTopic(topic: string): boolean {
  return topic.startsWith(DEAD_LETTER_PREFIX)
}

/**
 * Whether a topic holds scheduled, undeliverable, retried or failed records. Subscription patterns never match such
 * topics, because their records are undelivered or belong to a single group.
 */
export function isDeliveryTopic(topic: string): boolean {
  return [SCHEDULE_PREFIX, UNDELIVERABLE_PREFIX, RETRY_PREFIX, DEAD_LETTER_PREFIX].some((prefix) =>
    topic.startsWith(prefix),
  )
}

/**
 * Whether a topic is subject to Kafka's rule that names must not differ only in "." and "_". Companions are exempt,
 * because nobody can choose their names: groups called `a.b` and `a_b` may both exist, and a companion of a deleted
 * topic `a_b` may still exist when a topic `a.b` needs its own.
 */
export function mayCollide(topic: string): boolean {
  return ownerOf(topic) === null && !isRetryTopic(topic) && !isQueueDeadLetterTopic(topic)
}

/**
 * Whether a topic is omitted when a client lists all topics. This keeps the subscription patterns of third-party
 * clients from matching it.
 */
export function isUnlisted(topic: string): boolean {
  return topic.startsWith(SCHEDULE_PREFIX) || isRetryTopic(topic)
}

/** Whether metadata responses mark a topic as internal. Dead letter topics are not marked, so that tools show them. */
export function isListedAsInternal(topic: string): boolean {
  return isInternalTopic(topic) || isUnlisted(topic)
}

/** Returns the reason why records cannot be scheduled for a topic, or null if they can. */
export function scheduleTargetProblem(target: string): string | null {
  if (isInternalTopic(target) || authorizingTopic(target) !== target) return 'it is an internal topic'
  if (topicNameProblem(target) !== null) return topicNameProblem(target)
  return topicNameProblem(undeliverableTopic(target)) === null ? null : 'its name has more than 233 characters'
}

/** Room for the ID and the headers of a scheduled record. */
const OVERHEAD_BYTES = 4_096

const MIN_IN_SYNC = 'min.insync.replicas'

/** The settings of an owner topic that its companions inherit. */
export interface OwnerSettings {
  readonly maxMessageBytes: number
  /** The owner's `min.insync.replicas` override, or undefined if it uses the broker default. */
  readonly minInSync?: string | undefined
}

/**
 * Returns the settings that a companion topic must have in order not to lose records. The controller refuses to change
 * these settings.
 */
export function fixedConfigs(topic: string): Readonly<Record<string, string>> {
  // A schedule topic must be compacted, because retention would delete waiting records. A retry topic must not be,
  // because compaction would keep only the last retry of each key.
  if (scheduleTarget(topic) !== null) return { 'cleanup.policy': 'compact' }
  return isRetryTopic(topic) ? { 'cleanup.policy': 'delete' } : {}
}

/**
 * Whether a topic must have exactly one partition. Schedule topics must, because a cancellation has to be in the same
 * log as the record that it cancels.
 */
export function hasOnePartition(topic: string): boolean {
  return scheduleTarget(topic) !== null
}

/**
 * Returns the settings for a new schedule topic or undeliverable topic. Both are created with one partition and their
 * owner's replication factor.
 */
export function companionConfigs(
  companion: string,
  { maxMessageBytes, minInSync }: OwnerSettings,
): Record<string, string> {
  return {
    ...(scheduleTarget(companion) === null ? DEAD_LETTER_CONFIGS : scheduleTopicConfigs(maxMessageBytes)),
    ...(minInSync !== undefined && { [MIN_IN_SYNC]: minInSync }),
  }
}

/**
 * Returns a companion topic's new settings after the settings of its owner topic have changed. Size limits never
 * shrink, because the companion may still hold large records.
 */
export function inheritConfigs(
  companion: string,
  current: ReadonlyMap<string, string>,
  { before, after }: { readonly before: OwnerSettings; readonly after: OwnerSettings },
): ReadonlyMap<string, string> {
  const next = new Map(current)
  const derived = companionConfigs(companion, after)
  if (after.maxMessageBytes > before.maxMessageBytes)
    for (const name of ['max.message.bytes', 'segment.bytes'])
      if (Number(derived[name]) > Number(current.get(name) ?? 0)) next.set(name, derived[name] as string)
  if (after.minInSync === before.minInSync) return next
  if (after.minInSync === undefined) next.delete(MIN_IN_SYNC)
  else next.set(MIN_IN_SYNC, after.minInSync)
  return next
}

/**
 * The settings of every dead letter topic that Millrace creates. A dead letter waits for a person, so it never expires.
 * One that is too large for the topic would block later records, so the topic accepts nearly any size that a producer
 * can send.
 */
export const DEAD_LETTER_CONFIGS: Readonly<Record<string, string>> = {
  'cleanup.policy': 'delete',
  'retention.ms': '-1',
  'retention.bytes': '-1',
  'max.message.bytes': String(100 << 20),
}

/** Returns the settings of a schedule topic, given its target's `max.message.bytes`. */
export function scheduleTopicConfigs(maxMessageBytes: number): Record<string, string> {
  return {
    'cleanup.policy': 'compact',
    'message.timestamp.type': 'CreateTime',
    // Roll segments often, so that delivered records are compacted away soon. The log should stay short because a
    // scheduler reads all of it at startup.
    'segment.bytes': String(Math.min(Math.max(64 << 20, 2 * maxMessageBytes), 2 ** 31 - 1)),
    'segment.ms': '3600000',
    // Keep tombstones for a day, so that a mirror or scheduler can be disconnected for that long without missing any.
    'delete.retention.ms': '86400000',
    'max.message.bytes': String(Math.min(Math.max(1 << 20, maxMessageBytes) + OVERHEAD_BYTES, 2 ** 31 - 1)),
  }
}
