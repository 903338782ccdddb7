import { setTimeout as sleep } from 'node:timers/promises'
import { type ConfigKeys, type ConfigOf, type ConfigProblem, valueProblems } from '@millrace/connect'
import { type Address, parseConnectionUrl } from './database/connection-url.ts'
import { Session } from './database/session.ts'
import { offsetMs } from './times.ts'

/** The settings that the sink and the source share. */
export const CONNECTION_KEYS = {
  'connection.url': {
    type: 'STRING',
    importance: 'HIGH',
    group: 'Connection',
    doc: 'The database, such as jdbc:postgresql://localhost:5432/shop, jdbc:mysql://localhost/shop or jdbc:sqlite:/var/lib/shop.db. The jdbc: prefix is optional.',
  },
  'connection.user': {
    type: 'STRING',
    default: null,
    importance: 'HIGH',
    group: 'Connection',
    doc: 'The database user. It can also be given in the URL.',
  },
  'connection.password': {
    type: 'PASSWORD',
    default: null,
    importance: 'HIGH',
    group: 'Connection',
    doc: 'The password of this user.',
  },
  'db.timezone': {
    type: 'STRING',
    default: 'UTC',
    group: 'Connection',
    doc: 'The time zone of timestamp columns without a time zone, such as Europe/Paris. Dates are never shifted.',
  },
  'quote.sql.identifiers': {
    type: 'STRING',
    default: 'always',
    oneOf: ['always', 'never'],
    doc: 'With never, table names are converted to lowercase, as PostgreSQL does with unquoted identifiers.',
  },
  'connection.attempts': ignored('INT', 'the connector retries until the database responds'),
  'connection.backoff.ms': ignored('LONG', 'the backoff between retries grows automatically'),
  'dialect.name': ignored('STRING', 'the URL names the database'),
  'date.calendar.system': ignored('STRING', 'dates use the Gregorian calendar'),
  'date.timezone': ignored('STRING', 'a date is the same day everywhere'),
  'trim.sensitive.log': ignored('BOOLEAN', 'rows are not written to the log'),
} as const satisfies ConfigKeys

export function ignored<Type extends 'INT' | 'LONG' | 'STRING' | 'BOOLEAN' | 'LIST' | 'CLASS'>(
  type: Type,
  why: string,
) {
  return { type, default: null, importance: 'LOW', ignored: true, doc: `It has no effect: ${why}.` } as const
}

type ConnectionConfig = Pick<
  ConfigOf<typeof CONNECTION_KEYS>,
  'connection.url' | 'connection.user' | 'connection.password' | 'db.timezone'
>

export function parseAddress(config: ConnectionConfig): Address {
  const { 'connection.url': url, 'connection.user': user, 'connection.password': password } = config
  return parseConnectionUrl(url, { user, password })
}

/** Validates the connection settings without connecting to the database. */
export function connectionProblems(config: ConnectionConfig): readonly ConfigProblem[] {
  return [
    ...valueProblems('connection.url', () => parseAddress(config)),
    ...valueProblems('db.timezone', () => offsetMs(config['db.timezone'], 0)),
  ]
}

/** How long validation waits for the database. */
const VALIDATION_TIMEOUT_MS = 5_000

/**
 * Reports a problem if the database rejects the connection. An unreachable database is not an error, because tasks wait
 * for it.
 */
export async function authenticationProblems(config: ConnectionConfig): Promise<readonly ConfigProblem[]> {
  const address = parseAddress(config)
  // SQLite has no authentication, and connecting would create the database file.
  if (address.product === 'sqlite') return []
  const session = new Session(address)
  const opened = session.open().then(
    () => null,
    (error: unknown) => error as Error,
  )
  void opened.then(() => session.close())
  const error = await Promise.race([opened, sleep(VALIDATION_TIMEOUT_MS, null, { ref: false })])
  if (error === null || ['lost', 'conflict'].includes(session.classifyError(error))) return []
  return [{ key: 'connection.url', message: `The database rejected the connection: ${error.message}` }]
}
