import type { Operation, Row } from '@millrace/cdc'
import type { ByteReader } from '../replication/byte-reader.ts'
import { readNewRow, readOldRow } from '../replication/messages.ts'
import type { RowReader } from '../replication/rows.ts'

export interface RowChange {
  readonly operation: Operation
  readonly before: Row | null
  readonly after: Row | null
  /** The key of `before`, in the database's text format. Set only for tables with a deferrable key. */
  readonly oldKey?: Row | null
  /** The key of `after`, in the database's text format. Set only if that row lacks a TOAST value. */
  readonly incompleteKey?: Row | null
}

export interface RowReaders {
  readonly rows: RowReader
  /** Reads the key columns as text. Null for a table without a key. */
  readonly key: RowReader | null
  /** The same as `key` if the key is deferrable, and otherwise null. */
  readonly deferrableKey: RowReader | null
}

const OPERATIONS = { I: 'c', U: 'u', D: 'd' } as const

/** Reads what follows the table's OID in an Insert, Update or Delete message. */
export function readRowChange(reader: ByteReader, kind: 'I' | 'U' | 'D', table: RowReaders): RowChange {
  const { bytes, at } = reader
  const oldKey = kind === 'I' || table.deferrableKey === null ? null : readOldRow(reader, table.deferrableKey)
  reader.move(bytes, at)
  const before = kind === 'I' ? null : readOldRow(reader, table.rows)
  const after = kind === 'D' ? null : readNewRow(reader, table.rows, before)
  const change = { operation: OPERATIONS[kind], before, after, oldKey }
  if (after === null || !table.rows.hasPlaceholder || table.key === null) return change
  reader.move(bytes, at)
  return {
    ...change,
    incompleteKey: readNewRow(reader, table.key, kind === 'I' ? null : readOldRow(reader, table.key)),
  }
}
