import { pluralize, INTERNAL_TOPICS, isInternalTopic, type MillraceError } from '@millrace/base'
import type { BrokerContext } from '@millrace/broker'
import { type ClusterImage, isCordoned } from '@millrace/metadata'
import {
  type ConfigKey,
  mergeLayers,
  MIRROR_SETTINGS,
  type Properties,
  TOPIC_KEYS,
  topicConfigValue,
} from '@millrace/settings'
import type { ClusterSnapshot } from '@millrace/tiering'
import { refusal } from './restore-points.ts'

type Saved = Pick<ClusterSnapshot, 'image' | 'retention'>

/** Returns each broker's own dynamic settings. */
export function brokerOverrides(image: ClusterImage): readonly Properties[] {
  return Array.from(image.brokers.keys(), (id) => image.configs({ kind: 'broker', name: String(id) }))
}

/** Returns the broker's static settings, overridden by the cluster-wide dynamic settings. */
export function clusterProperties({ image, config }: BrokerContext): Properties {
  return mergeLayers(image.configs({ kind: 'broker', name: '' }), config.properties)
}

/** Returns the lost cluster's retention defaults that differ on at least one broker of the target. */
export function changedDefaults(saved: Saved, properties: Properties, overrides: readonly Properties[]): Properties {
  const changed = Object.entries(saved.retention).flatMap(([name, common]): [string, string][] => {
    const resolve = (defaults: Properties): ReturnType<typeof topicConfigValue> =>
      topicConfigValue(TOPIC_KEYS.get(name) as ConfigKey, new Map(), defaults)
    const applied = brokerOverrides(saved.image)
      .map(resolve)
      .map(({ source, value }) => (source === 'broker' ? value : common))
    const old = applied.toSorted((one, other) => keptAmount(one) - keptAmount(other)).at(-1) ?? common
    return [new Map(), ...overrides].some((own) => resolve(mergeLayers(own, properties)).value !== old)
      ? [[name, old]]
      : []
  })
  return new Map(changed)
}

/**
 * Ranks a retention setting: a higher number means that more data is kept. If the brokers had different values, the
 * restore picks the highest-ranked one.
 */
function keptAmount(value: string): number {
  if (value === 'compact' || Number(value) < 0) return Number.MAX_VALUE
  return Number(value) || 0
}

/**
 * Returns a topic's saved settings. `defaults` holds the old values of the broker defaults that have changed since. If
 * the topic relied on such a default, the old value becomes an explicit topic setting, so that the topic behaves as
 * before.
 */
export function pinnedSettings(
  saved: Saved,
  topic: string,
  { defaults, notes }: { readonly defaults: Properties; readonly notes: string[] },
): Properties {
  const own = saved.image.configs({ kind: 'topic', name: topic })
  const pinned = [...defaults].filter(([name]) => !own.has(name))
  if (pinned.length === 0 || INTERNAL_TOPICS.has(topic)) return own
  notes.push(
    `${topic} gets ${pinned.map((pair) => pair.join('=')).join(', ')}, because the default of the brokers has changed.`,
  )
  return new Map([...own, ...pinned])
}

export function withoutMirroring(settings: Properties): Properties {
  return new Map([...settings].filter(([name]) => !MIRROR_SETTINGS.includes(name)))
}

/** Removes the replication throttles, which refer to the topic's former replicas. */
export function withoutThrottles(settings: Properties): Properties {
  return new Map([...settings].filter(([name]) => !name.endsWith('.throttled.replicas')))
}

export function tooFewBrokers(
  image: ClusterImage,
  topics: readonly { readonly topic: string; readonly replicationFactor: number }[],
): MillraceError | null {
  const brokers = [...image.brokers.keys()].filter((id) => !isCordoned(image, id)).length
  const cordoned = image.brokers.size - brokers
  const tooWide = topics.filter(({ replicationFactor }) => replicationFactor > brokers)
  const named = tooWide.find(({ topic }) => !isInternalTopic(topic)) ?? tooWide[0]
  if (named === undefined) return null
  return refusal(
    `Topic ${named.topic} has ${named.replicationFactor} replicas, but this cluster has ${pluralize(brokers, 'broker')}${cordoned > 0 ? ` besides ${cordoned} cordoned` : ''}.`,
    `${cordoned > 0 ? 'Uncordon' : 'Start'} more brokers, or add --max-replication-factor ${brokers}.`,
  )
}
