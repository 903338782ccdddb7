import type { ChunkRequest, RowKey } from '@millrace/cdc'
import { escapeIdentifier, escapeLiteral } from 'pg'
import { whereClause, type PublishedTable, fromClause } from '../tables/published-tables.ts'

/**
 * Builds the queries that read a table in chunks, sorted by key columns. The connector passes key values around as
 * text, and leaves all comparisons to the database.
 */
export class ChunkQuery {
  private readonly published: PublishedTable
  private readonly order: readonly string[]
  private readonly request: ChunkRequest
  /** The FROM expression that replaces the table, or null. */
  private readonly override: string | null
  /** The select list that returns the key values as text. */
  private readonly keys: string

  constructor(
    { override, ...published }: PublishedTable & { readonly override: string | null },
    order: readonly string[],
    request: ChunkRequest,
  ) {
    this.published = published
    this.order = order.map((name) => escapeIdentifier(name))
    this.request = request
    this.override = override
    this.keys = this.order.map((name, at) => `${name}::text AS chunk_key_${at}`).join(', ')
  }

  /** Returns the query for the table's maximum key. */
  maxKey(): string {
    const notNull = this.order.map((name) => `${name} IS NOT NULL`)
    return `SELECT ${this.keys} ${this.from(notNull)} ORDER BY ${this.order.join(' DESC, ')} DESC LIMIT 1`
  }

  /** Returns the query for the next chunk. Each result row has the key first, then the columns. */
  rows(columns: readonly string[], until: RowKey, size: number): string {
    const { after } = this.request
    const names = columns.map((name) => escapeIdentifier(name)).join(', ')
    const bounds = [...(after === null ? [] : [this.keyComparison('>', after)]), this.keyComparison('<=', until)]
    return `COPY (SELECT ${this.keys}, ${names} ${this.from(bounds)} ORDER BY ${this.order.join(', ')} LIMIT ${size}) TO STDOUT`
  }

  private keyComparison(operator: string, key: RowKey): string {
    return `(${this.order.join(', ')}) ${operator} ${rowLiteral(key)}`
  }

  private from(conditions: readonly string[]): string {
    const { filter } = this.request.table
    const { keys } = this.request
    const among = keys === undefined ? null : `(${this.order.join(', ')}) IN (${keys.map(rowLiteral).join(', ')})`
    const published = this.override === null ? whereClause(this.published) : null
    const all = [published, filter, among].flatMap((clause) => (clause === null ? [] : `(${clause})`))
    return `FROM ${this.override ?? fromClause(this.published)} WHERE ${[...all, ...conditions].join(' AND ')}`
  }
}

function rowLiteral(key: RowKey): string {
  return `(${key.map((value) => escapeLiteral(value)).join(', ')})`
}
