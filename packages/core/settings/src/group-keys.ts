import { brokerConfigValue, unknownSetting } from './effective.ts'
import type { Properties } from './effective.ts'
import { BROKER_KEYS } from './broker-keys.ts'
import { int, parseWhole } from './value-rules.ts'
import type { ConfigKey } from './config-key.ts'

const SESSION_TIMEOUT = 'consumer.session.timeout.ms'
const HEARTBEAT_INTERVAL = 'consumer.heartbeat.interval.ms'
const ASSIGNMENT_INTERVAL = 'consumer.assignment.interval.ms'

/** The settings of a group with the new protocol. Each one replaces the broker setting of the same meaning. */
export const GROUP_KEYS: ReadonlyMap<string, ConfigKey> = new Map(
  [ASSIGNMENT_INTERVAL, HEARTBEAT_INTERVAL, SESSION_TIMEOUT].map((name) => [name, groupKey(name)]),
)

/** The effective settings of a group with the new protocol, in milliseconds. */
export interface GroupTimes {
  readonly sessionTimeoutMs: number
  readonly heartbeatIntervalMs: number
  /** The minimum time between two assignments. */
  readonly assignmentIntervalMs: number
}

/** The effective settings of a group. If the limits of the broker have changed and do not allow a value any more, the nearest allowed one is used. */
export function effectiveGroupTimes(overrides: Properties, brokerProperties: Properties): GroupTimes {
  const whole = (name: string): number => {
    const set = parseWhole(overrides.get(name) ?? brokerConfigValue(brokerProperties, brokerKeyOf(name)))
    const [min, max] = boundsOf(name, brokerProperties)
    return Math.max(min.value, Math.min(max.value, set))
  }
  return {
    sessionTimeoutMs: whole(SESSION_TIMEOUT),
    heartbeatIntervalMs: whole(HEARTBEAT_INTERVAL),
    assignmentIntervalMs: whole(ASSIGNMENT_INTERVAL),
  }
}

/** What is wrong with the value of a group setting, or with respect to the limits of the broker; null if it is valid. */
export function groupConfigProblem(name: string, value: string, brokerProperties: Properties): string | null {
  const key = GROUP_KEYS.get(name)
  if (key === undefined) return unknownSetting(name, GROUP_KEYS.keys(), 'group')
  const problem = key.problem(value)
  if (problem !== null) return `${name}=${value.slice(0, 200)}: ${problem}`
  const given = parseWhole(value)
  const [min, max] = boundsOf(name, brokerProperties)
  if (given < min.value) return `${name}=${value}: must be at least ${min.value} (${min.key} of the broker)`
  if (given > max.value) return `${name}=${value}: must be at most ${max.value} (${max.key} of the broker)`
  return null
}

interface Bound {
  readonly key: string
  readonly value: number
}

/** The minimum and maximum that the broker allows. If a limit is not configured, the broker's own value for all groups is always allowed. */
function boundsOf(name: string, brokerProperties: Properties): readonly [min: Bound, max: Bound] {
  const ofAll = brokerKeyOf(name)
  const bound = (which: 'min' | 'max'): Bound => {
    const key = ofAll.replace('group.consumer.', `group.consumer.${which}.`)
    const value = parseWhole(brokerConfigValue(brokerProperties, key))
    if (brokerProperties.has(key) || !brokerProperties.has(ofAll)) return { key, value }
    return { key, value: Math[which](value, parseWhole(brokerConfigValue(brokerProperties, ofAll))) }
  }
  return [bound('min'), bound('max')]
}

/** What is wrong with the combination of a group's valid settings; null if nothing is. */
export function groupConfigsProblem(overrides: Properties, brokerProperties: Properties): string | null {
  const { sessionTimeoutMs, heartbeatIntervalMs } = effectiveGroupTimes(overrides, brokerProperties)
  return sessionTimeoutMs > heartbeatIntervalMs
    ? null
    : `${SESSION_TIMEOUT} (${sessionTimeoutMs}) must be more than ${HEARTBEAT_INTERVAL} (${heartbeatIntervalMs})`
}

function groupKey(name: string): ConfigKey {
  const { default: fallback, documentation } = BROKER_KEYS.get(brokerKeyOf(name)) as ConfigKey
  const { type, problem } = int({ min: name === ASSIGNMENT_INTERVAL ? 0 : 1 })
  return {
    name,
    type,
    default: fallback,
    documentation,
    scope: 'group',
    effect: 'yes',
    dynamic: true,
    brokerKeys: [{ name: brokerKeyOf(name), factor: 1 }],
    problem,
  }
}

function brokerKeyOf(name: string): string {
  return `group.${name}`
}
