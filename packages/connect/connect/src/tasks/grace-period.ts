import { pause } from '../pause.ts'

/** Thrown when a connector method does not return in time after its task was asked to stop. */
export class LateError extends Error {
  override readonly name = 'LateError'
}

export interface TimeLimit {
  /** Aborted when the task must stop. */
  readonly signal: AbortSignal
  /** How long the method may keep running after the signal is aborted. */
  readonly graceMs: number
}

/**
 * Calls a connector method with a shutdown deadline, so that a hung call cannot block other tasks. Once the signal is
 * aborted, the method has `graceMs` to return before this rejects with {@link LateError}. If the signal is already
 * aborted, the grace period starts at once.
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
