import { isLoopback } from '@millrace/base'
import type { ConnectionOptions } from '@millrace/client'

/**
 * Whether the users of a server must log in. Unless an option decides, they must if the server would otherwise lend its
 * own credentials to everyone on the network.
 */
export function requiresLogin(
  { login }: { readonly login?: boolean },
  server: { readonly host: string; readonly hasCredentials: boolean },
): boolean {
  return login ?? (server.hasCredentials && !isLoopback(server.host))
}

/** Whether a connection authenticates with SASL or a client certificate. */
export function hasCredentials({ sasl, tls }: Pick<ConnectionOptions, 'sasl' | 'tls'>): boolean {
  return Boolean(sasl) || (typeof tls === 'object' && (tls?.key ?? tls?.pfx) !== undefined)
}
