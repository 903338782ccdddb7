import {
  errorMessage,
  exponentialBackoff,
  ErrorCode,
  isRetriable,
  type Logger,
  MillraceError,
  detachedBytes,
} from '@millrace/base'
import { type Client, type ConsumedRecord, type Consumer, KafkaError } from '@millrace/client'
import { type ClientClock, sleep } from '@millrace/client/internal'
import { StalenessTimer } from './staleness-timer.ts'
import { backOff, unlessAborted } from './waits.ts'
import type { BrokenListener, LoggedRecord } from './registry-log.ts'
import { decodeKey, tryDecodeKey } from './schema-key.ts'
import type { LogEnd, SchemasTopic } from './schemas-topic.ts'

/** The callbacks of a reader; see `OpenRegistryLog`. */
export interface ReaderListener {
  readonly apply: (record: LoggedRecord) => void
  readonly broken: BrokenListener
  /** Resets the state before the log is replayed. Throws if that is impossible. */
  readonly restarted: (cause: RestartCause) => void
  readonly opened: (restores: number, mirrorId: string | null) => void
}

/**
 * Why the log is replayed. `replaced`: it no longer contains the applied records. `compacted`: tombstones may have been
 * removed before they were read.
 */
export type RestartCause = 'replaced' | 'compacted'

export interface ReaderDeps {
  readonly client: Client
  readonly topic: SchemasTopic
  readonly clock: ClientClock
  readonly log: Logger | null
  readonly listener: ReaderListener
}

/** The backoff after a failed read. The client itself retries retriable errors. */
const BACKOFF = { first: 100, max: 5_000 }
/** The backoff between attempts to fetch the end offset. It is short because a caller is waiting. */
const SHORT_BACKOFF = { first: 20, max: 1_000 }
/**
 * The backoff for polling the consumer's position. Polling is needed because the client skips transaction markers
 * without an event.
 */
const POLL_BACKOFF = { first: 5, max: 200 }
/** How often a waiting caller refreshes the end offset, in case the last response came from a stale broker. */
const REFETCH_MS = 1_000
/** The timeout for an end offset request. A request that times out is retried, since its broker may have died. */
const REQUEST_TIMEOUT_MS = 3_000

/**
 * How many records are applied before yielding. A node that opens a large registry must keep responding to its cluster.
 */
const MAX_POLL_RECORDS = 500

/** Follows the schemas topic while the registry runs, and passes committed records to the listener. */
export class TopicReader {
  private readonly deps: ReaderDeps
  private readonly closing = new AbortController()
  private reading: Promise<void> = Promise.resolve()
  private consumer: Consumer | null = null
  /** The ID of the topic being read, or null until it is found. */
  private topicId: string | null = null
  /** Why the log must be read from its start. */
  private restartCause: RestartCause | null = null
  private readonly staleness: StalenessTimer
  private hasReachedEnd = false
  private next = 0
  private isApplying = false
  private failures = 0
  /** Why the topic is currently not being read. */
  private lastError: Error | null = null
  /** Why the last request for the end offset failed. */
  private lastRefusal: Error | null = null
  /** Resolves when the current request for the end offset has completed. */
  private endRequest: Promise<unknown> = Promise.resolve()
  private nextEndRequest: Promise<LogEnd> | null = null
  private readonly waiting = new Set<() => void>()

  constructor(deps: ReaderDeps) {
    this.deps = deps
    this.staleness = new StalenessTimer(deps.clock)
  }

  /** The offset below which all records have been applied. */
  get position(): number {
    return this.next
  }

  /** Whether the state is complete. False from a restart until `readToEnd` resolves. */
  get isWhole(): boolean {
    return this.hasReachedEnd && this.restartCause === null
  }

  /** The error that currently prevents reading the log, if any. */
  get failure(): Error | null {
    return this.lastError ?? this.lastRefusal
  }

  /**
   * Starts reading in the background until `close`. Resolves once the topic is found, and rejects if it is unusable.
   */
  async start(signal: AbortSignal): Promise<void> {
    this.reading = this.read()
    await this.until(() => this.topicId !== null, signal)
  }

