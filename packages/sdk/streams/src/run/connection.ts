import { argument, MillraceError } from '@millrace/base'
import { type Client, type ConnectionOptions, createClient } from '@millrace/client'
import { CONNECTION_FIELDS, pickConnection } from '@millrace/client/internal'

/** How a worker reaches its cluster: with the options of `createClient`, or with a ready `client`. */
export interface StreamsConnection extends Partial<ConnectionOptions> {
  /** A client to use instead of the connection options. It stays open when the worker closes. */
  readonly client?: Client
}

/** Validated connection options. */
export type Connection = ConnectionOptions | { readonly client: Client }

/** A client and a function that releases it. `release` closes the client, unless the application supplied it. */
export interface ClientHandle {
  readonly client: Client
  readonly release: () => Promise<void>
}

/** Recognizes a client by its methods. `instanceof` would fail if the application has its own copy of the library. */
function isClient(value: unknown): boolean {
  return typeof (value as Partial<Client> | null)?.workGroup === 'function'
}

/** The argument checks of `StreamsConnection`. */
export const STREAMS_CONNECTION_FIELDS = {
  ...CONNECTION_FIELDS,
  bootstrap: argument.optional(CONNECTION_FIELDS.bootstrap),
  // The value is kept out of error messages, because a caller may mistakenly pass options that contain a password.
  client: { expected: 'the result of createClient', fits: isClient, optional: true, secret: true },
}

/** Validates the connection options. Throws `MillraceError` CONFIG_INVALID if they name no cluster, or conflict. */
export function resolveConnection(options: StreamsConnection, call: string): Connection {
  const { client, bootstrap } = options
  const given = pickConnection(options)
  if (client !== undefined) {
    const others = Object.keys(given).join(', ')
    if (others === '') return { client }
    throw new MillraceError('CONFIG_INVALID', `${call}: ${others} cannot be combined with client`, {
      fix: 'Pass the connection options to createClient, or leave out client.',
    })
  }
  if (!Array.isArray(bootstrap) || bootstrap.length === 0)
    throw new MillraceError(
      'CONFIG_INVALID',
      `${call}: bootstrap must be a list of addresses, such as ['localhost:9092'], not ${JSON.stringify(bootstrap)}`,
      { fix: 'Set bootstrap, or pass a client.' },
    )
  return { ...given, bootstrap }
}

/** Returns the caller's client, or creates a new one. The client ID defaults to the application's name. */
export function openClient(connection: Connection, application: string): ClientHandle {
  if ('client' in connection) return { client: connection.client, release: () => Promise.resolve() }
  const client = createClient({ clientId: application, ...connection })
  return { client, release: () => client.close() }
}
