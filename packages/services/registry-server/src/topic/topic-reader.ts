import { doubled, ErrorCode, isRetriable, type Logger, MillraceError, detachedBytes } from '@millrace/base'
import { type Client, type ConsumedRecord, type Consumer, KafkaError } from '@millrace/client'
import { Absence } from './absence.ts'
import { type Clock, pause, pauseAfter, unlessAborted } from './clock.ts'
import type { BrokenListener, LoggedRecord } from './registry-log.ts'
import { decodeKey, keyIn } from './schema-key.ts'
import type { LogEnd, SchemasTopic } from './schemas-topic.ts'

/** What a reader tells; see `OpenRegistryLog`. */
export interface ReaderListener {
  readonly apply: (record: LoggedRecord) => void
  readonly broken: BrokenListener
  /** Throws if the state can't begin anew. */
  readonly restarted: (cause: RestartCause) => void
}

/** `replaced`: the records that were applied are not those of the log any more. `compacted`: deletions may be gone that were not applied. */
export type RestartCause = 'replaced' | 'compacted'

export interface ReaderParts {
  readonly client: Client
  readonly topic: SchemasTopic
  readonly clock: Clock
  readonly log: Logger | null
  readonly listener: ReaderListener
}

/** After a failure of reading. The client itself repeats what is temporary. */
const PAUSES = { first: 100, longest: 5_000 }
/** After a failed question for the end of the log, while somebody waits for the answer. */
const SHORT_PAUSES = { first: 20, longest: 1_000 }
/** When the position is looked at while somebody waits for it: the client passes the end of a transaction without telling. */
const LOOKS = { first: 5, longest: 200 }
/** How often the end of the log is asked for again while somebody waits for it. An answer may come from a broker that has missed the latest changes. */
const ASK_AGAIN_MS = 1_000
/** Then the question is asked again, because its broker may have died. */
const ANSWER_MS = 3_000

/** Records that are applied before others have their turn. A node that opens a large registry must go on answering its cluster. */
const MAX_AT_ONCE = 500

/** Reads the topic as long as the registry runs, and passes its committed records on. */
export class TopicReader {
  private readonly parts: ReaderParts
  private readonly closing = new AbortController()
  private reading: Promise<void> = Promise.resolve()
  private consumer: Consumer | null = null
  /** Null before the topic was found. */
  private topicId: string | null = null
  /** Why the log must be read from its start. */
  private restartCause: RestartCause | null = null
  private readonly absence: Absence
  private hasReachedEnd = false
  private next = 0
  private isApplying = false
  private failures = 0
  /** Why the topic is not read at present. */
  private lastError: Error | null = null
  /** Why the last question for its end had no answer. */
  private lastRefusal: Error | null = null
  /** Resolves when the present question for the end of the log was answered. */
  private question: Promise<unknown> = Promise.resolve()
  private nextQuestion: Promise<LogEnd> | null = null
  private readonly waiting = new Set<() => void>()

  constructor(parts: ReaderParts) {
    this.parts = parts
    this.absence = new Absence(parts.clock)
  }

  /** Everything before this offset was applied. */
  get position(): number {
    return this.next
  }

  /** False from a restart until `readToEnd` resolves: the state has only some of the records then. */
  get isWhole(): boolean {
    return this.hasReachedEnd && this.restartCause === null
  }

  /** What keeps the log from being read at present. */
  get failure(): Error | null {
    return this.lastError ?? this.lastRefusal
  }

  /** Begins to read, and does so until `close`. Resolves when the topic was found for the first time. Rejects if it can't be used. */
  async start(signal: AbortSignal): Promise<void> {
    this.reading = this.read()
    await this.until(() => this.topicId !== null, signal)
  }

  async close(): Promise<void> {
    this.closing.abort(new MillraceError('REQUEST_REFUSED', 'The schema registry was stopped.'))
    this.consumer?.close()
    await this.reading
    this.absence.stop()
  }

  /** Resolves when everything that is committed now was applied. */
  async readToEnd(signal: AbortSignal): Promise<void> {
    for (;;) {
      const end = await this.end(signal)
      // The consumer learns of another topic only when a broker refuses its next request.
      if (this.topicId !== null && this.topicId !== end.topicId) this.consumer?.close()
      let isOutdated = false
      const timer = this.parts.clock.after(ASK_AGAIN_MS, () => (isOutdated = true))
      const isReached = (): boolean =>
        this.restartCause === null && this.topicId === end.topicId && this.next >= end.offset
      await this.until(() => isReached() || isOutdated, signal).finally(() => timer.cancel())
      if (isReached()) break
    }
    this.hasReachedEnd = true
    if (!this.closing.signal.aborted) this.absence.caughtUp()
  }

  /**
   * Resolves when the condition holds, which is looked at after each change of the position. Rejects with the reason of the signal, and if the topic
   * can't be read as long as nobody changes something.
   */
  async until(isTrue: () => boolean, signal: AbortSignal): Promise<void> {
    for (let looks = 0; !isTrue(); looks++) {
      signal.throwIfAborted()
      if (this.lastError !== null && !isRetriable(this.lastError)) throw this.lastError
      await this.change(doubled(LOOKS, looks), signal)
    }
  }

