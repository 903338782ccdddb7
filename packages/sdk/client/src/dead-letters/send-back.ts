// Sends dead letters back exactly once. Each transaction writes the records together with their "sent" marks. All runs
// (calls of `sendBack`) for a topic share one transactional ID, so a new run fences the others. The new run then
// rereads the marks, so it sees everything that the others have committed.
import { ErrorCode, listText, MillraceError, pluralize, timerMs, undeliverableTopic } from '@millrace/base'
import { closeOnAbort, CloseDeadline } from '../closing.ts'
import { AbortError, KafkaError, TransactionTimeoutError } from '../errors.ts'
import type { Producer } from '../producer/producer.ts'
import { AuthorizationError, rethrowNeeding } from '../security/authorization-error.ts'
import { principal } from '../security/principal.ts'
import { sleep } from '../world.ts'
import { headersToSend } from './headers.ts'
import { type KeyVersion, keyVersion, NewerValues } from './newer-values.ts'
import {
  payloadSize,
  expectedRejection,
  type Origin,
  describeOrigin,
  type Payload,
  findConsumerGroups,
  TransactionPlanner,
} from './origin.ts'
import { type Selected, Selection } from './selection.ts'
import { SentOffsets } from './sent-offsets.ts'
import type { Call } from './topic-scan.ts'
import type { DeadLetterPosition, SendBackOptions, SendBackResult } from './types.ts'

const TRANSACTION_RECORDS = 1_000
const TRANSACTION_BYTES = 4 << 20
/**
 * When a send-back is cancelled, its open transaction still has this long to commit. After an abort, the next run would
 * send the records again, and `read_uncommitted` readers, such as share groups, would receive them twice.
 */
const STOP_GRACE_MS = 5_000
/** With a rate limit, each second's records are spread over this many transactions. */
const TRANSACTIONS_PER_SECOND = 4
/** The producer's size limit. It is high, so that only the topic's limit decides which records are too large. */
const MAX_RECORD_BYTES = 128 << 20
const MAX_NAMED_GROUPS = 5

/** The errors that are about a single record. */
const REJECTIONS: ReadonlySet<number> = new Set([
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.INVALID_RECORD,
  ErrorCode.POLICY_VIOLATION,
])

/**
 * The errors with which the rest of a transaction can fail after one record was rejected. They can mask the rejection
 * itself.
 */
const AFTER_REJECTION: ReadonlySet<number> = new Set([
  ErrorCode.TRANSACTION_ABORTABLE,
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
])

interface Outgoing extends DeadLetterPosition, Pick<Selected, 'first'> {
  /** Null unless newer values must be kept. */
  readonly version: KeyVersion | null
  readonly record: Payload & { readonly topic: string; readonly partition?: number }
}

export async function sendBack(call: Call, topic: string, options: SendBackOptions): Promise<SendBackResult> {
  const source = await call.client.admin.describeTopic(topic, call.options).catch(rethrowNeeding('read'))
  const origin = await describeOrigin(call, topic, options)
  // Select all origins, so that the result can report how many dead letters of other origins were skipped.
  const selection = await Selection.of(call, source, { ...options, origin: undefined, last: undefined })
  const marks = new SentOffsets(call, source)
  await marks.loadVerified()
  const readers = await findConsumerGroups(call, origin.name)
  const seesAll = await call.client.admin.seesAllGroups(call.options)
  // The scheduler's dead letters were never delivered, so no group receives them twice.
  const needsAllGroups =
    (!seesAll || readers.groups.length + readers.uncheckedGroups > 1) && topic !== undeliverableTopic(origin.name)
  const isHidden = !seesAll && readers.groups.length < 2
  const reason = isHidden ? hiddenGroups(call, origin.name) : severalGroups(call, origin.name, readers)
  const refusal = needsAllGroups && options.allGroups !== true ? reason : null
  const newer = origin.compacted === true && options.overwrite !== true ? new NewerValues(call, origin.metadata) : null
  const outcome = await new SendBackRun(call, { origin, selection, marks, newer, refusal }, options).complete()
  const { dryRun = false } = options
  const { endOffsets } = selection
  return {
    topic,
    origin: origin.name,
    dryRun,
    endOffsets,
    ...outcome,
    compacted: origin.compacted,
    ...readers,
    needsAllGroups,
  }
}

