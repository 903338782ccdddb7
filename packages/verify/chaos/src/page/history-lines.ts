import type { ChaosReport } from '../types.ts'

/**
 * Yields the history as JSON lines, because a long run does not fit into one string. An operation that never completed
 * has `null` as its end.
 */
export function* historyLines({ history }: Pick<ChaosReport, 'history'>): Generator<string> {
  for (const operation of history) yield `${JSON.stringify(operation)}\n`
}
