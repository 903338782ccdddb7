// A model of four tables with unique indexes and foreign keys, and the records of its changes.
import type { RecordToPut } from '@millrace/connect'
import type { Draw } from '../../../connect/test/draw.ts'
import { keyed } from './place.ts'

const PARENTS = { customers: [], products: [], orders: ['customers'], items: ['orders', 'products'] } as const
type Table = keyof typeof PARENTS
type Row = Readonly<Record<string, string | number>>

export const SHOP_TABLES = Object.keys(PARENTS) as readonly Table[]

/**
 * The model tables. Each foreign key column is named after its parent table. As in MySQL, cascaded changes produce no
 * records.
 */
export class Shop {
  readonly records: RecordToPut[] = []
  readonly rows: Readonly<Record<Table, Map<number, Row>>> = {
    customers: new Map(),
    products: new Map(),
    orders: new Map(),
    items: new Map(),
  }
  private readonly prefix: string

  constructor(prefix: string) {
    this.prefix = prefix
  }

  get definitions(): readonly string[] {
    return SHOP_TABLES.map((table) => {
      const columns = PARENTS[table].map((parent) => `, ${parent} INTEGER NOT NULL`)
      const keys = PARENTS[table].map(
        (parent) => `, FOREIGN KEY (${parent}) REFERENCES ${this.prefix}${parent} (id) ON DELETE CASCADE`,
      )
      return `CREATE TABLE ${this.prefix}${table} (id INTEGER PRIMARY KEY, code VARCHAR(20) NOT NULL UNIQUE, amount INTEGER NOT NULL${[...columns, ...keys].join('')})`
    })
  }

  write(table: Table, id: number, values: Row = {}): void {
    const row = { id, code: `code ${id}`, ...this.rows[table].get(id), amount: this.records.length, ...values }
    this.rows[table].set(id, row)
    this.records.push(keyed(this.prefix + table, id, { schema: null, value: row }))
  }

  delete(table: Table, id: number): void {
    this.cascade(table, id)
    this.records.push(keyed(this.prefix + table, id))
  }

  /** Adds an order with two items, and updates the previous order, a customer and a product. */
  sell(order: number): void {
    const [customers, products] = [order % 5_000, order % 200]
    this.write('customers', customers)
    this.write('products', products)
    this.write('orders', order, { customers })
    for (const item of [2 * order, 2 * order + 1]) this.write('items', item, { orders: order, products })
    if (this.rows.orders.has(order - 1)) this.write('orders', order - 1)
  }

  /**
   * Makes a random change, if the drawn values are valid. The value ranges are small, so rows often reuse each other's
   * keys and unique values.
   */
  change(draw: Draw): void {
    const [table, id, code] = [SHOP_TABLES[draw(0, 3)] as Table, draw(1, 4), `code ${draw(1, 6)}`]
    if (draw(1, 8) === 1) return this.delete(table, id)
    const parents = PARENTS[table].map((parent) => [parent, draw(1, 4)] as const)
    const isFree = [...this.rows[table].values()].every((row) => row['code'] !== code)
    if (isFree && parents.every(([parent, key]) => this.rows[parent].has(key)))
      this.write(table, id, { code, ...Object.fromEntries(parents) })
  }

  private cascade(table: Table, id: number): void {
    this.rows[table].delete(id)
    for (const child of SHOP_TABLES)
      if (PARENTS[child].some((parent) => parent === table))
        for (const [key, row] of this.rows[child]) if (row[table] === id) this.cascade(child, key)
  }
}
