import { isInternalTopic, scheduleTarget, SCHEMAS_TOPIC } from '@millrace/base'
import { parseBoolean, type Properties } from '@millrace/settings'
import type { ClusterImage } from '../image/image.ts'
import { topicSource } from './restore-state.ts'

/** Whether topics are backed up by default. This matters only for untiered topics that do not set `backup.enable`. */
export function coversAllTopics(brokerProperties: Properties): boolean {
  return parseBoolean(brokerProperties.get('log.backup.enable') ?? 'true')
}

/**
 * Whether restore points include a topic's records. A topic that is being restored is excluded, because it is
 * incomplete.
 */
export function isCovered(image: ClusterImage, topic: string, { coversAll }: { coversAll: boolean }): boolean {
  if (isInternalTopic(topic) || topic === SCHEMAS_TOPIC) return true
  if (topicSource(image, image.topicByName(topic)?.id ?? '') !== null) return false
  // A schedule topic uses the settings of its target topic.
  const configs = image.configs({ kind: 'topic', name: scheduleTarget(topic) ?? topic })
  const own = configs.get('backup.enable')
  return own === undefined
    ? coversAll || parseBoolean(configs.get('remote.storage.enable') ?? 'false')
    : parseBoolean(own)
}
