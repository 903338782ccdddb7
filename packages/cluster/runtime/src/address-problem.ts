import type { Address } from '@millrace/base'

/**
 * Why no connection can be made to this address, or null. Addresses come from other nodes and from metadata, so they
 * may be invalid: Node throws for some of them, and connects to this machine if the host is empty.
 */
export function addressProblem({ host, port }: Address): string | null {
  if (host === '' || host.includes('\0')) return `${JSON.stringify(host)} is not a host name`
  if (!Number.isInteger(port) || port < 1 || port > 65_535) return `${port} is not a port number`
  return null
}
