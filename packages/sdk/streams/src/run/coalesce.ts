/**
 * Returns a function whose callers share the calls of `run`. Each gets the result of a call that has begun after its
 * own, so none gets an answer from the past.
 */
export function coalesce<T>(run: () => Promise<T>): () => Promise<T> {
  let running: Promise<unknown> = Promise.resolve()
  let next: Promise<T> | null = null
  return () =>
    (next ??= running.then(() => {
      next = null
      const result = run()
      running = result.catch(() => undefined)
      return result
    }))
}
