import { MillraceError } from '@millrace/base'
import type { Writable } from 'node:stream'
import { CLOSE_OPTIONS, CloseDeadline, type CloseOptions, closeTimeoutText, closingSignal } from '../closing.ts'
import { type Cluster, requireCluster } from '../cluster/cluster.ts'
import { AbortError, ClosedError, sendError } from '../errors.ts'
import { misuseError } from '../failure-scope.ts'
import { type Health, HealthMonitor, type HealthSample } from '../health/monitor.ts'
import { check, HANDLER, validOrDefaults } from '../options.ts'
import { RecordEncoder } from '../records/encoder.ts'
import { checkLimits, RECORDS, RecordValidator } from '../records/record-checks.ts'
import type { Cancellation, Data, ProducerRecord, SentRecord } from '../records/record.ts'
import { findCause } from '../security/authorization-error.ts'
import type { Tracing } from '../telemetry/tracing.ts'
import type { ClientWorld } from '../world.ts'
import { AbortableRecords } from './abortable-records.ts'
import type { PendingRecord, Waiter } from './batch.ts'
import { Flushes } from './flushes.ts'
import { ProducerIntake } from './intake.ts'
import {
  deliveryOverride,
  type ProducerOptions,
  type ProducerSettings,
  producerSettings,
  SEND_OPTIONS,
  type SendOptions,
} from './options.ts'
import {
  AllOutcomes,
  ConvertedOutcome,
  type DeliveryReport,
  OneOutcome,
  type OutcomeFormat,
  ReportedOutcome,
  UNCONVERTED,
} from './outcomes.ts'
import type { PartitionLog } from './partition-queue.ts'
import { PartitionChooser } from './partitioner.ts'
import { cancellationRecord, isScheduled, Scheduling } from './scheduling.ts'
import { SendClock } from './send-clock.ts'
import { ProducerSender } from './sender.ts'
import { ProducerStream, type ProducerStreamOptions, STREAM_OPTIONS } from './stream.ts'
import type { Transaction } from './transactions/transaction.ts'
import { TransactionalId } from './transactions/transactional-id.ts'
import {
  isUndecided,
  outsideOfTransaction,
  TRANSACTION_OPTIONS,
  type TransactionOptions,
  Transactions,
} from './transactions/transactions.ts'

/** The current state of a producer's buffer. */
export interface ProducerStats {
  /** The bytes in the buffer, which `bufferBytes` limits. */
  readonly bufferedBytes: number
  /** The number of records in the buffer. */
  readonly bufferedRecords: number
  /** The number of buffered records that are in flight. */
  readonly recordsInFlight: number
}

const WITHOUT_OPTIONS: Pick<PendingRecord, 'track' | 'delivery'> = { track: null, delivery: undefined }

type Accept<K, V> = (record: ProducerRecord<K, V>, waiter: Waiter, index: number) => unknown

/**
 * Sends records in batches. The records of a partition are written in `send` order, even after retries. No record is
 * written twice unless `idempotent` is false.
 */
export class Producer<K = Data, V = Data> implements AsyncDisposable {
  /** @internal */
  readonly clock: SendClock
  private readonly settings: ProducerSettings
  private readonly flushes = new Flushes()
  private readonly sender: ProducerSender
  /** The transaction runner, or null if the producer has no `transactionalId`. */
  private readonly transactions: Transactions<K, V> | null
  private readonly intake: ProducerIntake
  /** The record encoder, or null if the producer has no key or value format. */
  private readonly encoder: RecordEncoder<K, V> | null
  private readonly validator: RecordValidator
  private readonly scheduling: Scheduling
  private readonly onDelivery: ((report: DeliveryReport<K, V>) => void) | null
  private readonly abortable = new AbortableRecords((record, signal) =>
    this.intake.withdraw(record, new AbortError('the record was not sent', signal)),
  )
  private readonly tracing: Tracing | null
  private readonly injectsContext: boolean
  private readonly closing = new AbortController()
  private readonly whenClosed: () => void
  private readonly closeLimit: CloseDeadline
  private readonly monitor: HealthMonitor
  private readonly acceptPlain: Accept<K, V> = (record, waiter, index) => this.accept(record, waiter, index)
  private closed: Promise<void> | null = null
  /** A copy of `signal.aborted`, which is too slow to read for every record. */
  private ended = false

