import type { ConfigEntry } from '@millrace/client'
import { isFailure } from '../failures.ts'
import type { PageRequest } from '../page.ts'

const MAX_SETTINGS = 20
const MAX_TOPICS = 5

/** A setting whose name contains the search text. */
export interface FoundSetting {
  readonly name: string
  /** The value that the brokers use, or null for a topic setting. */
  readonly value: string | null
  readonly documentation: string | null
  /** The topics that override the setting. */
  readonly topics: readonly { readonly name: string; readonly value: string }[]
  readonly topicCount: number
}

/**
 * Finds broker and topic settings whose names contain the text. Users who may not read broker settings find only topic
 * settings.
 */
export async function settingsWith(text: string, { snapshot, visitor }: PageRequest): Promise<readonly FoundSetting[]> {
  const wanted = text.trim().toLowerCase()
  // Do not query a broker if the text cannot be part of a setting name.
  if (!/^[a-z][a-z.]{2,}$/.test(wanted)) return []
  const broker = snapshot.brokers.find(({ isRunning }) => isRunning)
  const ofBroker = broker === undefined ? [] : await readSettings(visitor.client.admin.brokerConfigs(broker.id))
  const found = new Map(ofBroker.map((entry) => [entry.name, entry]))
  const ofTopics = new Map<string, { readonly name: string; readonly value: string }[]>()
  for (const topic of snapshot.topics.values())
    for (const [name, value] of topic.settings) {
      const own = ofTopics.get(name) ?? []
      ofTopics.set(name, own)
      own.push({ name: topic.name, value })
    }
  return [...new Set([...found.keys(), ...ofTopics.keys()])]
    .filter((name) => `.${name}`.includes(`.${wanted}`))
    .toSorted((a, b) => a.length - b.length || (a < b ? -1 : 1))
    .slice(0, MAX_SETTINGS)
    .map((name) => {
      const topics = ofTopics.get(name) ?? []
      const { value = null, documentation = null } = found.get(name) ?? {}
      return { name, value, documentation, topics: topics.slice(0, MAX_TOPICS), topicCount: topics.length }
    })
}

/** Returns a broker's settings, or an empty list if access is denied or the broker does not respond. */
function readSettings(asked: Promise<readonly ConfigEntry[]>): Promise<readonly ConfigEntry[]> {
  return asked.catch((error: unknown) => {
    if (isFailure(error)) return []
    throw error
  })
}
