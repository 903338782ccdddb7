import type { ConfigEntry } from '@millrace/client'
import { isFailure } from '../failures.ts'
import type { PageRequest } from '../page.ts'

const MAX_SETTINGS = 20
const MAX_TOPICS = 5

/** A setting whose name has the text that a user looks for. */
export interface FoundSetting {
  readonly name: string
  /** Of the brokers; null if it is a setting of topics. */
  readonly value: string | null
  readonly documentation: string | null
  /** Topics with a value of their own. */
  readonly topics: readonly { readonly name: string; readonly value: string }[]
  readonly topicCount: number
}

/** Settings of brokers and topics by a part of their names. Users who may not see those of brokers find those that topics have. */
export async function settingsWith(text: string, { snapshot, visitor }: PageRequest): Promise<readonly FoundSetting[]> {
  const wanted = text.trim().toLowerCase()
  // If no setting name matches, no broker is queried.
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

/** Empty if the user may not see them, or if the broker does not respond. */
function readSettings(asked: Promise<readonly ConfigEntry[]>): Promise<readonly ConfigEntry[]> {
  return asked.catch((error: unknown) => {
    if (isFailure(error)) return []
    throw error
  })
}