function hiddenGroups({ cluster }: Call, origin: string): AuthorizationError {
  const what = `nothing was sent back, because other groups may read topic ${origin} (--all-groups, or the option allGroups, accepts that they receive the records again)`
  return new AuthorizationError(what, {
    principal: principal(cluster.options),
    resourceType: 'cluster',
    resourceNames: ['kafka-cluster'],
    operation: 'describe',
  })
}

function severalGroups(
  { cluster }: Call,
  origin: string,
  { groups, uncheckedGroups }: Pick<SendBackResult, 'groups' | 'uncheckedGroups'>,
): MillraceError {
  const named = groups.slice(0, MAX_NAMED_GROUPS)
  if (groups.length > named.length) named.push(`${groups.length - named.length} more`)
  if (uncheckedGroups > 0) named.push(`perhaps ${pluralize(uncheckedGroups, 'group')} that could not be checked`)
  const denial = {
    principal: principal(cluster.options),
    resourceType: 'group',
    resourceNames: ['*'],
    operation: 'describe',
  } as const
  const hint = uncheckedGroups === 0 ? '' : ` ${new AuthorizationError('A possible cause', denial).message}`
  return new MillraceError(
    'REQUEST_REFUSED',
    `Nothing was sent back, because every group that reads topic ${origin} would receive the records again: ${listText(named)}.${hint}`,
    {
      fix: 'If they all tolerate duplicates, add --all-groups (in code, allGroups: true). Otherwise, delete the groups that are no longer used, or run the handler of the failed group on the dead letter topic.',
    },
  )
}

interface RunDeps {
  readonly origin: Origin
  readonly selection: Selection
  readonly marks: SentOffsets
  /** Null unless the origin is compacted and its newer values must be kept. */
  readonly newer: NewerValues | null
  /** The error to throw if there is a record to send. */
  readonly refusal: Error | null
}

class SendBackRun {
  private readonly call: Call
  private readonly deps: RunDeps
  private readonly options: SendBackOptions
  private readonly planner: TransactionPlanner
  /** Aborts the open transaction. */
  private readonly overdue = new AbortController()
  private readonly skipped = { alreadySent: 0, noPayload: 0, noOrigin: 0, otherOrigin: 0, superseded: 0 }
  /**
   * The records that this run has chosen to send, each identified by the position of its first dead letter. Further
   * dead letters of the same record are skipped.
   */
  private readonly taken = new WeakSet<DeadLetterPosition>()
  private sent = 0
  private rejected: SendBackResult['rejected'] = null
  private producer: Producer | null = null
  /** The offset of the last committed mark. */
  private markOffset = -1
  /** The earliest time at which the rate limit allows the next transaction. */
  private nextAtMs = 0

  constructor(call: Call, deps: RunDeps, options: SendBackOptions) {
    this.call = call
    this.deps = deps
    this.options = options
    this.planner = new TransactionPlanner(deps.origin, call.cluster.options.maxRequestBytes)
  }

  async complete(): Promise<Pick<SendBackResult, 'sent' | 'skipped' | 'rejected'>> {
    const { signal } = this.options
    const grace = new CloseDeadline(this.call.cluster.world, () => this.overdue.abort(signal?.reason))
    const forgetSignal = closeOnAbort(signal, () => grace.add(STOP_GRACE_MS))
    try {
      await this.readNewerValues()
      for await (const batch of this.batches()) {
        if (this.options.dryRun === true) this.predict(batch)
        else await this.send(batch)
        this.report()
        if (this.rejected !== null) break
      }
    } catch (error) {
      throw explainError(error)
    } finally {
      forgetSignal()
      grace.end()
      await this.producer?.close()
    }
    if (this.sent > 0 && this.producer !== null) await this.deps.marks.awaitVisible(this.markOffset)
    return { sent: this.sent, skipped: this.skipped, rejected: this.rejected }
  }

