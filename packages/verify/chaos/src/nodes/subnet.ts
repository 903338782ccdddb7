/** The address range reserved for benchmarks (RFC 2544). No internet host has such an address. */
const TEST_NETWORK = '198.18'

function parseIpv4(address: string): number {
  return address.split('.').reduce((sum, part) => sum * 256 + Number(part), 0)
}

/** Whether any of the routes, as `ip route` prints them, overlaps 198.18.`third`.0/24. */
function isUsed(third: number, routes: readonly string[]): boolean {
  const first = parseIpv4(`${TEST_NETWORK}.${third}.0`)
  return routes.some((route) => {
    const [, address, bits = '32'] = /(?:^|\s)(\d+\.\d+\.\d+\.\d+)(?:\/(\d+))?\s/.exec(`${route} `) ?? []
    if (address === undefined) return false
    const from = parseIpv4(address)
    return from < first + 256 && first < from + 2 ** (32 - Number(bits))
  })
}

/**
 * Finds a /24 subnet that no route uses, and returns its first three octets, or null. Concurrent runs pass different
 * `start` values, so that they do not pick the same subnet.
 */
export function freeSubnet(routes: string, start: number): string | null {
  const lines = routes.split('\n')
  for (let at = 0; at < 256; at++) {
    const third = (start + at) % 256
    if (!isUsed(third, lines)) return `${TEST_NETWORK}.${third}`
  }
  return null
}
