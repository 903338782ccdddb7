import type { Decision, NewRecord, Preview } from './registry-log.ts'

export type Decide = () => Decision<unknown>

/**
 * Returns the answer of a `decide` callback, or rethrows the callback's error. Call it once the records are committed.
 */
export type Outcome = () => unknown

export interface Decided {
  readonly records: readonly NewRecord[]
  readonly outcome: Outcome
}

/** Calls `decide`. If it throws, the error becomes the outcome and nothing is written. */
export function runDecision(decide: Decide): Decided {
  try {
    const { records, answer } = decide()
    return { records, outcome: () => answer }
  } catch (error) {
    const refuse = (): never => {
      throw error
    }
    return { records: [], outcome: refuse }
  }
}

/**
 * Calls the `decide` callbacks in order. The records of each are applied temporarily with `preview`, starting at
 * `offset`, so that later callbacks see them. If that is not possible, the remaining callbacks are not called. The
 * state is rolled back before returning, so uncommitted changes are never visible.
 */
export function runDecisions(
  decides: readonly Decide[],
  { preview, offset }: { readonly preview: Preview; readonly offset: number },
): readonly Decided[] {
  const all: Decided[] = []
  const previews: (() => void)[] = []
  let next = offset
  try {
    for (const decide of decides) {
      const one = runDecision(decide)
      all.push(one)
      if (one.records.length === 0) continue
      const end = preview(one.records, next)
      if (end === null) break
      previews.push(end)
      next += one.records.length
    }
  } finally {
    for (const end of previews.reverse()) end()
  }
  return all
}
