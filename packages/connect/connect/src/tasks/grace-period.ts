import { pause } from '../pause.ts'

/** A method of a connector has not returned in time after its task was asked to stop. */
export class LateError extends Error {
  override readonly name = 'LateError'
}

export interface TimeLimit {
  /** Aborted when the task must stop. */
  readonly signal: AbortSignal
  /** The grace period of the method after that. */
  readonly graceMs: number
}

/**
 * The result of a method of a connector. Rejects with {@link LateError} if there is none `graceMs` after the signal was aborted, or after the call if that is
 * later: a call that hangs must not block other tasks.
 */
export async function withGracePeriod<T>(method: () => Promise<T> | T, { signal, graceMs }: TimeLimit): Promise<T> {
  const running = (async () => method())()
  const { promise: late, reject } = Promise.withResolvers<never>()
  const ended = new AbortController()
  const aborted = (): void =>
    void pause(graceMs, { signal: ended.signal, ref: false }).then(() =>
      reject(new LateError(`the connector did not return within ${graceMs} ms of stopping its task`)),
    )
  if (signal.aborted) aborted()
  else signal.addEventListener('abort', aborted, { once: true })
  try {
    return await Promise.race([running, late])
  } finally {
    ended.abort()
    signal.removeEventListener('abort', aborted)
    running.catch(() => undefined)
  }
}