  private async readNewerValues(): Promise<void> {
    const { selection, marks, origin, newer } = this.deps
    if (newer === null) return
    for await (const letters of selection.batches(marks))
      for (const { letter } of letters)
        if (letter.state === 'waiting' && letter.origin === origin.name && letter.key !== null) newer.watch(letter.key)
    await newer.catchUp(0)
  }

  /** Removes and counts the records whose keys have newer values. */
  private withoutSuperseded(batch: readonly Outgoing[]): readonly Outgoing[] {
    const current = batch.filter(({ version }) => version === null || this.deps.newer?.isSuperseded(version) !== true)
    this.skipped.superseded += batch.length - current.length
    return current
  }

  /** The records to send, a transaction at a time. */
  private async *batches(): AsyncGenerator<readonly Outgoing[], void, undefined> {
    const { selection, marks } = this.deps
    const { rate = Number.POSITIVE_INFINITY } = this.options
    const maxRecords = Math.min(TRANSACTION_RECORDS, Math.ceil(rate / TRANSACTIONS_PER_SECOND))
    let batch: Outgoing[] = []
    let bytes = 0
    for await (const letters of selection.batches(marks)) {
      for (const selected of letters) {
        if (this.skip(selected)) continue
        this.taken.add(selected.first)
        batch.push(outgoing(selected, this.deps))
        bytes += payloadSize(selected.letter)
        if (batch.length < maxRecords && bytes < TRANSACTION_BYTES) continue
        yield batch
        batch = []
        bytes = 0
      }
      this.report()
    }
    if (batch.length > 0) yield batch
  }

  /** Returns whether a dead letter must be skipped. If so, increments the counter in `skipped` for that reason. */
  private skip({ letter: { state, origin }, first }: Selected): boolean {
    if (state === 'no-origin') this.skipped.noOrigin++
    else if (origin !== this.deps.origin.name) this.skipped.otherOrigin++
    else if (state === 'no-payload') this.skipped.noPayload++
    else if (state === 'sent' || this.taken.has(first)) this.skipped.alreadySent++
    else return false
    return true
  }

  private predict(batch: readonly Outgoing[]): void {
    for (const item of this.withoutSuperseded(batch)) {
      const error = expectedRejection(this.deps.origin, item.record)
      if (error !== null) return this.reject(item, error)
      this.sent++
    }
  }

  private async send(selected: readonly Outgoing[]): Promise<void> {
    const { newer, refusal } = this.deps
    const batch = this.withoutSuperseded(selected)
    if (batch.length === 0) return
    if (refusal !== null) throw refusal
    const producer = this.producer ?? (await this.takeOver())
    const unsent = batch.filter((item) => !this.deps.marks.has(item) && !this.deps.marks.has(item.first))
    this.skipped.alreadySent += batch.length - unsent.length
    if (unsent.length === 0) return
    await this.throttle(unsent.length)
    // Look again as late as possible, because the origin's producers keep writing.
    await newer?.catchUp('latest')
    for (const part of this.planner.split(this.withoutSuperseded(unsent)))
      if (this.rejected === null) await this.commit(producer, part)
  }

  /**
   * Creates the transactional producer, which fences any other send-back for this topic. This is deferred until there
   * is a record to send, so that a call with nothing to send changes nothing.
   */
  private async takeOver(): Promise<Producer> {
    const { marks } = this.deps
    await marks.create()
    this.producer = this.call.client.producer({
      transactionalId: marks.transactionalId,
      injectTraceContext: false,
      // Compress, because the record may fit into its topic only when compressed. Every client can read gzip.
      compression: 'gzip',
      lingerMs: 0,
      maxBatchBytes: this.planner.maxBatchBytes,
      bufferBytes: MAX_RECORD_BYTES,
    })
    // Run an empty transaction, in order to wait until the previous producer is fenced and its transaction has ended.
    await this.producer.transaction(() => undefined, this.call.options)
    await marks.loadFinal()
    return this.producer
  }

  private async throttle(records: number): Promise<void> {
    const { rate } = this.options
    if (rate === undefined) return
    const { world } = this.call.cluster
    if (this.nextAtMs > world.now()) await sleep(world, timerMs(this.nextAtMs - world.now()), this.stopped())
    this.nextAtMs = world.now() + (records * 1_000) / rate
  }

