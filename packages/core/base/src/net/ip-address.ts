// This package is compiled without Node or DOM types, so declare the part of `URL` that it uses.
declare const URL: { parse(url: string): { readonly hostname: string } | null }

/** Matches what may be an IPv6 address, with optional brackets and zone. */
const IPV6 = /^\[?([\da-f:.]{2,45})(?:%[^\]]*)?\]?$/i
const MAPPED_IPV4 = /^::ffff:(\w+):(\w+)$/

/**
 * Returns an IP address in the canonical form that sockets report. For example, Java's `0:0:0:0:0:0:0:1` becomes `::1`,
 * and `::ffff:10.0.0.7` becomes `10.0.0.7`. Other text is returned unchanged.
 */
export function canonicalAddress(text: string): string {
  const address = text.includes(':') ? IPV6.exec(text.trim())?.[1] : undefined
  if (address === undefined) return text
  const canonical = URL.parse(`http://[${address}]`)?.hostname.slice(1, -1) ?? text
  const groups = MAPPED_IPV4.exec(canonical)
    ?.slice(1)
    .map((group) => Number.parseInt(group, 16))
  return groups?.flatMap((group) => [group >> 8, group & 255]).join('.') ?? canonical
}

/** Extracts the peer's IP address from `address:port` or `[address]:port`. */
export function remoteAddress(remote: string): string {
  const colon = remote.lastIndexOf(':')
  return canonicalAddress(colon < 0 ? remote : remote.slice(0, colon))
}

/** Whether two texts are the same IP address, in any notation. */
export function sameAddress(a: string, b: string): boolean {
  return a === b || canonicalAddress(a) === canonicalAddress(b)
}

/** Whether the host is a loopback address. IPv6 addresses may be in brackets, as in URLs. */
export function isLoopback(host: string): boolean {
  return /^(?:localhost|127\.\d+\.\d+\.\d+|::1)$/i.test(canonicalAddress(host))
}

/**
 * Whether a secret in an HTTP request would cross the network unencrypted. `host` is the server for a client, and the
 * client or the bound address for a server.
 */
export function exposesSecrets({ hasTls, host }: { readonly hasTls: boolean; readonly host: string }): boolean {
  return !hasTls && !isLoopback(host)
}

/** Whether requests to a URL leave this machine without TLS. */
export function isUnencryptedUrl({ protocol, hostname }: Readonly<Record<'protocol' | 'hostname', string>>): boolean {
  return exposesSecrets({ hasTls: protocol !== 'http:', host: hostname })
}
