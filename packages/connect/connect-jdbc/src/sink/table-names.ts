import { getOrInsert } from '@millrace/base'
import { isTombstone, type SinkRecord } from '@millrace/connect'
import { RefusedError, SetupError, type TableName } from '../database/database.ts'
import { plainName, splitName, toTableName } from '../database/table-name.ts'
import type { Fields } from './change-event.ts'
import type { SinkSettings } from './sink-config.ts'

const SOURCE = /\$\{source\.(\w+)\}/g
const POSTGRES_NAME_BYTES = 63

/** Finds the table for a topic, by `table.name.format`. */
export class TableNames {
  private readonly settings: SinkSettings
  private readonly known = new Map<string, TableName>()
  /** The name from which each table's name was derived, before its case, dots and length were adjusted. */
  private readonly origins = new Map<string, string>()

  constructor(settings: SinkSettings) {
    this.settings = settings
  }

  /**
   * Returns the record's table. Returns null for a tombstone if `table.name.format` uses the `source` block, which
   * tombstones lack.
   */
  of(record: SinkRecord, source: Fields | null): TableName | null {
    const { topic } = record
    const { tableFormat, joinsTopic } = this.settings
    const named = tableFormat.replaceAll('${topic}', joinsTopic ? topic.replaceAll('.', '_') : topic)
    if (!named.includes('${source.')) return this.parse(named, tableFormat.replaceAll('${topic}', topic))
    if (source === null) {
      if (isTombstone(record)) return null
      throw new RefusedError(
        `The record has no source block, which table.name.format=${tableFormat} needs. Send whole change events, without ExtractNewRecordState, or name the table by \${topic}.`,
      )
    }
    return this.parse(
      named.replaceAll(SOURCE, (_, field: string) => {
        const value = source[field]
        if (typeof value !== 'string')
          throw new RefusedError(`The change event has no source.${field}, which table.name.format names.`)
        return `"${value.replaceAll('"', '""')}"`
      }),
    )
  }

  private parse(text: string, origin = text): TableName {
    const known = this.known.get(origin)
    if (known !== undefined) return known
    const parts = splitName(this.settings.lowercasesNames ? text.toLowerCase() : text)
    const table = toTableName(parts)
    // For PostgreSQL, allow a three-part name such as shop.public.orders. The first part is taken to be a topic prefix
    // and not a database name, because a PostgreSQL connection cannot access other databases.
    if (parts.length > (this.settings.hasSchemas ? 3 : 2))
      throw new SetupError(
        `"${text}" has too many parts for the name of a table. Set table.name.format, for example to a plain name or to \${source.table}.`,
      )
    this.claim(table, origin)
    this.known.set(origin, table)
    return table
  }

  /** Throws if two different names lead to one table, where their keys would collide. */
  private claim(table: TableName, origin: string): void {
    // PostgreSQL silently cuts a name that is too long.
    const name = this.settings.hasSchemas
      ? Buffer.from(table.name).toString('latin1', 0, POSTGRES_NAME_BYTES)
      : table.name
    const other = getOrInsert(this.origins, JSON.stringify({ ...table, name }), () => origin)
    if (other === origin) return
    throw new SetupError(
      `${other} and ${origin} would share the table ${plainName(table)}. Give their topics other names with the transformation RegexRouter, or one name to merge them.`,
    )
  }
}
