import { type Address, parseAddress, canonicalAddress } from '@millrace/base'
import { parseList } from '@millrace/settings'

/** One `NAME://host:port`; the host may be empty. */
export interface ParsedListener {
  readonly name: string
  readonly host: string
  readonly port: number
}

/** Reads `listeners` and `advertised.listeners`. */
export function parseListeners(text: string): { listeners: readonly ParsedListener[]; problems: readonly string[] } {
  const listeners: ParsedListener[] = []
  const problems: string[] = []
  for (const item of parseList(text)) {
    const [, written = '', at = ''] = /^([A-Za-z0-9_.-]+):\/\/(.*)$/.exec(item) ?? []
    const name = written.toUpperCase()
    const address = parseAddress(at)
    if (address === null) problems.push(`"${item}" is not NAME://host:port`)
    else if (listeners.some((listener) => listener.name === name)) problems.push(`listener ${written} is listed twice`)
    else listeners.push({ name, ...address })
  }
  return { listeners, problems }
}

/** Reads `listener.security.protocol.map`: `NAME:PROTOCOL`, separated by commas. */
export function parseProtocolMap(text: string): { map: ReadonlyMap<string, string>; problems: readonly string[] } {
  const map = new Map<string, string>()
  const problems: string[] = []
  for (const item of parseList(text)) {
    const [name = '', protocol = '', ...rest] = item.split(':')
    if (name === '' || protocol === '' || rest.length > 0) problems.push(`"${item}" is not NAME:PROTOCOL`)
    else map.set(name.toUpperCase(), protocol.toUpperCase())
  }
  return { map, problems }
}

/** Reads `controller.quorum.voters`: `id@host:port`, separated by commas. */
export function parseVoters(text: string): {
  voters: readonly { id: number; address: Address }[]
  problems: readonly string[]
} {
  const voters: { id: number; address: Address }[] = []
  const problems: string[] = []
  for (const item of parseList(text)) {
    const [, digits, at = ''] = /^(\d+)@(.*)$/.exec(item) ?? []
    const id = Number(digits)
    const address = parseAddress(at)
    if (address === null || !isReachable(address)) problems.push(`"${item}" is not id@host:port`)
    else if (voters.some((voter) => voter.id === id)) problems.push(`voter ${id} is listed twice`)
    else voters.push({ id, address })
  }
  if (voters.length === 0 && problems.length === 0) problems.push('controller.quorum.voters is empty')
  return { voters, problems }
}

/** Reads `controller.quorum.bootstrap.servers`: `host:port`, separated by commas. */
export function parseAddresses(text: string): { addresses: readonly Address[]; problems: readonly string[] } {
  const addresses: Address[] = []
  const problems: string[] = []
  for (const item of parseList(text)) {
    const address = parseAddress(item)
    if (address === null || !isReachable(address)) problems.push(`"${item}" is not host:port`)
    else addresses.push(address)
  }
  if (addresses.length === 0 && problems.length === 0) problems.push('it is empty')
  return { addresses, problems }
}

/**
 * Parses the value of `http.listener`, `schema.registry.listener` or `console.listener`. The format is `host:port`, or
 * `:port` for all interfaces. Returns null for any other text.
 */
export function parseHttpListener(text: string): Address | null {
  const address = parseAddress(text)
  return address?.host === '' ? { ...address, host: '0.0.0.0' } : address
}

function isReachable({ host, port }: Address): boolean {
  return host !== '' && port !== 0
}

/** Whether the host is empty or a wildcard address, to which clients cannot connect. */
export function isAllInterfaces(host: string): boolean {
  return ['', '0.0.0.0', '::'].includes(canonicalAddress(host))
}

/** Whether one process cannot listen at both addresses. Port 0 stands for any free port. */
export function isSamePort(a: Address, b: Address): boolean {
  const hosts = [a.host, b.host].map(canonicalAddress)
  return a.port === b.port && a.port !== 0 && (hosts[0] === hosts[1] || hosts.some(isAllInterfaces))
}
