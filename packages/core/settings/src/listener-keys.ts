import { nearestName } from '@millrace/base'
import { BROKER_KEYS } from './broker-keys.ts'
import { INTERNAL_BROKER_KEYS } from './inert-keys.ts'
import { isConnectionLimit } from './quota-keys.ts'
import { isSecurityKey } from './security-keys.ts'

/**
 * A setting of one listener. For example,
 * `listener.name.clients.plain.sasl.jaas.config` has the listener `clients`, the mechanism `plain` and the key
 * `sasl.jaas.config`.
 */
export interface ListenerKey {
  /** The listener name as written, which may contain dots. */
  readonly listener: string
  /** The SASL mechanism, or null if the setting applies to all mechanisms. */
  readonly mechanism: string | null
  readonly key: string
}

const PREFIX = 'listener.name.'
const MECHANISMS = ['plain', 'scram-sha-256', 'scram-sha-512', 'oauthbearer', 'gssapi']
/** Matches the settings that can be set per SASL mechanism. */
const OF_MECHANISM = /^(?:sasl\.|connections\.max\.reauth\.ms$)/

/**
 * Security settings of Kafka clients and Kafka 4.4 brokers that have no effect here. Ignoring them does not weaken
 * security.
 */
const OTHER_KEYS: ReadonlySet<string> = new Set([
  'sasl.mechanism',
  'sasl.oauthbearer.allow.unverified.audience',
  'sasl.oauthbearer.allow.unverified.issuer',
  'sasl.oauthbearer.header.urlencode',
])

/** Parses a listener-prefixed setting. Null if the name has no such prefix, or if the key is unknown. */
export function listenerKey(name: string): ListenerKey | null {
  if (!name.startsWith(PREFIX)) return null
  const rest = name.slice(PREFIX.length)
  for (let dot = rest.indexOf('.', 1); dot !== -1; dot = rest.indexOf('.', dot + 1)) {
    const [listener, tail] = [rest.slice(0, dot), rest.slice(dot + 1)]
    if (isKey(tail)) return { listener, mechanism: null, key: tail }
    const mechanism = tail.slice(0, tail.indexOf('.'))
    const key = tail.slice(mechanism.length + 1)
    if (MECHANISMS.includes(mechanism.toLowerCase()) && OF_MECHANISM.test(key) && isKey(key))
      return { listener, mechanism, key }
  }
  return null
}

/**
 * Strips a setting's listener and mechanism prefixes: `listener.name.clients.ssl.client.auth` becomes
 * `ssl.client.auth`.
 */
export function withoutListener(name: string): string {
  return listenerKey(name)?.key ?? name
}

/** Whether this is a Kafka or Millrace broker setting, with or without a listener prefix. */
export function isBrokerKey(name: string): boolean {
  return isKey(name) || listenerKey(name) !== null
}

/**
 * Whether a name is clearly intended as a TLS, SASL or listener setting. Other unknown names may belong to Kafka
 * plugins.
 */
export function isMeantForSecurity(name: string): boolean {
  return /^(?:ssl|sasl|listener\.name)\./.test(name)
}

/**
 * Returns the known setting closest to a misspelled name, or null if none is within `maxDistance` edits. The candidates
 * include the `listener.name.NAME.*` settings of the given `listeners`.
 */
export function nearestBrokerKey(name: string, listeners: readonly string[] = [], maxDistance?: number): string | null {
  const others = function* (names: readonly string[]): Iterable<string> {
    for (const key of [...BROKER_KEYS.keys(), ...OTHER_KEYS, ...names.flatMap(keysOfListener)])
      if (key !== name) yield key
  }
  const [, typed] = /^listener\.name\.([^.]+)\./.exec(name) ?? []
  const nearest = nearestName(name, others(listeners), maxDistance)
  return nearest ?? (typed === undefined ? null : nearestName(name, others([typed]), maxDistance))
}

/** The message for a key that neither Kafka nor Millrace has. */
export function unknownBrokerKey(name: string, listeners: readonly string[] = []): string {
  const nearest = nearestBrokerKey(name, listeners)
  return `unknown key "${name}"${nearest === null ? '' : `: did you mean "${nearest}"?`}`
}

function isKey(name: string): boolean {
  return BROKER_KEYS.has(name) || INTERNAL_BROKER_KEYS.has(name) || OTHER_KEYS.has(name)
}

function keysOfListener(listener: string): readonly string[] {
  const prefix = `${PREFIX}${listener.toLowerCase()}.`
  return [...BROKER_KEYS.keys()]
    .filter((key) => isSecurityKey(key) || isConnectionLimit(key) || /^(?:ssl|sasl)\./.test(key))
    .flatMap((key) => [
      `${prefix}${key}`,
      ...(OF_MECHANISM.test(key) ? MECHANISMS.map((mechanism) => `${prefix}${mechanism}.${key}`) : []),
    ])
}
