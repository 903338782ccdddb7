/**
 * A cache of canonical addresses. ACLs and quotas compare the same addresses repeatedly, and each parse takes
 * microseconds.
 */
const KNOWN = new Map<string, string>()
const MAX_KNOWN = 10_000
/** The maximum length of an address, including a zone. */
const MAX_LENGTH = 100

/**
 * Returns an IP address in the canonical form that sockets report. For example, Java's `0:0:0:0:0:0:0:1` becomes `::1`,
 * and `::ffff:10.0.0.7` becomes `10.0.0.7`. Other text is returned unchanged.
 */
export function canonicalAddress(text: string): string {
  if (!text.includes(':') || text.length > MAX_LENGTH) return text
  let plain = KNOWN.get(text)
  if (plain !== undefined) return plain
  plain = canonicalize(text)
  if (KNOWN.size >= MAX_KNOWN) KNOWN.clear()
  KNOWN.set(text, plain)
  return plain
}

function canonicalize(text: string): string {
  const groups = parseIpv6Groups(text.trim().toLowerCase())
  if (groups === null) return text
  const [sixth, high = 0, low = 0] = groups.slice(5)
  if (sixth === 0xffff && groups.slice(0, 5).every((group) => group === 0))
    return [high >> 8, high & 255, low >> 8, low & 255].join('.')
  const written = groups.map((group) => group.toString(16)).join(':')
  // Replace the longest run of zeros with `::`. On a tie, the first run wins.
  const runs = [...written.matchAll(/\b0(:0)+\b/g)].sort((a, b) => b[0].length - a[0].length)
  const [run] = runs
  if (run === undefined) return written
  return `${written.slice(0, run.index).replace(/:$/, '')}::${written.slice(run.index + run[0].length).replace(/^:/, '')}`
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

/** Parses an IPv6 address into its eight groups, ignoring brackets and zone. Returns null if it is invalid. */
function parseIpv6Groups(text: string): readonly number[] | null {
  const address = text
    .replace(/^\[(.*)\]$/, '$1')
    .replace(/%.*$/, '')
    .replace(/(\d+)\.(\d+)\.(\d+)\.(\d+)$/, (_, ...parts: readonly string[]) => {
      const [a = 0, b = 0, c = 0, d = 0] = parts.slice(0, 4).map(Number)
      return `${(a * 256 + b).toString(16)}:${(c * 256 + d).toString(16)}`
    })
  const [before = [], after, ...others] = address.split('::').map((part) => (part === '' ? [] : part.split(':')))
  const missing = 8 - before.length - (after?.length ?? 0)
  if (others.length > 0 || (after === undefined ? missing !== 0 : missing < 1)) return null
  const groups = [...before, ...Array<string>(missing).fill('0'), ...(after ?? [])]
  return groups.every((group) => /^[0-9a-f]{1,4}$/.test(group))
    ? groups.map((group) => Number.parseInt(group, 16))
    : null
}

/** Whether the host is a loopback address. IPv6 addresses may be in brackets, as in URLs. */
export function isLoopback(host: string): boolean {
  return /^(?:localhost|127\.\d+\.\d+\.\d+|::1)$/i.test(canonicalAddress(host))
}

/** Whether requests to a URL leave this machine without TLS. */
export function isUnencryptedUrl({ protocol, hostname }: Readonly<Record<'protocol' | 'hostname', string>>): boolean {
  return protocol === 'http:' && !isLoopback(hostname)
}
