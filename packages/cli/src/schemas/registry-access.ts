import { credentialsInUrl, MillraceError } from '@millrace/base'
import {
  type RegistryConnection,
  RegistryError,
  registryOptions,
  SchemaError,
  type SchemaRegistry,
  schemaRegistry,
} from '@millrace/registry'
import { rootCertificates } from 'node:tls'
import { givenSettings } from '../client-settings.ts'
import { UsageError } from '../failure.ts'
import { displayName, watchReader } from '../output.ts'

/** The options of every command that uses a schema registry. */
export interface RegistryOptions {
  /** The URL of a Confluent-compatible registry, or the URLs of several of its instances. */
  readonly registry?: string
  /** A Kafka client properties file, which may also hold the registry's URL and credentials. */
  readonly commandConfig?: string
  readonly json?: boolean
}

export const DEFAULT_REGISTRY = 'http://127.0.0.1:8081'

/** Runs `use` with a registry client, and rewrites error hints for command-line users. */
export async function withRegistry<T>(
  options: RegistryOptions,
  use: (registry: SchemaRegistry) => Promise<T>,
): Promise<T> {
  watchReader({ outlivesReader: false })
  const registry = await openRegistry(options)
  try {
    return await use(registry)
  } catch (error) {
    throw toCliError(error)
  }
}

const URL_SETTING = 'schema.registry.url'

/** Whether the options or the properties file have a registry URL. */
export function namesRegistry({ registry, commandConfig }: RegistryOptions): boolean {
  return (registry ?? givenSettings(commandConfig)[URL_SETTING]) !== undefined
}

export async function openRegistry(options: RegistryOptions): Promise<SchemaRegistry> {
  return schemaRegistry(await registryConnection(options))
}

/**
 * Reads the registry's URL, TLS settings and credentials, as `registryOptions` does. If no registry credentials are
 * set, the cluster's credentials are used, but only over HTTPS.
 */
export async function registryConnection(options: RegistryOptions): Promise<RegistryConnection> {
  const settings = givenSettings(options.commandConfig)
  const url = parseUrls(options.registry ?? settings[URL_SETTING] ?? DEFAULT_REGISTRY)
  const { connection = {}, ...own } = await registryOptions({
    ...settingsFor(url, settings),
    [URL_SETTING]: url.join(),
  })
  const { sasl } = connection
  const inherits = sasl !== undefined && url.every(isHttps)
  const tls = own.tls ?? (url.some(isHttps) ? connection.tls : undefined)
  // Trust the public CAs as well as the cluster's CA, in case the registry is on the internet.
  const trusted = tls &&
    tls !== true && { ...tls, ...(tls.ca !== undefined && { ca: [...rootCertificates, tls.ca].flat() }) }
  return { ...own, url, ...(inherits && { connection: { sasl } }), ...(trusted && { tls: trusted }) }
}

type Settings = Readonly<Record<string, string>>

function isHttps(url: string): boolean {
  return url.startsWith('https:')
}

/**
 * Removes the TLS and SASL settings that the registry connection does not need, so that a mistake in them cannot break
 * a registry command. An HTTPS registry can use the `ssl.*` settings even if the brokers do not use TLS.
 */
function settingsFor(url: readonly string[], settings: Settings): Settings {
  const entries = Object.entries(settings)
  const own = entries.filter(
    ([key, value]) => /^(schema\.registry\.)?(basic|bearer)\.auth\./.test(key) && value.trim() !== '',
  )
  const hasCredentials = own.length > 0 || url.every((address) => credentialsInUrl(new URL(address)) !== null)
  const inherits = own.some(([key, value]) => key.endsWith('.source') && /inherit/i.test(value))
  const usesSasl =
    /^\s*SASL_/i.test(settings['security.protocol'] ?? '') && (inherits || (!hasCredentials && url.every(isHttps)))
  const usesTls =
    url.some(isHttps) && !entries.some(([key, value]) => key.startsWith('schema.registry.ssl.') && value.trim() !== '')
  const used = entries.filter(([key]) => (key.startsWith('sasl.') ? usesSasl : !key.startsWith('ssl.') || usesTls))
  const protocol = `${usesSasl ? 'SASL_' : ''}${usesTls ? 'SSL' : 'PLAINTEXT'}`
  return { ...Object.fromEntries(used), 'security.protocol': protocol }
}

