import type { Steps } from '@millrace/base'

/** Makes a test state machine load a snapshot in two steps, as it would a large snapshot. */
export function* secondStep(finish: () => void): Steps {
  yield
  finish()
}

/** Splits a test snapshot into two parts. */
export function halves(bytes: Uint8Array): readonly Uint8Array[] {
  return [bytes.subarray(0, bytes.length >> 1), bytes.subarray(bytes.length >> 1)]
}
