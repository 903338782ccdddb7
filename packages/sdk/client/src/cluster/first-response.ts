import { type ClientTimer, type ClientWorld, afterPendingIo } from '../world.ts'

/** How one request is sent to several candidates. */
export interface Search<C, R> {
  readonly world: ClientWorld
  /** `isOver` indicates that the response is no longer needed. */
  readonly ask: (candidate: C, isOver: () => boolean) => Promise<R>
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
 * Hedged request: tries one candidate after another, and resolves with the first response. The next one is tried when one fails or is slow. A slow one is not cancelled, so an
 * unresponsive candidate costs only its head start, and a busy one can still respond. There must be at least one.
 */
export async function firstResponse<C, R>(candidates: readonly C[], search: Search<C, R>): Promise<R> {
  const { promise, resolve, reject } = Promise.withResolvers<R>()
  const errors: Error[] = []
  let asked = 0
  let isOver = false
  let timer: ClientTimer | undefined
  const askNext = (): void => {
    const candidate = candidates[asked]
    if (isOver || candidate === undefined) return
    const turn = ++asked
    const late = (): void => {
      if (isOver || asked !== turn) return
      search.slow(candidate)
      askNext()
    }
    timer?.cancel()
    if (asked < candidates.length) timer = afterPendingIo(search.world, search.headStartMs(), late)
    const failed = (error: Error): void => {
      errors.push(error)
      if (search.isFinal(error, candidate)) reject(error)
      else if (errors.length === candidates.length) reject(search.choose(errors))
      else if (asked === turn) askNext()
    }
    search.ask(candidate, () => isOver).then(resolve, failed)
  }
  askNext()
  try {
    return await promise
  } finally {
    isOver = true
    timer?.cancel()
  }
}