function parseUrls(text: string): readonly string[] {
  const url = text
    .split(',')
    .map((address) => address.trim())
    .filter((address) => address !== '')
    .map(toUrl)
  if (url.length === 0 || !url.every((address) => URL.canParse(address) && /^https?:/.test(address)))
    throw new UsageError(
      `--registry: "${text}" is not a valid URL.`,
      'Use the URL of a schema registry, such as http://127.0.0.1:8081.',
    )
  return url
}

/** Converts a registry address to a URL. A bare number means a port on 127.0.0.1. */
function toUrl(text: string): string {
  if (/^\d+$/.test(text)) return `http://127.0.0.1:${text}`
  return text.includes('://') ? text : `http://${text}`
}

const CREDENTIALS_FIX =
  'Put the credentials in the URL, as in http://USER:PASSWORD@HOST:8081, or in a file for --command-config: basic.auth.user.info=USER:PASSWORD, or basic.auth.credentials.source=SASL_INHERIT to reuse the SASL credentials.'

/** Command-line hints by error code. They replace the registry package's hints, which refer to API options. */
const FIXES: Readonly<Partial<Record<number, string>>> = {
  40401: 'List the subjects: millrace schema list.',
  40402: 'The latest version is shown without --version.',
  40403: 'Check that --registry is the one with which the records were written.',
  40404: 'It is already soft-deleted. To delete it permanently, use --permanent.',
  42206: 'Delete the schemas that refer to it first.',
}

/** Rewrites a registry error for command-line users. */
export function toCliError(error: unknown): unknown {
  if (error instanceof MillraceError && !(error instanceof UsageError) && error.code !== 'CONFIG_INVALID')
    return new MillraceError(error.code, displayName(error.message), {
      cause: error,
      fix: /cert|verify|altname/i.test(error.message)
        ? 'Set its CA certificate in a file for --command-config: schema.registry.ssl.truststore.location=ca.pem'
        : 'Check that the registry is running, or specify its URL with --registry http://HOST:8081.',
    })
  if (error instanceof SchemaError)
    return new MillraceError('REQUEST_REFUSED', displayName(error.message), withFlags(error))
  if (!(error instanceof RegistryError)) return error
  const fix = FIXES[error.code] ?? ownAdvice(error)
  return new MillraceError('REQUEST_REFUSED', displayName(error.message), {
    cause: error,
    ...(fix !== null && { fix }),
  })
}

const FLAGS: Readonly<Record<string, string>> = { avro: 'avro', protobuf: 'protobuf', json: 'json-schema' }

/**
 * Rewrites an error's hint for the command line. For example, `registry.avro()` becomes
 * `--value-format or --key-format avro`.
 */
function withFlags(error: SchemaError): { readonly cause: unknown; readonly fix: string } {
  const fix = error.fix.replace(
    /^Use the format registry\.(\w+)\(\)/,
    (_, format: string) => `Use --value-format or --key-format ${FLAGS[format]}`,
  )
  return { cause: error, fix }
}

function ownAdvice({ status, message, fix }: RegistryError): string | null {
  if (status === 401) return CREDENTIALS_FIX
  // No hint is needed if the message already names the missing ACL or setting, as Millrace's registry does.
  if (status === 403) return /millrace acl add|console\.allow\.http/.test(message) ? null : CREDENTIALS_FIX
  if (status === 409) return 'See what is wrong: millrace schema check SUBJECT FILE'
  return status === 404 || status === 422 ? null : fix
}
