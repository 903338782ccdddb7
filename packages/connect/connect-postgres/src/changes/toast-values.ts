import { setTimeout as sleep } from 'node:timers/promises'
import type { Row, TableStates } from '@millrace/cdc'
import type { Logger, SourceRecord } from '@millrace/connect'
import { type Client, escapeIdentifier, escapeLiteral, type QueryArrayResult } from 'pg'
import { asLostConnection, LostConnection } from '../server/errors.ts'
import { unseenTransactions } from '../server/visibility.ts'
import type { CapturedTable } from './logged-tables.ts'

/** The record of an update that has left TOAST values unchanged. */
export interface IncompleteUpdate {
  readonly table: CapturedTable
  readonly transaction: number
  /** The row's key, in the database's text format. */
  readonly key: Row
  readonly after: Row
  readonly record: SourceRecord
}

/** The most rows that are selected at once, which bounds the memory for their values. */
const MAX_ROWS = 100
const LOCK_MS = 5_000
const VISIBILITY_MS = 20
const VISIBILITY_ATTEMPTS = 50

/**
 * Replaces the placeholders of unchanged TOAST values with the values that their rows have now. If a value has changed
 * since, the record of that change follows. A row that is gone keeps its placeholder. One that cannot be read now is
 * left to a repair.
 */
export class ToastValues {
  private readonly sql: Client
  private readonly log: Logger
  private readonly states: TableStates
  private readonly updates: IncompleteUpdate[] = []
  /** The tables whose last query has failed, so that each failure is logged once. */
  private readonly failing = new WeakSet<CapturedTable>()

  constructor(sql: Client, log: Logger, states: TableStates) {
    this.states = states
    this.sql = sql
    this.log = log
  }

  get isFull(): boolean {
    return this.updates.length >= MAX_ROWS
  }

  add(update: IncompleteUpdate): void {
    this.updates.push(update)
  }

  /** Completes the records that were added, in place. */
  async complete(): Promise<void> {
    if (this.updates.length === 0) return
    for (const [table, updates] of Map.groupBy(await this.visible(this.updates.splice(0)), (update) => update.table))
      try {
        await this.select(table, updates)
        this.failing.delete(table)
      } catch (error) {
        if (asLostConnection(error) instanceof LostConnection) throw error
        if (!this.failing.has(table))
          this.log.warn({ table: table.path.join('.'), error }, 'unchanged TOAST values cannot be selected')
        this.failing.add(table)
        this.states.mark(table.path.join('.'), 'placeholder')
      }
  }

  /**
   * Leaves out the updates whose commit still waits for a standby. A query would return the values from before them.
   */
  private async visible(updates: readonly IncompleteUpdate[]): Promise<readonly IncompleteUpdate[]> {
    for (let attempt = 1; ; attempt++) {
      const isUnseen = await unseenTransactions(this.sql)
      const seen = updates.filter(({ transaction }) => !isUnseen(transaction))
      if (seen.length === updates.length || attempt === VISIBILITY_ATTEMPTS) {
        for (const { table, transaction } of updates)
          if (isUnseen(transaction)) this.states.mark(table.path.join('.'), 'placeholder')
        return seen
      }
      await sleep(VISIBILITY_MS)
    }
  }

  private async select(table: CapturedTable, updates: readonly IncompleteUpdate[]): Promise<void> {
    const { rows: reader, events } = table
    const columns = [...new Set(updates.flatMap(({ after }) => reader.unavailableIn(after)))]
    const text = `SET LOCAL lock_timeout = ${LOCK_MS}; SET LOCAL row_security = off; ${selectSql(table, updates, columns)}`
    const results = await this.sql.query({ text, rowMode: 'array', types: { getTypeParser: () => String } })
    for (const [at, ...values] of (results as unknown as QueryArrayResult<(string | null)[]>[])[2]?.rows ?? []) {
      const { after, record } = updates[Number(at)] as IncompleteUpdate
      const found = reader.unavailableIn(after).flatMap((name) => {
        const value = values[columns.indexOf(name)] ?? null
        return value === null ? [] : [[name, reader.readText(name, value)] as const]
      })
      events.replaceRow(record, { ...after, ...Object.fromEntries(found) })
    }
  }
}

/**
 * Selects the index of each update with the columns of its row. The row must belong to the logged table, which may have
 * lost its name, and so may a column. Under a row filter, a later version of the row must not be shown.
 */
function selectSql(
  { id, path, columns: logged }: CapturedTable,
  updates: readonly IncompleteUpdate[],
  columns: readonly string[],
): string {
  const quote = (names: readonly string[], separator: string): string =>
    names.map((name) => escapeIdentifier(name)).join(separator)
  const rows = updates.map(({ key, transaction }, at) => {
    const same = Object.entries(key).map(
      ([name, value]) => `${escapeIdentifier(name)} = ${escapeLiteral(String(value))}`,
    )
    return `SELECT ${at}, ${quote(columns, ', ')} FROM ${quote(path, '.')} WHERE ${same.join(' AND ')}
      AND tableoid IN (TABLE millrace_parts) AND (xmin::text = '${transaction}' OR NOT EXISTS (TABLE millrace_filters))`
  })
  const numbered = logged.flatMap(({ name, numbers }) =>
    columns.includes(name) ? `(${numbers?.[0]}, ${escapeLiteral(name)})` : [],
  )
  return `WITH millrace_parts AS MATERIALIZED (SELECT ${id}::oid UNION SELECT relid::oid FROM pg_partition_tree(${id})),
    millrace_filters AS MATERIALIZED (
      SELECT FROM pg_publication_rel own WHERE prrelid = ${id} AND to_jsonb(own) ->> 'prqual' IS NOT NULL)
    SELECT * FROM (${rows.join(' UNION ALL ')}) found WHERE ${columns.length} =
      (SELECT count(*) FROM pg_attribute WHERE attrelid = ${id} AND (attnum, attname) IN (${numbered.join()}))`
}