  constructor(cluster: Cluster, options: ProducerOptions<K, V> = {}, whenClosed: () => void = () => undefined) {
    requireCluster(cluster, 'client.producer()')
    this.closeLimit = new CloseDeadline(cluster.world, (timeoutMs) => this.abandon(closeTimeoutText(timeoutMs)))
    this.settings = producerSettings(options)
    const { flushes, settings } = this
    const { key, value, partitioner = 'murmur2', onDelivery = null, mayWrite = () => true } = options
    const hasCustomPartitioner = typeof partitioner !== 'string'
    this.encoder =
      key === undefined && value === undefined ? null : new RecordEncoder(options, { hasCustomPartitioner })
    this.validator = new RecordValidator(options)
    this.onDelivery = onDelivery
    this.tracing = cluster.options.tracing
    this.injectsContext = options.injectTraceContext ?? true
    this.whenClosed = whenClosed
    const signal = closingSignal(this.closing, cluster.signal)
    this.ended = signal.aborted
    signal.addEventListener('abort', () => (this.ended = true), { once: true })
    const { transactionalId, transactionTimeoutMs: timeoutMs } = settings
    const transactional =
      transactionalId === undefined ? null : new TransactionalId({ cluster, transactionalId, timeoutMs, signal })
    const sender = new ProducerSender(cluster, settings, {
      flushes,
      released: () => this.intake.admit(),
      forgotten: (topic): void => chooser.forget(topic),
      transactional,
      signal,
      beforeRequest: (connection) => {
        this.checkMayWrite(mayWrite)
        connection.withdrawsRequests = options.mayWrite !== undefined
      },
    })
    const chooser = new PartitionChooser(cluster.world, partitioner, sender)
    this.sender = sender
    this.clock = new SendClock(cluster.world, sender)
    this.scheduling = new Scheduling({ cluster, chooser, signal, deliveryTimeoutMs: settings.deliveryTimeoutMs })
    this.intake = new ProducerIntake({
      cluster,
      sender,
      flushes,
      chooser,
      hasCustomPartitioner,
      bufferBytes: settings.bufferBytes,
      signal,
    })
    this.transactions = transactional === null ? null : this.createTransactions(transactional, cluster.world)
    const name = transactionalId === undefined ? 'producer' : `producer ${transactionalId}`
    this.monitor = new HealthMonitor(cluster, { name, sample: () => this.sample(transactional) })
  }

  /** @internal */
  get transactionTimeoutMs(): number {
    return this.settings.transactionTimeoutMs
  }

  /**
   * Sends a record, and resolves when it is acknowledged according to `acks`. The call waits while the buffer is full.
   *
   * Rejects with `KafkaError` if the broker rejects the record, with `TimeoutError` after the delivery timeout, and
   * with `TypeError` for an invalid record. It can also reject with `EncodingError`, `AbortError` or `ClosedError`. The
   * error's `maybeWritten` (see `SendError`) says whether the record may have been written despite the error.
   */
  send(record: ProducerRecord<K, V>, options?: SendOptions): Promise<SentRecord> {
    return this.transactions === null ? this.sendOne(record, options) : Promise.reject(outsideOfTransaction())
  }

  /**
   * Sends many records with one promise, which is faster than calling `send` for each. Resolves with their offsets, in
   * the order of `records`, when all are acknowledged. If any record fails, the call waits for the rest and then
   * rejects with a `SendAllError` that has each record's result.
   */
  sendAll(records: readonly ProducerRecord<K, V>[], options?: SendOptions): Promise<readonly SentRecord[]> {
    return this.transactions === null ? this.sendMany(records, options) : Promise.reject(outsideOfTransaction())
  }

