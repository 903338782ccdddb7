import { getOrInsert } from '@millrace/base'
import {
  type Client,
  type FailedAttempt,
  type ProducerRecord,
  type SendOptions,
  TimeoutError,
  type TopicMetadata,
} from '@millrace/client'
import { type ClientWorld, sendError } from '@millrace/client/internal'
import { toKafkaJSError } from '../error-mapping.ts'
import { type KafkaJSError, KafkaJSNonRetriableError } from '../errors.ts'
import { toPartitionMetadata } from '../metadata.ts'
import type { Message, PartitionMetadata } from '../types.ts'
import { toRecord } from './messages.ts'
import type { ICustomPartitioner, RecordMetadata, TopicMessages } from './types.ts'
import type { Writer } from './writer.ts'

export interface RouterOptions {
  readonly world: ClientWorld
  readonly partitioner: ReturnType<ICustomPartitioner>
  readonly createsTopics: boolean
  readonly metadataMaxAgeMs: number
  readonly mayRetry: (attempt: FailedAttempt) => boolean
}

/** One call of `send` or `sendBatch`. */
export interface Send {
  readonly batch: readonly TopicMessages[]
  readonly writer: Writer
  readonly options: SendOptions | undefined
  /** Runs after earlier sends to the topics were passed on, and delays this one. */
  readonly before: (() => Promise<void>) | undefined
}

/**
 * Runs the application's partitioner. If a send has to wait for topic metadata, later sends to the same topics queue
 * behind it.
 */
export class Router {
  private readonly client: Client
  private readonly options: RouterOptions
  private readonly partitions = new WeakMap<TopicMetadata, PartitionMetadata[]>()
  private readonly lookups = new Map<string, Promise<TopicMetadata>>()
  /**
   * For each topic, a promise that resolves when the last queued send has handed its records to the native producer, or
   * has failed.
   */
  private readonly waiting = new Map<string, Promise<void>>()

  constructor(client: Client, options: RouterOptions) {
    this.client = client
    this.options = options
  }

  /**
   * Chooses a partition for each message, and passes the resulting records to the writer. If any message fails in this
   * step, none is passed on. Never throws: it rejects with the error that the application is to see.
   */
  route(send: Send): Promise<RecordMetadata[]> {
    if (send.before !== undefined || !this.hasFreshMetadata(send.batch)) return this.routeLater(snapshot(send))
    try {
      return send.writer.write(this.toRecords(send.batch), send.options)
    } catch (error) {
      return Promise.reject(send.writer.error(error))
    }
  }

  /** Like `route`, for one message without options. Returns null if the message would have to wait for metadata. */
  routeOne({ topic, messages }: TopicMessages, writer: Writer): Promise<RecordMetadata[]> | null {
    const { producer } = writer
    // The record shares this reading of the clock.
    const { now } = producer.clock.hold()
    try {
      const metadata = this.freshMetadata(topic, now)
      if (metadata === null) return null
      const message = messages[0] as Message
      const { partitioner } = this.options
      const partition = partitioner({ topic, partitionMetadata: this.partitionsOf(metadata), message })
      return producer.sendAs(toRecord(message, topic, partition), writer)
    } catch (error) {
      return Promise.reject(writer.error(error))
    } finally {
      producer.clock.release()
    }
  }

  /** Resolves when all sends that are waiting for metadata have been routed or have failed. */
  async drained(): Promise<void> {
    await Promise.all(this.waiting.values())
  }

  /**
   * Triggers auto-creation of a topic that was deleted while records were queued for it. Errors are ignored here,
   * because the queued records will fail with their own error.
   */
  restore(topic: string): void {
    if (this.options.createsTopics && this.client.cachedMetadata(topic) === null)
      this.lookUp(topic).catch(() => undefined)
  }

  private hasFreshMetadata(batch: readonly TopicMessages[]): boolean {
    const now = this.options.world.now()
    for (const { topic } of batch) if (this.freshMetadata(topic, now) === null) return false
    return true
  }

