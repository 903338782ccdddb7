import { ErrorCode, isInternalTopic } from '@millrace/base'
import { mirrorSource, parseBoolean, parseList, type Properties } from '@millrace/settings'
import type { ClusterImage, ConfigResource, TopicImage } from '../image/image.ts'
import { Rejected } from '../outcome.ts'
import type { MetadataRecord } from '../records/records.ts'
import type { ImageState } from '../image/state.ts'
import { tierLocationProblem } from './tier-location.ts'

const ENABLE = 'remote.storage.enable'

/** Whether the topic has `remote.storage.enable=true`. */
export function isTiered(image: Pick<ClusterImage, 'configs'>, topic: string): boolean {
  return isSet(image.configs({ kind: 'topic', name: topic }), ENABLE)
}

function isSet(settings: Properties, name: string): boolean {
  return parseBoolean(settings.get(name) ?? '')
}

/** Throws `Rejected` if the settings `next` break a rule of tiered storage. The topic need not exist yet. */
export function checkTiering(image: ClusterImage, topic: string, next: Properties): void {
  const problem = isSet(next, ENABLE) ? enabledProblem(image, topic, next) : disabledProblem(image, topic, next)
  if (problem !== null) throw new Rejected(ErrorCode.INVALID_CONFIG, `${ENABLE}: ${problem}`)
}

function enabledProblem(image: ClusterImage, topic: string, next: Properties): string | null {
  // Internal topics cannot be tiered. Make an exception if the topic already is, because earlier releases allowed
  // tiering the audit log.
  if (isInternalTopic(topic) && !isTiered(image, topic)) return `the internal topic ${topic} cannot use tiered storage`
  if (mirrorSource(next) !== null) return 'a mirror topic cannot use tiered storage; enable it after the promotion'
  return isTiered(image, topic) ? null : tierLocationProblem(image)
}

function disabledProblem(image: ClusterImage, topic: string, next: Properties): string | null {
  if (!isTiered(image, topic) || isSet(next, 'remote.log.delete.on.disable')) return null
  return 'disabling tiered storage deletes the records in remote storage; to do so, also set remote.log.delete.on.disable=true; to keep them and stop uploading, set remote.log.copy.disable=true instead'
}

/** Returns the reason why the brokers' default cleanup policy cannot be set to `policy`, or null if it can. */
export function defaultPolicyProblem(image: ClusterImage, policy: string): string | null {
  if (image.tierOwner === null || !parseList(policy).includes('compact')) return null
  for (const [topic, settings] of image.configured('topic'))
    if (isSet(settings, ENABLE) && !settings.has('cleanup.policy'))
      return `log.cleanup.policy=${policy} would apply to the tiered topic "${topic}", which cannot be compacted: set cleanup.policy=delete on all tiered topics first`
  return null
}

/** Returns the record that drops a topic's remote tier, if the new settings disable tiered storage. */
export function droppedTier(image: ClusterImage, { kind, name }: ConfigResource, next: Properties): MetadataRecord[] {
  const topic = kind === 'topic' && isTiered(image, name) && !isSet(next, ENABLE) ? image.topicByName(name) : null
  return topic === null ? [] : [{ name: 'dropTier', value: { topicId: topic.id } }]
}

/** Returns the extra record needed to delete a topic that has ever used tiered storage. */
export function deletedTier(state: ImageState, { id, name }: TopicImage): MetadataRecord[] {
  if (!isTiered(state, name) && !state.tiers.hasHeads(id)) return []
  return [{ name: 'deletedTieredTopic', value: { topicId: id, name, purged: false } }]
}
