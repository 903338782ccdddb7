import { MillraceError, nearestName, parseProperties } from '@millrace/base'
import { type ClientConfig, clientConfig, type TlsOptions } from '@millrace/client'
import { passwordOrToken } from '@millrace/client/internal'
import { readFile } from 'node:fs/promises'
import { type RegistryAuth, type RegistryConnection, saslCredentials, userInfo } from './registry-access.ts'

const PREFIX = 'schema.registry.'
const SOURCE = 'basic.auth.credentials.source'
const USER_INFO = 'basic.auth.user.info'
const TOKEN_SOURCE = 'bearer.auth.credentials.source'
const TOKEN = 'bearer.auth.token'
const CREDENTIAL_KEYS = [SOURCE, USER_INFO, TOKEN_SOURCE, TOKEN]
/**
 * Maps each value of the `credentials.source` settings to where the secret is: another setting, the cluster's SASL
 * credentials, or the URL.
 */
const SOURCES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  [SOURCE]: { USER_INFO, SASL_INHERIT: 'sasl', URL: 'url' },
  [TOKEN_SOURCE]: { STATIC_TOKEN: TOKEN, SASL_OAUTHBEARER_INHERIT: 'sasl' },
}

interface Settings {
  /**
   * The non-empty settings. Credential settings are stored without the `schema.registry.` prefix, because Confluent's
   * serializers accept their names with or without it.
   */
  readonly values: ReadonlyMap<string, string>
  readonly invalid: (problem: string, fix: string) => MillraceError
}

/**
 * Reads the options of `schemaRegistry` from a Kafka client properties file or an object: `schema.registry.url`,
 * `basic.auth.…`, `bearer.auth.…` and `schema.registry.ssl.…`. Without its own credentials or TLS settings, the
 * registry is accessed with those of the cluster. Rejects with `MillraceError` CONFIG_INVALID for settings that cannot
 * be honoured.
 */
export async function registryOptions(source: string | Readonly<Record<string, string>>): Promise<RegistryConnection> {
  // Call `clientConfig` first, because it reports an unreadable file properly.
  const { sasl, ...connection } = await clientConfig(source)
  const all = typeof source === 'string' ? await readProperties(source) : source
  const settings = registrySettings(all, typeof source === 'string' ? `${source}: ` : '')
  const url = settings.values.get(`${PREFIX}url`)
  if (url === undefined) throw settings.invalid(`${PREFIX}url is missing`, `Set ${PREFIX}url=https://HOST:8081.`)
  const auth = credentials(settings, sasl)
  const tls = await ownTls(all, settings)
  return {
    url,
    connection: auth === 'default' && sasl !== undefined ? { ...connection, sasl } : connection,
    ...(typeof auth === 'object' && { auth }),
    ...(tls !== null && { tls }),
  }
}

async function readProperties(path: string): Promise<Readonly<Record<string, string>>> {
  return Object.fromEntries(parseProperties(await readFile(path)).map(({ key, value }) => [key, value]))
}

function registrySettings(all: Readonly<Record<string, string>>, origin: string): Settings {
  const invalid: Settings['invalid'] = (problem, fix) => new MillraceError('CONFIG_INVALID', origin + problem, { fix })
  const values = new Map<string, string>()
  for (const [key, text] of Object.entries(all)) {
    const name = key.replace(/^schema\.registry\.(?=(basic|bearer)\.)/, '')
    const value = text.trim()
    if (value === '') continue
    const near = nearestName(name, CREDENTIAL_KEYS, 2)
    const isSecurity = near !== null || /^(basic\.auth|bearer\.auth|schema\.registry\.(sasl|security|tls))\./.test(name)
    if (isSecurity && !CREDENTIAL_KEYS.includes(name))
      throw invalid(
        `${key} is not supported`,
        near === null ? `Use ${USER_INFO} or ${TOKEN}.` : `Did you mean ${near}?`,
      )
    if ((values.get(name) ?? value) !== value)
      throw invalid(`${name} and ${PREFIX}${name} differ`, 'Keep only one of them.')
    values.set(name, value)
  }
  return { values, invalid }
}

/**
 * Chooses the registry's credentials. The result `url` means "use only the credentials in the URL", and `default` means
 * "use those in the URL, or else the cluster's".
 */
function credentials({ values, invalid }: Settings, sasl: ClientConfig['sasl']): RegistryAuth | 'url' | 'default' {
  const chosen = new Map([USER_INFO, TOKEN].filter((key) => values.has(key)).map((key) => [key, key]))
  for (const [key, sources] of Object.entries(SOURCES)) {
    const value = values.get(key)?.toUpperCase()
    if (value === undefined) continue
    const source = Object.hasOwn(sources, value) ? sources[value] : undefined
    if (source === undefined)
      throw invalid(`${key} cannot be ${value}`, `Use one of ${Object.keys(sources).join(', ')}.`)
    chosen.set(source, `${key}=${value}`)
  }
  if (chosen.size > 1)
    throw invalid(`${[...chosen.values()].join(' and ')} select different credentials`, 'Keep only one of them.')
  const [source, setting] = [...chosen][0] ?? ['default', '']
  if (source === 'default' || source === 'url') return source
  if (source === 'sasl') {
    const inherited = passwordOrToken(sasl)
    if (inherited !== null) return saslCredentials(inherited)
    throw invalid(
      `${setting} is set, but the cluster has no SASL settings`,
      `Set sasl.jaas.config, or use ${USER_INFO}.`,
    )
  }
  const secret = values.get(source)
  if (secret === undefined) throw invalid(`${setting} is set, but ${source} is missing`, `Set ${source}.`)
  if (source === TOKEN) return { token: secret }
  if (secret.includes(':')) return userInfo(secret)
  throw invalid(`${USER_INFO} has no password`, 'Write it as USER:PASSWORD.')
}

/**
 * Reads the registry's own TLS settings. Empty values are kept, because an empty
 * `ssl.endpoint.identification.algorithm` disables hostname verification.
 */
async function ownTls(all: Readonly<Record<string, string>>, { invalid }: Settings): Promise<TlsOptions | null> {
  const own = Object.entries(all).filter(([key]) => key.startsWith(`${PREFIX}ssl.`))
  const ssl = Object.fromEntries(own.map(([key, value]) => [key.slice(PREFIX.length), value]))
  const { tls } = await clientConfig({ ...ssl, 'security.protocol': 'SSL' }).catch((error: MillraceError) => {
    throw invalid(PREFIX + error.message, error.fix ?? '')
  })
  return typeof tls === 'object' && tls !== null && Object.keys(tls).length > 0 ? tls : null
}
