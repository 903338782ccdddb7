import type { SourcePosition, SourceRecord } from '@millrace/connect'
import { TRANSACTION_KEY, TRANSACTION_VALUE } from './schemas.ts'
import type { Row } from './types.ts'

export interface TransactionStart extends SourcePosition {
  /** The transaction ID, such as `571:53195829` in PostgreSQL. */
  readonly id: string
  /** The commit timestamp, in milliseconds since the epoch. */
  readonly timestampMs: number
}

/** Numbers the records of each transaction, for `provide.transaction.metadata`. */
export class Transactions {
  private readonly topic: string
  private id: string | null = null
  private total = 0
  private readonly ofTables = new Map<string, number>()

  constructor(topic: string) {
    this.topic = topic
  }

  begin(start: TransactionStart): SourceRecord {
    this.id = start.id
    this.total = 0
    this.ofTables.clear()
    return this.record(start, { status: 'BEGIN', event_count: null, data_collections: null })
  }

  /** The `transaction` block of a table's next record; null outside of transactions, as in a snapshot. */
  next(table: string): Row | null {
    if (this.id === null) return null
    const ofTable = (this.ofTables.get(table) ?? 0) + 1
    this.ofTables.set(table, ofTable)
    this.total++
    return { id: this.id, total_order: this.total, data_collection_order: ofTable }
  }

  end(position: SourcePosition & { readonly timestampMs: number }): SourceRecord {
    const tables = Array.from(this.ofTables, ([name, count]) => ({ data_collection: name, event_count: count }))
    const record = this.record(position, { status: 'END', event_count: this.total, data_collections: tables })
    this.id = null
    return { ...record, endsTransaction: true }
  }

  private record(at: SourcePosition & { readonly timestampMs: number }, state: Row): SourceRecord {
    return {
      topic: this.topic,
      key: { schema: TRANSACTION_KEY, value: { id: this.id } },
      value: { schema: TRANSACTION_VALUE, value: { ...state, id: this.id, ts_ms: at.timestampMs } },
      sourcePartition: at.sourcePartition,
      sourceOffset: at.sourceOffset,
    }
  }
}
