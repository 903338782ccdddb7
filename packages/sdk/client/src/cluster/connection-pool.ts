import { type Address, formatAddress } from '@millrace/base'
import { ClosedError } from '../errors.ts'
import { backoff } from '../retry.ts'
import { Connection, type ConnectionOptions } from './connection.ts'

/**
 * The backoff after a broker has rejected the client, so that a client with a wrong password does not flood the broker
 * with login attempts.
 */
const REJECTED_BACKOFF_MS = 1_000
/**
 * The backoff after two consecutive failed connection attempts. Calls for many partitions would otherwise reconnect in
 * a tight loop.
 */
const RECONNECT = { backoffMs: 50, backoffMaxMs: 500 }

/** Consecutive failed connection attempts. */
interface Failures {
  readonly count: number
  /** When the next attempt may begin, in milliseconds of the client's clock. */
  readonly notBefore: number
}

/**
 * One connection to each broker. Producers, consumers, admin and metadata requests have their own pools, because a
 * broker handles the requests of a connection sequentially: a fetch that waits for records would delay all requests
 * after it.
 */
export class ConnectionPool {
  private readonly options: ConnectionOptions
  private readonly connections = new Map<string, Connection>()
  private readonly failures = new Map<string, Failures>()
  /** The connections that have become ready. */
  private readonly established = new WeakSet<Connection>()
  private closed = false

  constructor(options: ConnectionOptions) {
    this.options = options
  }

  /** The open connection to this address, or a new one. Rejects as `Connection.ready` does, or with `ClosedError`. */
  async connect(address: Address): Promise<Connection> {
    if (this.closed) throw new ClosedError('the client was closed')
    const key = formatAddress(address)
    const known = this.connections.get(key)
    if (known !== undefined) {
      const notBefore = Math.max(known.rejectedAt + REJECTED_BACKOFF_MS, this.failures.get(key)?.notBefore ?? 0)
      if (known.open || this.options.world.now() < notBefore) return known.ready
    }
    const opened = new Connection(address, this.options, known)
    this.connections.set(key, opened)
    return opened.ready.then(
      () => {
        this.failures.delete(key)
        this.established.add(opened)
        return opened
      },
      (error: Error) => {
        if (this.connections.get(key) === opened) this.failed(key)
        throw error
      },
    )
  }

  /** The connection to this address, if it is open and ready. */
  existing(address: Address): Connection | null {
    const known = this.connections.get(formatAddress(address))
    return known?.open === true && this.established.has(known) ? known : null
  }

  /**
   * Takes over another pool's idle connection if this pool has not connected to the address yet. This saves the
   * handshakes.
   */
  adopt(other: ConnectionPool, address: Address): void {
    const key = formatAddress(address)
    const connection = this.closed || this.connections.has(key) ? null : other.existing(address)
    if (connection === null || !connection.isIdle || !connection.isFresh) return
    other.connections.delete(key)
    this.connections.set(key, connection)
    this.established.add(connection)
  }

  private failed(key: string): void {
    const count = this.failures.get(key)?.count ?? 0
    const pauseMs = count === 0 ? 0 : backoff({ ...RECONNECT, world: this.options.world }, count - 1)
    this.failures.set(key, { count: count + 1, notBefore: this.options.world.now() + pauseMs })
  }

  /** Closes the connection to this address. In-flight requests fail with the error. */
  abandon(address: Address, error: Error): void {
    this.connections.get(formatAddress(address))?.close(error)
  }

  /** Closes all connections immediately. In-flight requests fail. */
  close(): void {
    this.closed = true
    for (const connection of this.connections.values()) connection.close()
    this.connections.clear()
  }
}
