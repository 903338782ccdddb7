// A companion is a topic that belongs to another topic or to a group. A topic has its schedule, its undeliverable
// records and its send-back progress, and a group has its retry topic. This module defines their names and settings.
import { isInternalTopic, topicNameProblem } from './names.ts'

const SCHEDULE_PREFIX = '__scheduled.'
const UNDELIVERABLE_PREFIX = '__undeliverable.'
const PROGRESS_SUFFIX = '.sent-back'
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

/** The topic that records which dead letters of `topic` were sent back. */
export function progressTopic(topic: string): string {
  return topic + PROGRESS_SUFFIX
}

/** The dead letter topic of a progress topic; null for any other topic. */
export function progressSource(topic: string): string | null {
  return topic.endsWith(PROGRESS_SUFFIX) ? topic.slice(0, -PROGRESS_SUFFIX.length) : null
}

/** The names of all companions that a topic can have. Each is created when it is first needed. */
export function companionsOf(topic: string): readonly string[] {
  const undeliverable = undeliverableTopic(topic)
  return [scheduleTopic(topic), undeliverable, progressTopic(undeliverable), progressTopic(topic)]
}

/** The topic that has this one among its companions; null if there is none, as for the retry topic of a group. */
export function ownerOf(topic: string): string | null {
  if (isRetryTopic(topic)) return null
  if (topic.startsWith(UNDELIVERABLE_PREFIX)) return (progressSource(topic) ?? topic).slice(UNDELIVERABLE_PREFIX.length)
  return scheduleTarget(topic) ?? progressSource(topic)
}

/** The name of a companion when its owner is copied to `owner`. A topic without an owner is itself that copy. */
export function companionFor(companion: string, owner: string): string {
  return companionsOf(owner)[companionsOf(ownerOf(companion) ?? companion).indexOf(companion)] ?? owner
}

/**
 * The companions that the controller deletes together with a topic. Waiting records must not reach a later topic of the
 * same name, whereas undeliverable ones stay for an operator to decide.
 */
export function deletedWith(topic: string): readonly string[] {
  return [scheduleTopic(topic)]
}

/** The companions that hold records of a topic. They inherit its ACLs, its durability and its size limit. */
export function inheritingCompanions(topic: string): readonly string[] {
  return [scheduleTopic(topic), undeliverableTopic(topic)]
}

/** The topic whose ACLs apply: the owner for a companion that holds its records, and otherwise the topic itself. */
export function authorizingTopic(topic: string): string {
  const hasDeadLetters = topic.startsWith(UNDELIVERABLE_PREFIX) && progressSource(topic) === null
  return hasDeadLetters ? topic.slice(UNDELIVERABLE_PREFIX.length) : (scheduleTarget(topic) ?? topic)
}

/** Whether the topic is the retry topic of a group. */
export function isRetryTopic(topic: string): boolean {
  return topic.startsWith(RETRY_PREFIX)
}

/**
 * Whether a topic holds waiting, undeliverable or retried records. Millrace matches no subscription pattern against it,
 * because these records were never delivered, or belong to one group.
 */
export function isDeliveryTopic(topic: string): boolean {
  return topic.startsWith(SCHEDULE_PREFIX) || topic.startsWith(UNDELIVERABLE_PREFIX) || isRetryTopic(topic)
}

/**
 * Whether Kafka's rule applies that topic names may not differ only in "." and "_". The groups `a.b` and `a_b` are
 * distinct, so each needs its own retry topic, with its own companions.
 */
export function mayCollide(topic: string): boolean {
  return !isRetryTopic(ownerOf(topic) ?? topic)
}

/** Whether a listing of all topics leaves this one out, because other clients match their patterns against it. */
export function isUnlisted(topic: string): boolean {
  return topic.startsWith(SCHEDULE_PREFIX) || isRetryTopic(topic)
}

/** Whether the metadata for clients marks a topic as internal. Dead letters are not, so that tools show them. */
export function isListedAsInternal(topic: string): boolean {
  return isInternalTopic(topic) || isUnlisted(topic)
}

/** Why records cannot be scheduled for a topic; null if they can. */
export function scheduleTargetProblem(target: string): string | null {
  if (isInternalTopic(target) || authorizingTopic(target) !== target) return 'it is an internal topic'
  if (topicNameProblem(target) !== null) return topicNameProblem(target)
  return topicNameProblem(undeliverableTopic(target)) === null ? null : 'its name has more than 233 characters'
}

/** Room for the ID and the headers of a scheduled record. */
const OVERHEAD_BYTES = 4_096

const MIN_IN_SYNC = 'min.insync.replicas'

/** The settings of an owner from which those of its companions are derived. */
export interface OwnerSettings {
  readonly maxMessageBytes: number
  /** The owner's own `min.insync.replicas`, or undefined if it uses that of the brokers. */
  readonly minInSync?: string | undefined
}

/** The settings that a companion needs to keep its records. The controller refuses to change them. */
export function fixedConfigs(topic: string): Readonly<Record<string, string>> {
  // Retention would delete waiting records, and compaction would drop all but the last retry of a key.
  if (scheduleTarget(topic) !== null) return { 'cleanup.policy': 'compact' }
  return isRetryTopic(topic) ? { 'cleanup.policy': 'delete' } : {}
}

/** Whether partitions cannot be added to a companion. A cancellation must follow its record in the same log. */
export function hasOnePartition(topic: string): boolean {
  return scheduleTarget(topic) !== null
}

/**
 * The settings of a new schedule or topic of undeliverable records. Both have one partition, and the replication
 * factor of their owner.
 */
export function companionConfigs(
  companion: string,
  { maxMessageBytes, minInSync }: OwnerSettings,
): Record<string, string> {
  return {
    ...(scheduleTarget(companion) === null ? UNDELIVERABLE_CONFIGS : scheduleTopicConfigs(maxMessageBytes)),
    ...(minInSync !== undefined && { [MIN_IN_SYNC]: minInSync }),
  }
}

/** The settings of such a companion after its owner has changed. Sizes never shrink, because large records may wait. */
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

/** A dead letter that did not fit would block all later records, and a producer cannot send a much larger one. */
const UNDELIVERABLE_CONFIGS = { 'cleanup.policy': 'delete', 'max.message.bytes': String(100 << 20) }

/** The settings of a schedule whose target has this `max.message.bytes`. */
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
