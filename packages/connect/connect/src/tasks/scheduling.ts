import { pause } from '../pause.ts'

/** Returns a function that runs steps one at a time, in order. A step that fails does not stop later ones. */
export function serialQueue(): <T>(step: () => Promise<T> | T) => Promise<T> {
  let last: Promise<unknown> = Promise.resolve()
  return (step) => {
    const result = last.then(step)
    last = result.catch(() => undefined)
    return result
  }
}

/** Runs a step after each interval, until the signal aborts. */
export async function repeat(intervalMs: number, signal: AbortSignal, step: () => Promise<void>): Promise<void> {
  while (!signal.aborted) {
    await pause(intervalMs, { signal })
    if (!signal.aborted) await step()
  }
}