  /**
   * Like `sendAll`, but converts the outcome, which saves the caller a second promise. It does not
   * check that a transactional producer is in a transaction.
   * @internal
   */
  sendAllAs<T>(records: readonly ProducerRecord<K, V>[], format: OutcomeFormat<T>): Promise<T> {
    return this.acceptAll(records, new AllOutcomes(records.length, format), this.acceptPlain)
  }

  /**
   * Like `sendAllAs` with a list of one record.
   * @internal
   */
  sendAs<T>(record: ProducerRecord<K, V>, format: OutcomeFormat<T>): Promise<T> {
    return new Promise((resolve, reject) => void this.accept(record, new ConvertedOutcome(resolve, reject, format), 0))
  }

  /**
   * Cancels a scheduled record. If the call resolves before the record is due, the record is never delivered. It is not
   * an error if no record with this `scheduleId` is waiting.
   */
  async cancel(cancellation: Cancellation, options?: SendOptions): Promise<void> {
    await this.send(cancellationRecord(cancellation), options)
  }

  /**
   * Runs a function whose records and offsets are committed atomically. Requires a `transactionalId`. If the function
   * succeeds, the transaction commits and the call resolves with the result. If the function or a record fails, the
   * transaction is aborted and the error is thrown. Transactions run sequentially.
   *
   * Rejects with `KafkaError` PRODUCER_FENCED if a newer producer has the `transactionalId`.
   *
   * A rejection means that nothing was committed, unless the error has `maybeCommitted`. The outcome is then unknown:
   * before the coordinator could confirm the commit, either `transactionTimeoutMs` passed or the producer was fenced.
   * `wasCommitted` resolves it.
   */
  async transaction<T>(
    work: (transaction: Transaction<K, V>) => T | Promise<T>,
    options: TransactionOptions = {},
  ): Promise<T> {
    check('producer.transaction', TRANSACTION_OPTIONS, options)
    check('producer.transaction', HANDLER, { handler: work })
    if (this.transactions === null)
      throw misuseError(
        'This producer is not transactional.',
        "Set a stable transactionalId: client.producer({ transactionalId: 'billing-1' }).",
      )
    return this.transactions.run(work, options)
  }

  /**
   * Resolves with whether the transaction that `transaction` rejected with this error has committed. If the outcome is
   * unknown, the call asks the coordinator until it answers. False means that the transaction will never commit.
   *
   * Rejects with the same error if the outcome stays unknown: the producer is fenced or closed, the signal is aborted,
   * the cluster has lost the transactional ID, or the transaction belongs to another producer.
   */
  async wasCommitted(error: unknown, options: Pick<TransactionOptions, 'signal'> = {}): Promise<boolean> {
    check('producer.wasCommitted', TRANSACTION_OPTIONS, options)
    const undecided = findCause(error, isUndecided)
    if (undecided === null || this.transactions?.hasAborted(error) === true) return false
    const isCommitted = await this.transactions?.resolve(undecided, options.signal)
    if (isCommitted === undefined) throw error
    return isCommitted
  }

  /**
   * Sends a record without creating a promise, and reports its result to `onDelivery`. Returns false if the buffer is
   * full, in which case the caller should await `drained()` before writing more.
   */
  write(record: ProducerRecord<K, V>): boolean {
    if (this.transactions !== null) throw outsideOfTransaction()
    const { onDelivery } = this
    if (onDelivery === null)
      throw new MillraceError('CONFIG_INVALID', 'producer.write requires an onDelivery callback', {
        fix: 'Create the producer with { onDelivery: (report) => … }, or use send.',
      })
    this.accept(record, new ReportedOutcome(record, onDelivery), 0)
    return this.writable
  }

  /** Whether the buffer has free space. If not, `send` waits. */
  get writable(): boolean {
    return this.intake.isWritable
  }

  /** Resolves when the buffer has free space, or when the producer is closed. Never rejects. */
  drained(): Promise<void> {
    return this.intake.drained()
  }

