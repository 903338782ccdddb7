import type { ConfigEntry } from '@millrace/client'
import { parseBoolean, parseInteger, TOPIC_KEYS, topicConfigProblem, topicConfigsProblem } from '@millrace/settings'

/** The settings of a topic of the source, as this cluster can have them. */
export interface Translated {
  /** What the copy gets. */
  readonly settings: ReadonlyMap<string, string>
  /** Settings that somebody has chosen at the source, but that are unknown or without effect here. */
  readonly ignored: readonly string[]
  /** Values that this cluster does not accept, each with what the copy gets instead. */
  readonly replaced: readonly string[]
}

/** Settings of the copy itself, the one that stops the scheduler for a cutover, and those that name brokers while replicas move. Each cluster has its own. */
const OWN = /^mirror\.|^scheduler\.enable$|\.replication\.throttled\.replicas$/
/** These have no effect on the copy, because a mirror topic cannot be tiered. */
const TIERING = /^remote\.|^local\.retention\./
/** Kafka 3.6 has split it into these two, and 4.0 has removed it. */
const DIFFERENCE = 'message.timestamp.difference.max.ms'
const DIRECTIONS = ['message.timestamp.before.max.ms', 'message.timestamp.after.max.ms']
const NO_LIMIT = '9223372036854775807'
/** Kafka before 4.0 accepts smaller segments. With the default instead, compaction and retention would wait for a gigabyte. */
const SMALLEST_SEGMENT = 1024 * 1024

/**
 * Every effective value becomes a setting of the copy, wherever it comes from. The defaults of the two clusters can differ and change, and the source of a
 * value proves nothing: Kafka calls a retention that `log.retention.hours` gives a default.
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
      // Tools that manage topics expect to find what they have set.
      if (key !== undefined && source === 'topic' && isAccepted(name, value)) settings.set(name, value)
    } else if (isAccepted(name, value)) settings.set(name, value)
    else if (name === 'segment.bytes' && parseInteger(value) < SMALLEST_SEGMENT) {
      settings.set(name, String(SMALLEST_SEGMENT))
      replaced.push(`${name}=${value} becomes ${SMALLEST_SEGMENT}`)
    } else replaced.push(`${name}=${value} becomes the default of this cluster`)
  }
  return { settings, ignored, replaced }
}

/** Whether the topic itself has this setting, and it would follow that of a source. */
export function isOfTopic({ name, value, source }: ConfigEntry): boolean {
  return source === 'topic' && value !== null && !OWN.test(name)
}

/** In Kafka the old setting applies to each direction that has no limit of its own. */
function withTimestampLimits(entries: readonly ConfigEntry[]): readonly ConfigEntry[] {
  const old = entries.find(({ name }) => name === DIFFERENCE)
  if (old === undefined) return entries
  const limits = DIRECTIONS.map(
    (name) => entries.find((one) => one.name === name && one.value !== NO_LIMIT) ?? { ...old, name },
  )
  return [...entries.filter((one) => one !== old && !DIRECTIONS.includes(one.name)), ...limits]
}

function isAccepted(name: string, value: string): boolean {
  if (name === 'remote.storage.enable' && parseBoolean(value)) return false
  return topicConfigProblem(name, value) === null && topicConfigsProblem(new Map([[name, value]]), new Map()) === null
}
