import { Violation } from '@millrace/history-checker'

/** Throws a violation of `invariant` unless `holds`. The message is built lazily. */
export function assertInvariant(holds: boolean, invariant: string, detail: () => string): asserts holds {
  if (!holds) throw new Violation(invariant, detail())
}