  /** Returns null if the cached metadata is too old, or if earlier sends to the topic are waiting. */
  private freshMetadata(topic: string, now: number): TopicMetadata | null {
    const cached = this.waiting.size > 0 && this.waiting.has(topic) ? null : this.client.cachedMetadata(topic)
    return cached !== null && now - cached.fetchedAt < this.options.metadataMaxAgeMs ? cached : null
  }

  private partitionsOf(metadata: TopicMetadata): PartitionMetadata[] {
    let partitions = this.partitions.get(metadata)
    if (partitions === undefined) this.partitions.set(metadata, (partitions = toPartitionMetadata(metadata)))
    return partitions
  }

  private async routeLater({ batch, writer, options, before }: Send): Promise<RecordMetadata[]> {
    const earlier = batch.flatMap(({ topic }) => this.waiting.get(topic) ?? [])
    const lookups = Promise.all(batch.map(({ topic }) => this.waitForMetadata(topic)))
    const turn = Promise.withResolvers<void>()
    for (const { topic } of batch) this.waiting.set(topic, turn.promise)
    try {
      await Promise.allSettled([lookups, ...earlier])
      if (before !== undefined) await before()
      // The write is not awaited, so that the next send does not wait for this acknowledgement.
      return writer.write(this.toRecords(batch, await lookups), options)
    } catch (error) {
      throw writer.error(error)
    } finally {
      for (const { topic } of batch) if (this.waiting.get(topic) === turn.promise) this.waiting.delete(topic)
      turn.resolve()
    }
  }

  /**
   * Looks up a topic's metadata, and retries for as long as the send itself would be retried. A single lookup would
   * time out too early. Sends also share lookups, so this send may join one that is about to time out.
   */
  private async waitForMetadata(topic: string): Promise<TopicMetadata> {
    const startedAt = this.options.world.now()
    for (;;) {
      try {
        return await this.lookUp(topic)
      } catch (error) {
        const attempt = { topic, wasSent: false, sendCount: 0, unreachableMs: this.options.world.now() - startedAt }
        if (!(error instanceof TimeoutError && this.options.mayRetry({ ...attempt, error }))) throw error
      }
    }
  }

  private lookUp(topic: string): Promise<TopicMetadata> {
    return getOrInsert(this.lookups, topic, () =>
      this.client
        .metadata(topic, { create: this.options.createsTopics })
        .catch((error: Error) => {
          const cause = toKafkaJSError(sendError(error, false)) as KafkaJSError
          throw cause.retriable ? error : new KafkaJSNonRetriableError(cause, { cause })
        })
        .finally(() => this.lookups.delete(topic)),
    )
  }

  /** `topics` has the metadata for each entry of the batch. Without it, all the metadata must be cached. */
  private toRecords(batch: readonly TopicMessages[], topics?: readonly TopicMetadata[]): ProducerRecord[] {
    const { partitioner } = this.options
    // Plain loops and an array of the right size, because closures and growing arrays double the cost of a small send.
    // oxlint-disable-next-line unicorn/no-new-array
    const records = new Array<ProducerRecord>(batch[0]?.messages.length ?? 0)
    let count = 0
    for (let at = 0; at < batch.length; at++) {
      const { topic, messages } = batch[at] as TopicMessages
      const metadata = topics?.[at] ?? (this.client.cachedMetadata(topic) as TopicMetadata)
      const partitionMetadata = this.partitionsOf(metadata)
      for (const message of messages)
        records[count++] = toRecord(message, topic, partitioner({ topic, partitionMetadata, message }))
    }
    return records
  }
}

/**
 * Copies a send that has to wait, because the application may reuse its objects and arrays as soon as `send` returns.
 * The originals must not be kept either. If those of the first sends survive a garbage collection, V8 allocates those
 * of all later sends in the old generation, which makes each send a third more expensive.
 */
function snapshot({ batch, writer, options, before }: Send): Send {
  const entries = batch.map(({ topic, messages }) => ({ topic, messages: messages.map(copyMessage) }))
  return { batch: entries, writer, options, before }
}

/** An instance of a class is kept as it is, because a partitioner may call its methods. */
function copyMessage(message: Message): Message {
  return Object.getPrototypeOf(message) === Object.prototype ? { ...message } : message
}
