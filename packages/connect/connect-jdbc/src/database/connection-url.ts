import { readFileSync } from 'node:fs'
import { isLoopback, pemText } from '@millrace/base'
import { withoutPasswords } from '@millrace/connect'

/** The address of a database, and the credentials for it. */
export interface Address {
  readonly product: 'postgresql' | 'mysql' | 'sqlite'
  readonly host: string
  readonly port: number
  readonly user: string
  readonly password: string
  /** The database name, or the file path for SQLite. */
  readonly database: string
  readonly tls: Tls | null
  /** The other parameters of the URL. */
  readonly parameters: ReadonlyMap<string, string>
}

export interface Tls {
  /** Whether to fall back to plaintext if the server does not support TLS. */
  readonly isOptional: boolean
  readonly rejectUnauthorized: boolean
  readonly ca?: string
  /** Whether to verify the host name. If false, any certificate signed by the CA is accepted. */
  readonly checksHost: boolean
}

const PORTS = { postgresql: 5432, mysql: 3306 } as const

const PRODUCTS: Readonly<Record<string, 'postgresql' | 'mysql'>> = {
  postgresql: 'postgresql',
  postgres: 'postgresql',
  mysql: 'mysql',
  mariadb: 'mysql',
}

export interface Credentials {
  readonly user?: string | null
  readonly password?: string | null
}

/**
 * Matches a password that contains `/` or `?`, which a URL parser would take as the end of the host. It does not match
 * `host:5432/`, where the digits are a port.
 */
