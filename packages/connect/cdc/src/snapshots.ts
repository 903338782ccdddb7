import type { Properties } from '@millrace/connect'
import type { ChangeEvents } from './change-events.ts'
import { type EventConfig, SELECT_OVERRIDES, type SnapshotConfig } from './config.ts'
import { createFilter, compileMatchIndex } from './names.ts'
import type { Row, SourceItem, Table } from './types.ts'

/** Whether `snapshot.mode` asks for the rows that a table had before it was captured. */
export function wantsRows({ 'snapshot.mode': mode }: SnapshotConfig): boolean {
  return !['no_data', 'schema_only', 'recovery', 'schema_only_recovery', 'never'].includes(mode)
}

/** The FROM expression that replaces the table in a snapshot; null without an override. */
export function selectOverride(properties: Properties, path: Table['path']): string | null {
  const select = properties[SELECT_OVERRIDES + path.join('.')]
  return select === undefined ? null : `(${select.replace(/;\s*$/, '')}) AS chosen`
}

/** Whether a snapshot reads the rows of a table. */
export function snapshotFilter(
  config: EventConfig,
  { signals }: ChangeEvents,
): (table: Pick<Table, 'path'>) => boolean {
  const isChosen = createFilter(config['snapshot.include.collection.list'], [])
  return ({ path }) => isChosen(path.join('.')) && !signals.has(path)
}

/**
 * Sorts tables in the order of `table.include.list`, as Debezium does. Tables that match the same entry keep their
 * order.
 */
export function inSnapshotOrder<One extends Pick<Table, 'path'>>(
  tables: readonly One[],
  config: EventConfig,
): readonly One[] {
  const rank = compileMatchIndex(config['table.include.list'])
  return tables.toSorted((one, other) => rank(one.path.join('.')) - rank(other.path.join('.')))
}

/**
 * Marks a batch of snapshot records as the end of a Kafka transaction, for `transaction.boundary=connector`. Each batch
 * gets its own transaction, because a whole snapshot can be far too large for one.
 */
export function asTransaction(batch: readonly SourceItem[]): readonly SourceItem[] {
  const last = batch.at(-1)
  return last === undefined ? [] : [...batch.slice(0, -1), { ...last, endsTransaction: true }]
}

interface HeldRow<From> {
  readonly table: From
  readonly row: Row
  /** Whether this is the first row of its table. */
  readonly isFirst: boolean
}

/** A row with its snapshot marker, for the `source.snapshot` field. */
export interface MarkedRow<From> extends Pick<HeldRow<From>, 'table' | 'row'> {
  readonly mark: 'first' | 'first_in_data_collection' | 'true' | 'last_in_data_collection' | 'last'
}

/**
 * Marks the first and last row of each table and of the whole snapshot, as Debezium does. Recognizing a last row
 * requires looking ahead, so each row is held back until the next arrives. `From` is the type that identifies a table.
 */
export class MarkedRows<From> {
  /** The number of rows returned so far. */
  count = 0
  private held: HeldRow<From> | null = null

  /** Accepts the next row, and returns the previous row with its marker. */
  next(table: From, row: Row): MarkedRow<From> | null {
    const { held } = this
    const isFirst = held?.table !== table
    this.held = { table, row, isFirst }
    if (held === null) return null
    const isFirstOfAll = this.count++ === 0
    return { table: held.table, row: held.row, mark: isFirstOfAll ? 'first' : snapshotMarker(held.isFirst, isFirst) }
  }

  /** Returns the last row of the snapshot, or null if the snapshot was empty. */
  end(): MarkedRow<From> | null {
    const { held } = this
    this.held = null
    if (held === null) return null
    this.count++
    return { table: held.table, row: held.row, mark: 'last' }
  }
}

function snapshotMarker(isFirst: boolean, isLast: boolean): MarkedRow<unknown>['mark'] {
  if (isLast) return 'last_in_data_collection'
  return isFirst ? 'first_in_data_collection' : 'true'
}
