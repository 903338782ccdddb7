import { SendAllError, type SendError } from '../errors.ts'
import type { Data, ProducerRecord, SentRecord } from '../records/record.ts'
import type { Waiter } from './batch.ts'

/** The result of a record that was passed to `producer.write`: its position, or why it was not acknowledged. */
export type DeliveryReport<K = Data, V = Data> =
  | { readonly record: ProducerRecord<K, V>; readonly sent: SentRecord; readonly error: null }
  | { readonly record: ProducerRecord<K, V>; readonly sent: null; readonly error: SendError }

/** Settles the promise of a `send`. */
export class OneOutcome implements Waiter {
  private readonly resolve: (record: SentRecord) => void
  private readonly reject: (error: Error) => void

  constructor(resolve: (record: SentRecord) => void, reject: (error: Error) => void) {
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

/** Settles the promise of a `sendAll` when all its records have completed. */
export class AllOutcomes implements Waiter {
  private readonly outcomes: (SentRecord | Error)[] = []
  private readonly resolve: (records: readonly SentRecord[]) => void
  private readonly reject: (error: Error) => void
  private readonly onFailure: ((error: Error, index: number) => void) | undefined
  private left: number
  private failures = 0

  constructor(
    count: number,
    resolve: (records: readonly SentRecord[]) => void,
    reject: (error: Error) => void,
    onFailure?: (error: Error, index: number) => void,
  ) {
    // Set the length directly, because `Array.from` would account for 5% of the time of `sendAll`.
    this.outcomes.length = count
    this.left = count
    this.onFailure = onFailure
    this.resolve = resolve
    this.reject = reject
  }

  sent(index: number, record: SentRecord): void {
    this.outcomes[index] = record
    this.settleOne()
  }

  failed(index: number, error: Error): void {
    this.outcomes[index] = error
    this.failures++
    this.onFailure?.(error, index)
    this.settleOne()
  }

  private settleOne(): void {
    if (--this.left > 0) return
    if (this.failures === 0) this.resolve(this.outcomes as SentRecord[])
    else this.reject(new SendAllError(this.outcomes))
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
