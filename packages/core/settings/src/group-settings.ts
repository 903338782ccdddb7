import type { ConfigKey, Properties } from './config-key.ts'
import { brokerConfigValue, topicConfigValue, unknownSetting } from './effective.ts'
import { GROUP_KEYS, parseOffsetReset, type ShareOffsetReset } from './group-keys.ts'
import { parseBoolean, parseInteger } from './value-rules.ts'

/** The effective timing settings of a KIP-848 consumer group, in milliseconds. */
export interface GroupTimes {
  readonly sessionTimeoutMs: number
  readonly heartbeatIntervalMs: number
  /** The minimum time between two assignments. */
  readonly assignmentIntervalMs: number
}

/** The effective settings of a share group. */
export interface ShareSettings {
  readonly sessionTimeoutMs: number
  readonly heartbeatIntervalMs: number
  readonly autoOffsetReset: ShareOffsetReset
  /** 0: read uncommitted; 1: read committed. */
  readonly isolation: 0 | 1
  readonly lockDurationMs: number
  readonly deliveryCountLimit: number
  /** The maximum number of in-flight records in one partition. */
  readonly maxRecordLocks: number
  readonly mayRenew: boolean
  /** The configured dead letter topic. It takes effect only if `share.version` is at least 2. */
  readonly deadLetterTopic: string | null
  /** Whether dead letters include the key and value of the original record. */
  readonly copiesRecords: boolean
}

/** Returns the effective timing settings of a KIP-848 consumer group. */
export function effectiveGroupTimes(overrides: Properties, brokerProperties: Properties): GroupTimes {
  const whole = (name: string): number => boundedValue(name, overrides, brokerProperties)
  return {
    sessionTimeoutMs: whole('consumer.session.timeout.ms'),
    heartbeatIntervalMs: whole('consumer.heartbeat.interval.ms'),
    assignmentIntervalMs: whole('consumer.assignment.interval.ms'),
  }
}

/** The effective settings of a share group. This parses text, so callers on a hot path keep the result. */
export function effectiveShareSettings(overrides: Properties, brokerProperties: Properties): ShareSettings {
  const whole = (name: string): number => boundedValue(name, overrides, brokerProperties)
  const text = (name: string): string =>
    topicConfigValue(GROUP_KEYS.get(name) as ConfigKey, overrides, brokerProperties).value
  return {
    sessionTimeoutMs: whole('share.session.timeout.ms'),
    heartbeatIntervalMs: whole('share.heartbeat.interval.ms'),
    autoOffsetReset: parseOffsetReset(text('share.auto.offset.reset')) as ShareOffsetReset,
    isolation: text('share.isolation.level') === 'read_committed' ? 1 : 0,
    lockDurationMs: whole('share.record.lock.duration.ms'),
    deliveryCountLimit: whole('share.delivery.count.limit'),
    maxRecordLocks: whole('share.partition.max.record.locks'),
    mayRenew: parseBoolean(text('share.renew.acknowledge.enable')),
    deadLetterTopic: text('errors.deadletterqueue.topic.name') || null,
    copiesRecords: parseBoolean(text('errors.deadletterqueue.copy.record.enable')),
  }
}

/**
 * Returns the effective value of a group setting. The value is clamped to the broker's current limits, which may have
 * changed since the group was configured.
 */
export function groupConfigValue(key: ConfigKey, overrides: Properties, brokerProperties: Properties): string {
  const { value } = topicConfigValue(key, overrides, brokerProperties)
  if (key.brokerKeys.length === 0) return value
  return `${boundedValue(key.name, new Map([[key.name, value]]), brokerProperties)}`
}

/** Returns why a group setting's value is invalid or outside the broker's limits, or null if it is acceptable. */
export function groupConfigProblem(name: string, value: string, brokerProperties: Properties): string | null {
  const key = GROUP_KEYS.get(name)
  if (key === undefined) return unknownSetting(name, GROUP_KEYS.keys(), 'group')
  const problem = key.problem(value)
  if (problem !== null) return `${name}=${value.slice(0, 200)}: ${problem}`
  if (key.brokerKeys.length === 0) return null
  const given = parseInteger(value)
  const [min, max] = brokerBounds(name, brokerProperties)
  if (given < min.value) return `${name}=${value}: must be at least ${min.value} (${min.key} of the broker)`
  if (given > max.value) return `${name}=${value}: must be at most ${max.value} (${max.key} of the broker)`
  return null
}

/** Returns a conflict between a group's individually valid settings, or null if there is none. */
export function groupConfigsProblem(overrides: Properties, brokerProperties: Properties): string | null {
  for (const protocol of ['consumer', 'share']) {
    const [session, heartbeat] = [`${protocol}.session.timeout.ms`, `${protocol}.heartbeat.interval.ms`]
    if (!overrides.has(session) && !overrides.has(heartbeat)) continue
    const timeoutMs = boundedValue(session, overrides, brokerProperties)
    const intervalMs = boundedValue(heartbeat, overrides, brokerProperties)
    if (timeoutMs <= intervalMs) return `${session} (${timeoutMs}) must be more than ${heartbeat} (${intervalMs})`
  }
  return null
}

/** Returns a group setting clamped to the broker's limits, which may have changed since it was set. */
function boundedValue(name: string, overrides: Properties, brokerProperties: Properties): number {
  const set = parseInteger(overrides.get(name) ?? brokerConfigValue(brokerProperties, `group.${name}`))
  const [min, max] = brokerBounds(name, brokerProperties)
  return Math.max(min.value, Math.min(max.value, set))
}

interface Bound {
  readonly key: string
  readonly value: number
}

/**
 * Returns the minimum and maximum that the broker allows for a group setting. An explicitly configured bound is used as
 * is. Otherwise the bound has its default value, widened if necessary to include the broker's own value for the
 * setting.
 */
function brokerBounds(name: string, brokerProperties: Properties): readonly [min: Bound, max: Bound] {
  const ofAll = `group.${name}`
  const bound = (which: 'min' | 'max'): Bound => {
    const key = `group.${name.replace('.', `.${which}.`)}`
    const value = parseInteger(brokerConfigValue(brokerProperties, key))
    if (brokerProperties.has(key) || !brokerProperties.has(ofAll)) return { key, value }
    return { key, value: Math[which](value, parseInteger(brokerConfigValue(brokerProperties, ofAll))) }
  }
  return [bound('min'), bound('max')]
}
