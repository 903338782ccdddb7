import { type Done, IoError } from '@millrace/base'

/** One step of a task. Calls `done` once, synchronously or later. */
export type Step = (done: Done<void>) => void

/**
 * Runs `step` for every item, at most `limit` at the same time. After a failure no further step begins, and `done` gets
 * the first error once all running steps complete. Without items `done` is called at once.
 */
export function eachLimited<T>(
  items: readonly T[],
  limit: number,
  step: (item: T, done: Done<void>) => void,
  done: Done<void>,
): void {
  const state: Progress = { next: 0, running: 0, failed: null, filling: false }
  const ended = (error: IoError | null): void => {
    state.failed ??= error
    state.running--
    if (!state.filling) fill()
  }
  // A loop instead of recursion, because many steps may complete synchronously.
  const fill = (): void => {
    state.filling = true
    while (state.next < items.length && state.running < limit && state.failed === null) {
      state.running++
      step(items[state.next++] as T, ended)
    }
    state.filling = false
    if (state.running === 0 && (state.failed !== null || state.next === items.length)) done(state.failed)
  }
  fill()
}

interface Progress {
  next: number
  running: number
  failed: IoError | null
  filling: boolean
}

/** Runs the steps in order. Stops at the first failure, and passes that error to `done`. */
export function inOrder(steps: readonly Step[], done: Done<void>): void {
  eachLimited(steps, 1, (step, ended) => step(ended), done)
}

/**
 * Wraps a step so that only one run is in progress at a time. All calls that arrive during a run are served by a single
 * follow-up run.
 */
export function coalesce(step: Step): Step {
  let waiting: Done<void>[] = []
  let running = false
  const begin = (): void => {
    const served = waiting
    waiting = []
    running = true
    step((error) => {
      running = false
      if (waiting.length > 0) begin()
      for (const done of served) done(error)
    })
  }
  return (done) => {
    waiting.push(done)
    if (!running) begin()
  }
}

/** Runs a file operation. Returns its `IoError`, or null if it succeeded. */
export function tryIo(run: () => void): IoError | null {
  try {
    run()
    return null
  } catch (error) {
    if (error instanceof IoError) return error
    throw error
  }
}
