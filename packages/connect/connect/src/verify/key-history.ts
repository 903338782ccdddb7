import type { Cell, RowImage } from '../verifier.ts'

export interface RecordPosition {
  /** A number that identifies the topic partition. */
  readonly stream: number
  readonly offset: number
  /** The record timestamp, which orders records across partitions. */
  readonly timestamp: number
}

/** A key's row after applying its records up to this position. The row is null after a delete. */
export interface Version extends RecordPosition {
  readonly row: RowImage | null
  readonly isForeign: boolean
}

export type Verdict =
  | { readonly kind: 'equal'; readonly newColumns: readonly string[]; readonly lacksValues?: true }
  | { readonly kind: 'onlyInTable' | 'onlyInTopic' | 'changing' }
  | { readonly kind: 'changed'; readonly columns: readonly string[] }
  | { readonly kind: 'doubtful'; readonly reason: string }

/**
 * The position of a table's last truncate event in each partition. `early` covers the records from before the table was
 * read, and `late` covers the records since then.
 */
export interface Truncations {
  readonly early: readonly RecordPosition[]
  readonly late: readonly RecordPosition[]
}

const EQUAL: Verdict = { kind: 'equal', newColumns: [] }

/**
 * Everything that one comparison round saw for one key: the table row, the records from before the table was read
 * ("early"), and the records since then ("late").
 *
 * The row must match the state after the last early record, or after any late record. A mismatch proves a difference
 * only if there are no late records.
 */
export class KeyHistory {
  /** The key's latest version in the topic, or null if it has no record. */
  version: Version | null = null
  /** The locator with which the source can reread the key's row. */
  locator: string | null = null
  /** Whether the key failed to match in the previous round. */
  isSuspect = false
  private readonly truncations: Truncations
  private row: RowImage | null = null
  private isRepeated = false
  private verdict: Verdict | null = null

  constructor(truncations: Truncations) {
    this.truncations = truncations
  }

  early(next: Version): void {
    const { version } = this
    if (version !== null && version.stream !== next.stream && next.timestamp < version.timestamp) return
    this.version = next.row?.cells.includes(false)
      ? { ...next, row: fillOmitted(next.row, version?.row ?? null) }
      : next
  }

  read(row: RowImage, locator: string | null): void {
    this.isRepeated = this.row !== null
    this.row = row
    this.locator = locator
  }

  late(next: Version): void {
    this.verdict ??= this.firstVerdict()
    this.early(next)
    if (this.verdict.kind === 'equal') return
    const verdict = compareRows(this.version?.row ?? null, this.row)
    this.verdict = verdict.kind === 'equal' || verdict.kind === 'doubtful' ? verdict : this.unsettled(this.verdict)
  }

  judge(): Verdict {
    if (this.isRepeated) return { kind: 'doubtful', reason: 'several rows of the table have the same key' }
    const verdict = this.verdict ?? this.firstVerdict()
    if (this.truncations.late.length === 0 || verdict.kind === 'equal') return verdict
    return this.row === null ? EQUAL : this.unsettled(verdict)
  }

  private unsettled(verdict: Verdict): Verdict {
    return verdict.kind === 'doubtful' ? verdict : { kind: 'changing' }
  }

  private firstVerdict(): Verdict {
    const { version, row } = this
    if (version === null || version.row === null) return compareRows(null, row)
    let order = -1
    for (const truncation of this.truncations.early) order = Math.max(order, compareOrder(truncation, version))
    // Records in different partitions with the same timestamp have no defined order, so accept either order.
    const isGone = order > 0 || (order === 0 && row === null)
    return compareRows(isGone ? null : version.row, row)
  }
}

function compareOrder(one: RecordPosition, other: RecordPosition): number {
  return Math.sign(one.stream === other.stream ? one.offset - other.offset : one.timestamp - other.timestamp)
}

function findCell(row: RowImage | null, name: string): Cell | undefined {
  return row?.cells[row.columns.findIndex((column) => column.name === name)]
}

/** Fills in the values that a record omits, using the previous version of the row. */
function fillOmitted({ columns, cells }: RowImage, before: RowImage | null): RowImage {
  const known = (cell: Cell, at: number): Cell => {
    const earlier = cell === false ? findCell(before, columns[at]?.name ?? '') : cell
    return earlier === undefined ? false : earlier
  }
  return { columns, cells: cells.map(known) }
}

/** Whether two rows have the same columns in the same order, and the same values. Nearly all rows do. */
function isIdentical({ columns, cells }: RowImage, other: RowImage): boolean {
  if (columns.length === 0 || columns.length !== other.columns.length) return false
  return columns.every(({ name }, at) => name === other.columns[at]?.name && cells[at] === other.cells[at])
}

/**
 * Compares the columns that both rows have, because columns may have been added or dropped since the record was
 * written.
 */
function compareRows(inTopic: RowImage | null, inTable: RowImage | null): Verdict {
  if (inTopic === null) return inTable === null ? EQUAL : { kind: 'onlyInTable' }
  if (inTable === null) return { kind: 'onlyInTopic' }
  if (isIdentical(inTopic, inTable)) return EQUAL
  const [columns, newColumns]: [string[], string[]] = [[], []]
  let reason: string | null = null
  for (const [at, { name, type, doubt }] of inTable.columns.entries()) {
    const index = inTopic.columns[at]?.name === name ? at : inTopic.columns.findIndex((other) => other.name === name)
    const [old, now = null] = [inTopic.cells[index], inTable.cells[at]]
    if (old === now) continue
    const oldType = inTopic.columns[index]?.type ?? type
    if (old === undefined) newColumns.push(name)
    else if (old === false) reason ??= `the topic has only a placeholder for the large value of ${name}`
    else if (oldType !== type) reason ??= `the type or default of ${name} has changed since the last record`
    else {
      const why = now === false ? null : (doubt?.(old, now) ?? null)
      if (why === null) columns.push(name)
      reason ??= why
    }
  }
  if (columns.length > 0) return { kind: 'changed', columns }
  if (newColumns.length === inTable.columns.length) reason = 'the last record has none of the columns of the table'
  if (reason !== null) return { kind: 'doubtful', reason }
  const lacksValues = newColumns.some((name) => findCell(inTable, name) !== null)
  return { kind: 'equal', newColumns, ...(lacksValues && { lacksValues }) }
}
