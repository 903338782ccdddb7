// The TLS and SASL settings of a worker and of its connectors. One that would have no effect is an error: the client would connect as another user, or
// less securely, than the configuration specifies.
import { MillraceError, nearestName } from '@millrace/base'
import { clientConfig, type ConnectionOptions } from '@millrace/client'
import type { Properties } from '../connector.ts'

/** The clients of a connector: for the records of sources and dead letters, for those of sinks, and for creating topics and changing offsets. */
export const CLIENT_ROLES = ['producer', 'consumer', 'admin'] as const
export type ClientRole = (typeof CLIENT_ROLES)[number]

/** How a client connects, and the settings that say so, of which another client can override some. */
export interface Login {
  readonly options: ConnectionOptions
  readonly settings: Properties
}

const PROTOCOL = 'security.protocol'
const JAAS = 'sasl.jaas.config'
const OAUTH_CLIENT = 'sasl.oauthbearer.client.credentials.'

/** Whether a setting without its prefix is about TLS or SASL. A misspelled `security.protocol` counts, so that `clientConfig` rejects it. */
export function isSecurityKey(key: string): boolean {
  return /^(security|ssl|sasl)\./.test(key) || nearestName(key, [PROTOCOL], 2) !== null
}

/** The security settings after a prefix, without it. */
export function securitySettings(properties: Properties, prefix: string): Properties {
  const own = Object.entries(properties).filter(
    ([key]) => key.startsWith(prefix) && isSecurityKey(key.slice(prefix.length)),
  )
  return Object.fromEntries(own.map(([key, value]) => [key.slice(prefix.length), value]))
}

/** The login of connection options from code. */
export function loginFromOptions(options: ConnectionOptions): Login {
  const { tls, sasl } = options
  const protocol = `${sasl ? 'SASL_' : ''}${tls ? 'SSL' : 'PLAINTEXT'}`
  return { options, settings: { [PROTOCOL]: protocol, ...(sasl && { 'sasl.mechanism': sasl.mechanism }) } }
}

/** `base` with the security settings after `prefix`; null if there are none. Rejects with `MillraceError` CONFIG_INVALID. */
export async function overriddenLogin(base: Login, properties: Properties, prefix: string): Promise<Login | null> {
  const own = securitySettings(properties, prefix)
  const keys = Object.keys(own)
  if (keys.length === 0) return null
  // An inherited OAuth client would take precedence over that of the overriding JAAS setting.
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

/** Credentials for another cluster must not be sent to that of the worker. */
function checkSameCluster({ bootstrap }: ConnectionOptions, properties: Properties, prefix: string): void {
  const key = `${prefix}bootstrap.servers`
  const addresses = properties[key]?.split(',').map((address) => address.trim())
  if (addresses === undefined || addresses.some((address) => bootstrap.includes(address))) return
  throw new MillraceError('CONFIG_INVALID', `${key} names other brokers than those of the worker.`, {
    fix: "Remove it: connectors always use their worker's cluster.",
  })
}

/**
 * Finds a security setting whose prefix is misspelled or belongs into the other kind of configuration, and returns what is wrong with it. `infix` is what
 * follows the role in this configuration.
 */
export function misplacedSecurity(
  keys: readonly string[],
  infix: '' | 'override.',
): { readonly key: string; readonly message: string } | null {
  for (const key of keys) {
    const [, first = '', second = '', name] = /^(\w+)\.(\w+\.)??((?:security|ssl|sasl)\..*)$/.exec(key) ?? []
    const role = CLIENT_ROLES.find((one) => one === first) ?? nearestName(first, CLIENT_ROLES, 2)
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
