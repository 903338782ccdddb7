import type { Operation } from './operation.ts'

/**
 * A violation of an invariant. `invariant` holds the invariant's name, which shows whether two runs failed in the same
 * way.
 */
export class Violation extends Error {
  readonly invariant: string
  /** The conflicting operations, if the violation was visible to clients. */
  readonly operations: readonly Operation[]

  constructor(invariant: string, detail: string, operations: readonly Operation[] = []) {
    super(`${invariant}: ${detail}`)
    this.name = 'Violation'
    this.invariant = invariant
    this.operations = operations
  }
}