  private stopped(): AbortSignal {
    const { cluster, options } = this.call
    return options.signal === undefined ? cluster.signal : AbortSignal.any([cluster.signal, options.signal])
  }

  /** Sends a batch in a transaction. If a record is rejected, bisects the batch to commit all records before it. */
  private async commit(producer: Producer, batch: readonly Outgoing[]): Promise<void> {
    const { signal } = this.options
    if (signal?.aborted === true) throw new AbortError('sending dead letters back', signal)
    const { records, committed } = this.deps.marks.mark(batch.flatMap((item) => [item, item.first]))
    try {
      this.markOffset = await producer.transaction(
        async (transaction) => {
          // Write the marks first, so that no record is sent if they cannot be written.
          const marks = await Promise.all(records.map((record) => transaction.send(record)))
          // Do not await these sends. The transaction reports the first error itself, whereas an awaited send might
          // throw an error that is only a consequence of it.
          for (const { record } of batch) void transaction.send(record)
          return marks.at(-1)?.offset ?? -1
        },
        { signal: this.overdue.signal },
      )
    } catch (error) {
      if (!(error instanceof KafkaError) || 'maybeCommitted' in error) throw error
      const isRejection = REJECTIONS.has(error.code)
      if (isRejection && batch.length === 1) return this.reject(batch[0] as Outgoing, error)
      if (batch.length === 1 || !(isRejection || AFTER_REJECTION.has(error.code))) throw error
      const half = batch.length >> 1
      await this.commit(producer, batch.slice(0, half))
      if (this.rejected === null) await this.commit(producer, batch.slice(half))
      return
    }
    committed()
    this.sent += batch.length
  }

  private reject({ partition, offset }: Outgoing, { code, message }: KafkaError): void {
    const isTooLarge = code === ErrorCode.MESSAGE_TOO_LARGE
    const change = isTooLarge ? 'Raise max.message.bytes' : 'Change the configuration'
    const fix = `${change} of topic ${this.deps.origin.name}, or exclude dead letter ${partition}:${offset}. Then run again.`
    this.rejected = { partition, offset, message, fix }
  }

  private report(): void {
    const { read, total } = this.deps.selection
    this.options.onProgress?.({ read, total, sent: this.sent })
  }
}

/**
 * Builds the record to send. Its bytes are copied, because a view would keep the whole fetch response in memory,
 * including the records that were filtered out.
 */
function outgoing({ letter, first }: Selected, { origin, newer }: RunDeps): Outgoing {
  const copy = (bytes: Uint8Array | null): Uint8Array | null => (bytes === null ? null : new Uint8Array(bytes))
  const { partition, offset, key, value, originPartition } = letter
  const headers = headersToSend(letter).map((header) => ({ key: header.key, value: copy(header.value) }))
  const target = originPartition !== null && originPartition < origin.partitions ? { partition: originPartition } : {}
  const record = { topic: origin.name, ...target, key: copy(key), value: copy(value), headers }
  return { partition, offset, first, version: newer && keyVersion(letter), record }
}

function explainError(error: unknown): unknown {
  // Records are sent back with the current time, so a rejected timestamp points to clock skew.
  if (error instanceof KafkaError && error.code === ErrorCode.INVALID_TIMESTAMP)
    return new MillraceError('REQUEST_REFUSED', `A broker rejected the current time as a timestamp: ${error.message}`, {
      cause: error,
      fix: 'Synchronize the clock of this machine with those of the brokers. Then run again.',
    })
  const isFenced = error instanceof KafkaError && error.code === ErrorCode.PRODUCER_FENCED
  // A transaction timeout may also mean that another run is taking over. Being fenced looks like a timeout until the
  // new producer has received its epoch.
  const isAborted = error instanceof TransactionTimeoutError
  if (!isFenced && !isAborted) return error
  const message = `Another run has started to send back dead letters of this topic${isAborted ? ', or a transaction timed out' : ''}.`
  return new MillraceError('REQUEST_REFUSED', message, {
    cause: error,
    fix: 'Run again when no other run is active. It skips the records that were sent.',
  })
}
