import { isInternalTopic, scheduleTarget, SCHEMAS_TOPIC, type Steps, toChunks } from '@millrace/base'
import { type ClusterImage, wasCreatedWithBackups, topicClosure, topicSource, brokersWithout } from '@millrace/metadata'
import { parseBoolean, type Properties } from '@millrace/settings'
import type { BackupStatus } from './backup-calls.ts'

/** Whether untiered topics without a setting of their own are covered. An upgrade must not begin to upload them unasked. */
export function coversAllTopics(image: ClusterImage, brokerProperties: Properties): boolean {
  const value = brokerProperties.get('log.backup.enable')
  return value === undefined ? wasCreatedWithBackups(image) : parseBoolean(value)
}

/** Whether restore points have the records of a topic. One that is being restored is incomplete. */
export function isCovered(image: ClusterImage, topic: string, { coversAll }: { coversAll: boolean }): boolean {
  if (isInternalTopic(topic) || topic === SCHEMAS_TOPIC) return true
  if (topicSource(image, image.topicByName(topic)?.id ?? '') !== null) return false
  // Records that wait for a topic are a part of it.
  const configs = image.configs({ kind: 'topic', name: scheduleTarget(topic) ?? topic })
  const own = configs.get('backup.enable')
  return own === undefined
    ? coversAll || parseBoolean(configs.get('remote.storage.enable') ?? 'false')
    : parseBoolean(own)
}

export function countUncovered(image: ClusterImage, brokerProperties: Properties): number {
  const coverage = { coversAll: coversAllTopics(image, brokerProperties) }
  return [...image.topics.values()].filter(({ name }) => !isCovered(image, name, coverage)).length
}

/** The topics that accept no records until a command has ended, without the companions that open with their owner. */
export function closedTopics(image: ClusterImage): BackupStatus['closedTopics'] {
  const ids = new Set([...image.table('restoreTopicSource').keys(), ...image.table('topicDeletion').keys()])
  return [...ids].flatMap((topicId): BackupStatus['closedTopics'] => {
    const name = image.topics.get(topicId)?.name
    if (name === undefined) return []
    const owner = topicSource(image, topicId)?.topic
    const state = topicClosure(image, name)
    if (owner === undefined) return state === null ? [] : [{ name, state }]
    const followsOwner = owner !== name && state !== null && topicClosure(image, owner) === state
    return followsOwner ? [] : [{ name, state: state ?? 'restoring' }]
  })
}

/** The brokers that take part in a cut. */
export function unfencedBrokers({ brokers }: ClusterImage): number[] {
  return [...brokers.values()].filter(({ fenced }) => !fenced).map(({ id }) => id)
}

/** The brokers that keep the cluster from taking restore points. */
export function outdatedBrokers(image: ClusterImage): number[] {
  return brokersWithout(image, 'restorePoints')
}

/** Values that differ whenever the metadata that a restore brings back has changed. Compare them by identity. */
export function* metadataMarks(image: ClusterImage): Steps<unknown[]> {
  const marks: unknown[] = []
  for (const chunk of toChunks(eachMark(image), 10_000)) {
    marks.push(...chunk)
    yield
  }
  return marks
}

/** An image replaces the objects that change, so their identities are enough. */
function* eachMark(image: ClusterImage): Iterable<unknown> {
  for (const { id, partitions } of image.topics.values()) yield* [id, partitions.length]
  for (const kind of ['topic', 'group', 'broker'] as const) yield* image.configured(kind).values()
  yield* [image.quotas, ...image.features.values()]
  yield* image.acls
  yield* image.scramUsers.values()
}
