import { MillraceError } from '@millrace/base'
import { clientConfig, type TlsOptions } from '@millrace/client'
import { type RegistryAuth, RegistryError, SchemaError, type SchemaRegistry, schemaRegistry } from '@millrace/registry'
import { rootCertificates } from 'node:tls'
import { givenSettings } from '../client-settings.ts'
import { UsageError } from '../failure.ts'
import { shown, watchReader } from '../output.ts'

/** The options of every command that asks a schema registry. */
export interface RegistryOptions {
  /** The URL of any registry with Confluent's API, or several of one cluster. */
  readonly registry?: string
  /** A properties file of Kafka's clients, which may have the registry and its credentials, too. */
  readonly commandConfig?: string
  readonly json?: boolean
}

export const DEFAULT_REGISTRY = 'http://127.0.0.1:8081'

/** Runs `use` with the registry. Errors say what a user of the command line can do. */
export async function withRegistry<T>(
  options: RegistryOptions,
  use: (registry: SchemaRegistry) => Promise<T>,
): Promise<T> {
  watchReader({ outlivesReader: false })
  const registry = await openRegistry(options)
  try {
    return await use(registry)
  } catch (error) {
    throw inOwnWords(error)
  }
}

type Settings = Readonly<Record<string, string>>

/** Reads the registry URL and credentials. The names are those of Confluent's serializers, which have some of them with a prefix, too. */
export async function openRegistry({ registry, commandConfig }: RegistryOptions): Promise<SchemaRegistry> {
  const settings = givenSettings(commandConfig)
  const url = (registry ?? settings['schema.registry.url'] ?? DEFAULT_REGISTRY)
    .split(',')
    .map((one) => one.trim())
    .filter((one) => one !== '')
    .map(addressOf)
  if (url.length === 0 || !url.every((one) => URL.canParse(one) && /^https?:/.test(one)))
    throw new UsageError(
      `--registry: "${registry ?? url.join()}" is not a valid URL.`,
      'Use the URL of a schema registry, such as http://127.0.0.1:8081.',
    )
  const auth = await authOf(settings)
  const tls = url.some((one) => one.startsWith('https:')) ? await tlsOf(settings) : null
  return schemaRegistry({ url, ...(auth !== null && { auth }), ...(tls !== null && { tls }) })
}

/** A number is a port of this machine. */
function addressOf(text: string): string {
  if (/^\d+$/.test(text)) return `http://127.0.0.1:${text}`
  return text.includes('://') ? text : `http://${text}`
}

const OWN_TLS = 'schema.registry.ssl.'

/** The truststore of the registry, or else that of the brokers, because both often have certificates from the same CA. */
async function tlsOf(settings: Settings): Promise<TlsOptions | null> {
  const prefix = Object.keys(settings).some((key) => key.startsWith(OWN_TLS)) ? OWN_TLS : 'ssl.'
  const own = Object.entries(settings).filter(([key]) => key.startsWith(prefix))
  if (own.length === 0) return null
  const ssl = Object.fromEntries(own.map(([key, value]) => [`ssl.${key.slice(prefix.length)}`, value]))
  const { tls } = await clientConfig({ ...ssl, 'security.protocol': 'SSL' })
  if (typeof tls !== 'object' || tls === null) return null
  // A registry on the internet has a certificate of a public CA.
  return tls.ca === undefined ? tls : { ...tls, ca: [...rootCertificates, tls.ca].flat() }
}

/** Null if the credentials are in the URL, or there are none. */
async function authOf(settings: Settings): Promise<RegistryAuth | null> {
  const get = (name: string): string | undefined => settings[`schema.registry.${name}`] ?? settings[name]
  const token = get('bearer.auth.token')
  if (token !== undefined) return { token }
  const source = get('basic.auth.credentials.source')?.toUpperCase()
  if (source === 'SASL_INHERIT') return saslCredentials(settings)
  const info = get('basic.auth.user.info')
  if (info === undefined || source === 'URL') return null
  const [username = '', password = ''] = info.split(/:(.*)/s)
  return { username, password }
}

async function saslCredentials(settings: Settings): Promise<RegistryAuth> {
  const { sasl } = await clientConfig(settings)
  if (!sasl)
    throw new MillraceError('CONFIG_INVALID', 'basic.auth.credentials.source is SASL_INHERIT, but SASL is not set.', {
      fix: 'Set sasl.jaas.config or basic.auth.user.info=USER:PASSWORD.',
    })
  if (sasl.mechanism === 'OAUTHBEARER') return { token: sasl.token }
  const { username, password } = sasl
  return { username, password: typeof password === 'function' ? await password() : password }
}

const CREDENTIALS_FIX =
  'Put the credentials in the URL, as in http://USER:PASSWORD@HOST:8081, or in a file for --command-config: basic.auth.user.info=USER:PASSWORD, or basic.auth.credentials.source=SASL_INHERIT to reuse the SASL credentials.'

/** Hints for CLI users; the package's own hints name API options. */
const FIXES: Readonly<Partial<Record<number, string>>> = {
  40401: 'List the subjects: millrace schema list.',
  40402: 'The latest version is shown without --version.',
  40403: 'Check that --registry is the one with which the records were written.',
  40404: 'It is already soft-deleted. To delete it permanently, use --permanent.',
  42206: 'Delete the schemas that refer to it first.',
}

/** The same error in words for a user of the command line. */
export function inOwnWords(error: unknown): unknown {
  if (error instanceof MillraceError && !(error instanceof UsageError) && error.code !== 'CONFIG_INVALID')
    return new MillraceError(error.code, shown(error.message), {
      cause: error,
      fix: /cert|verify|altname/i.test(error.message)
        ? 'Set its CA certificate in a file for --command-config: schema.registry.ssl.truststore.location=ca.pem'
        : 'Check that the registry is running, or specify its URL with --registry http://HOST:8081.',
    })
  if (error instanceof SchemaError) return new MillraceError('REQUEST_REFUSED', shown(error.message), withFlags(error))
  if (!(error instanceof RegistryError)) return error
  const fix = [401, 403].includes(error.status) ? CREDENTIALS_FIX : (FIXES[error.code] ?? ownAdvice(error))
  return new MillraceError('REQUEST_REFUSED', shown(error.message), {
    cause: error,
    ...(fix !== null && { fix }),
  })
}

const FLAGS: Readonly<Record<string, string>> = { avro: 'avro', protobuf: 'protobuf', json: 'json-schema' }

/** Where the package advises another of its formats, the command line has an option. */
function withFlags(error: SchemaError): { readonly cause: unknown; readonly fix: string } {
  const fix = error.fix.replace(
    /^Use the format registry\.(\w+)\(\)/,
    (_, format: string) => `Use --value-format or --key-format ${FLAGS[format]}`,
  )
  return { cause: error, fix }
}

function ownAdvice({ status, fix }: RegistryError): string | null {
  if (status === 409) return 'See what is wrong: millrace schema check SUBJECT FILE'
  return status === 404 || status === 422 ? null : fix
}