  /** The current state of the producer's buffer. */
  get stats(): ProducerStats {
    const { waiting, inFlight } = this.sender.records
    return {
      bufferedBytes: this.intake.bufferedBytes,
      bufferedRecords: this.intake.heldRecords + waiting + inFlight,
      recordsInFlight: inFlight,
    }
  }

  /** Returns the readiness and liveness of this producer, without waiting for a broker. */
  health(): Health {
    return this.monitor.health()
  }

  /**
   * Returns the information about a partition's log from the broker's last acknowledgement, or null if no record has
   * been acknowledged for that partition.
   */
  partitionLog(topic: string, partition: number): PartitionLog | null {
    return this.sender.partitionLog(topic, partition)
  }

  /**
   * Returns an object-mode stream that sends each chunk as a record. A string or byte chunk becomes the record's value.
   * The stream emits `finish` when all records are acknowledged, and is destroyed if a record fails. It does not close
   * the producer.
   */
  stream(options: ProducerStreamOptions = {}): Writable {
    check('producer.stream', STREAM_OPTIONS, options)
    if (this.transactions !== null) throw outsideOfTransaction()
    const { intake } = this
    return new ProducerStream<K, V>(options, {
      accept: (record, waiter) => void this.accept(record, waiter, 0),
      isWritable: () => intake.isWritable,
      drained: () => intake.drained(),
      flush: () => this.flush(),
    })
  }

  /**
   * Sends all waiting batches immediately. Resolves when all records that were sent before this call are acknowledged
   * or have failed.
   */
  flush(): Promise<void> {
    const all = this.flushes.all()
    this.sender.flush()
    return all
  }