const PASSWORD = /(?<=^\/\/[^/?@:[]*:)(?!\d*(?:[/?]|$))[^@/?]*[/?][^@]*(?=@)/

/** Matches the load balancing and failover modes that JDBC drivers accept before the host list. */
const SHARED = /^(?:loadbalance|replication|failover|sequential|aurora|load-balance-read):(?=\/\/)/i

/**
 * Reads a JDBC URL, such as `jdbc:postgresql://localhost/shop?user=ada`, or the same without `jdbc:`. Throws an error
 * that describes the problem.
 */
export function parseConnectionUrl(given: string, credentials: Credentials = {}): Address {
  const url = given.trim().replace(/^jdbc:/i, '')
  const file = /^sqlite:(?:\/\/(?=\/))?(.*)$/i.exec(url)?.[1]
  if (file !== undefined) return sqliteAddress(file)
  const [, scheme = '', whole = ''] = /^([a-z]+):(.*)$/i.exec(url) ?? []
  const product = PRODUCTS[scheme.toLowerCase()]
  if (product === undefined)
    throw new Error(
      `It must begin with jdbc:postgresql:, jdbc:mysql:, jdbc:mariadb: or jdbc:sqlite:, but it is "${withoutPasswords(given)}".`,
    )
  // JDBC URLs have no fragment, so a # is part of a password or a name.
  const rest = whole
    .replace(SHARED, '')
    .replaceAll('#', '%23')
    .replace(PASSWORD, (text) => text.replaceAll('/', '%2F').replaceAll('?', '%3F'))
  // `jdbc:postgresql:shop` is a database on this machine.
  const parsed = parseUrl(rest.startsWith('//') ? `x:${rest}` : `x://localhost/${rest}`, given)
  const parameters = new Map(parsed.searchParams)
  // Validate this parameter now. Later, an invalid value would look like a connection error.
  isTrue(parameters, 'allowPublicKeyRetrieval')
  const host = parsed.hostname.replace(/^\[|\]$/g, '') || 'localhost'
  return {
    product,
    host,
    port: parsed.port === '' ? PORTS[product] : Number(parsed.port),
    user: (credentials.user || parameters.get('user')) ?? percentDecode(parsed.username),
    password: (credentials.password || parameters.get('password')) ?? percentDecode(parsed.password),
    database: percentDecode(parsed.pathname.slice(1)),
    tls: parseTls(product, host, parameters),
    parameters,
  }
}

/** Decodes percent escapes, and tolerates a literal percent sign. */
function percentDecode(text: string): string {
  return text.replaceAll(/(?:%[\da-f]{2})+/gi, (codes) => Buffer.from(codes.replaceAll('%', ''), 'hex').toString())
}

function parseUrl(url: string, given: string): URL {
  if (/^x:\/\/[^/?]*[,(]/.test(url))
    throw new Error(
      'It names several hosts. Specify a single one, such as a proxy or a DNS name that follows the primary.',
    )
  if (!URL.canParse(url)) throw new Error(`"${withoutPasswords(given)}" is not a URL.`)
  return new URL(url)
}

function sqliteAddress(file: string): Address {
  const [database = '', query = ''] = file.replace(/^file:/, '').split('?')
  if (database === '') throw new Error('It names no file. Write jdbc:sqlite:FILE.')
  const parameters = new Map(new URLSearchParams(query))
  return { product: 'sqlite', host: '', port: 0, user: '', password: '', database, tls: null, parameters }
}

type TlsMode = 'none' | 'preferred' | 'encrypted' | 'ca' | 'host'

/**
 * The TLS modes in all spellings. For example, `verify-full` in PostgreSQL and MariaDB is `VERIFY_IDENTITY` in MySQL.
 */
const TLS_MODES: Readonly<Record<string, TlsMode | undefined>> = {
  disable: 'none',
  disabled: 'none',
  allow: 'none',
  prefer: 'preferred',
  preferred: 'preferred',
  require: 'encrypted',
  required: 'encrypted',
  trust: 'encrypted',
  'verify-ca': 'ca',
  'verify-full': 'host',
  'verify-identity': 'host',
}

type Parameters = ReadonlyMap<string, string>

function parseTls(product: keyof typeof PORTS, host: string, parameters: Parameters): Tls | null {
  const mode = parseTlsMode(parameters) ?? (isLoopback(host) ? 'preferred' : 'encrypted')
  if (mode === 'none') return null
  const path = findParameter(parameters, 'sslrootcert') ?? findParameter(parameters, 'serverSslCert')
  // As in PostgreSQL's own clients, `sslrootcert=system` implies full verification, and `require` with a root
  // certificate verifies the CA.
  const isOfSystem = path === 'system'
  const isChecked = mode === 'ca' || (mode === 'encrypted' && product === 'postgresql' && path !== undefined)
  const checksHost = mode === 'host' || isOfSystem
  return {
    isOptional: mode === 'preferred' && !isOfSystem,
    rejectUnauthorized: isChecked || checksHost,
    checksHost,
    ...(path !== undefined && !isOfSystem && { ca: pemText(readFileSync(path)) }),
  }
}

/** Returns null if the URL says nothing about TLS. */
function parseTlsMode(parameters: Parameters): TlsMode | null {
  const named = findParameter(parameters, 'sslMode')
  const switches = ['ssl', 'useSSL', 'requireSSL'].map((name) => isTrue(parameters, name))
  const isVerified = isTrue(parameters, 'verifyServerCertificate')
  const isTrusted = isTrue(parameters, 'trustServerCertificate') === true || isVerified === false
  if (named === undefined && switches.includes(true)) return isTrusted ? 'encrypted' : 'host'
  if (named === undefined) return isVerified === true ? 'ca' : switches.includes(false) ? 'preferred' : null
  const mode = TLS_MODES[named.toLowerCase().replaceAll('_', '-')]
  if (mode === undefined) throw new Error(`It has the unknown sslmode "${named}".`)
  return mode
}

/** Looks up a URL parameter ignoring case, as the MySQL and MariaDB drivers do. */
function findParameter(parameters: Parameters, name: string): string | undefined {
  const lowercase = name.toLowerCase()
  return parameters.get(name) ?? [...parameters].find(([one]) => one.toLowerCase() === lowercase)?.[1]
}

/** The boolean spellings that JDBC drivers accept. A parameter without a value is true. */
const TRUTH: Readonly<Record<string, boolean>> = {
  '': true,
  true: true,
  yes: true,
  on: true,
  1: true,
  false: false,
  no: false,
  off: false,
  0: false,
}

/**
 * Parses a boolean URL parameter, or returns undefined if it is absent. Throws on an invalid value, because a wrong
 * guess could send a password in cleartext.
 */
export function isTrue(parameters: Parameters, name: string): boolean | undefined {
  const text = findParameter(parameters, name)
  if (text === undefined) return undefined
  const value = TRUTH[text.trim().toLowerCase()]
  if (value === undefined) throw new Error(`It has ${name}=${text}, which is neither true nor false.`)
  return value
}
