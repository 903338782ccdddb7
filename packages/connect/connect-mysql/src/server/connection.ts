import { readFileSync } from 'node:fs'
import type { Duplex, Readable } from 'node:stream'
import type { ConnectionOptions, SslOptions } from 'mysql2'
import { type Connection, createConnection } from 'mysql2/promise'
import { isLoopback, pemText } from '@millrace/base'
import { initialStatements } from '@millrace/cdc'
import type { MySqlConfig } from '../config.ts'
import { asLostConnection, errorCode, LostConnection } from './errors.ts'

export type Cell = Buffer | null
type Value = string | number | null

/**
 * Settings for every session: UTF-8, UTC, values exactly as stored, no limit on result rows, and no implicit
 * transactions.
 *
 * The timeouts are long because the connector may stop reading for a while, under backpressure or while another
 * connection reads ahead.
 */
const SESSION = `SET NAMES utf8mb4, time_zone = '+00:00', sql_mode = '', wait_timeout = 31536000, lock_wait_timeout = 31536000,
  net_write_timeout = 31536000, sql_select_limit = 18446744073709551615, sql_big_selects = 1, autocommit = 1, completion_type = 'NO_CHAIN'`

/**
 * The MySQL and MariaDB timeouts to disable by setting them to 0. They are meant for applications, and would abort a
 * long snapshot on every attempt.
 */
const LIMITS = [
  'max_statement_time',
  'max_execution_time',
  'idle_transaction_timeout',
  'idle_readonly_transaction_timeout',
  'idle_write_transaction_timeout',
]

/** The number of rows to read ahead. It is small because rows can be large. */
const ROWS_AHEAD = 100

interface ServerInfo {
  readonly version: string
  /** The value of `lower_case_table_names`. */
  readonly names: number
}

/** A connection to the server. Its errors are `retriable` if the connection was lost. */
export class Database implements AsyncDisposable {
  readonly isMariaDb: boolean
  /** Whether the server stores database and table names in lowercase, regardless of their spelling in statements. */
  readonly hasLowercaseNames: boolean
  /** The server version as a number, such as 90704 for 9.7.4. */
  private readonly version: number
  private readonly connection: Connection
  /** Callbacks that reject the pending queries. The driver does not reject all of them when the connection closes. */
  private readonly waiting = new Set<(error: Error) => void>()

  private constructor(connection: Connection, { version, names }: ServerInfo) {
    const [major = 0, minor = 0, patch = 0] = version.split(/[.-]/).map(Number)
    this.connection = connection
    this.hasLowercaseNames = names === 1
    this.isMariaDb = /mariadb/i.test(version)
    this.version = major * 10_000 + minor * 100 + patch
    this.plain.stream.once('close', () => {
      for (const reject of this.waiting) reject(closed())
    })
  }

  /** Whether this server executes a conditional comment, which begins with `!` and a version, or with `M!`. */
  readonly runsComment = (version: number, isMariaDbOnly: boolean): boolean => {
    // MariaDB ignores conditional comments that target MySQL 5.7 or later.
    if (this.isMariaDb && !isMariaDbOnly && version >= 50_700 && version < 100_000) return false
    return (this.isMariaDb || !isMariaDbOnly) && version <= this.version
  }

  static async connect(config: MySqlConfig, properties: Readonly<Record<string, string>>): Promise<Database> {
    const connection = await openConnection(config, properties).catch((error: unknown) => {
      throw asLostConnection(error)
    })
    // An error without a listener would crash the process. Queries and streams receive their connection's error anyway.
    ;(connection as unknown as NodeJS.EventEmitter).on('error', () => undefined)
    try {
      const [rows] = await connection.query('SELECT VERSION() AS version, @@lower_case_table_names AS names')
      const database = new Database(connection, (rows as unknown as readonly [ServerInfo])[0])
      await database.run(SESSION)
      await database.liftLimits()
      for (const sql of initialStatements(config['database.initial.statements'])) await database.run(sql)
      return database
    } catch (error) {
      connection.destroy()
      throw asLostConnection(error)
    }
  }

  get isClosed(): boolean {
    return this.plain.stream.destroyed
  }

  async run(sql: string): Promise<void> {
    await this.rows(sql)
  }

  private async liftLimits(): Promise<void> {
    const names = LIMITS.map((name) => `'${name}'`)
    const known = await this.rows<{ readonly Variable_name: string }>(
      `SHOW VARIABLES WHERE Variable_name IN (${names.join()})`,
    )
    if (known.length > 0) await this.run(`SET ${known.map(({ Variable_name: name }) => `${name} = 0`).join()}`)
  }

  /** Runs a query. Numbers that would lose precision are returned as strings. */
  async rows<Row = Record<string, Value>>(sql: string, values: readonly Value[] = []): Promise<readonly Row[]> {
    if (this.isClosed) throw closed()
    const { promise: ended, reject } = Promise.withResolvers<never>()
    this.waiting.add(reject)
    try {
      const [rows] = await Promise.race([this.connection.query(sql, [...values]), ended])
      return rows as unknown as readonly Row[]
    } catch (error) {
      throw asLostConnection(error)
    } finally {
      this.waiting.delete(reject)
    }
  }

