import { readFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { isLoopback, pemText } from '@millrace/base'
import { initialStatements } from '@millrace/cdc'
import { Client, type ClientConfig, type QueryConfig } from 'pg'
import type { PostgresConfig } from '../config.ts'
import { asLostConnection } from './errors.ts'

/** Session settings that make the output formats independent of the server's configuration. */
const SETTINGS = {
  DateStyle: 'ISO, YMD',
  IntervalStyle: 'iso_8601',
  TimeZone: 'UTC',
  bytea_output: 'hex',
  extra_float_digits: '1',
  standard_conforming_strings: 'on',
  quote_all_identifiers: 'off',
  lc_monetary: 'C',
  // Disable JIT. With many partitions, the planner overestimates the cost of the query that searches for new tables,
  // and would compile that query on every run.
  jit: 'off',
  // Disable the timeouts. They are meant for applications, and would abort a long snapshot on every attempt.
  statement_timeout: '0',
  lock_timeout: '0',
  transaction_timeout: '0',
  idle_in_transaction_session_timeout: '0',
  idle_session_timeout: '0',
}

/**
 * Applies the settings that this server version has. It is one statement, because older minor releases reject several
 * on a replication connection.
 */
const SESSION = `SELECT set_config(key, value, false) FROM json_each_text('${JSON.stringify(SETTINGS)}')
  WHERE current_setting(key, true) IS NOT NULL`

const CLOSE_MS = 1_000

export type ConnectionKind = 'sql' | 'replication'

/** The settings of a connection and the signal that closes it. A task's context has both. */
export interface ConnectContext {
  readonly config: PostgresConfig
  readonly signal?: AbortSignal
}

/**
 * Opens a connection. Errors surface through queries, never as events that would crash the process.
 *
 * The connection always closes when the signal is aborted. If it stayed open, its locks would block migrations, and the
 * next task could not use the slot.
 */
export async function connect({ config, signal }: ConnectContext, kind: ConnectionKind): Promise<Client> {
  const client = await negotiateTls(config, kind)
  const end = (): void => void closeClient(client)
  if (signal?.aborted === true) end()
  signal?.throwIfAborted()
  signal?.addEventListener('abort', end, { once: true })
  client.once('end', () => signal?.removeEventListener('abort', end))
  return client
}

async function negotiateTls(config: PostgresConfig, kind: ConnectionKind): Promise<Client> {
  const mode = config['database.sslmode']
  const ssl = mode === 'disable' ? false : await tlsOptions(config)
  try {
    return await openClient(config, kind, ssl)
  } catch (error) {
    if (ssl === false || !(error as Error).message.includes('does not support SSL')) throw error
    const host = config['database.hostname']
    const isLocal = isLoopback(host) || host.startsWith('/')
    if (mode === 'prefer' || mode === 'allow' || (mode === null && isLocal)) return openClient(config, kind, false)
    throw new Error(
      `PostgreSQL on ${host} does not support SSL. Enable it there, or accept plaintext with database.sslmode=prefer.`,
      { cause: error },
    )
  }
}

async function openClient(config: PostgresConfig, kind: ConnectionKind, ssl: ClientConfig['ssl']): Promise<Client> {
  const options: ClientConfig & { readonly replication?: string } = {
    host: config['database.hostname'],
    port: config['database.port'],
    user: config['database.user'],
    database: config['database.dbname'],
    ...(config['database.password'] !== null && { password: config['database.password'] }),
    ssl,
    keepAlive: true,
    keepAliveInitialDelayMillis: 10_000,
    connectionTimeoutMillis: 30_000,
    application_name: `millrace ${config['slot.name']}`,
    ...(kind === 'replication' && { replication: 'database' }),
  }
  const client = new Client(options)
  client.on('error', () => undefined)
  try {
    await client.connect()
    await client.query(SESSION)
    for (const statement of initialStatements(config['database.initial.statements'])) await client.query(statement)
  } catch (error) {
    await closeClient(client)
    throw asLostConnection(error)
  }
  return client
}

/** Closes a connection, even an unresponsive one. */
export async function closeClient(client: Client | null): Promise<void> {
  if (client === null) return
  const ended = client.end().catch(() => undefined)
  const isLate = await Promise.race([ended, sleep(CLOSE_MS, true, { ref: false })])
  if (isLate === true) client.connection.stream.destroy()
}

export function backendPid(client: Client): number {
  return (client as Client & { readonly processID: number }).processID
}

const QUERY_TIMEOUT_MS = 30_000

/**
 * Adds a timeout to a query that should return immediately. This detects a connection that is still open although its
 * host has vanished.
 */
export function queryWithTimeout(text: string, values: readonly unknown[] = []): QueryConfig {
  return { text, values: [...values], query_timeout: QUERY_TIMEOUT_MS } as QueryConfig
}

async function tlsOptions(config: PostgresConfig): Promise<ClientConfig['ssl']> {
  const read = async (path: string | null): Promise<string | undefined> =>
    path === null ? undefined : pemText(await readFile(path))
  const mode = config['database.sslmode'] ?? 'require'
  const [ca, cert, key] = await Promise.all([
    read(config['database.sslrootcert']),
    read(config['database.sslcert']),
    read(config['database.sslkey']),
  ])
  return {
    // Like libpq, verify the server in `require` mode too if a root certificate is given.
    rejectUnauthorized: mode.startsWith('verify') || (mode === 'require' && ca !== undefined),
    ...(mode !== 'verify-full' && { checkServerIdentity: () => undefined }),
    ...(ca !== undefined && { ca }),
    ...(cert !== undefined && { cert }),
    ...(key !== undefined && { key }),
    ...(config['database.sslpassword'] !== null && { passphrase: config['database.sslpassword'] }),
  }
}
