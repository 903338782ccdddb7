import type { ConfigKey, Properties } from './config-key.ts'
import { brokerConfigValue, topicConfigValue, unknownSetting } from './effective.ts'
import { GROUP_KEYS, parseOffsetReset, type ShareOffsetReset } from './group-keys.ts'
import { parseBoolean, parseInteger } from './value-rules.ts'

/** The effective settings of a group with the new protocol, in milliseconds. */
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
  /** The configured topic. It applies only from level 2 of `share.version` on. */
  readonly deadLetterTopic: string | null
  /** Whether dead letters have the key and value of their record. */
  readonly copiesRecords: boolean
}

/** The effective settings of a group with the new protocol. */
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

/** The value that applies to a group, which can differ from the one that it has set if the limits of the broker have changed. */
export function groupConfigValue(key: ConfigKey, overrides: Properties, brokerProperties: Properties): string {
  const { value } = topicConfigValue(key, overrides, brokerProperties)
  if (key.brokerKeys.length === 0) return value
  return `${boundedValue(key.name, new Map([[key.name, value]]), brokerProperties)}`
}

/** What is wrong with the value of a group setting, or with respect to the limits of the broker; null if it is valid. */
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

/** What is wrong with the combination of a group's valid settings; null if nothing is. */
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

/** If the limits of the broker have changed and do not allow the value any more, the nearest allowed one is used. */
function boundedValue(name: string, overrides: Properties, brokerProperties: Properties): number {
  const set = parseInteger(overrides.get(name) ?? brokerConfigValue(brokerProperties, `group.${name}`))
  const [min, max] = brokerBounds(name, brokerProperties)
  return Math.max(min.value, Math.min(max.value, set))
}

interface Bound {
  readonly key: string
  readonly value: number
}

/** The minimum and maximum that the broker allows. If a limit is not configured, the broker's own value for all groups is always allowed. */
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
