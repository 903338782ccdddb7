import { type Address, type Codec, runStepsAsync } from '@millrace/base'
import type { TlsConnector } from './security/tls.ts'

/**
 * The environment of a client: clocks, timers, random numbers and sockets. Each client has its own, and touches nothing else, so that a simulator can
 * run it on virtual time.
 */
export interface ClientWorld {
  /** The principal of all connections, if it does not come from the client's credentials, as inside a node. It is used only in messages. */
  readonly principal?: string | undefined
  /** Worlds that belong to the same process have the same object here. By default, each world is its own process. */
  readonly process?: object
  /** Milliseconds of a monotonic clock. */
  now(): number
  /** Milliseconds since the Unix epoch. */
  wallMs(): number
  /** At least 0 and below 1. */
  random(): number
  uuid(): string
  /** Runs once after this time; `Infinity` is as long as a timer can wait. Keeps the process running unless `unref` is called. */
  after(ms: number, run: () => void): ClientTimer
  /** Runs repeatedly. */
  every(ms: number, run: () => void): ClientTimer
  /** Runs after pending I/O has been processed. */
  afterReading(run: () => void): ClientTimer
  /** Compresses without blocking the event loop. An undefined `level` means the codec's default. */
  compress(codec: Codec, bytes: Uint8Array, level: number | undefined): Promise<Uint8Array>
  /** Warns the operator about something that the client cannot fix. */
  warn(code: string, message: string): void
  /** Starts connecting to a broker; in plaintext if `tls` is null. */
  connect(to: Address, tls: TlsConnector | null, handler: SocketHandler): ClientSocket
}

export interface ClientTimer {
  cancel(): void
  /** The process may exit before this timer fires. */
  unref(): this
}

export interface ClientSocket {
  /** `written` is called when the operating system has all parts, or with an error. */
  write(parts: readonly Uint8Array[], written?: (error?: Error | null) => void): void
  /** With `reset`, the operating system also discards the bytes that it has not delivered yet. */
  destroy(options?: { readonly reset: boolean }): void
}

export interface SocketHandler {
  /** The memory for the next bytes, so that they are not copied. */
  room(): Buffer
  /** Bytes have arrived in this memory. */
  take(chunk: Buffer): void
  /** Connected, and the TLS handshake, if any, is complete. */
  opened(): void
  failed(error: Error): void
  closed(): void
}

/** Resolves after this time, or when the signal is aborted. Never rejects. */
export function sleep(world: ClientWorld, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted === true) return resolve()
    const end = (): void => {
      timer.cancel()
      signal?.removeEventListener('abort', end)
      resolve()
    }
    const timer = world.after(ms, end)
    signal?.addEventListener('abort', end, { once: true })
  })
}

/**
 * Calls `callback` after this time, once pending input has been read: after a process pause, timers fire before I/O is processed.
 */
export function afterPendingIo(
  world: Pick<ClientWorld, 'after' | 'afterReading'>,
  ms: number,
  callback: () => void,
): ClientTimer {
  return world.after(ms, () => world.afterReading(callback))
}

/** Runs each step in a turn of the event loop of its own, the first one at once. */
export function inTurns<T>(world: Pick<ClientWorld, 'afterReading'>, steps: Iterator<void, T>): Promise<T> {
  return runStepsAsync(steps, () => new Promise((resolve) => void world.afterReading(resolve)))
}
