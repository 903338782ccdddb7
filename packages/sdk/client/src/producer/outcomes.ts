import { SendAllError, type SendError } from '../errors.ts'
import type { Data, ProducerRecord, SentRecord } from '../records/record.ts'
import type { Waiter } from './batch.ts'

/** The result of a record that was passed to `producer.write`: its position, or why it was not acknowledged. */
export type DeliveryReport<K = Data, V = Data> =
  | { readonly record: ProducerRecord<K, V>; readonly sent: SentRecord; readonly error: null }
  | { readonly record: ProducerRecord<K, V>; readonly sent: null; readonly error: SendError }

type Resolve<T> = (result: T) => void
type Reject = (error: Error) => void

/** Settles the promise of a `send`. */
export class OneOutcome implements Waiter {
  private readonly resolve: Resolve<SentRecord>
  private readonly reject: Reject

  constructor(resolve: Resolve<SentRecord>, reject: Reject) {
    this.resolve = resolve
    this.reject = reject
  }

  sent(_index: number, record: SentRecord): void {
    this.resolve(record)
  }

  failed(_index: number, error: Error): void {
    this.reject(error)
  }
}

/** Converts the outcome of a `sendAll` into what its promise settles with. Neither method may throw. */
export interface OutcomeFormat<T> {
  result(records: readonly SentRecord[]): T
  error(error: SendAllError): Error
}

export const UNCONVERTED: OutcomeFormat<readonly SentRecord[]> = {
  result: (records) => records,
  error: (error) => error,
}

/** Settles a promise as `AllOutcomes` does for a single record. */
export class ConvertedOutcome<T> implements Waiter {
  private readonly resolve: Resolve<T>
  private readonly reject: Reject
  private readonly format: OutcomeFormat<T>

  constructor(resolve: Resolve<T>, reject: Reject, format: OutcomeFormat<T>) {
    this.resolve = resolve
    this.reject = reject
    this.format = format
  }

  sent(_index: number, record: SentRecord): void {
    this.resolve(this.format.result([record]))
  }

  failed(_index: number, error: Error): void {
    this.reject(this.format.error(new SendAllError([error])))
  }
}

/** Settles the promise of a `sendAll` when all its records have completed. */
export class AllOutcomes<T> implements Waiter {
  private resolve!: Resolve<T>
  private reject!: Reject
  readonly promise: Promise<T> = new Promise((resolve, reject) => {
    this.resolve = resolve
    this.reject = reject
  })
  /** Created at the first outcome, so that the list of a small call dies young. */
  private outcomes: (SentRecord | Error)[] | null = null
  private readonly format: OutcomeFormat<T>
  private readonly onFailure: ((error: Error, index: number) => void) | undefined
  private left: number
  private failures = 0

  constructor(count: number, format: OutcomeFormat<T>, onFailure?: (error: Error, index: number) => void) {
    this.left = count
    this.format = format
    this.onFailure = onFailure
    if (count === 0) this.resolve(format.result([]))
  }

  sent(index: number, record: SentRecord): void {
    this.settleOne(index, record)
  }

  failed(index: number, error: Error): void {
    this.failures++
    this.onFailure?.(error, index)
    this.settleOne(index, error)
  }

  private settleOne(index: number, outcome: SentRecord | Error): void {
    // oxlint-disable-next-line unicorn/no-new-array -- the other ways to set a length are many times slower
    const outcomes = (this.outcomes ??= new Array<SentRecord | Error>(this.left))
    outcomes[index] = outcome
    if (--this.left > 0) return
    if (this.failures === 0) this.resolve(this.format.result(outcomes as SentRecord[]))
    else this.reject(this.format.error(new SendAllError(outcomes)))
  }
}

/**
 * Passes the result of a `write` to the application's callback. If the callback throws, the error becomes an uncaught
 * exception, as with any Node callback.
 */
export class ReportedOutcome<K, V> implements Waiter {
  private readonly record: ProducerRecord<K, V>
  private readonly report: (report: DeliveryReport<K, V>) => void

  constructor(record: ProducerRecord<K, V>, report: (report: DeliveryReport<K, V>) => void) {
    this.record = record
    this.report = report
  }

  sent(_index: number, sent: SentRecord): void {
    this.deliver({ record: this.record, sent, error: null })
  }

  failed(_index: number, error: Error): void {
    // Defer the callback, because the application does not expect it before `write` returns.
    void Promise.resolve().then(() => this.deliver({ record: this.record, sent: null, error: error as SendError }))
  }

  private deliver(report: DeliveryReport<K, V>): void {
    try {
      this.report(report)
    } catch (error) {
      process.nextTick(() => {
        throw error
      })
    }
  }
}
