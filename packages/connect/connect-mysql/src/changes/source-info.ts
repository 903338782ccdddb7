import { VERSION } from '@millrace/base'
import { type Row, sourceSchema } from '@millrace/cdc'
import { type Field, OPTIONAL_STRING, type Schema, STRING } from '@millrace/connect'
import type { Path } from '../statements/alter-table.ts'

const INT64: Schema = Object.freeze({ type: 'int64' })

const FIELDS: readonly Field[] = [
  { name: 'table', schema: OPTIONAL_STRING },
  { name: 'server_id', schema: INT64 },
  { name: 'gtid', schema: OPTIONAL_STRING },
  { name: 'file', schema: STRING },
  { name: 'pos', schema: INT64 },
  { name: 'row', schema: Object.freeze({ type: 'int32' }) },
  { name: 'thread', schema: Object.freeze({ type: 'int64', optional: true }) },
  { name: 'query', schema: OPTIONAL_STRING },
]

export type ConnectorName = 'mysql' | 'mariadb'

/** The schemas of the `source` field. */
export const SOURCES: Readonly<Record<ConnectorName, Schema>> = {
  mysql: sourceSchema('mysql', FIELDS),
  mariadb: sourceSchema('mariadb', FIELDS),
}

/** What all changes of a transaction, or all rows of a snapshot, have in common. */
export interface CommitInfo {
  readonly micros: number
  readonly gtid: string | null
  readonly thread: number | null
  readonly query: string | null
}

interface RowOrigin {
  readonly path: Path
  /**
   * The value of `source.snapshot`: `false` for a streamed change, or a marker such as `first`, `true` or `last` for a
   * snapshot row.
   */
  readonly snapshot: string
  readonly serverId: number
  readonly file: string
  readonly pos: number
  readonly row: number
}

/** Builds the values of the `source` field. */
export class SourceInfo {
  private readonly connector: ConnectorName
  private readonly name: string

  constructor(connector: ConnectorName, name: string) {
    this.connector = connector
    this.name = name
  }

  at({ micros, gtid, thread, query }: CommitInfo, { path, snapshot, serverId, file, pos, row }: RowOrigin): Row {
    return {
      version: VERSION,
      connector: this.connector,
      name: this.name,
      ts_ms: Math.floor(micros / 1000),
      snapshot,
      db: path[0],
      sequence: null,
      ts_us: micros,
      ts_ns: BigInt(micros) * 1000n,
      // The table is null for a statement that applies to a whole database.
      table: path[1] || null,
      server_id: serverId,
      gtid,
      file,
      pos,
      row,
      thread,
      query,
    }
  }
}
