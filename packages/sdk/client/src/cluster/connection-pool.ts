import { type Address, addressText } from '@millrace/base'
import { ClosedError } from '../errors.ts'
import { backoff } from '../retry.ts'
import { Connection, type ConnectionOptions } from './connection.ts'

/** A broker that refused the client is not asked again for this time, so that a wrong password does not become an attack. */
const REFUSED_MS = 1_000
/** After two connections in a row that failed at their start, the next one waits. Calls for many partitions would otherwise open one after the other. */
const RECONNECT = { backoffMs: 50, backoffMaxMs: 500 }

/** Attempts in a row that have not led to a connection. */
interface Failures {
  readonly count: number
  /** When the next attempt may begin, in milliseconds of the client's clock. */
  readonly notBefore: number
}

/**
 * One connection to each broker. Producers, consumers, admin and metadata requests have their own pools, because a broker handles the
 * requests of a connection one after another: a fetch that waits for records would delay all requests after it.
 */
export class ConnectionPool {
  private readonly options: ConnectionOptions
  private readonly connections = new Map<string, Connection>()
  private readonly failures = new Map<string, Failures>()
  private closed = false

  constructor(options: ConnectionOptions) {
    this.options = options
  }

  /** The open connection to this address, or a new one. Rejects as `Connection.ready` does, or with `ClosedError`. */
  async to(address: Address): Promise<Connection> {
    if (this.closed) throw new ClosedError('the client was closed')
    const key = addressText(address)
    const known = this.connections.get(key)
    if (known !== undefined) {
      const notBefore = Math.max(known.refusedAt + REFUSED_MS, this.failures.get(key)?.notBefore ?? 0)
      if (known.open || this.options.world.now() < notBefore) return known.ready
    }
    const opened = new Connection(address, this.options, known)
    this.connections.set(key, opened)
    return opened.ready.then(
      () => {
        this.failures.delete(key)
        return opened
      },
      (error: Error) => {
        if (this.connections.get(key) === opened) this.failed(key)
        throw error
      },
    )
  }

  private failed(key: string): void {
    const count = this.failures.get(key)?.count ?? 0
    const pauseMs = count === 0 ? 0 : backoff({ ...RECONNECT, world: this.options.world }, count - 1)
    this.failures.set(key, { count: count + 1, notBefore: this.options.world.now() + pauseMs })
  }

  /** Closes the connection to this address. Requests without an answer fail with the error. */
  abandon(address: Address, error: Error): void {
    this.connections.get(addressText(address))?.close(error)
  }

  /** Closes all connections at once. Requests without an answer fail. */
  close(): void {
    this.closed = true
    for (const connection of this.connections.values()) connection.close()
    this.connections.clear()
  }
}
