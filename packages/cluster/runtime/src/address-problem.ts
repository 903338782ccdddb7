import type { Address } from '@millrace/base'

/**
 * Returns why an address is invalid, or null. Addresses from other nodes and from metadata must be checked, because
 * Node throws on some invalid ones and treats an empty host as localhost.
 */
export function addressProblem({ host, port }: Address): string | null {
  if (host === '' || host.includes('\0')) return `${JSON.stringify(host)} is not a host name`
  if (!Number.isInteger(port) || port < 1 || port > 65_535) return `${port} is not a port number`
  return null
}
