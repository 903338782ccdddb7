import type { Operation } from './operation.ts'

/** A violated invariant. `invariant` names it, so that runs which violate the same one can be compared. */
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