  /** Asks until there is an answer: elections of leaders take a moment. */
  private async end(signal: AbortSignal): Promise<LogEnd> {
    for (let failures = 0; ; failures++) {
      try {
        const end = await unlessAborted(this.askEnd(), signal)
        this.lastRefusal = null
        return end
      } catch (error) {
        signal.throwIfAborted()
        if (!isRetriable(error)) throw error
        this.lastRefusal = error as Error
        await pauseAfter(this.parts.clock, SHORT_PAUSES, failures, signal)
      }
    }
  }

  /** One question at a time. All who come during one share the next: its answer has everything that was written before they came. */
  private askEnd(): Promise<LogEnd> {
    this.nextQuestion ??= this.question.then(() => {
      this.nextQuestion = null
      const answer = this.parts.topic.end({ signal: this.closing.signal, timeoutMs: ANSWER_MS })
      this.question = answer.catch(() => undefined)
      return answer
    })
    return this.nextQuestion
  }

  private change(atMostMs: number, signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel()
        this.waiting.delete(end)
        signal.removeEventListener('abort', end)
        resolve()
      }
      const timer = this.parts.clock.after(atMostMs, () => {
        this.look()
        end()
      })
      this.waiting.add(end)
      signal.addEventListener('abort', end, { once: true })
    })
  }

  private async read(): Promise<void> {
    const { signal } = this.closing
    const { clock, log, topic } = this.parts
    while (!signal.aborted) {
      try {
        await this.open()
        await this.follow()
      } catch (error) {
        if (signal.aborted) return
        // Another topic has the name now, or an unclean election has lost records.
        if (error instanceof KafkaError && error.code === ErrorCode.OFFSET_OUT_OF_RANGE) this.restartCause = 'replaced'
        else this.lastError = error as Error
        this.changed()
        await pauseAfter(clock, PAUSES, this.failures++, signal)
        // Meanwhile a registry that has just started ends if its topic can't be used.
        if (!signal.aborted) log?.warn({ topic: topic.name, error }, 'schemas cannot be read, trying again')
      }
    }
  }

  private async open(): Promise<void> {
    const { listener, log, topic } = this.parts
    const limits = { signal: this.closing.signal }
    // A topic that was deleted while the registry runs is not replaced by an empty one: ids of schemas would be given a second time.
    if (this.topicId === null) await topic.create(limits)
    const { topicId, deleteRetentionMs } = await topic.open(limits)
    const cause = this.topicId !== null && this.topicId !== topicId ? 'replaced' : this.restartCause
    if (cause !== null) {
      listener.restarted(cause)
      log?.[cause === 'replaced' ? 'warn' : 'info']({ topic: topic.name, cause }, 'all schemas are read again')
      this.next = 0
      this.consumer = null
      this.hasReachedEnd = false
    }
    this.absence.retentionMs = deleteRetentionMs
    if (this.next === 0) this.absence.rewound()
    this.restartCause = null
    this.topicId = topicId
    this.lastError = null
    this.changed()
  }

  private async follow(): Promise<void> {
    const { client, clock, topic } = this.parts
    const from = this.next === 0 ? 'earliest' : { offset: this.next }
    const consumer = client.consumer({ assign: [{ topic: topic.name, partition: 0, from }], onOutOfRange: 'fail' })
    this.consumer = consumer
    this.isApplying = false
    let isChecked = false
    for await (const records of consumer.batches()) {
      // Stays set if this loop ends early: the position of the consumer has passed records then that were not applied.
      this.isApplying = true
      // The topic may have been replaced before the consumer asked for it, which then reads the new one from the old place on.
      if (!isChecked && (await topic.id({ signal: this.closing.signal })) !== this.topicId) return
      isChecked = true
      for (const [at, record] of records.entries()) {
        if (at > 0 && at % MAX_AT_ONCE === 0) await pause(clock, 0, this.closing.signal)
        if (this.closing.signal.aborted || !this.mayPassTo(record.offset)) return
        this.apply(record)
      }
      this.isApplying = false
      this.failures = 0
      this.changed()
      clock.after(0, () => this.look())
    }
  }

  /** A gap of more than the end of one transaction has aborted or compacted records. After a long absence, deletions may have been among them. */
  private mayPassTo(offset: number): boolean {
    if (this.absence.isLong && this.next > 0 && offset > this.next + 1) this.restartCause ??= 'compacted'
    return this.restartCause === null
  }

  private apply(record: ConsumedRecord): void {
    const { apply, broken } = this.parts.listener
    try {
      apply(readRecord(record))
    } catch (error) {
      broken(
        record.offset,
        error instanceof Error ? error.message : String(error),
        keyIn(record.key ?? new Uint8Array()),
      )
    }
    this.next = record.offset + 1
  }

  /**
   * Takes over the position of the consumer. Only timers may call this: while promises are being settled, the position is ahead of the records that were
   * applied.
   */
  private look(): void {
    const [place] = this.consumer?.position ?? []
    if (this.isApplying || place === undefined || place.offset <= this.next) return
    if (!this.mayPassTo(place.offset)) return this.consumer?.close()
    this.next = place.offset
    this.changed()
  }

  private changed(): void {
    for (const wake of this.waiting) wake()
  }
}

const UTF8 = new TextDecoder('utf-8', { fatal: true })

/** Throws an error that says what is wrong. */
function readRecord({ offset, key, value }: ConsumedRecord): LoggedRecord {
  if (key === null) throw new Error('the record has no key')
  return {
    offset,
    keyBytes: detachedBytes(key),
    key: decodeKey(key),
    // Karapace deletes with an empty value instead of none.
    value: value === null || value.length === 0 ? null : JSON.parse(UTF8.decode(value)),
  }
}
