import { setImmediate as nextTurn } from 'node:timers/promises'

/** Slices are this short because a client's request needs many event loop turns, and waits for a slice in each. */
const MIN_SLICE_MS = 0.25
const MAX_SLICE_MS = 10

/** Returns a function that yields to the event loop once a time slice is over. A busy node gives half of its time. */
export function timeSlices(): () => Promise<void> {
  let endMs = performance.now() + MIN_SLICE_MS
  return async () => {
    const yieldedMs = performance.now()
    if (yieldedMs < endMs) return
    await nextTurn()
    const nowMs = performance.now()
    endMs = nowMs + Math.min(Math.max(nowMs - yieldedMs, MIN_SLICE_MS), MAX_SLICE_MS)
  }
}

/** Passes on the pieces of a response in time slices. A fast reader causes no backpressure that would end the turn. */
export async function* inTimeSlices(pieces: Iterable<string>): AsyncIterable<string> {
  const yieldIfDue = timeSlices()
  for (const piece of pieces) {
    yield piece
    await yieldIfDue()
  }
}
