import { variableValue } from '@millrace/base'
import { BROKER_KEYS, isMeantForSecurity, nearestBrokerKey, withoutListener } from '@millrace/settings'
import { isKnownKey } from './node-config.ts'
import type { Property } from './properties.ts'

/**
 * Variables that are not settings. They belong to Millrace's or Kafka's tools, or Kubernetes sets them for a service
 * named `millrace` or `kafka`.
 */
const NO_SETTING = [
  /^MILLRACE_(BOOTSTRAP|CHECK_ONLY|COMMAND_CONFIG|CONNECT_URL|DEV_HOST|REGISTRY|CLIENT_.+|QUIET|STACK)$/,
  // Compose files use these variables to select the image, and `env_file` also passes them to the container.
  /^MILLRACE_(HOME|VERSION|TAG|IMAGE(_.+)?)$/,
  // Variables used by this repository's Compose files and tests.
  /^MILLRACE_((PORT|HTTP|CONSOLE_PORT|REGISTRY_PORT)_\d|MEMORY|SETTINGS|SECURE|DEPTH|SEED|KEEP|REWRITE|PLANTED_BUG|TEST_.+)$/,
  /^KAFKA_(HOME|LIBS|VERSION|BOOTSTRAP_SERVERS?|JMX_.*|(TOOLS_)?LOG4J_.*|(.*_)?OPTS)$/,
  /_SERVICE_(HOST|PORT(_.*)?)$/,
  /_PORT(_\d+_(TCP|UDP|SCTP)(_.*)?)?$/,
]

/** The settings in environment variables. */
export interface EnvironmentSettings {
  readonly settings: readonly Property[]
  /** Variables that look like settings but are not, each with advice. */
  readonly ignored: readonly string[]
}

/** The prefix of broker settings in Bitnami's Kafka image. */
const BITNAMI = 'KAFKA_CFG_'
/** Bitnami's names for `ssl.client.auth`, with an optional listener. */
const CLIENT_AUTH = /^KAFKA_TLS_(?:(.+)_)?CLIENT_AUTH$/
const ACCESS_CONTROL = /^(?:authorizer\.|allow\.everyone\.|listener\.security\.)/

/**
 * Reads settings from variables such as `MILLRACE_LOG_RETENTION_MS`. The prefixes are `MILLRACE_`, `KAFKA_` and
 * `KAFKA_CFG_`, in order of precedence. After the prefix, `___` stands for a dash, `__` for an underscore and `_` for a
 * dot.
 *
 * An unknown `MILLRACE_` variable is returned as an unknown setting, which makes startup fail. The same applies to a
 * `KAFKA_` variable that looks like a misspelled security setting. Other unknown `KAFKA_` variables are only reported,
 * because other programs use that prefix too.
 */
export function environmentSettings(variables: Readonly<Record<string, string | undefined>>): EnvironmentSettings {
  const settings: Property[] = []
  const ignored: string[] = []
  if (variables['CLUSTER_ID'] !== undefined)
    ignored.push('CLUSTER_ID: a new cluster generates its own id, and nodes store it in their log directories')
  if (variables['KAFKA_OPTS']?.includes('java.security.auth.login.config'))
    ignored.push('KAFKA_OPTS: JAAS files are not read; put their users in listener.name.NAME.plain.sasl.jaas.config')
  // Sort by ascending precedence, because the last value of a key wins.
  for (const name of Object.keys(variables)
    .sort()
    .sort((a, b) => precedence(a) - precedence(b))) {
    const key = variableToSetting(name)
    if (key === null) continue
    if (isKnownKey(key) || name.startsWith('MILLRACE_') || isMisspelledSecurity(name, key))
      settings.push({ key, value: variableValue(variables[name] ?? ''), line: settings.length + 1, origin: name })
    else ignored.push(`${name}: ${adviceFor(key)}`)
  }
  return { settings, ignored }
}

function precedence(variable: string): number {
  if (variable.startsWith(BITNAMI) || CLIENT_AUTH.test(variable)) return 0
  return variable.startsWith('KAFKA_') ? 1 : 2
}

/** Returns advice for a `KAFKA_` variable that matches no setting. */
function adviceFor(key: string): string {
  if (/^client\.(?:users|passwords)$/.test(key))
    return 'define users with millrace user, or in listener.name.NAME.plain.sasl.jaas.config'
  const nearest = nearestBrokerKey(key)
  return nearest === null ? 'no setting' : `did you mean ${settingToVariable(nearest, 'KAFKA')}?`
}

/**
 * Whether a variable looks like a misspelled security setting. Only near misses of supported settings count, because
 * applications in the container may set variables such as KAFKA_SSL_PASSWORD or KAFKA_SASL_MECHANISMS.
 */
function isMisspelledSecurity(variable: string, key: string): boolean {
  const protects = (name: string): boolean => isMeantForSecurity(name) || ACCESS_CONTROL.test(name)
  // Applications do not use Bitnami's prefix, so such a variable must be meant for the broker.
  if (variable.startsWith(BITNAMI) && protects(key)) return true
  const nearest = nearestBrokerKey(key, [], 2) ?? ''
  return protects(nearest) && BROKER_KEYS.get(withoutListener(nearest))?.effect === 'yes'
}

/**
 * Converts an environment variable's name to a setting name. The result is not necessarily a known setting. Returns
 * null if the variable is not meant as a setting.
 */
export function variableToSetting(variable: string): string | null {
  const [clientAuth, listener] = CLIENT_AUTH.exec(variable) ?? []
  if (clientAuth !== undefined) return `${listener ? `listener.name.${listener.toLowerCase()}.` : ''}ssl.client.auth`
  const [, name] = /^(?:MILLRACE|KAFKA_CFG|KAFKA)_(.+)$/.exec(variable) ?? []
  if (name === undefined) return null
  const key = name.toLowerCase().replaceAll(/_+/g, (run) => ({ 1: '.', 2: '_', 3: '-' })[run.length] ?? run)
  return !isKnownKey(key) && NO_SETTING.some((pattern) => pattern.test(variable)) ? null : key
}

/** Returns the environment variable name for a setting. */
export function settingToVariable(key: string, prefix: 'MILLRACE' | 'KAFKA' = 'MILLRACE'): string {
  const name = key.replaceAll(/[._-]/g, (sign) => ({ '.': '_', _: '__' })[sign] ?? '___')
  return `${prefix}_${name.toUpperCase()}`
}
