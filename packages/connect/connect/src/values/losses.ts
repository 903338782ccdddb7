import type { Properties } from '../connector.ts'
import { DataError } from '../converters/data-error.ts'
import type { SourceMap, SourcePosition } from '../record.ts'

/**
 * Reports that a value cannot be passed on exactly. `problem` says what would happen to it and how to keep it.
 * `chosenBy` names a setting that asks for this outcome if the user has set it. If the call returns, the caller
 * continues with the nearest value.
 */
export type ReportLoss = (problem: string, chosenBy?: string) => void

const INEXACT = 'inexact.columns'

/** Returns the reporter for a column. It throws `DataError`, to which the caller adds the column's name. */
export function lossReporter(properties: Properties, column: string): ReportLoss {
  const isAccepted = (properties[INEXACT] ?? '').split(',').some((entry) => ['*', column].includes(entry.trim()))
  return (problem, chosenBy) => {
    if (isAccepted || (chosenBy !== undefined && properties[chosenBy]?.trim())) return
    throw new DataError(`${problem} To accept the nearest value, add ${column} to ${INEXACT}.`)
  }
}

/** Adds a column's name to the error that converting its value has thrown. */
export function columnError(column: string, cause: unknown): DataError {
  return new DataError(`${column}: ${(cause as Error).message}`, { cause })
}

/** The field of the source partition whose offset records whether a connector began with exact types. */
export const EXACT_TYPES = 'exact_types'

/**
 * Whether a source uses exact types by default. A new connector does, and must store `typesOffset` before its first
 * record. One whose offsets lack that record keeps the types of its topics.
 */
export function hasExactTypes(offsets: readonly SourcePosition[]): boolean {
  return offsets.length === 0 || offsets.some(({ sourceOffset }) => sourceOffset[EXACT_TYPES] === true)
}

/** Returns the offset that records the result of `hasExactTypes`. */
export function typesOffset(offsets: readonly SourcePosition[], scope: SourceMap = {}): SourcePosition {
  return { sourcePartition: { ...scope, [EXACT_TYPES]: true }, sourceOffset: { [EXACT_TYPES]: hasExactTypes(offsets) } }
}
