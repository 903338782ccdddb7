import { type ErrorFields, checkResponse } from '../cluster/check-response.ts'
import { BatchError } from '../errors.ts'

/** The result for one item of a multi-item call: a value or an error. */
export type Outcome<R> = R | Error

/** The value that `read` returns, or the error that it throws. */
export function captureOutcome<R>(read: () => R): Outcome<R> {
  try {
    return read()
  } catch (error) {
    return error as Error
  }
}

/** The outcome of a change whose response has only an error code. */
export function toChangeOutcome(response: ErrorFields | undefined, what: string, check = checkResponse): Outcome<void> {
  return captureOutcome(() => check(response, what))
}

/** Returns the value of a single-item call, or throws its error. */
export function unwrapOne<R>([outcome]: readonly Outcome<R>[]): R {
  if (outcome instanceof Error) throw outcome
  return outcome as R
}

/** The values of all items. Throws `BatchError`, which has all outcomes, if any item failed. */
export function unwrapAll<R>(what: string, outcomes: readonly Outcome<R>[]): readonly R[] {
  if (outcomes.some((outcome) => outcome instanceof Error)) throw new BatchError(what, outcomes)
  return outcomes as readonly R[]
}

/**
 * Sends one request per broker, all at once, and returns the outcomes in the order of `items`. If a request fails, its
 * error is the outcome of all its items.
 */
export async function perBroker<I, B, R>(
  items: readonly I[],
  brokerOf: (item: I) => B,
  send: (broker: B, requested: readonly I[]) => Promise<readonly Outcome<R>[]>,
): Promise<readonly Outcome<R>[]> {
  const found = new Map<I, Outcome<R>>()
  await Promise.all(
    Array.from(Map.groupBy(items, brokerOf), async ([broker, requested]) => {
      const outcomes = await send(broker, requested).catch((error: Error) => requested.map(() => error))
      for (const [at, one] of requested.entries()) found.set(one, outcomes[at] as Outcome<R>)
    }),
  )
  return items.map((item) => found.get(item) as Outcome<R>)
}
