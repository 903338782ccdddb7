import { getOrInsert } from '@millrace/base'
import { changeOf } from '../../../../packages/connect/cdc/test/records.ts'
import type { SourceRecord } from '../../../../packages/connect/connect/src/index.ts'
import type { Copy } from './copy.ts'
import type { Database, Row } from './dialect.ts'
import { MARKERS, type Model, SIGNALS } from './model.ts'

/** Replays the records of each topic, and notices records that nothing called for. */
export class Topics {
  /** The highest marker that has arrived as a change. */
  marker = 0
  /** The number of records, without markers. */
  count = 0
  /** Whether changes may arrive again, because their offsets were lost. */
  mayRepeat = false
  /** Whether a snapshot may be followed by changes that it already has, because it is not the first attempt. */
  mayOverlap = false
  /** Whether the user has asked for no existing rows, so that a repair adds none. */
  mayLackRows = false
  /** All records, which the connector compares with its tables. */
  readonly records: SourceRecord[] = []
  /** The tables (`schema.table`) that a snapshot read later than its position, so that changes repeat their rows. */
  readonly readLate = new Set<string>()
  /** The first needless record of each table. */
  readonly needless = new Map<string, string>()
  private readonly model: Model
  private readonly database: Database
  private readonly jdbcCopy: Copy
  /** The change events of each table. */
  private readonly events = new Map<string, SourceRecord[]>()
  /** The table whose records each topic has. */
  private readonly owners = new Map<string, string>()
  private readonly copies = new Map<string, Map<number, Row>>()
  private readonly histories = new Map<string, string[]>()

  constructor(model: Model, database: Database, jdbcCopy: Copy) {
    this.database = database
    this.jdbcCopy = jdbcCopy
    this.model = model
  }

  /** Returns the rows that replaying a table's topic gives, by ID. */
  private copyOf(name: string): Map<number, Row> {
    const copy = this.copies.get(name) ?? new Map<number, Row>()
    this.copies.set(name, copy)
    return copy
  }

  /** Returns the operations and IDs of a topic's last records. */
  historyOf(name: string): string {
    return (this.histories.get(name) ?? []).slice(-60).join(' ')
  }

  /** Shows in each history when something happened. */
  annotate(label: string): void {
    for (const name of new Set([...this.model.capturedNames, ...this.histories.keys()])) this.record(name, `[${label}]`)
  }

  /** Empties all topics. */
  clear(): void {
    for (const state of [this.copies, this.events, this.owners, this.jdbcCopy]) state.clear()
    this.records.length = 0
  }

  apply(record: SourceRecord): void {
    if (record.topic.split('.')[1] !== this.database.schema) return
    // The first record decides, so the rows of a second table with the same topic show as a difference.
    const table = (record.value.value as { source: { table: string } } | null)?.source.table
    const name = this.owners.get(record.topic) ?? table ?? ''
    this.owners.set(record.topic, name)
    const [operation, row] = changeOf(record)
    const id = Number((row ?? (record.key?.value as Row | null))?.['id'])
    if (name === MARKERS && operation === 'c') this.marker = Math.max(this.marker, id)
    if (name === MARKERS || name === SIGNALS || operation === 'tombstone') return
    this.count++
    getOrInsert(this.events, name, () => []).push(record)
    this.record(name, operation === 't' ? 't' : `${operation}${id}`)
    this.checkNeed(name, operation, id)
    const copy = this.copyOf(name)
    if (operation === 't') copy.clear()
    else if (operation === 'd' || row === null) copy.delete(id)
    else copy.set(id, row)
  }

  private record(name: string, entry: string): void {
    const history = this.histories.get(name) ?? []
    this.histories.set(name, history)
    history.push(entry)
  }

  private checkNeed(name: string, operation: string, id: number): void {
    const { model, needless } = this
    if (this.mayOverlap || !model.isCaptured(name) || model.allows('reread', name) || needless.has(name)) return
    const copy = this.copyOf(name)
    if (operation === 't' && copy.size > 0) needless.set(name, 'its topic was truncated')
    if (operation === 'r' && copy.has(id)) needless.set(name, `row ${id} was read again`)
    // A topic that needs a repair can still have a row that has left the table.
    const mayExist =
      this.mayRepeat || this.readLate.has(`${this.database.schema}.${name}`) || model.allows('repair', name)
    if (operation === 'c' && copy.has(id) && !mayExist) needless.set(name, `row ${id} was created twice`)
  }

  /** Returns the first difference between a table's rows and its topic, or null if they are equal. */
  difference(name: string, rows: readonly Row[]): string | null {
    return this.compare({ name, rows }, this.copyOf(name), 'the topic')
  }

  /** Like `difference`, for the table that the JDBC sink makes of the topic. */
  jdbcDifference(name: string, rows: readonly Row[]): Promise<string | null> {
    return this.jdbcCopy.rowsAfter(name, this.events.get(name) ?? []).then(
      (copy) => this.compare({ name, rows }, copy, 'the copy'),
      (error: unknown) => `the sink has stopped: ${String(error)}`,
    )
  }

  private compare(
    { name, rows }: { readonly name: string; readonly rows: readonly Row[] },
    copy: ReadonlyMap<number, Row>,
    what: string,
  ): string | null {
    for (const row of rows) {
      const id = Number(row['id'])
      const copied = copy.get(id)
      if (copied === undefined && this.mayLackRows && this.model.allows('repair', name)) continue
      if (copied === undefined) return `${what} lacks row ${id}`
      for (const [column, value] of Object.entries(row)) {
        if (column.startsWith('generated_') && !this.database.logsGeneratedColumns) continue
        // A record from before the column existed counts as having null.
        const [found, wanted] = [canonical(copied[column]), canonical(value)]
        if (found !== wanted) return `row ${id} has ${column} = ${found} in ${what}, but ${wanted} in the table`
      }
    }
    const ids = new Set(rows.map((row) => Number(row['id'])))
    const surplus = copy.keys().find((id) => !ids.has(id))
    return surplus === undefined ? null : `${what} has the surplus row ${surplus}`
  }
}

/** Formats a value so that a number is the same in every numeric type. */
function canonical(value: unknown): string {
  const text = typeof value === 'bigint' || typeof value === 'string' ? String(value) : JSON.stringify(value ?? null)
  return Number.isNaN(Number(text)) ? text : String(Number(text))
}
