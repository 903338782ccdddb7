import { pause } from '../pause.ts'

/** A method of a connector has not returned in time after its task was told to end. */
export class LateError extends Error {
  override readonly name = 'LateError'
}

export interface TimeLimit {
  /** Aborted when the task must end. */
  readonly signal: AbortSignal
  /** How long the method may go on then. */
  readonly graceMs: number
}

/**
 * The result of a method of a connector. Rejects with {@link LateError} if there is none `graceMs` after the signal was aborted, or after the call if that is
 * later: what waits for something that never comes must not hold up the tasks of others.
 */
export async function inTime<T>(method: () => Promise<T> | T, { signal, graceMs }: TimeLimit): Promise<T> {
  const running = (async () => method())()
  const { promise: late, reject } = Promise.withResolvers<never>()
  const ended = new AbortController()
  const aborted = (): void =>
    void pause(graceMs, { signal: ended.signal, ref: false }).then(() =>
      reject(new LateError(`the connector has not returned ${graceMs} ms after the end of its task`)),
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
