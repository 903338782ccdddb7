export interface Address {
  readonly host: string
  readonly port: number
}

/** The address as `host:port`, with brackets around an IPv6 host. */
export function formatAddress({ host, port }: Address): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`
}

const ADDRESS = /^(?:\[([0-9a-fA-F:.]+)\]|([^:\s[\]/@]*)):(\d+)$/

/**
 * Parses `host:port`, with brackets around an IPv6 host. The host may be empty and the port may be 0, as in `:0`.
 * Returns null for any other text.
 */
export function parseAddress(text: string): Address | null {
  const [, inBrackets, host = inBrackets ?? '', digits] = ADDRESS.exec(text.trim()) ?? []
  const port = Number(digits)
  return port <= 65_535 ? { host, port } : null
}
