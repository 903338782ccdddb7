import {
  type Database,
  inSavepoint,
  RefusedError,
  type Search,
  type SqlValue,
  type TableName,
  RolledBackError,
  type Write,
} from '../database/database.ts'
import { plainName } from '../database/table-name.ts'
import type { ChangeRecords } from './key-changes.ts'
import type { SinkSettings } from './sink-config.ts'
import { hasSameKeyColumns, isPartial, rowKey, mergeRows, overwrites, type Row } from './table-batch.ts'
import type { RowChange, WriteOrder } from './write-order.ts'

/** A record's effect on its table, with the values converted for the database. */
export interface Change extends ChangeRecords {
  readonly table: TableName
  readonly operation: 'write' | 'delete' | 'truncate'
  readonly row: Row
  /** The row's previous keys, most recent first. */
  readonly oldKeys: readonly Row[]
  /** Whether the row's key has changed. This can be true even if the old key is unknown. */
  readonly hasMoved: boolean
  /** For an update or delete without a key: the old values of the row's columns, by which the row is found. */
  readonly before?: readonly SqlValue[]
  /** Whether the source may have sent this change before. */
  readonly mayBeDuplicate?: boolean
  /** Whether the table can have several rows with the key, which a row that the source has read replaces. */
  readonly replacesRows?: boolean
  /** For a merged change, the original changes in order. Changes to a row are merged while they await a retry. */
  readonly parts?: readonly Change[]
}

/** Thrown when the database rejects one of the changes by rolling back the whole transaction. */
export class RolledBackByRejection extends RefusedError {
  readonly changes: readonly Change[]

  constructor(changes: readonly Change[], cause: Error) {
    super(cause.message, { cause })
    this.changes = changes
  }
}

export interface WriteOptions {
  readonly mode: SinkSettings['mode']
  readonly order: WriteOrder
  /**
   * Whether to write each change separately. If a rejection rolls back the whole transaction, this is the only way to
   * find the offending change.
   */
  readonly triesSingly: boolean
  readonly isRejection: (error: unknown) => boolean
  readonly reject: (change: ChangeRecords, error: Error) => Promise<void>
}

/** Writes changes in an open transaction, with the same result as applying them in order. */
export class ChangeWriter {
  /** The number of inserts that were skipped as duplicates from the source. */
  duplicates = 0
  private readonly database: Database
  private readonly options: WriteOptions
  /** The changes that the database has rejected and that await a retry, keyed by row ID. */
  private readonly waiting = new Map<string, { readonly change: Change; readonly error: Error }>()

  constructor(database: Database, options: WriteOptions) {
    this.database = database
    this.options = options
  }

  /** Writes the changes. Throws if the database rejects any of them. */
  async write(changes: readonly Change[]): Promise<void> {
    const { mode, order } = this.options
    const pending: RowChange[] = []
    const store = (): Promise<void> => this.database.write(order.statements(pending.splice(0), mode))
    const lastRows = new Map<TableName, Row>()
    for (const change of changes) {
      const { table, operation, row, before } = change
      // Changes are merged and reordered by key, but different keys of a table can find the same row.
      if (!hasSameKeyColumns(row, lastRows.get(table) ?? row)) await store()
      lastRows.set(table, row)
      if (before !== undefined) {
        await store()
        const search: Search = { action: 'deleteOne', table, columns: row.columns, keyLength: 0, rows: [before] }
        if (!(await this.database.search(search))) throw missingRowError(table)
        if (operation === 'write') pending.push({ table, operation, row })
      } else if (operation === 'truncate' || change.oldKeys.length > 0 || (change.hasMoved && isPartial(row))) {
        await store()
        await (operation === 'truncate' ? this.database.empty(table) : this.move(change))
      } else if (change.replacesRows === true && !isPartial(row))
        pending.push({ table, operation: 'delete', row }, { table, operation, row })
      else pending.push({ table, operation, row })
    }
    await store()
  }

