import { deletedWith, scheduleTarget } from '@millrace/base'
import { DELETE_PROTECTION, parseBoolean } from '@millrace/settings'
import type { ClusterImage } from '../image/image.ts'
import { topicSource } from '../tiering/restore-state.ts'

/**
 * Whether a topic has `delete.protection=true`. The setting is ignored while the topic is being restored, so that an
 * operator can abandon the restore by deleting the topic.
 */
export function isDeleteProtected(image: ClusterImage, name: string): boolean {
  const isSet = parseBoolean(image.configs({ kind: 'topic', name }).get(DELETE_PROTECTION) ?? '')
  return isSet && topicSource(image, image.topicByName(name)?.id ?? '') === null
}

/** Returns why a topic must not be deleted, or null. Protecting either a topic or its schedule topic protects both. */
export function protectionProblem(image: ClusterImage, topic: string): string | null {
  const found = [topic, scheduleTarget(topic) ?? topic, ...deletedWith(topic)].find((name) =>
    isDeleteProtected(image, name),
  )
  if (found === undefined) return null
  return `topic "${found}" has ${DELETE_PROTECTION}=true; set it to false first if you mean to delete the records`
}
