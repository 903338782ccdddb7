import { type Address, MillraceError, parseAddress } from '@millrace/base'
import { ClosedError, ConnectionError, isFinal } from '../errors.ts'
import { withDeadline } from '../retry.ts'
import { describeThrown } from '../thrown.ts'
import type { ClientWorld } from '../world.ts'

/** Returns `host:port` of one or more brokers. */
export type DiscoverBrokers = () => readonly string[] | Promise<readonly string[]>

export interface BootstrapOptions {
  readonly world: ClientWorld
  readonly requestTimeoutMs: number
  readonly bootstrap: readonly Address[]
  readonly discoverBrokers?: DiscoverBrokers
}

/**
 * The addresses through which the client finds its cluster: the configured ones, and those that `discoverBrokers`
 * returned last.
 */
export class Bootstrap {
  private readonly options: BootstrapOptions
  private readonly signal: AbortSignal
  private discovered: readonly Address[] = []
  /**
   * The latest call of `discoverBrokers`, or null if a new call is needed: initially, and after no broker could be
   * reached.
   */
  private discovery: Promise<void> | null = null

  constructor(options: BootstrapOptions, signal: AbortSignal) {
    this.options = options
    this.signal = signal
  }

  get addresses(): readonly Address[] {
    return [...this.discovered, ...this.options.bootstrap]
  }

  /** Runs a search for a reachable broker, first calling `discoverBrokers` if needed. */
  search<T>(run: () => Promise<T>): Promise<T> {
    const { discoverBrokers } = this.options
    if (discoverBrokers === undefined) return run()
    const discovery = (this.discovery ??= this.discover(discoverBrokers))
    return discovery.then(run).catch((error: Error) => {
      if (this.discovery === discovery) this.discovery = null
      throw error
    })
  }

  private async discover(discoverBrokers: DiscoverBrokers): Promise<void> {
    const { world, requestTimeoutMs } = this.options
    const problem = `no result within ${requestTimeoutMs} ms (requestTimeoutMs)`
    const limit = { world, problem, signal: this.signal, deadline: world.now() + requestTimeoutMs }
    try {
      this.discovered = brokerAddresses(await withDeadline(Promise.resolve(discoverBrokers()), limit))
    } catch (cause) {
      const message = `the discovery of brokers failed: ${describeThrown(cause).message}`
      if (this.addresses.length === 0 || cause instanceof ClosedError)
        throw isFinal(cause) ? cause : new ConnectionError(message, { cause })
      // Only warn, because the previously known addresses may work again.
      world.warn('MILLRACE_DISCOVERY_FAILED', message)
    }
  }
}

/** Throws `MillraceError` CONFIG_INVALID if the list is empty, or an entry is not `host:port`. */
export function brokerAddresses(list: readonly string[]): readonly Address[] {
  if (list.length === 0)
    throw new MillraceError('CONFIG_INVALID', 'the list of broker addresses is empty', {
      fix: 'Specify the address of a broker, e.g. 127.0.0.1:9092.',
    })
  return list.map((text) => {
    const address = parseAddress(text)
    if (address !== null && address.host !== '' && address.port !== 0) return address
    throw new MillraceError('CONFIG_INVALID', `"${text}" is not host:port`, {
      fix: 'Specify the address of a broker, e.g. 127.0.0.1:9092 or [::1]:9092.',
    })
  })
}
