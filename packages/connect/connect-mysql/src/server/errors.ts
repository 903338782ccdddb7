import { MillraceError } from '@millrace/base'

const LOST = new Set([
  'PROTOCOL_CONNECTION_LOST',
  'ECONNREFUSED',
  'ECONNRESET',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'ENOTFOUND',
  'EAI_AGAIN',
  'EPIPE',
  'ETIMEDOUT',
  'ERR_STREAM_PREMATURE_CLOSE',
  'ER_CON_COUNT_ERROR',
  'ER_TOO_MANY_USER_CONNECTIONS',
  'ER_USER_LIMIT_REACHED',
  'ER_SERVER_SHUTDOWN',
  'ER_SESSION_WAS_KILLED',
  'ER_QUERY_INTERRUPTED',
  'ER_NET_READ_ERROR',
  'ER_NET_WRITE_INTERRUPTED',
])
/** MariaDB's error number for a killed connection. The driver has no name for it. */
const CONNECTION_KILLED = 1927
/**
 * Matches the error messages of network failures during the TLS handshake. The error code cannot be used, because the
 * driver gives these failures the same code as certificate errors.
 */
const BROKEN_HANDSHAKE = /socket disconnected|ECONNRESET|EPIPE|ETIMEDOUT/

/** Returns an error's symbolic code, or an empty string if it has none. */
export function errorCode(error: unknown): string {
  return (error as { readonly code?: string } | null)?.code ?? ''
}

/** Whether the error is a connection failure rather than a failed statement. */
function isConnectionLost(error: unknown): boolean {
  const { errno, message = '' } = (error ?? {}) as { readonly errno?: number; readonly message?: string }
  if (errorCode(error) === 'HANDSHAKE_SSL_ERROR') return BROKEN_HANDSHAKE.test(message)
  return LOST.has(errorCode(error)) || errno === CONNECTION_KILLED || message.includes('closed state')
}

/** The server is temporarily unreachable. The task retries. */
export class LostConnection extends MillraceError {
  constructor(cause: unknown) {
    const { message = String(cause), code = '' } = (cause ?? {}) as {
      readonly message?: string
      readonly code?: string
    }
    super('UNREACHABLE', `no connection to the database: ${message || code}`, { retriable: true, cause })
  }
}

/** Wraps connection errors, and leaves other errors unchanged. */
export function asLostConnection(error: unknown): unknown {
  return isConnectionLost(error) ? new LostConnection(error) : error
}

/** The server no longer has changes that the connector needs. */
export class MissingChanges extends Error {
  override readonly name = 'MissingChanges'
}

/** The server has changes that cannot be decoded reliably. Only a new snapshot helps. */
export class UnreadableChanges extends MissingChanges {}

/** An ENUM or SET value is beyond the labels that the connector knows. */
export class UnknownLabel extends UnreadableChanges {
  constructor() {
    super(
      'An ENUM or SET value has a label that was added without the binlog. Set binlog_row_metadata=FULL on the server.',
    )
  }
}

/** Resolves with null if the server rejects a query, for example because the table was just dropped. */
export function orNull<Result>(query: Promise<Result>): Promise<Result | null> {
  return query.catch((error: unknown) => {
    if (error instanceof LostConnection) throw error
    return null
  })
}

/** Returns the error that fails the task, which tells the operator how to continue. */
export function withAdvice(error: MissingChanges): Error {
  if (error instanceof UnreadableChanges)
    return new Error(
      `${error.message} Then reset the offsets of the connector, so that it takes a new snapshot, or set snapshot.mode=when_needed.`,
      { cause: error },
    )
  return new Error(
    `The server no longer has the next changes: ${error.message} Reset the offsets of the connector, so that it takes a new snapshot, or set snapshot.mode=when_needed. To retain the binlog longer, raise binlog_expire_logs_seconds.`,
    { cause: error },
  )
}
