import { deletedWith, scheduleTarget } from '@millrace/base'
import { DELETE_PROTECTION, parseBoolean } from '@millrace/settings'
import type { ClusterImage } from '../image/image.ts'
import { topicSource } from '../tiering/restore-state.ts'

/** Whether a topic has `delete.protection=true`. An unfinished restore has copied the setting, but can be given up. */
export function isDeleteProtected(image: ClusterImage, name: string): boolean {
  const isSet = parseBoolean(image.configs({ kind: 'topic', name }).get(DELETE_PROTECTION) ?? '')
  return isSet && topicSource(image, image.topicByName(name)?.id ?? '') === null
}

/** Why a topic must not be deleted, or null if it may. A topic and its schedule protect each other. */
export function protectionProblem(image: ClusterImage, topic: string): string | null {
  const found = [topic, scheduleTarget(topic) ?? topic, ...deletedWith(topic)].find((name) =>
    isDeleteProtected(image, name),
  )
  if (found === undefined) return null
  return `topic "${found}" has ${DELETE_PROTECTION}=true; set it to false first if you mean to delete the records`
}
