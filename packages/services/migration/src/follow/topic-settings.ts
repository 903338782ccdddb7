import type { ConfigEntry } from '@millrace/client'
import {
  parseBoolean,
  parseInteger,
  TOPIC_KEYS,
  topicConfigProblem,
  topicConfigsProblem,
  VALIDATION_SETTINGS,
} from '@millrace/settings'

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
 * Matches the topic settings that are never copied: the `mirror.*` settings, `scheduler.enable` (which is switched
 * during a cutover) and the replication throttles (which contain the source's broker IDs).
 */
const OWN = /^mirror\.|^scheduler\.enable$|\.replication\.throttled\.replicas$/
/** A promotion sets this limit to `FENCE` at the source. That value is never copied. */
export const SIZE_LIMIT = 'max.message.bytes'
export const FENCE = '0'
/** Tiered storage settings, which have no effect because a mirror topic cannot be tiered. */
const TIERING = /^remote\.|^local\.retention\./
/** The old timestamp limit. Kafka 3.6 split it into the two settings below, and 4.0 removed it. */
const DIFFERENCE = 'message.timestamp.difference.max.ms'
const DIRECTIONS = ['message.timestamp.before.max.ms', 'message.timestamp.after.max.ms']
const NO_LIMIT = '9223372036854775807'
/**
 * The smallest `segment.bytes` that Millrace accepts. Kafka before 4.0 allows smaller values, which are raised to this
 * minimum. Falling back to the 1 GB default instead would delay compaction and retention.
 */
const SMALLEST_SEGMENT = 1024 * 1024

/**
 * Turns every effective setting of the source topic into an override on the mirror.
 *
 * Default values are copied too, because the two clusters' defaults can differ or change. Besides, Kafka does not
 * reliably report which values are defaults: it reports a retention set with `log.retention.hours` as a default.
 */
export function translate(entries: readonly ConfigEntry[]): Translated {
  const settings = new Map<string, string>()
  const ignored: string[] = []
  const replaced: string[] = []
  for (const { name, value, source } of withTimestampLimits(entries)) {
    if (value === null || OWN.test(name) || (name === SIZE_LIMIT && value === FENCE)) continue
    // Validation stops the writes to a topic whose schemas are not in this cluster, so the user must enable it.
    if (VALIDATION_SETTINGS.includes(name)) {
      if (parseBoolean(value)) replaced.push(`${name}=${value} becomes false, until you set it on this cluster`)
      continue
    }
    const key = TOPIC_KEYS.get(name)
    if (key?.effect !== 'yes' || TIERING.test(name)) {
      if (source !== 'default' && value !== key?.default) ignored.push(name)
      // Copy an explicit override even if Millrace ignores the setting, because topic management tools expect to read
      // back the values that they set.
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
  return source === 'topic' && value !== null && !OWN.test(name) && !VALIDATION_SETTINGS.includes(name)
}

/**
 * Replaces `message.timestamp.difference.max.ms` with the newer `before` and `after` limits. As in Kafka, the old value
 * is used for each of the newer limits that is not set.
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
