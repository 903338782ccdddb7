import { variableValue } from '@millrace/base'
import { BROKER_KEYS, isMeantForSecurity, nearestBrokerKey, withoutListener } from '@millrace/settings'
import { isKnownKey } from './node-config.ts'
import type { Property } from './properties.ts'

/** Variables of Millrace's and Kafka's programs, and those that Kubernetes sets for a service named `millrace` or `kafka`. */
const NO_SETTING = [
  /^MILLRACE_(BOOTSTRAP|COMMAND_CONFIG|CONNECT_URL|DEV_HOST|REGISTRY|CLIENT_.+|QUIET|STACK)$/,
  // Compose files have these names for the image. With env_file the container gets them, too.
  /^MILLRACE_(HOME|VERSION|TAG|IMAGE(_.+)?)$/,
  // Those of our own compose files, and of the tests of this repository.
  /^MILLRACE_((PORT|HTTP)_\d|SECURE|DEPTH|SEED|KEEP|REWRITE|PLANTED_BUG|TEST_.+)$/,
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

/**
 * Reads the settings in variables such as `MILLRACE_LOG_RETENTION_MS` and, as in Apache Kafka's images, `KAFKA_LOG_RETENTION_MS`. After the
 * prefix, `___` stands for a dash, `__` for an underscore and `_` for a dot. If both prefixes are used for a setting, `MILLRACE_` wins. An
 * unknown `MILLRACE_` variable is returned as an unknown setting, which stops the start. Other programs use the prefix `KAFKA_` too, so unknown
 * variables with it are only reported, unless they resemble a TLS or SASL setting.
 */
export function environmentSettings(variables: Readonly<Record<string, string | undefined>>): EnvironmentSettings {
  const settings: Property[] = []
  const ignored: string[] = []
  if (variables['CLUSTER_ID'] !== undefined)
    ignored.push('CLUSTER_ID: a new cluster generates its own id, and nodes store it in their log directories')
  // Sorted, because the last setting of a key wins: KAFKA_ before MILLRACE_.
  for (const name of Object.keys(variables).sort()) {
    const key = variableToSetting(name)
    if (key === null) continue
    if (isKnownKey(key) || name.startsWith('MILLRACE_') || isMisspelledSecurity(key))
      settings.push({ key, value: variableValue(variables[name] ?? ''), line: settings.length + 1, origin: name })
    else ignored.push(`${name}: ${adviceFor(key)}`)
  }
  return { settings, ignored }
}

/** What to do about a variable of Kafka that stands for no setting. */
function adviceFor(key: string): string {
  // The images of Bitnami have KAFKA_CFG_ before the name.
  const plain = key.replace(/^cfg\./, '')
  const nearest = isKnownKey(plain) ? plain : nearestBrokerKey(plain)
  return nearest === null ? 'no setting' : `did you mean ${settingToVariable(nearest, 'KAFKA')}?`
}

/** Applications in the container may set KAFKA_SSL_PASSWORD or KAFKA_SASL_MECHANISMS, so only near misses of effective settings match. */
function isMisspelledSecurity(key: string): boolean {
  const nearest = nearestBrokerKey(key, [], 2) ?? ''
  return isMeantForSecurity(nearest) && BROKER_KEYS.get(withoutListener(nearest))?.effect === 'yes'
}

/** The setting that a variable stands for, which may be unknown; null if the variable has another purpose. */
export function variableToSetting(variable: string): string | null {
  const [, name] = /^(?:MILLRACE|KAFKA)_(.+)$/.exec(variable) ?? []
  if (name === undefined) return null
  const key = name.toLowerCase().replaceAll(/_+/g, (run) => ({ 1: '.', 2: '_', 3: '-' })[run.length] ?? run)
  return !isKnownKey(key) && NO_SETTING.some((pattern) => pattern.test(variable)) ? null : key
}

/** The variable for a setting. */
export function settingToVariable(key: string, prefix: 'MILLRACE' | 'KAFKA' = 'MILLRACE'): string {
  const name = key.replaceAll(/[._-]/g, (sign) => ({ '.': '_', _: '__' })[sign] ?? '___')
  return `${prefix}_${name.toUpperCase()}`
}
