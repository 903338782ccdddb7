// A deadline that the application has used up by itself is no sign of an outage. If it counted as one, a record that is
// always too slow would wait forever.

/** The reasons of the signals that were aborted during a call. Later calls with them may be failing in that outage. */
const abortedInCall = new WeakSet<object>()

export function noteAbortInCall({ reason }: AbortSignal): void {
  if (isTimeout(reason)) abortedInCall.add(reason)
}

/** Whether a signal has timed out while no producer was working for it. */
export function hasExpiredOutside({ reason }: AbortSignal): boolean {
  return isTimeout(reason) && !abortedInCall.has(reason)
}

/** Whether this is the reason of an `AbortSignal.timeout`. */
export function isTimeout(reason: unknown): reason is DOMException {
  return reason instanceof DOMException && reason.name === 'TimeoutError'
}

/** Makes an error use up an attempt, like any other timeout of a handler. */
export function markOverrun<E extends Error>(error: E): E {
  return Object.defineProperty(error, 'isOverrun', { value: true })
}

export function isOverrun(error: object): boolean {
  return 'isOverrun' in error
}
