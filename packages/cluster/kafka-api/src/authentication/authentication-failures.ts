import { type Timer, TokenBucket, type World } from '@millrace/base'

/** A failed authentication attempt. */
export interface AuthenticationFailure {
  readonly listener: string
  /** The IP address of the client. */
  readonly host: string
  readonly mechanism: string
  readonly user: string
  readonly reason: string
}

const INTERVAL_US = 10_000_000
/** This many failures per interval are logged individually. */
const DETAILED = 5
/**
 * The maximum number of addresses that are tracked individually. Further addresses share one counter, because an
 * attacker may use any number of addresses.
 */
const MAX_HOSTS = 1000
const SHOWN_HOSTS = 5
/**
 * The number of authentication failures per second above which an address is blocked. The limit protects other clients,
 * because the TLS handshake of each attempt takes a millisecond on the main thread.
 */
const MAX_PER_SECOND = 50
const MAX_NAME = 100

/** The authentication failures of an address. */
interface FailingHost {
  count: number
  readonly allowance: TokenBucket
}

/**
 * Logs authentication failures: the first few in each ten-second interval, then a summary of the rest. It also tracks
 * addresses that fail so often that their new connections are closed.
 */
export class AuthenticationFailures {
  private readonly world: World
  private readonly hosts = new Map<string, FailingHost>()
  private timer: Timer | null = null
  private count = 0
  private closedConnections = 0

  constructor(world: World) {
    this.world = world
  }

  add({ user, ...failure }: AuthenticationFailure): void {
    this.timer ??= this.world.timers.after(INTERVAL_US, () => this.summarize())
    const host = this.hosts.has(failure.host) || this.hosts.size < MAX_HOSTS ? failure.host : 'others'
    const refused = this.hosts.get(host) ?? { count: 0, allowance: new TokenBucket(this.world.clock) }
    refused.count++
    refused.allowance.rate = MAX_PER_SECOND
    refused.allowance.take(1)
    this.hosts.set(host, refused)
    if (++this.count <= DETAILED)
      this.world.log.warn({ ...failure, user: user.slice(0, MAX_NAME).toWellFormed() }, 'authentication failed')
  }

  /** Whether a new connection of this address must be closed. */
  blocks(host: string): boolean {
    const isOverLimit = (this.hosts.get(host)?.allowance.waitUs() ?? 0) > 0
    if (isOverLimit) this.closedConnections++
    return isOverLimit
  }

  stop(): void {
    this.timer?.cancel()
    this.timer = null
  }

  private summarize(): void {
    this.timer = null
    const { count, closedConnections } = this
    const topHosts = [...this.hosts].map(([host, refused]) => [host, refused.count] as const)
    topHosts.sort(([, a], [, b]) => b - a)
    const fields = {
      count,
      addresses: this.hosts.size,
      most: Object.fromEntries(topHosts.slice(0, SHOWN_HOSTS)),
      ...(closedConnections > 0 && { closedConnections }),
    }
    this.hosts.clear()
    this.count = this.closedConnections = 0
    if (count > DETAILED) this.world.log.warn(fields, `${count} authentication attempts failed in 10 seconds`)
  }
}