  async one<Row = Record<string, Value>>(sql: string, values: readonly Value[] = []): Promise<Row> {
    const [row] = await this.rows<Row>(sql, values)
    if (row === undefined) throw new Error(`The server returned no rows for ${sql}.`)
    return row
  }

  /** Streams the rows of a query as raw text bytes, with backpressure. */
  async *stream(sql: string): AsyncGenerator<readonly Cell[], void, void> {
    const { stream: socket } = this.plain
    if (socket.destroyed) throw closed()
    const rows = this.plain.query({ sql, rowsAsArray: true, typeCast: false }).stream({ highWaterMark: ROWS_AHEAD })
    const end = (): void => void rows.destroy(closed())
    socket.once('close', end)
    try {
      for await (const row of rows) yield row as readonly Cell[]
    } catch (error) {
      throw asLostConnection(error)
    } finally {
      socket.off('close', end)
    }
  }

  private get plain(): PlainConnection {
    return (this.connection as unknown as { readonly connection: PlainConnection }).connection
  }

  /** Takes over the driver's socket, for replication commands. Afterwards only `destroy` may be called. */
  takeSocket(): Duplex {
    const { stream } = this.plain
    stream.removeAllListeners('data')
    stream.pause()
    return stream
  }

  /** Closes the connection immediately, and rejects pending operations. */
  destroy(): void {
    this.connection.destroy()
    // Destroy the socket too. The driver only sends COM_QUIT, and a server that is streaming its binlog does not read
    // that command.
    this.plain.stream.destroy()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.destroy()
  }
}

function closed(): Error {
  return new LostConnection(new Error('it was closed'))
}

/** The connection beneath the driver's promise wrapper. */
interface PlainConnection {
  readonly stream: Duplex
  query(options: { readonly sql: string; readonly rowsAsArray: true; readonly typeCast: false }): {
    stream(options: { readonly highWaterMark: number }): Readable
  }
}

/** The JDBC driver's properties that are honored here. */
export const DRIVER_KEYS = ['driver.allowPublicKeyRetrieval', 'database.allowPublicKeyRetrieval']

async function openConnection(config: MySqlConfig, properties: Readonly<Record<string, string>>): Promise<Connection> {
  const options: ConnectionOptions = {
    host: config['database.hostname'],
    port: config['database.port'],
    user: config['database.user'],
    password: config['database.password'] ?? '',
    connectTimeout: config['connect.timeout.ms'],
    enableKeepAlive: config['connect.keep.alive'],
    keepAliveInitialDelay: config['connect.keep.alive.interval.ms'],
    charset: 'utf8mb4',
    supportBigNumbers: true,
    dateStrings: true,
    allowPublicKeyRetrieval: /^(?:true|yes)$/i.test(
      DRIVER_KEYS.map((key) => properties[key]).find((text) => text) ?? '',
    ),
  }
  const ssl = sslOptions(config)
  try {
    return await createConnection(ssl === null ? options : { ...options, ssl })
  } catch (error) {
    if (errorCode(error) !== 'HANDSHAKE_NO_SSL_SUPPORT') throw error
    const { 'database.ssl.mode': mode, 'database.hostname': host } = config
    if (mode === 'preferred' || (mode === null && isLoopback(host))) return createConnection(options)
    throw new Error(
      `The server on ${host} does not support secure connections. Enable TLS there, or accept plaintext with database.ssl.mode=preferred.`,
      { cause: error },
    )
  }
}

/** Returns the TLS options, or null if TLS is disabled. */
export function sslOptions(config: MySqlConfig): SslOptions | null {
  const mode = config['database.ssl.mode'] ?? 'required'
  if (mode === 'disabled' || mode === 'disable') return null
  const isVerified = mode.startsWith('verify')
  const keys = config['database.ssl.keystore']
  const trusted = config['database.ssl.truststore']
  return {
    rejectUnauthorized: isVerified,
    verifyIdentity: mode === 'verify_identity' || mode === 'verify-full',
    ...(trusted !== null && { ca: readPem(trusted) }),
    ...(keys !== null && { cert: readPem(keys), key: readPem(keys) }),
    ...(config['database.ssl.keystore.password'] !== null && { passphrase: config['database.ssl.keystore.password'] }),
  }
}

function readPem(path: string): string {
  const text = pemText(readFileSync(path))
  if (text.includes('-----BEGIN ')) return text
  throw new Error(
    `${path} is not a PEM file. Convert the Java keystore: keytool -importkeystore -srckeystore ${path} -destkeystore keys.p12 -deststoretype PKCS12, then openssl pkcs12 -in keys.p12 -nodes -out keys.pem`,
  )
}
