import { argument } from '@millrace/base'
import { setMaxListeners } from 'node:events'
import type { ClientTimer, ClientWorld } from './world.ts'

const { numberAtLeast, objectOf, optional } = argument

export interface CloseOptions {
  /**
   * Records that are not acknowledged within this time fail with `ClosedError`. Default: only the delivery timeout
   * applies.
   */
  readonly timeoutMs?: number
}

export const CLOSE_OPTIONS = objectOf<CloseOptions>('an options object', { timeoutMs: optional(numberAtLeast(0)) })

/** A signal that is aborted by `own` or any of the others. It can have any number of listeners. */
export function closingSignal(own: AbortController, ...others: readonly AbortSignal[]): AbortSignal {
  const signal = AbortSignal.any([own.signal, ...others])
  setMaxListeners(0, signal)
  return signal
}

/** Calls `close` when the application aborts its signal. Returns a function that stops listening. */
export function closeOnAbort(signal: AbortSignal | undefined, close: () => void): () => void {
  if (signal === undefined) return () => undefined
  // Close asynchronously, because the caller may still be in its constructor.
  if (signal.aborted) void Promise.resolve().then(close)
  else signal.addEventListener('abort', close, { once: true })
  return () => signal.removeEventListener('abort', close)
}

/**
 * The deadline for closing. A later `close` call can shorten it, for example when the process must exit immediately.
 */
export class CloseDeadline {
  private readonly world: ClientWorld
  /** Aborts whatever is still running. */
  private readonly expire: (timeoutMs: number) => void
  private readonly timers = new Set<ClientTimer>()
  private fallback: ClientTimer | null = null
  private isOver = false

  constructor(world: ClientWorld, expire: (timeoutMs: number) => void) {
    this.world = world
    this.expire = expire
  }

  /** Whether a caller has set a deadline. */
  get isExplicit(): boolean {
    return this.timers.size > 0
  }

  /**
   * Adds the deadline of one `close` call, and cancels the default deadline. If several calls set a deadline, the
   * earliest applies.
   */
  add(timeoutMs: number): void {
    if (this.isOver) return
    this.fallback?.cancel()
    this.timers.add(this.start(timeoutMs))
  }

  /** Sets the deadline that applies for as long as no caller sets one. */
  addDefault(timeoutMs: number): void {
    if (!this.isOver && !this.isExplicit) this.fallback ??= this.start(timeoutMs)
  }

  /** Cancels the deadline, because closing has completed. */
  end(): void {
    this.isOver = true
    this.fallback?.cancel()
    for (const timer of this.timers) timer.cancel()
  }

  private start(timeoutMs: number): ClientTimer {
    return this.world.after(timeoutMs, () => {
      this.end()
      this.expire(timeoutMs)
    })
  }
}

/** Why a producer's record has failed when the timeout of `close` ends. */
export function closeTimeoutText(timeoutMs: number): string {
  return `the producer was closed, and the record was not acknowledged within ${timeoutMs} ms`
}