  async close(): Promise<void> {
    this.closing.abort(new MillraceError('REQUEST_REFUSED', 'The schema registry was stopped.'))
    this.consumer?.close()
    await this.reading
    this.staleness.stop()
  }

  /** Resolves once all currently committed records have been applied. */
  async readToEnd(signal: AbortSignal): Promise<void> {
    for (;;) {
      const end = await this.end(signal)
      // Close the consumer if the topic was recreated. The consumer would otherwise not notice until a broker rejects
      // its next request.
      if (this.topicId !== null && this.topicId !== end.topicId) this.consumer?.close()
      let isOutdated = false
      const timer = this.deps.clock.after(REFETCH_MS, () => (isOutdated = true))
      const isReached = (): boolean =>
        this.restartCause === null && this.topicId === end.topicId && this.next >= end.offset
      await this.until(() => isReached() || isOutdated, signal).finally(() => timer.cancel())
      if (isReached()) break
    }
    this.hasReachedEnd = true
    if (!this.closing.signal.aborted) this.staleness.caughtUp()
  }

  /**
   * Waits for a condition, which is rechecked whenever the position changes. Rejects if the signal is aborted, or on a
   * read error that needs an operator.
   */
  async until(isTrue: () => boolean, signal: AbortSignal): Promise<void> {
    for (let polls = 0; !isTrue(); polls++) {
      signal.throwIfAborted()
      if (this.lastError !== null && !isRetriable(this.lastError)) throw this.lastError
      await this.awaitChange(exponentialBackoff(POLL_BACKOFF, polls), signal)
    }
  }

  /** Fetches the end offset, retrying through leader elections. */
  private async end(signal: AbortSignal): Promise<LogEnd> {
    for (let failures = 0; ; failures++) {
      try {
        const end = await unlessAborted(this.fetchEnd(), signal)
        this.lastRefusal = null
        return end
      } catch (error) {
        signal.throwIfAborted()
        if (!isRetriable(error)) throw error
        this.lastRefusal = error as Error
        await backOff(this.deps.clock, SHORT_BACKOFF, failures, signal)
      }
    }
  }

  /**
   * Requests the topic's end offset, with at most one request in flight. A caller never reuses a request that was
   * already sent, because its result could miss writes made before the call. Such callers share the next request
   * instead.
   */
  private fetchEnd(): Promise<LogEnd> {
    this.nextEndRequest ??= this.endRequest.then(() => {
      this.nextEndRequest = null
      const answer = this.deps.topic.end({ signal: this.closing.signal, timeoutMs: REQUEST_TIMEOUT_MS })
      this.endRequest = answer.catch(() => undefined)
      return answer
    })
    return this.nextEndRequest
  }

