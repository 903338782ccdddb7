import { isTombstone, type SinkRecord } from '@millrace/connect'
import { RefusedError, SetupError, type TableName } from '../database/database.ts'
import { splitName, toTableName } from '../database/table-name.ts'
import type { Fields } from './change-event.ts'
import type { SinkSettings } from './sink-config.ts'

const SOURCE = /\$\{source\.(\w+)\}/g

/** Finds the table for a topic, by `table.name.format`. */
export class TableNames {
  private readonly settings: SinkSettings
  private readonly known = new Map<string, TableName>()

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
    if (!named.includes('${source.')) return this.parse(named)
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

  private parse(text: string): TableName {
    const known = this.known.get(text)
    if (known !== undefined) return known
    const parts = splitName(this.settings.lowercasesNames ? text.toLowerCase() : text)
    const table = toTableName(parts)
    // For PostgreSQL, allow a three-part name such as shop.public.orders. The first part is taken to be a topic prefix
    // and not a database name, because a PostgreSQL connection cannot access other databases.
    if (parts.length > (this.settings.hasSchemas ? 3 : 2))
      throw new SetupError(
        `"${text}" has too many parts for the name of a table. Set table.name.format, for example to a plain name or to \${source.table}.`,
      )
    this.known.set(text, table)
    return table
  }
}
