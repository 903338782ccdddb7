import { argument, MillraceError } from '@millrace/base'
import { NEW_OFFSETS, type NewOffset } from '../../cluster/committed-offsets.ts'
import { check, nonEmpty } from '../../options.ts'
import type { Cancellation, Data, ProducerRecord, SentRecord } from '../../records/record.ts'
import type { SendOptions } from '../options.ts'
import { cancellationRecord } from '../scheduling.ts'
import type { TransactionState } from './transaction-state.ts'
import type { TransactionOffsets } from './transactional-id.ts'

const { objectOf } = argument

/** The interface between a group consumer and a transaction that commits its offsets. */
export interface GroupProgress {
  /**
   * Returns the offsets to commit for the records that were handled since the last transaction. Throws if the group has
   * assigned any of their partitions to another member.
   */
  offsets(): TransactionOffsets
  /** Called when the transaction has committed the offsets. */
  committed(): void
  /** Called when the transaction was aborted, so that its records are redelivered. */
  aborted(): void
}

/** What `commitOffsets` commits: the progress of a group consumer, or offsets that the application tracks itself. */
export type OffsetSource =
  | { readonly progress: GroupProgress }
  | { readonly group: string; readonly offsets: readonly NewOffset[] }

const TRANSACTION_OFFSETS: argument.Validator = {
  expected: 'a group consumer, or { group, offsets }',
  fits: (value) => typeof value === 'object' && value !== null && ('progress' in value || 'group' in value),
  parts: (value, at) => {
    if (!('progress' in value)) groupOffsets.parts?.(value, at)
  },
}
const groupOffsets = objectOf<{ readonly group: string; readonly offsets: readonly NewOffset[] }>('offsets', {
  group: nonEmpty,
  offsets: NEW_OFFSETS,
})

/** An open transaction. Its records and offsets are committed atomically. */
export interface Transaction<K = Data, V = Data> {
  /** Aborted as soon as the transaction cannot be committed any more, for example because a record failed. */
  readonly signal: AbortSignal
  /**
   * Like `producer.send`. The commit waits for the record, so awaiting it is optional. If the record fails, the
   * transaction is aborted.
   */
  send(record: ProducerRecord<K, V>, options?: SendOptions): Promise<SentRecord>
  /** Like `producer.sendAll`, in the transaction. */
  sendAll(records: readonly ProducerRecord<K, V>[], options?: SendOptions): Promise<readonly SentRecord[]>
  /** Like `producer.cancel`, in the transaction. */
  cancel(cancellation: Cancellation, options?: SendOptions): Promise<void>
  /**
   * Adds a group consumer's offsets to the transaction. They cover all handled records, including the record or batch
   * that the consumer's loop is handling now. If the transaction is aborted, all these records are redelivered. The
   * consumer needs `commit: 'manual'`.
   *
   * If the application tracks offsets itself, pass `{ group, offsets }` instead of a consumer.
   */
  commitOffsets(from: OffsetSource): void
}

/** How a transaction passes records to its producer. */
export type TransactionRecords<K, V> = Pick<Transaction<K, V>, 'send' | 'sendAll'>

export class OpenTransaction<K, V> implements Transaction<K, V> {
  readonly consumers = new Set<GroupProgress>()
  /**
   * Rejects when the transaction must be aborted immediately, without waiting for the application's function to return.
   */
  readonly broken: Promise<never>
  private readonly records: TransactionRecords<K, V>
  private readonly ending = new AbortController()
  private readonly rejectBroken: (error: Error) => void
  private readonly state: TransactionState
  private readonly isLatest: () => boolean

  /** Opens a transaction locally. Nothing is sent to the cluster until the transaction has records or offsets. */
  constructor(state: TransactionState, records: TransactionRecords<K, V>) {
    this.state = state
    this.isLatest = state.open()
    this.records = records
    const { promise, reject } = Promise.withResolvers<never>()
    promise.catch(() => undefined)
    this.broken = promise
    this.rejectBroken = reject
  }

  get signal(): AbortSignal {
    return this.ending.signal
  }

  /** Whether the application's function may still use this transaction. */
  get isOpen(): boolean {
    return this.state.phase === 'open' && this.isLatest()
  }

  /** The error that first failed the transaction, or null. */
  get failure(): Error | null {
    return this.signal.aborted ? (this.signal.reason as Error) : null
  }

  send(record: ProducerRecord<K, V>, options?: SendOptions): Promise<SentRecord> {
    return this.follow(() => this.records.send(record, options))
  }

  sendAll(records: readonly ProducerRecord<K, V>[], options?: SendOptions): Promise<readonly SentRecord[]> {
    return this.follow(() => this.records.sendAll(records, options))
  }

  cancel(cancellation: Cancellation, options?: SendOptions): Promise<void> {
    return this.follow(async () => void (await this.records.send(cancellationRecord(cancellation), options)))
  }

  commitOffsets(from: OffsetSource): void {
    check('transaction.commitOffsets', TRANSACTION_OFFSETS, from)
    if (this.isSealed) throw endedError()
    this.consumers.add('progress' in from ? from.progress : toGroupProgress(from))
  }

  fail(error: Error): void {
    if (this.isLatest()) this.state.fail()
    this.ending.abort(error)
  }

  /** Fails the transaction without waiting for the application's function to return. */
  break(error: Error): void {
    this.fail(error)
    this.rejectBroken(error)
  }

  /**
   * Whether the transaction has ended from the application's point of view. A failure alone does not end it, because
   * the application's function may still be running.
   */
  private get isSealed(): boolean {
    return !this.isLatest() || (this.state.phase !== 'open' && this.state.phase !== 'failed')
  }

  /**
   * Runs a send, and fails the transaction if the send fails. The rejection is handled here, so the application need
   * not await the returned promise.
   */
  private follow<T>(send: () => Promise<T>): Promise<T> {
    const failure = this.isOpen ? null : this.failure
    if (failure === null && this.isSealed) return Promise.reject(endedError())
    const sent = failure === null ? send() : Promise.reject(failure)
    sent.catch((error: Error) => this.fail(error))
    return sent
  }
}

const NO_MEMBER = { memberId: '', epoch: -1, instanceId: null }

function toGroupProgress({
  group,
  offsets,
}: {
  readonly group: string
  readonly offsets: readonly NewOffset[]
}): GroupProgress {
  // Copy the offsets, because the application may reuse its array before the transaction commits.
  const own = offsets.map((offset) => ({ ...offset }))
  return {
    offsets: () => ({ group, offsets: own, member: () => NO_MEMBER }),
    committed: () => undefined,
    aborted: () => undefined,
  }
}

function endedError(): MillraceError {
  return new MillraceError('REQUEST_REFUSED', 'The transaction is no longer open.', {
    fix: 'Await everything that uses the transaction before its function returns.',
  })
}