  /**
   * Writes the changes that the database accepts, and reports the rest.
   *
   * A rejected change may be set aside and retried before it is reported. A later change to the same row may supersede
   * it. Later changes may also resolve a constraint violation, for example if the source database checked the
   * constraint only at the end of a multi-row statement.
   */
  async isolateRejected(changes: readonly Change[]): Promise<void> {
    if (this.options.triesSingly) for (const change of changes) await this.writeOne(change)
    else await this.bisect(changes)
    for (let before = Infinity, isBackwards = true; this.waiting.size < before; isBackwards = !isBackwards) {
      before = this.waiting.size
      const entries = [...this.waiting]
      for (const [name, { change }] of isBackwards ? entries.toReversed() : entries)
        if ((await this.tryWrite([change])) === null) this.waiting.delete(name)
    }
    for (const { change, error } of this.waiting.values()) await this.reject(change, error)
  }

  private async bisect(changes: readonly Change[]): Promise<void> {
    const [first] = changes
    if (first === undefined) return
    if (changes.length === 1) return this.writeOne(first)
    if (this.waitingBefore(changes).length === 0 && (await this.tryWrite(changes)) === null) return
    const middle = Math.ceil(changes.length / 2)
    await this.bisect(changes.slice(0, middle))
    await this.bisect(changes.slice(middle))
  }

  private async writeOne(given: Change): Promise<void> {
    const change = await this.withWaiting(given)
    const error = await this.tryWrite([change])
    if (error === null) return
    if (await this.wasInserted(change)) this.duplicates++
    else if (await this.canWait(change, error)) this.waiting.set(rowId(change, change.row), { change, error })
    else await this.reject(change, error)
  }

  /**
   * Reports a rejected change. For a merged change, any part may be at fault, so each part is stored or rejected
   * separately.
   */
  private async reject({ record, left, parts }: Change, error: Error): Promise<void> {
    if (parts === undefined) return this.options.reject({ record, left }, error)
    for (const part of parts) {
      const own = await this.tryWrite([part])
      if (own !== null) await this.options.reject(part, own)
    }
  }

  private async wasInserted({ table, operation, row, mayBeDuplicate }: Change): Promise<boolean> {
    if (mayBeDuplicate !== true || this.options.mode !== 'insert' || operation !== 'write' || row.keyLength === 0)
      return false
    return (await this.hasAny(table, [row])) === true
  }

  /**
   * Whether a rejected change is worth retrying after the rest of the batch. Later changes can resolve a foreign key or
   * unique violation, but cannot fix an invalid value.
   */
  private async canWait({ table, operation, row, oldKeys }: Change, error: Error): Promise<boolean> {
    if (operation !== 'truncate' && (row.keyLength === 0 || this.options.mode === 'insert')) return false
    if (this.database.isRowConflict(error)) return true
    if (!isPartial(row)) return false
    // This change omits an unchanged large value. If its row does not exist, it may be a redelivered change to a row
    // that was since deleted. Waiting helps then, because the delete will be redelivered too and supersede the change.
    return (await this.hasAny(table, [row, ...oldKeys])) === false
  }

  /** Resolves with whether the table has one of the keys, or with null if the database rejects a key. */
  private async hasAny(table: TableName, keys: readonly Row[]): Promise<boolean | null> {
    let exists = false
    const lookUp = async (): Promise<void> => {
      for (const key of keys) exists ||= await this.database.search(extractKey(table, key))
    }
    return (await this.attempt([], lookUp)) === null ? exists : null
  }

  /**
   * Before `given` is written, retries the deferred changes to the same rows. If such a change fails again, it is
   * either merged into `given` or rejected. Returns `given` with any merged changes.
   */
  private async withWaiting(given: Change): Promise<Change> {
    let change = given
    const names = rowIds(given)
    for (const [name, earlier] of this.waitingBefore([given])) {
      this.waiting.delete(name)
      const error = await this.tryWrite([earlier])
      if (error === null || given.operation === 'truncate') continue
      // Merging must not carry an invalid value into the later change. It is safe if the earlier change only violated a
      // foreign key or unique index, or if the later change deletes or fully overwrites the row.
      const canReplace =
        this.database.isRowConflict(error) || given.operation === 'delete' || overwrites(given.row, earlier.row)
      if (names.includes(name) && canReplace) change = supersede(earlier, change)
      else await this.reject(earlier, error)
    }
    return change
  }

