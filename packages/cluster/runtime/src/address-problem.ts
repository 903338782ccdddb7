import type { Address } from '@millrace/base'

/**
 * Returns the reason why an address is invalid, or null if it is valid. Addresses from other nodes and from metadata
 * must be checked before use, because Node.js throws on some invalid addresses and treats an empty host as localhost.
 */
export function addressProblem({ host, port }: Address): string | null {
  if (host === '' || host.includes('\0')) return `${JSON.stringify(host)} is not a host name`
  if (!Number.isInteger(port) || port < 1 || port > 65_535) return `${port} is not a port number`
  return null
}