  /**
   * Aborts an open transaction, flushes, then closes the producer's connections. Later calls of `send` fail. Never
   * rejects.
   */
  close(options: CloseOptions = {}): Promise<void> {
    const { timeoutMs } = validOrDefaults('producer.close', CLOSE_OPTIONS, options)
    // With a timeout of 0 nothing more is sent.
    if (timeoutMs === 0) this.abandon(closeTimeoutText(timeoutMs))
    this.closed ??= this.shutDown()
    if (timeoutMs !== undefined) this.closeLimit.add(timeoutMs)
    return this.closed
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  private sample(transactional: TransactionalId | null): HealthSample {
    const { failure = null, outage = null } = transactional?.sample() ?? {}
    return { failure, notReady: this.closed === null ? null : 'closing', outage: outage ?? this.sender.outage }
  }

  private createTransactions(id: TransactionalId, world: ClientWorld): Transactions<K, V> {
    const { sender, intake } = this
    return new Transactions({
      world,
      id,
      records: {
        send: (record, options) => this.sendOne(record, options),
        sendAll: (records, options) => this.sendMany(records, options),
      },
      begin: () => sender.beginTransaction(),
      discard: (error) => {
        intake.abandon(error)
        sender.discard(error)
      },
      flush: () => this.flush(),
    })
  }

  private sendOne(record: ProducerRecord<K, V>, options?: SendOptions): Promise<SentRecord> {
    if (typeof options !== 'object') return this.acceptOne(record, this.acceptPlain)
    return this.sendWith({ call: 'producer.send', options }, this.acceptOne.bind(this, record))
  }

  private acceptOne(record: ProducerRecord<K, V>, accept: Accept<K, V>): Promise<SentRecord> {
    // Unlike `Promise.withResolvers`, this form is inlined by V8.
    return new Promise((resolve, reject) => accept(record, new OneOutcome(resolve, reject), 0))
  }

  private sendMany(records: readonly ProducerRecord<K, V>[], options?: SendOptions): Promise<readonly SentRecord[]> {
    if (!Array.isArray(records)) return Promise.try(() => check('producer.sendAll', RECORDS, records) as never)
    if (typeof options !== 'object') return this.sendAllAs(records, UNCONVERTED)
    return this.sendWith({ call: 'producer.sendAll', options }, (accept) =>
      this.acceptAll(records, new AllOutcomes(records.length, UNCONVERTED, options.onFailure), accept),
    )
  }

  private acceptAll<T>(
    records: readonly ProducerRecord<K, V>[],
    outcomes: AllOutcomes<T>,
    accept: Accept<K, V>,
  ): Promise<T> {
    const { length } = records
    this.clock.hold()
    try {
      for (let at = 0; at < length; at++) accept(records[at] as ProducerRecord<K, V>, outcomes, at)
      return outcomes.promise
    } catch (error) {
      return Promise.reject(error)
    } finally {
      this.clock.release()
    }
  }

  private async shutDown(): Promise<void> {
    await this.transactions?.close()
    await this.flush()
    this.closeLimit.end()
    this.monitor.close()
    this.closing.abort()
    this.sender.close()
    this.intake.close()
    this.whenClosed()
  }

  /** Closes the producer and throws, unless `mayWrite` allows writing. */
  private checkMayWrite(mayWrite: () => boolean): void {
    let outcome = 'returned false'
    try {
      if (mayWrite()) return
    } catch (error) {
      outcome = `threw ${String(error)}`
    }
    const problem = `the producer was closed, because its mayWrite ${outcome}`
    this.abandon(problem)
    this.closed ??= this.shutDown()
    throw new ClosedError(problem)
  }

  private abandon(problem: string): void {
    // Create a separate error for each batch, because `maybeWritten` can differ between them.
    const error = (): ClosedError => new ClosedError(problem)
    this.closing.abort()
    this.intake.abandon(error)
    this.sender.abandon(error)
  }

  /**
   * Runs a `send` or `sendAll` call that has options. Until the call settles, aborting `options.signal` withdraws its
   * records.
   */
  private async sendWith<T>(
    { call, options }: { readonly call: string; readonly options: SendOptions },
    start: (accept: Accept<K, V>) => Promise<T>,
  ): Promise<T> {
    check(call, SEND_OPTIONS, options)
    const { signal } = options
    const delivery = deliveryOverride(this.settings, options)
    if (signal === undefined)
      return start((record, waiter, index) => this.accept(record, waiter, index, { track: null, delivery }))
    const all: PendingRecord[] = []
    const sent = start((record, waiter, index) => {
      if (signal.aborted)
        return waiter.failed(index, sendError(new AbortError('the record was not sent', signal), false))
      const accepted = this.accept(record, waiter, index, { track: { batch: null, topic: '', ended: false }, delivery })
      if (accepted !== null) all.push(accepted)
    })
    this.abortable.follow(signal, all, sent)
    return sent
  }

  /** Accepts a record for batching. If the record is invalid, reports the error to the waiter and returns null. */
  private accept(
    record: ProducerRecord<K, V>,
    waiter: Waiter,
    index: number,
    { track, delivery } = WITHOUT_OPTIONS,
  ): PendingRecord | null {
    let encoded: ProducerRecord | Promise<ProducerRecord | Error>
    try {
      if (this.closed !== null || this.ended) throw new ClosedError('the producer was closed')
      this.validator.check(record)
      if (this.tracing !== null) [record, waiter] = this.tracing.send(record, waiter, { injects: this.injectsContext })
      encoded = this.encode(record)
      if (isScheduled(record)) encoded = this.scheduling.wrap(record, encoded)
    } catch (error) {
      waiter.failed(index, sendError(error as Error, false))
      return null
    }
    const { now, date } = this.clock.read()
    const deadline = now + this.settings.deliveryTimeoutMs
    const { epoch } = this.flushes
    const encoding = encoded instanceof Promise ? encoded : null
    const known = (
      encoding === null ? encoded : isScheduled(record) ? Scheduling.placeholder(record) : record
    ) as ProducerRecord
    const accepted = { record: known, waiter, index, epoch, date, deadline, track, delivery }
    this.intake.add(accepted, now, encoding)
    return accepted
  }

  /** Encodes a record with the producer's formats. See `send` for the errors. */
  private encode(record: ProducerRecord<K, V>): ProducerRecord | Promise<ProducerRecord | Error> {
    if (this.encoder !== null) return this.encoder.encode(record)
    checkLimits(record as ProducerRecord)
    return record as ProducerRecord
  }
}
