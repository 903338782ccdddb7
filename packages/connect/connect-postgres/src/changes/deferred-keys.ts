// With a deferrable key, two rows can briefly share a key: `UPDATE steps SET place = place + 1` moves row 1 to key 2
// while row 2 is still there. The usual delete event for row 2's old key would then remove row 1 from every downstream
// copy.
//
// If a row moves to a key and away again, the WAL does not show whether another row still has that key. Such a key is
// called suspect. The connector emits a delete event for a suspect key, and then looks the key up in the table to
// restore any row that still has it.
import { isDeepStrictEqual } from 'node:util'
import { serialize } from 'node:v8'
import { getOrInsert } from '@millrace/base'
import type { Change, Row, TableEvents } from '@millrace/cdc'
import type { SourceRecord } from '@millrace/connect'
import { escapeIdentifier, escapeLiteral } from 'pg'
import { tableKey } from '../tables/table-names.ts'
import type { TopicTables } from '../tables/topic-tables.ts'
import type { RowChange } from './row-change.ts'

const MAX_BYTES = 64 << 20
const KEY_OVERHEAD_BYTES = 200
/** If a table has more suspect keys than this, the whole table is reread. */
const MAX_SUSPECTS = 10_000

interface WrittenKey {
  /** The rows written by this transaction that currently have this key, in the order of their changes. */
  readonly rows: Row[]
  /**
   * Whether `rows` lists every row with this key. Initially, a row from before the transaction may have the key too.
   * The list is known to be complete once the transaction changes that row.
   */
  isComplete: boolean
}

interface WrittenTable {
  events: TableEvents
  readonly keys: Map<string, WrittenKey>
  /** Whether some written rows are no longer tracked. If so, any key may belong to an unknown row. */
  hasForgotten: boolean
}

interface ChangedTable {
  readonly path: readonly [string, string]
  readonly events: TableEvents
}

/**
 * Converts the changes of tables with deferrable keys to records, so that no row is lost from the topic when two rows
 * briefly share a key.
 */
export class DeferredKeys {
  private readonly topics: TopicTables
  /** What the current transaction has written. The server resends whole transactions, so a restart rebuilds this. */
  private readonly written = new Map<string, WrittenTable>()
  /** The SQL condition of each suspect key, by table and key. */
  private readonly suspects = new Map<string, Map<string, string>>()
  private bytes = 0

  constructor(topics: TopicTables) {
    this.topics = topics
  }

  /**
   * Returns the records of a change. If a row gives up a key that another row has already taken, that key gets an
   * update with the other row's values instead of a delete.
   */
  records({ path, events }: ChangedTable, change: Change & RowChange): readonly SourceRecord[] {
    const successor = this.track(tableKey(path), events, change)
    if (successor === undefined) return events.records(change)
    const update: Change = { ...change, operation: 'u', after: successor }
    if (change.after === null) return events.records(update)
    return [
      ...events.records({ ...update, sourceOffset: change.previousOffset }),
      ...events.records({ ...change, operation: 'c', before: null }),
    ]
  }

  /** Ends the transaction. Call this before building its offset, which must list the tables with suspect keys. */
  commit(): void {
    for (const name of this.written.keys())
      if ((this.suspects.get(name)?.size ?? 0) > 0) this.topics.markSuspect(name, 'listed')
      else if (!this.topics.suspectsAllKeys(name)) this.clearSuspects(name)
    this.written.clear()
    this.bytes = 0
  }

  /** Returns an SQL condition for the rows that the topic of a table may lack. */
  suspectRows(name: string): string {
    if (this.topics.suspectsAllKeys(name)) return 'true'
    return [...(this.suspects.get(name)?.values() ?? []), 'false'].join(' OR ')
  }

  clearSuspects(name: string): void {
    this.suspects.delete(name)
    this.topics.clearSuspect(name)
  }

  /** Tracks a change. If the row leaves a key that another row also has, returns that other row. */
  private track(name: string, events: TableEvents, { operation, before, after, oldKey }: RowChange): Row | undefined {
    if (operation === 't') this.written.delete(name)
    const table = this.writtenTable(name, events)
    const suspects = getOrInsert(this.suspects, name, () => new Map<string, string>())
    const [from, to] = [keyText(events, before), keyText(events, after)]
    const left = before === null ? null : this.remove(table, from, before)
    if (after !== null) this.add(table, to, after)
    if (from === to) return undefined
    suspects.delete(from)
    suspects.delete(to)
    if (left === null) return undefined
    if (left.rows.length > 0 || (left.isComplete && !table.hasForgotten)) return left.rows.at(-1)
    if (suspects.size < MAX_SUSPECTS) suspects.set(from, keyCondition(oldKey as Row))
    else this.topics.markSuspect(name, 'all')
    return undefined
  }

  private writtenTable(name: string, events: TableEvents): WrittenTable {
    const table = getOrInsert(this.written, name, () => ({ events, keys: new Map(), hasForgotten: false }))
    // Forget the tracked rows after a schema change, because rows of different table versions cannot be compared.
    if (table.events !== events) forget(table)
    table.events = events
    if (this.bytes > MAX_BYTES) {
      for (const tracked of this.written.values()) forget(tracked)
      this.bytes = 0
    }
    return table
  }

  private remove(table: WrittenTable, key: string, row: Row): WrittenKey {
    const written = this.writtenKey(table, key)
    const at = written.rows.findIndex((candidate) => isDeepStrictEqual(candidate, row))
    if (at >= 0) written.rows.splice(at, 1)
    else written.isComplete = true
    return written
  }

  private add(table: WrittenTable, key: string, row: Row): void {
    this.bytes += serialize(row).length
    this.writtenKey(table, key).rows.push(row)
  }

  private writtenKey({ keys }: WrittenTable, key: string): WrittenKey {
    if (!keys.has(key)) this.bytes += KEY_OVERHEAD_BYTES + key.length
    return getOrInsert(keys, key, () => ({ rows: [], isComplete: false }))
  }
}

function forget(table: WrittenTable): void {
  for (const { rows } of table.keys.values()) table.hasForgotten ||= rows.length > 0
  table.keys.clear()
}

function keyText({ keyColumns }: TableEvents, row: Row | null): string {
  const values = row && keyColumns.map(({ name }) => row[name])
  return JSON.stringify(values, (_, value: unknown) => (typeof value === 'bigint' ? String(value) : value))
}

function keyCondition(key: Row): string {
  return Object.entries(key)
    .map(([name, text]) => `${escapeIdentifier(name)} = ${escapeLiteral(String(text))}`)
    .join(' AND ')
}
