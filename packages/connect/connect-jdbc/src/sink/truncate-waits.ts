// A source can write changes of a table without a key before it has noticed that the table was altered or replaced.
// They do not fit the rows of the copy. The source then replaces all rows, beginning with a truncate event.
import type { SinkContext, SinkRecord, TopicPartition } from '@millrace/connect'
import { changeEvent, isFromMillrace, sourceTableOf } from './change-event.ts'

interface Wait {
  readonly record: SinkRecord
  readonly error: Error
  readonly table: string
  readonly sinceMs: number
  dueMs: number
}

/** How long the sink waits for a truncate event once it has read its backlog. */
const WAIT_MS = 60_000

/** Thrown to abort the transaction of a batch, which must then pass `TruncateWaits.filter` again. */
export class WaitBegun extends Error {}

/**
 * Lets a rejected change without a key wait for the truncate event of its table. Meanwhile the table's records are
 * skipped, and no offset beyond the change is committed. Without such an event, the task fails at the change.
 */
export class TruncateWaits {
  private readonly context: Pick<SinkContext<unknown>, 'reject' | 'status'>
  private readonly isEnabled: boolean
  private readonly waits = new Map<TopicPartition, Wait>()

  constructor(context: SinkContext<unknown>, { truncates }: { readonly truncates: boolean }) {
    this.context = context
    this.isEnabled = truncates && context.properties['errors.tolerance'] !== 'all'
  }

  /** Like `SinkContext.reject`, but throws `WaitBegun` if the record can wait. */
  async reject(record: SinkRecord, error: Error): Promise<void> {
    const { source, offset, key } = record
    const canWait = this.isEnabled && (key.value ?? null) === null && isFromMillrace(record)
    const { table = null, operation = null } = canWait ? describe(record) : {}
    if (table === null || operation === 'truncate' || (this.waits.get(source)?.table ?? table) !== table)
      return this.context.reject(record, error)
    this.waits.set(source, { record, error, table, sinceMs: Date.now(), dueMs: Date.now() + WAIT_MS })
    this.context.status(
      `waiting for a truncate event in ${source.topic}; warning: offset ${offset} cannot be stored: ${error.message}`,
    )
    throw new WaitBegun()
  }

  /** Returns the records to store. Throws if a record of another table would have to be skipped. */
  filter(records: readonly SinkRecord[]): readonly SinkRecord[] {
    return this.waits.size === 0 ? records : records.filter((record) => this.passes(record))
  }

  /** Throws if a wait has lasted too long. */
  check(): void {
    for (const { dueMs, error } of this.waits.values()) if (Date.now() > dueMs) throw error
  }

  close(partitions: readonly TopicPartition[]): void {
    for (const partition of partitions) this.waits.delete(partition)
  }

  private passes(record: SinkRecord): boolean {
    const wait = this.waits.get(record.source)
    if (wait === undefined || record.offset < wait.record.offset) return true
    const { table, operation } = describe(record)
    const isTombstone = table === null && operation === 'delete'
    if (table !== wait.table && !isTombstone) throw wait.error
    if (record.timestamp < wait.sinceMs) wait.dueMs = Date.now() + WAIT_MS
    if (operation !== 'truncate') return false
    this.waits.delete(record.source)
    this.context.status('storing records again')
    return true
  }
}

/** Returns the source table and the operation of a record, as far as it has them. */
function describe({ value }: SinkRecord): { readonly table: string | null; readonly operation: string | null } {
  try {
    const { source, operation } = changeEvent(value)
    return { table: source && sourceTableOf(source), operation }
  } catch {
    return { table: null, operation: null }
  }
}