  private awaitChange(timeoutMs: number, signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel()
        this.waiting.delete(end)
        signal.removeEventListener('abort', end)
        resolve()
      }
      const timer = this.deps.clock.after(timeoutMs, () => {
        this.syncPosition()
        end()
      })
      this.waiting.add(end)
      signal.addEventListener('abort', end, { once: true })
    })
  }

  private async read(): Promise<void> {
    const { signal } = this.closing
    const { clock, log, topic } = this.deps
    while (!signal.aborted) {
      try {
        await this.open()
        await this.follow()
      } catch (error) {
        if (signal.aborted) return
        // The topic was recreated, or an unclean leader election has lost records.
        if (error instanceof KafkaError && error.code === ErrorCode.OFFSET_OUT_OF_RANGE) this.restartCause = 'replaced'
        else this.lastError = error as Error
        this.changed()
        await backOff(clock, BACKOFF, this.failures++, signal)
        // Log "retrying" only after the backoff. If the topic is unusable at startup, the registry has stopped by then,
        // and there is no retry.
        if (!signal.aborted) log?.warn({ topic: topic.name, error }, 'cannot read the schemas, retrying')
      }
    }
  }

  private async open(): Promise<void> {
    const { listener, log, topic } = this.deps
    const limits = { signal: this.closing.signal }
    // Create the topic only at startup. Recreating a deleted topic would lead to schema IDs being reused.
    if (this.topicId === null) await topic.create(limits)
    const { topicId, restores, mirrorId, deleteRetentionMs } = await topic.open(limits)
    const cause = this.topicId !== null && this.topicId !== topicId ? 'replaced' : this.restartCause
    if (cause !== null) {
      listener.restarted(cause)
      log?.[cause === 'replaced' ? 'warn' : 'info']({ topic: topic.name, cause }, 'reloading all schemas')
      this.next = 0
      this.consumer = null
      this.hasReachedEnd = false
    }
    listener.opened(restores, mirrorId)
    this.staleness.retentionMs = deleteRetentionMs
    if (this.next === 0) this.staleness.rewound()
    this.restartCause = null
    this.topicId = topicId
    this.lastError = null
    this.changed()
  }

  private async follow(): Promise<void> {
    const { client, clock, topic } = this.deps
    const from = this.next === 0 ? 'earliest' : { offset: this.next }
    const consumer = client.consumer({ assign: [{ topic: topic.name, partition: 0, from }], onOutOfRange: 'fail' })
    this.consumer = consumer
    this.isApplying = false
    let isChecked = false
    for await (const records of consumer.batches()) {
      // The consumer's position is already past these records, so `syncPosition` must not copy it until they are all
      // applied. For the same reason, an early return leaves the flag set.
      this.isApplying = true
      // Check the topic ID before applying the first batch. If the topic was replaced before the consumer started, the
      // consumer is reading the new topic from an offset of the old topic.
      if (!isChecked && (await topic.id({ signal: this.closing.signal })) !== this.topicId) return
      isChecked = true
      for (const [at, record] of records.entries()) {
        if (at > 0 && at % MAX_POLL_RECORDS === 0) await sleep(clock, 0, this.closing.signal)
        if (this.closing.signal.aborted || !this.mayPassTo(record.offset)) return
        this.apply(record)
      }
      this.isApplying = false
      this.failures = 0
      this.changed()
      clock.after(0, () => this.syncPosition())
    }
  }

  /**
   * Whether the reader may skip ahead to `offset`. If the reader has lagged for too long, compaction may have removed
   * tombstones that it has not read. Any gap larger than one transaction marker then forces a replay of the log.
   */
  private mayPassTo(offset: number): boolean {
    if (this.staleness.isStale && this.next > 0 && offset > this.next + 1) this.restartCause ??= 'compacted'
    return this.restartCause === null
  }

  private apply(record: ConsumedRecord): void {
    const { apply, broken } = this.deps.listener
    try {
      apply(readRecord(record))
    } catch (error) {
      broken(record.offset, errorMessage(error), tryDecodeKey(record.key ?? new Uint8Array()))
    }
    this.next = record.offset + 1
  }

  /**
   * Advances the reader's position to the consumer's position. Call this only from a timer. In a promise callback, the
   * consumer's position may already be past records that have not been applied yet.
   */
  private syncPosition(): void {
    const [position] = this.consumer?.position ?? []
    if (this.isApplying || position === undefined || position.offset <= this.next) return
    if (!this.mayPassTo(position.offset)) return this.consumer?.close()
    this.next = position.offset
    this.changed()
  }

  private changed(): void {
    for (const wake of this.waiting) wake()
  }
}

const UTF8 = new TextDecoder('utf-8', { fatal: true })

/** Parses a record of the schemas topic. Throws a descriptive error if it is invalid. */
function readRecord({ offset, key, value }: ConsumedRecord): LoggedRecord {
  if (key === null) throw new Error('the record has no key')
  return {
    offset,
    keyBytes: detachedBytes(key),
    key: decodeKey(key),
    // Karapace deletes with an empty value instead of null.
    value: value === null || value.length === 0 ? null : JSON.parse(UTF8.decode(value)),
  }
}
