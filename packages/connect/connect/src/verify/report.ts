import { getOrInsert } from '@millrace/base'

/**
 * How the copy (a source's topic or a sink's table) differs from the original. A `missing` row is only in the original,
 * and a `surplus` row is only in the copy.
 */
export type DifferenceKind = 'missing' | 'surplus' | 'changed'

/** A key whose rows differ. */
export interface Difference {
  readonly kind: DifferenceKind
  /** The key as JSON text, so that large numbers keep their digits. */
  readonly key: string
  readonly columns?: readonly string[]
}

/** The total number of differences of each kind, with the first few keys as examples. */
export interface Differences extends Readonly<Record<DifferenceKind, number>> {
  readonly keys: readonly Difference[]
}

/** Rows that could not be compared. If `count` is absent, this applies to the whole table. */
export interface Unverified {
  readonly reason: string
  readonly count?: number
  readonly keys?: readonly string[]
}

/** What a verification has found out about a table. */
export interface TableReport {
  readonly table: string
  /** How many rows were read from the table. */
  readonly rows: number
  readonly differences: Differences
  /** What differed before a repair. */
  readonly beforeRepair?: Differences
  readonly unverified: readonly Unverified[]
  /**
   * For each column, the number of values that could not be compared because the row's latest record lacks the column.
   */
  readonly newColumns: Readonly<Record<string, number>>
}

/** The result of a verification. */
export interface VerifyReport {
  readonly connector: string
  readonly kind: 'source' | 'sink'
  /** `different` if any key differs, else `incomplete` if anything is not verified. */
  readonly result: 'equal' | 'different' | 'incomplete'
  readonly tables: readonly TableReport[]
  /** Why a repair is incomplete, and what to do. */
  readonly advice: readonly string[]
}

/** The current step of a verification, and how many records and rows it has read. */
export interface VerifyProgress {
  readonly step: string
  readonly records: number
  readonly rows: number
}

/** A line of the response to `POST /connectors/NAME/verify`. The last one has the report or an error. */
export type VerifyLine =
  | { readonly progress: VerifyProgress }
  | { readonly report: VerifyReport }
  | { readonly error: string }

/**
 * The maximum number of keys that a table's report lists. The limit applies separately to each kind of difference, and
 * to each reason why keys could not be verified.
 */
const NAMED_KEYS = 100
const MAX_REASONS = 20

/** Counts what one round finds in a table. */
export class Tally {
  readonly differences = { missing: 0, surplus: 0, changed: 0, keys: [] as Difference[] }
  readonly unverified = new Map<string, { readonly reason: string; count: number; readonly keys: string[] }>()

  addDifference(difference: Difference): void {
    if (this.differences[difference.kind]++ < NAMED_KEYS) this.differences.keys.push(difference)
  }

  addUnverified(key: string, why: string): void {
    const reason = this.unverified.has(why) || this.unverified.size < MAX_REASONS ? why : 'there are further reasons'
    const entry = getOrInsert(this.unverified, reason, () => ({ reason, count: 0, keys: [] }))
    if (entry.count++ < NAMED_KEYS) entry.keys.push(key)
  }
}

export function overallResult(tables: readonly TableReport[]): VerifyReport['result'] {
  if (tables.some(({ differences }) => differences.keys.length > 0)) return 'different'
  return tables.length === 0 || tables.some(({ unverified }) => unverified.length > 0) ? 'incomplete' : 'equal'
}