  /** Returns the waiting changes that affect the same rows as any of the given changes. */
  private waitingBefore(changes: readonly Change[]): readonly (readonly [string, Change])[] {
    if (this.waiting.size === 0) return []
    const names = new Set(changes.flatMap(rowIds))
    const tables = new Set(changes.map((change) => rowId(change, NO_ROW)))
    const isMet = (change: Change): boolean =>
      change.operation === 'truncate'
        ? tables.has(rowId(change, NO_ROW))
        : [...rowIds(change), rowId(change, NO_ROW)].some((name) => names.has(name))
    return [...this.waiting].flatMap(([name, { change }]) => (isMet(change) ? [[name, change] as const] : []))
  }

  private tryWrite(changes: readonly Change[]): Promise<Error | null> {
    return this.attempt(changes, () => this.write(changes))
  }

  /** Runs `work`. If the database rejects it, rolls it back and returns the error. Returns null on success. */
  private async attempt(changes: readonly Change[], work: () => Promise<void>): Promise<Error | null> {
    try {
      await inSavepoint(this.database, work)
      return null
    } catch (failure) {
      const error = failure instanceof RolledBackError ? failure.cause : failure
      if (!this.options.isRejection(error)) throw error
      if (failure instanceof RolledBackError) throw new RolledBackByRejection(changes, error as Error)
      return error as Error
    }
  }

  /**
   * Applies a primary key change by updating the key of the existing row, as the source database did. If a row with the
   * new key exists, the key change has already been applied.
   */
  private async move({ table, operation, row, oldKeys }: Change): Promise<void> {
    const { database } = this
    const key = extractKey(table, row)
    const writes: Write[] = []
    let isRenamed = false
    let isThere = await database.search(key)
    const canRename = operation === 'write' && key.columns.every((column) => !(column.isFixed ?? column.isComputed))
    for (const former of oldKeys.map((oldKey) => extractKey(table, oldKey)))
      if (!isThere && canRename && (await database.search(former))) {
        const rows = [[...former.rows[0], ...key.rows[0]]]
        writes.push({ ...key, action: 'update', columns: [...former.columns, ...key.columns], rows })
        isThere = isRenamed = true
      } else writes.push({ ...former, action: 'delete' })
    if (operation === 'write' && !isThere && isPartial(row) && this.options.mode !== 'update') throw lostValueError(row)
    const { mode, order } = this.options
    const change: RowChange = { table, operation: operation === 'delete' ? 'delete' : 'write', row }
    await database.write([...writes, ...order.statements([change], isRenamed ? 'update' : mode)])
  }
}

export const NO_ROW: Row = { columns: [], values: [], keyLength: 0 }

function extractKey(table: TableName, { columns, values, keyLength }: Row) {
  const rows = [values.slice(0, keyLength) as SqlValue[]] as const
  return { action: 'find' as const, table, keyLength, columns: columns.slice(0, keyLength), rows }
}

function rowId({ table }: Change, row: Row): string {
  return `${plainName(table)}\0${row.keyLength}\0${rowKey(row)}`
}

function rowIds(change: Change): readonly string[] {
  return [change.row, ...change.oldKeys].map((row) => rowId(change, row))
}

function supersede(earlier: Change, later: Change): Change {
  const oldKeys = [...later.oldKeys, ...earlier.oldKeys]
  const merged = { ...later, oldKeys, parts: [...(earlier.parts ?? [earlier]), ...(later.parts ?? [later])] }
  if (later.operation !== 'write' || earlier.operation !== 'write') return merged
  return { ...merged, row: mergeRows(earlier.row, later.row), hasMoved: later.hasMoved || earlier.hasMoved }
}

function missingRowError(table: TableName): RefusedError {
  return new RefusedError(
    `The change event has no key, and no row of ${plainName(table)} has its old values. Use a topic with one partition that has all rows, or give the records a key. To skip deletes and append updates, set delete.enabled=false.`,
  )
}

function lostValueError({ columns, values }: Row): RefusedError {
  const names = columns.filter((_, at) => values[at] === undefined).map(({ name }) => name)
  return new RefusedError(
    `The key of a row has changed, and neither the record nor the table has its value of ${names.join(', ')}. Use delete.enabled=true and a topic with one partition, or REPLICA IDENTITY FULL at the source. With errors.tolerance=all the record is skipped, and the source can read the row again.`,
  )
}
