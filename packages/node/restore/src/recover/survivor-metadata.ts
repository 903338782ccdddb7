import { OFFSETS_TOPIC, pluralize, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC, type Uuid } from '@millrace/base'
import type { StoredQuorum } from '@millrace/controller'
import { type ClusterImage, createImage, decodeBatch, type FollowedImage } from '@millrace/metadata'
import { brokerConfigValue, parseInteger, type Properties } from '@millrace/settings'
import type { SurvivorLog } from './log-survey.ts'

/** A topic that the recovered cluster will have. */
export interface KnownTopic {
  readonly topicId: Uuid
  readonly topic: string
  readonly partitions: number
}

/** The settings with the partition counts of the internal topics, which decide where a coordinator looks for a key. */
const PARTITION_SETTINGS = new Map([
  [OFFSETS_TOPIC, 'offsets.topic.num.partitions'],
  [TRANSACTION_STATE_TOPIC, 'transaction.state.log.num.partitions'],
  [SHARE_STATE_TOPIC, 'share.coordinator.state.topic.num.partitions'],
])

/** Applies all entries, because the lost nodes may have committed those that the survivor only stored. */
export function replayAll({ snapshot, entries }: StoredQuorum): FollowedImage {
  const image = createImage()
  if (snapshot !== null) image.load(snapshot.index, snapshot.content)
  for (const { index, kind, payload } of entries) if (kind === 'data') image.apply(index, payload)
  return image
}

/**
 * Lists the topics of the metadata, and adds the topics and partitions that only the disk has. A broker gets its
 * metadata from the active controller, so it can be ahead of its own node's metadata log. A topic on the disk is
 * therefore the newer one of two with the same name, unless the metadata log has its deletion.
 */
export function findAllTopics(
  { image, deleted, properties }: { image: ClusterImage; deleted: ReadonlySet<Uuid>; properties: Properties },
  logs: readonly SurvivorLog[],
  notes: string[],
): readonly KnownTopic[] {
  const topics = new Map<string, KnownTopic>()
  for (const { id, name, partitions } of image.topics.values())
    topics.set(name, { topicId: id, topic: name, partitions: partitions.length })
  const onDisk = Map.groupBy(logs, (log) => log.topicId)
  for (const [topicId, own] of onDisk) {
    const known = image.topics.get(topicId)
    const topic = known?.name ?? (own[0] as SurvivorLog).topic
    if (known === undefined && (deleted.has(topicId) || onDisk.has(topics.get(topic)?.topicId ?? ''))) {
      const reason = deleted.has(topicId) ? 'was deleted' : 'has the name of another topic'
      notes.push(`The topic ${topic} with ID ${topicId} ${reason}. Its logs are moved to stray/.`)
      continue
    }
    const setting = known === undefined ? PARTITION_SETTINGS.get(topic) : undefined
    const least = setting === undefined ? 0 : parseInteger(brokerConfigValue(properties, setting))
    const partitions = own.reduce((count, { partition }) => Math.max(count, partition + 1), least)
    if (partitions <= (known?.partitions.length ?? 0)) continue
    topics.set(topic, { topicId, topic, partitions })
    const size = `It gets ${pluralize(partitions, 'partition')}, and may have had more.`
    notes.push(
      known === undefined
        ? `${topic} is newer than this node's metadata. ${size} Its retention is unlimited: set its settings again.`
        : `${topic} has partitions that are newer than this node's metadata. ${size}`,
    )
  }
  return [...topics.values()]
}

/** The topics whose deletion the survivor knows. */
export function deletedTopics(image: ClusterImage, { earlierEntries, entries }: StoredQuorum): ReadonlySet<Uuid> {
  const deleted = new Set([...image.deletedTieredTopics.keys(), ...image.purgedTieredTopics])
  for (const { kind, payload } of [...earlierEntries, ...entries])
    for (const { name, value } of kind === 'data' ? decodeBatch(payload) : [])
      if (name === 'removeTopic') deleted.add(value.topicId)
  return deleted
}
