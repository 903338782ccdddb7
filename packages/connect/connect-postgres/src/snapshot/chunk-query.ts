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
  /** The select list that returns the key values as text. */
  private readonly keys: string

  constructor(published: PublishedTable, order: readonly string[], request: ChunkRequest) {
    this.published = published
    this.order = order.map((name) => escapeIdentifier(name))
    this.request = request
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
    return `(${this.order.join(', ')}) ${operator} (${key.map((value) => escapeLiteral(value)).join(', ')})`
  }

  private from(conditions: readonly string[]): string {
    const { filter } = this.request.table
    const all = [whereClause(this.published), filter].flatMap((clause) => (clause === null ? [] : `(${clause})`))
    return `FROM ${fromClause(this.published)} WHERE ${[...all, ...conditions].join(' AND ')}`
  }
}
