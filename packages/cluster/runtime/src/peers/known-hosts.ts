import dns, { type LookupAddress } from 'node:dns'
import { isIP, type LookupFunction } from 'node:net'
import { getOrInsert } from '@millrace/base'

/** How long a lookup may take before the last known addresses are used. */
const LOOKUP_TIMEOUT_MS = 100

interface Host {
  addresses: LookupAddress[]
  isResolving: boolean
  readonly waiters: Set<(error: Error | null) => void>
}

/** Remembers the addresses of peers, so that a probe does not mistake a DNS outage for a vanished machine. */
export class KnownHosts {
  private readonly hosts = new Map<string, Host>()

  /** Resolves a name in the background. Only one lookup per name runs at a time, because each occupies a thread. */
  refresh(name: string): void {
    if (isIP(name) !== 0) return
    const host = this.host(name)
    if (host.isResolving) return
    host.isResolving = true
    dns.lookup(name, { all: true, hints: dns.ADDRCONFIG }, (error, addresses) => {
      host.isResolving = false
      if (error === null) host.addresses = addresses
      for (const waiter of host.waiters) waiter(error)
    })
  }

  /** The `lookup` option for a socket with `autoSelectFamily`. */
  readonly lookup: LookupFunction = (name, _options, done) => {
    const host = this.host(name)
    const finish = (error: Error | null): void => {
      clearTimeout(timeout)
      host.waiters.delete(finish)
      done(host.addresses.length > 0 ? null : error, host.addresses)
    }
    const timeout = host.addresses.length > 0 ? setTimeout(finish, LOOKUP_TIMEOUT_MS, null) : undefined
    host.waiters.add(finish)
    this.refresh(name)
  }

  private host(name: string): Host {
    return getOrInsert(this.hosts, name, (): Host => ({ addresses: [], isResolving: false, waiters: new Set() }))
  }
}
