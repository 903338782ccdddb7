import { type Address, type Codec, runStepsAsync } from '@millrace/base'
import type { TlsConnector } from './security/tls.ts'

/**
 * The time and the timers of a client, and of everything that is built on one: streams, the scheduler, the schema
 * registry and the console's watch. A simulator replaces it to run them in virtual time.
 */
export interface ClientClock {
  /** The current time on a monotonic clock, in milliseconds. */
  now(): number
  /** Milliseconds since the Unix epoch. */
  wallMs(): number
  /** Returns a random number in [0, 1), such as for the jitter of a timer. */
  random(): number
  /**
   * Calls `run` once after `ms`. `Infinity` means the longest possible delay. The timer keeps the process alive unless
   * `unref` is called.
   */
  after(ms: number, run: () => void): ClientTimer
  /** Calls `run` every `ms` milliseconds. */
  every(ms: number, run: () => void): ClientTimer
  /** Runs after pending I/O has been processed. */
  afterReading(run: () => void): ClientTimer
}

/**
 * A client's environment: clocks, timers, random numbers and sockets. The client accesses the outside world only
 * through this interface, so a simulator can run it in virtual time.
 */
export interface ClientWorld extends ClientClock {
  /**
   * The principal to show in error messages. Set it if the principal cannot be derived from credentials, as for a
   * client that runs inside a node.
   */
  readonly principal?: string | undefined
  /**
   * An object that identifies the process: `ClientWorld` instances with the same object belong to the same process. By
   * default, each instance counts as a separate process.
   */
  readonly process?: object
  uuid(): string
  /** Compresses without blocking the event loop. An undefined `level` means the codec's default. */
  compress(codec: Codec, bytes: Uint8Array, level: number | undefined): Promise<Uint8Array>
  /** Warns the operator about something that the client cannot fix. */
  warn(code: string, message: string): void
  /** Starts connecting to a broker; in plaintext if `tls` is null. */
  connect(to: Address, tls: TlsConnector | null, handler: SocketHandler): ClientSocket
}

export interface ClientTimer {
  cancel(): void
  /** Allows the process to exit before this timer fires. */
  unref(): this
}

export interface ClientSocket {
  /** Writes the parts. `written` is called once the operating system has accepted them all, or with an error. */
  write(parts: readonly Uint8Array[], written?: (error?: Error | null) => void): void
  /** Closes the socket. With `reset`, the operating system also discards any undelivered bytes. */
  destroy(options?: { readonly reset: boolean }): void
}

export interface SocketHandler {
  /** Returns the buffer into which the socket should read next, which avoids a copy. */
  room(): Buffer
  /** Called with the bytes that the socket has read. */
  take(chunk: Buffer): void
  /** Called when the connection is established and any TLS handshake is complete. */
  opened(): void
  failed(error: Error): void
  closed(): void
}

/** Resolves after this time, or when the signal is aborted. Never rejects. */
export function sleep(clock: ClientClock, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted === true) return resolve()
    const end = (): void => {
      timer.cancel()
      signal?.removeEventListener('abort', end)
      resolve()
    }
    const timer = clock.after(ms, end)
    signal?.addEventListener('abort', end, { once: true })
  })
}

/**
 * Calls `callback` after `ms`, but only once pending input has been read. After a process pause, a plain timer would
 * fire before the responses that arrived during the pause are processed.
 */
export function afterPendingIo(
  world: Pick<ClientClock, 'after' | 'afterReading'>,
  ms: number,
  callback: () => void,
): ClientTimer {
  return world.after(ms, () => world.afterReading(callback))
}

/** Runs the first step immediately, and each further step in a separate event loop turn. */
export function inTurns<T>(world: Pick<ClientClock, 'afterReading'>, steps: Iterator<void, T>): Promise<T> {
  return runStepsAsync(steps, () => new Promise((resolve) => void world.afterReading(resolve)))
}
