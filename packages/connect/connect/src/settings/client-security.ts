// The TLS and SASL settings of a worker and its connectors. A security setting that cannot take effect is reported as
// an error. Silently ignoring it could make the client connect as the wrong user, or less securely than configured.
import { MillraceError, nearestName } from '@millrace/base'
import { clientConfig, type ConnectionOptions } from '@millrace/client'
import type { Properties } from '../connector.ts'

/**
 * A connector's clients. The producer writes source records and dead letters, the consumer reads for sinks, and the
 * admin client creates topics and changes offsets.
 */
export const CLIENT_ROLES = ['producer', 'consumer', 'admin'] as const
export type ClientRole = (typeof CLIENT_ROLES)[number]

/**
 * A client's connection options, and the settings that they were built from. The settings are kept so that another
 * client can inherit them and override a few.
 */
export interface Login {
  readonly options: ConnectionOptions
  readonly settings: Properties
}

const PROTOCOL = 'security.protocol'
const JAAS = 'sasl.jaas.config'
const OAUTH_CLIENT = 'sasl.oauthbearer.client.credentials.'

/**
 * Whether an unprefixed key is a TLS or SASL setting. A misspelled `security.protocol` counts too, so that
 * `clientConfig` rejects it.
 */
export function isSecurityKey(key: string): boolean {
  return /^(security|ssl|sasl)\./.test(key) || nearestName(key, [PROTOCOL], 2) !== null
}

/** Returns the security settings that start with a prefix, with the prefix removed. */
export function securitySettings(properties: Properties, prefix: string): Properties {
  const own = Object.entries(properties).filter(
    ([key]) => key.startsWith(prefix) && isSecurityKey(key.slice(prefix.length)),
  )
  return Object.fromEntries(own.map(([key, value]) => [key.slice(prefix.length), value]))
}

/** Creates a login from connection options that were passed in code. */
export function loginFromOptions(options: ConnectionOptions): Login {
  const { tls, sasl } = options
  const protocol = `${sasl ? 'SASL_' : ''}${tls ? 'SSL' : 'PLAINTEXT'}`
  return { options, settings: { [PROTOCOL]: protocol, ...(sasl && { 'sasl.mechanism': sasl.mechanism }) } }
}

/**
 * Applies the security settings under `prefix` to `base`. Returns null if there are none, and rejects with
 * `MillraceError` CONFIG_INVALID if they are invalid.
 */
export async function overriddenLogin(base: Login, properties: Properties, prefix: string): Promise<Login | null> {
  const own = securitySettings(properties, prefix)
  const keys = Object.keys(own)
  if (keys.length === 0) return null
  // If the JAAS setting is overridden, drop the inherited OAuth client settings, which would otherwise take precedence.
  const inherited = Object.entries(base.settings).filter(([key]) => !(JAAS in own && key.startsWith(OAUTH_CLIENT)))
  const settings = { ...Object.fromEntries(inherited), ...own }
  const { tls, sasl } = await clientConfig(settings).catch((error: MillraceError) => {
    throw new MillraceError('CONFIG_INVALID', prefix + error.message, { fix: error.fix ?? '' })
  })
  const unused = keys.find((key) => (key.startsWith('sasl.') && !sasl) || (key.startsWith('ssl.') && !tls))
  if (unused !== undefined && !(PROTOCOL in own))
    throw new MillraceError(
      'CONFIG_INVALID',
      `${prefix}${unused} has no effect with ${PROTOCOL}=${settings[PROTOCOL]}.`,
      {
        fix: `Set ${prefix}${PROTOCOL}, or remove it.`,
      },
    )
  checkSameCluster(base.options, properties, prefix)
  const keepsTls = tls && base.options.tls && !keys.some((key) => key.startsWith('ssl.'))
  return { settings, options: { ...base.options, tls: keepsTls ? base.options.tls : tls, sasl } }
}

/**
 * Rejects a `bootstrap.servers` override that names another cluster. Connectors always connect to the worker's cluster,
 * so accepting the override would send the other cluster's credentials to the wrong brokers.
 */
function checkSameCluster({ bootstrap }: ConnectionOptions, properties: Properties, prefix: string): void {
  const key = `${prefix}bootstrap.servers`
  const addresses = properties[key]?.split(',').map((address) => address.trim())
  if (addresses === undefined || addresses.some((address) => bootstrap.includes(address))) return
  throw new MillraceError('CONFIG_INVALID', `${key} names other brokers than those of the worker.`, {
    fix: "Remove it: connectors always use their worker's cluster.",
  })
}

/**
 * Finds a security setting with a wrong or misspelled prefix, and describes the problem. For example, a worker needs
 * `producer.sasl.…`, whereas a connector needs `producer.override.sasl.…`. Accordingly, `infix` is empty for a worker's
 * keys, and `override.` for a connector's.
 */
export function misplacedSecurity(
  keys: readonly string[],
  infix: '' | 'override.',
): { readonly key: string; readonly message: string } | null {
  for (const key of keys) {
    const [, first = '', second = '', name] = /^(\w+)\.(\w+\.)??((?:security|ssl|sasl)\..*)$/.exec(key) ?? []
    const role = CLIENT_ROLES.find((candidate) => candidate === first) ?? nearestName(first, CLIENT_ROLES, 2)
    if (name === undefined || role === null || (first === role && second === infix)) continue
    return { key, message: `${key} would have no effect here. Write ${role}.${infix}${name}.` }
  }
  const bare = infix === '' ? undefined : keys.find((key) => key === PROTOCOL || key === JAAS)
  if (bare === undefined) return null
  return {
    key: bare,
    message: `${bare} would have no effect here. Put producer.override. or consumer.override. before it.`,
  }
}
