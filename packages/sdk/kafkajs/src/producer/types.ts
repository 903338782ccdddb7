import type { Client, Health } from '@millrace/client'
import type { CompressionTypes } from '../constants.ts'
import type { CommonEvents, CommonListeners } from '../events.ts'
import type { Logger } from '../logger.ts'
import type { RetryOptions } from '../retry.ts'
import type { Message, Offsets, PartitionMetadata } from '../types.ts'

export interface PartitionerArgs {
  message: Message
  topic: string
  partitionMetadata: PartitionMetadata[]
}

/** Called once for each producer. Returns the function that chooses the partition of every message. */
export type ICustomPartitioner = () => (input: PartitionerArgs) => number
export type DefaultPartitioner = ICustomPartitioner
export type LegacyPartitioner = ICustomPartitioner

/** The options of `kafka.producer`. Times are milliseconds. */
export interface ProducerConfig {
  /** Prevents duplicates from retries. Default: on for sends with `acks: -1`. True rejects other `acks`. */
  idempotent?: boolean
  /** Enables `transaction`. */
  transactionalId?: string
  /** The cluster aborts a transaction that is open for more than this many milliseconds. Default 60000. */
  transactionTimeout?: number
  /** Whether a send may create a missing topic, if the cluster allows that. Default true. */
  allowAutoTopicCreation?: boolean
  /** After how many milliseconds metadata is refreshed, to find new partitions. Default 300000. */
  metadataMaxAge?: number
  /** The maximum number of requests in flight to each broker. The order of messages is kept with any number. */
  maxInFlightRequests?: number
  /** Creates the function that chooses the partition of a message. Default `Partitioners.DefaultPartitioner`. */
  createPartitioner?: ICustomPartitioner
  /** How sends are retried. Overrides the `retry` option of the `Kafka` instance. */
  retry?: RetryOptions
}

/** The settings of one call. */
export interface SendSettings {
  /** The required acknowledgements: all in-sync replicas (-1, the default), the leader (1), or none (0). */
  acks?: number
  /** The codec that compresses the messages. Default `CompressionTypes.None`. */
  compression?: CompressionTypes
  /** How long the broker may wait for replicas. Default 30000 ms. */
  timeout?: number
}

export interface TopicMessages {
  topic: string
  messages: Message[]
}

export interface ProducerRecord extends TopicMessages, SendSettings {}

export interface ProducerBatch extends SendSettings {
  /** The messages to send, grouped by their topics. */
  topicMessages?: TopicMessages[]
}

/** The result of a send for one partition. `baseOffset` is the offset of the send's first message in that partition. */
export type RecordMetadata = { topicName: string; partition: number; errorCode: number } & Partial<
  Record<'baseOffset' | 'logAppendTime' | 'logStartOffset' | 'offset' | 'timestamp', string>
>

/** The send methods. Messages are written to each partition in call order, and concurrent calls share requests. */
export type Sender = {
  /**
   * Sends messages to a topic. Resolves with one result per partition, once the messages are acknowledged according to
   * `acks`. If the call rejects, some of the messages may still have been written.
   */
  send(record: ProducerRecord): Promise<RecordMetadata[]>
  /** Sends messages to several topics, as `send` does to one. */
  sendBatch(batch: ProducerBatch): Promise<RecordMetadata[]>
}

export type Transaction = Sender & {
  /** Adds offsets, which are sent with the commit. */
  sendOffsets(offsets: { consumerGroupId: string } & Offsets): Promise<void>
  /**
   * Waits for all sends to finish, and then commits the transaction. If any message was not written, aborts the
   * transaction and rejects.
   */
  commit(): Promise<void>
  /** Aborts the transaction. Consumers skip its messages, unless they have `readUncommitted`. */
  abort(): Promise<void>
  /** Whether the transaction is still open. */
  isActive(): boolean
}

export type ProducerEvents = CommonEvents<'producer'>

export interface Producer extends Sender, CommonListeners<'producer'> {
  readonly events: ProducerEvents
  /** Connects and authenticates. Call it before the first send. Rejects if no broker can be reached. */
  connect(): Promise<void>
  /** Waits up to 30 s for the results of earlier sends, and aborts an open transaction. */
  disconnect(): Promise<void>
  /** Begins a transaction. Only one can be open. */
  transaction(): Promise<Transaction>
  /** Whether the producer was created with `idempotent`. */
  isIdempotent(): boolean
  /** The logger with the producer's namespace. */
  logger(): Logger
  /**
   * Returns the underlying `@millrace/client` client, which is closed by `disconnect`. The method always exists, but is
   * declared optional so that test doubles can omit it.
   */
  native?(): Client
  /** Returns the readiness and liveness of this producer. The method always exists, like `native`. */
  health?(): Health
}
