import { type ClientTimer, type ClientWorld, afterPendingIo } from '../world.ts'

/** How one request is sent to several candidates. */
export interface HedgedRequest<C, R> {
  readonly world: ClientWorld
  /** Sends the request to one candidate. `isOver` returns true once the response is no longer needed. */
  readonly send: (candidate: C, isOver: () => boolean) => Promise<R>
  /** How long the current candidate has before the next one is tried in parallel. */
  readonly headStartMs: () => number
  /** Called when a candidate has used up its head start. */
  readonly slow: (candidate: C) => void
  /** Whether this error stops the search. */
  readonly isFinal: (error: Error, candidate: C) => boolean
  /** Selects the error to report when all candidates have failed. */
  readonly choose: (errors: readonly Error[]) => Error
}

/**
 * Sends a hedged request, and resolves with the first response. The next candidate is tried when the current one fails
 * or has not responded within `headStartMs`. Earlier attempts keep running, so a candidate that is merely busy can
 * still be the first to respond. `candidates` must not be empty.
 */
export async function firstResponse<C, R>(candidates: readonly C[], search: HedgedRequest<C, R>): Promise<R> {
  const { promise, resolve, reject } = Promise.withResolvers<R>()
  const errors: Error[] = []
  let requested = 0
  let isOver = false
  let timer: ClientTimer | undefined
  const sendNext = (): void => {
    const candidate = candidates[requested]
    if (isOver || candidate === undefined) return
    const turn = ++requested
    const late = (): void => {
      if (isOver || requested !== turn) return
      search.slow(candidate)
      sendNext()
    }
    timer?.cancel()
    if (requested < candidates.length) timer = afterPendingIo(search.world, search.headStartMs(), late)
    const failed = (error: Error): void => {
      errors.push(error)
      if (search.isFinal(error, candidate)) reject(error)
      else if (errors.length === candidates.length) reject(search.choose(errors))
      else if (requested === turn) sendNext()
    }
    search.send(candidate, () => isOver).then(resolve, failed)
  }
  sendNext()
  try {
    return await promise
  } finally {
    isOver = true
    timer?.cancel()
  }
}
