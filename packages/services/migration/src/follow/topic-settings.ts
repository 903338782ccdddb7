import type { ConfigEntry } from '@millrace/client'
import { parseBoolean, parseInteger, TOPIC_KEYS, topicConfigProblem, topicConfigsProblem } from '@millrace/settings'

/** The settings of a source topic, translated for this cluster. */
export interface Translated {
  /** The settings to apply to the mirror topic. */
  readonly settings: ReadonlyMap<string, string>
  /** The settings that were explicitly set at the source, but are unknown or have no effect here. */
  readonly ignored: readonly string[]
  /** The values that this cluster rejects, each with the replacement used for the mirror topic. */
  readonly replaced: readonly string[]
}

/**
 * Matches the settings that are never copied: the mirror settings, the scheduler switch for a cutover, and replication
 * throttles, which name brokers.
 */
const OWN = /^mirror\.|^scheduler\.enable$|\.replication\.throttled\.replicas$/
/** Tiered storage settings, which have no effect because a mirror topic cannot be tiered. */
const TIERING = /^remote\.|^local\.retention\./
/** The old timestamp limit. Kafka 3.6 split it into the two settings below, and 4.0 removed it. */
const DIFFERENCE = 'message.timestamp.difference.max.ms'
const DIRECTIONS = ['message.timestamp.before.max.ms', 'message.timestamp.after.max.ms']
const NO_LIMIT = '9223372036854775807'
/**
 * The minimum segment size here. Smaller values from Kafka before 4.0 are raised to it, because the 1 GB default would
 * delay compaction and retention.
 */
const SMALLEST_SEGMENT = 1024 * 1024

/**
 * Turns every effective setting of the source topic into an override on the mirror, including defaults.
 *
 * The two clusters' defaults can differ and change. A value's reported origin is also unreliable: Kafka calls a
 * retention set by `log.retention.hours` a default.
 */
export function translate(entries: readonly ConfigEntry[]): Translated {
  const settings = new Map<string, string>()
  const ignored: string[] = []
  const replaced: string[] = []
  for (const { name, value, source } of withTimestampLimits(entries)) {
    if (value === null || OWN.test(name)) continue
    const key = TOPIC_KEYS.get(name)
    if (key?.effect !== 'yes' || TIERING.test(name)) {
      if (source !== 'default' && value !== key?.default) ignored.push(name)
      // Keep an explicit override even if it has no effect here, because topic management tools expect to find what
      // they set.
      if (key !== undefined && source === 'topic' && isAccepted(name, value)) settings.set(name, value)
    } else if (isAccepted(name, value)) settings.set(name, value)
    else if (name === 'segment.bytes' && parseInteger(value) < SMALLEST_SEGMENT) {
      settings.set(name, String(SMALLEST_SEGMENT))
      replaced.push(`${name}=${value} becomes ${SMALLEST_SEGMENT}`)
    } else replaced.push(`${name}=${value} becomes the default of this cluster`)
  }
  return { settings, ignored, replaced }
}

/** Whether this is a topic-level override that is kept in sync with the source. */
export function isOfTopic({ name, value, source }: ConfigEntry): boolean {
  return source === 'topic' && value !== null && !OWN.test(name)
}

/**
 * Replaces the old timestamp limit with the two newer settings. As in Kafka, it applies to each direction that has no
 * limit of its own.
 */
function withTimestampLimits(entries: readonly ConfigEntry[]): readonly ConfigEntry[] {
  const old = entries.find(({ name }) => name === DIFFERENCE)
  if (old === undefined) return entries
  const limits = DIRECTIONS.map(
    (name) => entries.find((entry) => entry.name === name && entry.value !== NO_LIMIT) ?? { ...old, name },
  )
  return [...entries.filter((entry) => entry !== old && !DIRECTIONS.includes(entry.name)), ...limits]
}

function isAccepted(name: string, value: string): boolean {
  if (name === 'remote.storage.enable' && parseBoolean(value)) return false
  return topicConfigProblem(name, value) === null && topicConfigsProblem(new Map([[name, value]]), new Map()) === null
}
