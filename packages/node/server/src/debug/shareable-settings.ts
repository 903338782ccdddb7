// Decides which settings a debug bundle includes. Text settings are excluded unless they are listed here.
import { BROKER_KEYS, type ConfigType, type Properties, withoutListener } from '@millrace/settings'

const PLAIN_TYPES: ReadonlySet<ConfigType> = new Set(['boolean', 'short', 'int', 'long', 'double'])

/**
 * The string settings that are safe to share. URLs are excluded, because several parts of a URL can hold credentials.
 */
const TEXT_SETTINGS: ReadonlySet<string> = new Set(
  `advertised.listeners authorizer.class.name auto.balance.excluded.topics broker.rack cluster.name compression.type
  console.listener controller.listener.names controller.quorum.bootstrap.servers controller.quorum.voters
  cordoned.log.dirs errors.deadletterqueue.topic.name.prefix flush.mode group.consumer.assignors
  group.consumer.migration.policy http.listener inter.broker.listener.name listener.security.protocol.map listeners
  log.cleanup.policy log.dir log.dirs log.level log.message.timestamp.type max.connections.per.ip.overrides
  metadata.log.dir peer.listener.name peer.principals process.roles remote.log.cache.dir replica.selector.class
  sasl.enabled.mechanisms schema.registry.listener security.inter.broker.protocol ssl.cipher.suites ssl.client.auth
  ssl.enabled.protocols ssl.endpoint.identification.algorithm ssl.keystore.type ssl.principal.mapping.rules
  ssl.truststore.type super.users`.split(/\s+/),
)

/**
 * Returns the settings sorted by name. Values are redacted to null, except for numbers, booleans and allowlisted
 * strings.
 */
export function shareableSettings(properties: Properties): Readonly<Record<string, string | null>> {
  const sorted = [...properties].sort(([a], [b]) => (a < b ? -1 : 1))
  return Object.fromEntries(sorted.map(([name, value]) => [name, isShareable(name, value) ? value : null]))
}

function isShareable(name: string, value: string): boolean {
  const key = BROKER_KEYS.get(withoutListener(name))
  return key !== undefined && key.problem(value) === null && (PLAIN_TYPES.has(key.type) || TEXT_SETTINGS.has(key.name))
}
