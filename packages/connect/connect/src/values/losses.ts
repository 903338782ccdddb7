import { getOrInsert } from '@millrace/base'
import type { TaskContext } from '../connector.ts'
import { DataError } from '../converters/data-error.ts'
import { hasStrictGuards } from '../settings/guards.ts'

/**
 * Reports that a value cannot be passed on exactly. `problem` says what happens to such values and how to keep them.
 * If the call returns, the caller continues with the nearest value.
 */
export type ReportLoss = (problem: string) => void

export type LossContext = Pick<TaskContext<unknown>, 'properties' | 'warn'>

/** The number of columns that a task remembers, so that it warns about each only once. */
const MAX_COLUMNS = 100_000

const BY_CONTEXT = new WeakMap<LossContext, Losses>()

/** Decides about the values that a task cannot pass on exactly. It warns, or rejects them if guards are strict. */
export class Losses {
  private readonly context: LossContext
  private readonly isStrict: boolean
  private readonly warned = new Set<string>()

  /** Returns the instance that all users of a task's context share. */
  static of(context: LossContext): Losses {
    return getOrInsert(BY_CONTEXT, context, () => new Losses(context))
  }

  private constructor(context: LossContext) {
    this.context = context
    this.isStrict = hasStrictGuards(context.properties)
  }

  /** Returns the reporter for a column. It throws `DataError`, to which the caller adds the column's name. */
  reporter(column: string): ReportLoss {
    return (problem) => {
      if (this.isStrict) throw new DataError(problem)
      if (this.warned.has(column) || this.warned.size >= MAX_COLUMNS) return
      this.warned.add(column)
      this.context.warn(`${column}: ${problem}`)
    }
  }
}

/** Adds a column's name to the error that converting its value has thrown. */
export function columnError(column: string, cause: unknown): DataError {
  return new DataError(`${column}: ${(cause as Error).message}`, { cause })
}
