import { countText } from '@millrace/base'
import type { TopicState } from '@millrace/diagnostics'
import { DELETE_PROTECTION, parseBoolean } from '@millrace/settings'

const MAX_GROUPS = 5

/** Returns the reason why the console refuses to delete this topic or its records, or null if deletion is allowed. */
export function deletionRefusal({ isInternal, settings }: TopicState): string | null {
  if (isInternal) return 'Not possible here: this is an internal topic.'
  if (!parseBoolean(settings.get(DELETE_PROTECTION) ?? '')) return null
  return `Not possible: the topic has ${DELETE_PROTECTION}=true. Change that in its configuration first.`
}

/** Describes a topic's current consumers and producers, or returns an empty string if it has none. */
export function usersText(topic: TopicState): string {
  const { groups } = topic
  const names = [...groups.slice(0, MAX_GROUPS), ...(groups.length > MAX_GROUPS ? ['others'] : [])].join(', ')
  const readers = `${countText(groups.length)} ${groups.length === 1 ? 'group reads' : 'groups read'} the topic: ${names}. `
  return (groups.length > 0 ? readers : '') + (isWritten(topic) ? 'Producers are writing to it.' : '')
}

export function isWritten({ recordsPerSecond }: TopicState): boolean {
  return (recordsPerSecond ?? 0) > 0
}
