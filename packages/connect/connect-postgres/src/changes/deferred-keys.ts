// With a deferrable key, `UPDATE steps SET place = place + 1` moves row 1 to key 2 before row 2 has left it. The usual
// delete event for the old key of row 2 would then remove row 1 from every copy of the table.
import { isDeepStrictEqual } from 'node:util'
import { serialize } from 'node:v8'
import { getOrInsert } from '@millrace/base'
import type { Change, Row, TableEvents } from '@millrace/cdc'
import type { Logger, SourceRecord } from '@millrace/connect'

const MAX_BYTES = 64 << 20
const ROW_OVERHEAD_BYTES = 200

/**
 * Tracks the rows that the current transaction has written to tables with deferrable keys. The server always resends
 * whole transactions, so a restart rebuilds this state.
 */
export class DeferredKeys {
  private readonly log: Logger
  /** The rows by table and key, in the order of their changes. */
  private readonly written = new Map<TableEvents, Map<string, Row[]>>()
  private readonly warned = new WeakSet<TableEvents>()
  private bytes = 0

  constructor(log: Logger) {
    this.log = log
  }

  /** Returns the records of a change. A key that another row has taken is updated to that row instead of deleted. */
  records(table: TableEvents, change: Change): readonly SourceRecord[] {
    const { operation, before, after, previousOffset } = change
    if (operation === 't') this.written.delete(table)
    const successor = before === null ? undefined : this.remove(table, before, after)
    if (after !== null) this.add(table, after)
    if (successor === undefined) return table.records(change)
    const update: Change = { ...change, operation: 'u', after: successor }
    if (after === null) return table.records(update)
    return [
      ...table.records({ ...update, sourceOffset: previousOffset }),
      ...table.records({ ...change, operation: 'c', before: null }),
    ]
  }

  clear(): void {
    this.written.clear()
    this.bytes = 0
  }

  /** Forgets the old version of a row. If the row leaves its key, returns another row that has this key. */
  private remove(table: TableEvents, before: Row, after: Row | null): Row | undefined {
    const key = keyText(table, before)
    const rows = this.written.get(table)?.get(key) ?? []
    const at = rows.findIndex((row) => isDeepStrictEqual(row, before))
    if (at >= 0) rows.splice(at, 1)
    if (after !== null && keyText(table, after) === key) return undefined
    // The WAL does not show whether the key had another row before the transaction.
    if (at >= 0 && rows.length === 0) this.warn(table)
    return rows.at(-1)
  }

  private add(table: TableEvents, row: Row): void {
    if (this.bytes > MAX_BYTES) {
      for (const forgotten of this.written.keys()) this.warn(forgotten)
      this.clear()
    }
    this.bytes += ROW_OVERHEAD_BYTES + serialize(row).length
    const byKey = getOrInsert(this.written, table, () => new Map<string, Row[]>())
    getOrInsert(byKey, keyText(table, row), (): Row[] => []).push(row)
  }

  private warn(table: TableEvents): void {
    if (this.warned.has(table)) return
    this.warned.add(table)
    this.log.warn(
      { topic: table.topic, fix: 'run millrace connector verify with --repair' },
      'cannot tell whether two rows shared a deferrable key within a transaction; if so, the topic lacks one of them',
    )
  }
}

function keyText({ keyColumns }: TableEvents, row: Row): string {
  const values = keyColumns.map(({ name }) => row[name])
  return JSON.stringify(values, (_, value: unknown) => (typeof value === 'bigint' ? String(value) : value))
}
