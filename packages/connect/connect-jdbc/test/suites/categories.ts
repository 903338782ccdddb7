// A model of a source table and its change records. Its constraints expose any changes that are applied out of order.
import { NOTHING, type RecordToPut } from '@millrace/connect'
import type { Draw } from '../../../connect/test/draw.ts'
import { INT32, keyed, struct, TEXT } from './place.ts'

export const UNAVAILABLE = '__debezium_unavailable_value'

export interface Category {
  readonly id: number
  readonly parent: number | null
  readonly name: string
  /** A large value, which is present only in the change events that modify it. */
  readonly body: string
}

export function categoriesSql(table: string): string {
  return `CREATE TABLE ${table} (id INTEGER PRIMARY KEY, parent INTEGER, name VARCHAR(20) NOT NULL UNIQUE, body VARCHAR(40) NOT NULL,
    FOREIGN KEY (parent) REFERENCES ${table} (id) ON DELETE CASCADE ON UPDATE CASCADE)`
}

const ROW = { ...struct({ id: INT32, parent: { ...INT32, optional: true }, name: TEXT, body: TEXT }), optional: true }
const SOURCE = struct({ ts_ms: { type: 'int64' }, file: TEXT, pos: { type: 'int64' } })
const ENVELOPE = struct({ before: ROW, after: ROW, source: SOURCE, op: TEXT }, 'folders.Envelope')

/** The model table. As in MySQL, cascaded changes produce no records. */
export class Categories {
  readonly rows = new Map<number, Category>()
  readonly records: RecordToPut[] = []
  private readonly topic: string
  private changes = 0

  constructor(topic: string) {
    this.topic = topic
  }

  insert(id: number, parent: number | null, name = `n${id}`): void {
    const row = { id, parent, name, body: `body ${this.changes}` }
    this.rows.set(id, row)
    this.log({ id, op: 'c', after: row })
  }

  update(id: number, values: Partial<Category>): void {
    const row = { ...(this.rows.get(id) as Category), ...values }
    this.rows.set(id, row)
    this.log({ id, op: 'u', after: { ...row, body: values.body ?? UNAVAILABLE } })
  }

  delete(id: number): void {
    for (const gone of this.subtree(id)) this.rows.delete(gone)
    this.log({ id, op: 'd' }, { id })
  }

  move(from: number, id: number): void {
    const row = { ...(this.rows.get(from) as Category), id }
    this.rows.delete(from)
    this.rows.set(id, row)
    for (const child of this.rows.values()) if (child.parent === from) this.rows.set(child.id, { ...child, parent: id })
    const header = '__debezium.newkey'
    const after = { ...row, body: UNAVAILABLE }
    this.log({ id: from, op: 'd', header }, { id: from, header }, { id, op: 'c', after, header: '__debezium.oldkey' })
  }

  truncate(): void {
    this.rows.clear()
    this.log({ id: 0, op: 't' })
  }

  /**
   * Makes one or two random changes, if the drawn values are valid. `movesParents` allows key changes of rows with
   * children in the same table, which MySQL does not support.
   */
  change(draw: Draw, { movesParents }: { readonly movesParents: boolean }): void {
    const [id, other, name, kind] = [draw(1, 12), draw(1, 12), `n${draw(1, 14)}`, draw(1, 100)]
    const isFree = ![...this.rows.values()].some((row) => row.name === name)
    const parent = this.rows.has(other) && !this.subtree(id).includes(other) ? other : null
    if (kind % 3 === 0 && this.rescue()) return
    if (!this.rows.has(id)) return void (isFree && this.insert(id, parent, name))
    if (kind <= 1) this.truncate()
    else if (kind <= 20) this.delete(id)
    else if (kind <= 50) this.update(id, { parent })
    else if (kind <= 60) this.update(id, { body: `body ${this.changes}` })
    else if (!this.rows.has(other) && (movesParents || this.subtree(id).length === 1)) this.move(id, other)
    else if (isFree) this.update(id, { name })
  }

  /** The expected rows, in the format of `TestDatabase.query`. */
  get expected(): readonly object[] {
    return [...this.rows.values()]
      .toSorted((one, other) => one.id - other.id)
      .map((row) => ({ ...row, id: String(row.id), parent: row.parent === null ? null : String(row.parent) }))
  }

  /**
   * Picks a row with both a parent and children, detaches it from the parent, and deletes the parent. A sink that
   * applies the two changes in the wrong order silently loses the children. Most other ordering mistakes only cause an
   * error, which the sink recovers from.
   */
  private rescue(): boolean {
    const row = [...this.rows.values()].find(({ id, parent }) => parent !== null && this.subtree(id).length > 1)
    if (row === undefined) return false
    this.update(row.id, { parent: null, body: `body ${this.changes}` })
    this.delete(row.parent as number)
    return true
  }

  private subtree(id: number): readonly number[] {
    return [id, ...[...this.rows.values()].flatMap((row) => (row.parent === id ? this.subtree(row.id) : []))]
  }

  private log(...events: readonly { id: number; op?: string; after?: Category; header?: string }[]): void {
    const source = { ts_ms: 1_000, file: 'binlog.000001', pos: ++this.changes }
    for (const { id, op, after = null, header } of events) {
      const value = op === undefined ? NOTHING : { schema: ENVELOPE, value: { before: null, after, source, op } }
      const headers = header === undefined ? [] : [{ key: header, ...NOTHING }]
      this.records.push({ ...keyed(this.topic, id, value), headers })
    }
  }
}
