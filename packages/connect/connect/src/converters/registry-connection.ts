import { getCACertificates } from 'node:tls'
import { MillraceError } from '@millrace/base'
import type { ConnectionOptions, SaslOptions } from '@millrace/client'
import { passwordOrToken } from '@millrace/client/internal'
import { type RegistryAuth, type RegistryConnection, registryOptions } from '@millrace/registry'
import type { Properties } from '../connector.ts'
import { type ConvertedPart, findConverter, converterSettings } from './converters.ts'
import { REGISTRY_URL } from './schema-ids.ts'

/** How each converter of a connector connects to its schema registry, if it uses one. */
export type Registries = Readonly<Partial<Record<ConvertedPart, RegistryConnection>>>

const REGISTRY_KEY = /^(schema\.registry|basic\.auth|bearer\.auth)\./
const CREDENTIALS_KEY = /^(schema\.registry\.)?(basic|bearer)\.auth\./
const SOURCE_KEY = /auth\.credentials\.source$/
const TLS_KEY = /^schema\.registry\.ssl\./
const CLUSTER_KEY = /^(security|ssl|sasl)\./

/**
 * Reads the registry settings of a connector's converters. `connection` is the connector's cluster connection. Rejects
 * with `MillraceError` CONFIG_INVALID for invalid settings.
 *
 * The cluster's CA is trusted for every registry. Cluster credentials are sent implicitly only to the worker's
 * `schema.registry.url`, because any other registry may belong to a third party.
 */
export async function registryConnections(
  connector: Properties,
  worker: Properties,
  connection: ConnectionOptions,
): Promise<Registries> {
  const registries: Partial<Record<ConvertedPart, RegistryConnection>> = {}
  const shared = filter(worker, (key) => REGISTRY_KEY.test(key))
  if (Object.keys(shared).length > 0) await registryConnection(shared, shared, connection)
  for (const part of ['key', 'value', 'header'] as const) {
    const { name, settings } = converterSettings(part, connector, worker)
    if (findConverter(name)?.config[REGISTRY_URL] === undefined || !settings[REGISTRY_URL]) continue
    registries[part] = await registryConnection(settings, shared, connection).catch((error: MillraceError) => {
      throw new MillraceError('CONFIG_INVALID', `${part}.converter.${error.message}`, { fix: error.fix ?? '' })
    })
  }
  return registries
}

async function registryConnection(
  own: Properties,
  shared: Properties,
  connection: ConnectionOptions,
): Promise<RegistryConnection> {
  const keys = Object.keys(own)
  const misplaced = keys.find((key) => CLUSTER_KEY.test(key))
  if (misplaced !== undefined)
    throw new MillraceError('CONFIG_INVALID', `${misplaced} would have no effect.`, {
      fix: 'For the registry, use schema.registry.ssl.…, basic.auth.… or bearer.auth.….',
    })
  const isShared = own[REGISTRY_URL] === shared[REGISTRY_URL]
  const isOverridden = (key: string): boolean =>
    [CREDENTIALS_KEY, TLS_KEY].some((group) => group.test(key) && keys.some((ownKey) => group.test(ownKey)))
  const inherited = isShared ? filter(shared, (key) => !isOverridden(key)) : {}
  const settings = { ...inherited, ...own }
  const sources = Object.keys(settings).filter((key) => SOURCE_KEY.test(key))
  const inheriting = sources.filter((key) => /_INHERIT\s*$/i.test(settings[key] ?? ''))
  const sasl = passwordOrToken(connection.sasl) ?? undefined
  const tls = isShared ? connection.tls : withDefaultCas(connection.tls)
  // A setting with a value such as `SASL_INHERIT` asks to reuse the cluster connection's credentials. If the connection
  // has credentials, handle that setting below instead of passing it on. `registryOptions` would reject the setting,
  // because it cannot see credentials that were passed in code.
  const options = await registryOptions(filter(settings, (key) => !sasl || !inheriting.includes(key)))
  if (inheriting.length > 0 && options.auth !== undefined)
    throw new MillraceError(
      'CONFIG_INVALID',
      `${inheriting[0]} conflicts with the other credentials of the registry.`,
      {
        fix: 'Keep only one of them.',
      },
    )
  if (inheriting.length > 0 && sasl) return { ...options, connection: { tls }, auth: credentials(sasl) }
  return { ...options, connection: isShared && sources.length === 0 ? { tls, sasl } : { tls } }
}

/**
 * Returns the TLS options for a third-party registry. They trust the public CAs as well as the cluster's CA, and have
 * no client certificate.
 */
function withDefaultCas(tls: ConnectionOptions['tls']): ConnectionOptions['tls'] {
  const ca = typeof tls === 'object' ? tls?.ca : undefined
  return ca === undefined ? undefined : { ca: [...getCACertificates('default'), ca].flat() }
}

function credentials(sasl: SaslOptions): RegistryAuth {
  return sasl.mechanism === 'OAUTHBEARER' ? { token: sasl.token } : { username: sasl.username, password: sasl.password }
}

function filter(properties: Properties, isWanted: (key: string) => boolean): Properties {
  return Object.fromEntries(Object.entries(properties).filter(([key]) => isWanted(key)))
}
