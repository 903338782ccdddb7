import type { Client, Health } from '@millrace/client'
import type { GroupDescription } from '../admin/types.ts'
import type { InstrumentationEvent, RequestEvent, RequestQueueSizeEvent, RequestTimeoutEvent } from '../events.ts'
import type { Logger } from '../logger.ts'
import type { RetryOptions } from '../retry.ts'
import type { IHeaders, Offsets, TopicPartitions, Untyped } from '../types.ts'
import type { PartitionAssigner } from './assigners.ts'
import type * as events from './events.ts'

/** The options of `kafka.consumer`. Times are in milliseconds. */
export interface ConsumerConfig {
  /** The name of the consumer group. Its members share the partitions and the committed offsets. */
  groupId: string
  /** The assigners that distribute the partitions, in order of preference. Default: `PartitionAssigners.roundRobin`. */
  partitionAssigners?: PartitionAssigner[]
  /** The group removes a member that sends no heartbeat for this many milliseconds. Default 30000. */
  sessionTimeout?: number
  /** How many milliseconds a rebalance waits for the handlers of this member. Default 60000. */
  rebalanceTimeout?: number
  /** The milliseconds between heartbeats, which continue while a handler runs. Default 3000. */
  heartbeatInterval?: number
  /** How many bytes a broker collects before it responds to a fetch, for at most `maxWaitTimeInMs`. Default 1. */
  minBytes?: number
  /**
   * Controls prefetching: up to twice this many bytes are buffered, or more if concurrent handlers need it. It also
   * caps `maxBytesPerPartition`. Default 10 MiB.
   */
  maxBytes?: number
  /** The most bytes of one partition in a fetch. A larger batch is still returned whole. Default 1 MiB. */
  maxBytesPerPartition?: number
  /** How long a broker waits for `minBytes`. Default 5000. */
  maxWaitTimeInMs?: number
  /** Also delivers the records of open and aborted transactions. Default false. */
  readUncommitted?: boolean
  /** Reads from a replica in this rack. */
  rackId?: string
  /** Whether `subscribe` may create a missing topic. Default true. */
  allowAutoTopicCreation?: boolean
  /** After how many milliseconds metadata is refreshed, to find new partitions. Default 300000. */
  metadataMaxAge?: number
  /** Ignored. A consumer always has at most one fetch in flight per broker. */
  maxInFlightRequests?: number
  /** How requests are retried before the consumer crashes. Overrides the `retry` option of the `Kafka` instance. */
  retry?: RetryOptions
}

export type TopicPartition = { topic: string; partition: number }
export type TopicPartitionOffset = TopicPartition & { offset: string }
export type TopicPartitionOffsetAndMetadata = TopicPartitionOffset & {
  /** Text of your own that the group stores with the offset. Default: none. */
  metadata?: string | null
}
export type OffsetsByTopicPartition = Offsets

type MessageFields = Record<'key' | 'value', Buffer | null> & { offset: string; timestamp: string; attributes: number }
export type RecordBatchEntry = MessageFields & { headers: IHeaders; size?: never }
/** A message in the format used before Kafka 0.11. This package never delivers one. */
export type MessageSetEntry = MessageFields & { size: number; headers?: never }
export type KafkaMessage = RecordBatchEntry | MessageSetEntry

/** What one fetch has returned for a partition. */
export type Batch = TopicPartition & {
  messages: KafkaMessage[]
  highWatermark: string
  /** Whether `messages` is empty. */
  isEmpty(): boolean
  /** The offset of the batch's first message. Changing `messages` does not affect it. */
  firstOffset(): string | null
  /** The last offset of the batch, including transaction markers after its last message. */
  lastOffset(): string
  /** The lag at the end of this batch: `highWatermark - 1 - lastOffset`. */
  offsetLag(): string
  /** The lag after the first message of this batch: `highWatermark - 1 - firstOffset`. */
  offsetLagLow(): string
}

interface HandlerControls {
  /** Lets the client send heartbeats. Rejects if a rebalance is waiting for this handler to finish. */
  heartbeat: () => Promise<void>
  /** Pauses the partition, and returns a function that resumes it. */
  pause: () => () => void
}

export interface EachMessagePayload extends TopicPartition, HandlerControls {
  message: KafkaMessage
}

export interface EachBatchPayload extends HandlerControls {
  batch: Batch
  /** Marks the messages up to and including this offset as handled. */
  resolveOffset: (offset: string) => void
  /**
   * Commits the given offsets. Without arguments, commits only if `autoCommitInterval` or `autoCommitThreshold` is
   * reached.
   */
  commitOffsetsIfNecessary(this: void, offsets?: Offsets): Promise<void>
  /**
   * Returns the offsets that are resolved but not yet committed, in the format that `commitOffsetsIfNecessary` accepts.
   */
  uncommittedOffsets: () => OffsetsByTopicPartition
  /** False once the consumer is stopping. */
  isRunning: () => boolean
  /** Whether `seek` was called for the partition. */
  isStale: () => boolean
}

export type ConsumerEachMessagePayload = EachMessagePayload
export type ConsumerEachBatchPayload = EachBatchPayload
export type EachMessageHandler = (payload: EachMessagePayload) => Promise<void>
export type EachBatchHandler = (payload: EachBatchPayload) => Promise<void>

export type ConsumerRunConfig = {
  /**
   * Called for each message, in offset order within a partition. A message counts as handled when the returned promise
   * resolves.
   */
  eachMessage?: EachMessageHandler
  /** Called with the fetched messages of one partition. It is ignored if there is an `eachMessage`. */
  eachBatch?: EachBatchHandler
  /** Whether all messages of a batch count as handled when `eachBatch` returns. Default true. */
  eachBatchAutoResolve?: boolean
  /** The number of partitions whose handlers may run at the same time. Default 1. */
  partitionsConsumedConcurrently?: number
  /** Commits after each batch. Default true. */
  autoCommit?: boolean
  /**
   * Whether to commit each partition's start position even with `autoCommit: false`. If false, a restart or rebalance
   * before the application's first commit skips to the end, as in KafkaJS, which lacks this option. Default true.
   */
  commitStart?: boolean
  /** Also commits within a batch, after this many milliseconds. */
  autoCommitInterval?: number | null
  /** Also commits within a batch, after this many messages. */
  autoCommitThreshold?: number | null
}

export type ConsumerSubscribeTopics = {
  topics: (string | RegExp)[]
  /** Whether a partition without a committed offset is read from its start instead of its end. Default false. */
  fromBeginning?: boolean
}
export type ConsumerSubscribeTopic = {
  topic: string | RegExp
  /** Whether a partition without a committed offset is read from its start instead of its end. Default false. */
  fromBeginning?: boolean
}

/** A whole topic, or some of its partitions. */
export type TopicSelection = {
  topic: string
  /** The partitions of the topic to pause or resume. Default: all. */
  partitions?: number[]
}

type Name<Key extends keyof events.ConsumerEvents> = events.ConsumerEvents[Key]
type Listener<Event> = (event: Event) => void

/** A member of a consumer group. */
export type Consumer = {
  readonly events: events.ConsumerEvents
  /** Connects and authenticates, without joining the group. Rejects if no broker can be reached. */
  connect(): Promise<void>
  /** Adds topics for `run` to read. Regular expressions are evaluated once, in this call. */
  subscribe(subscription: ConsumerSubscribeTopics | ConsumerSubscribeTopic): Promise<void>
  /**
   * Joins the group and starts calling the handler. Resolves once the consumer has joined. If the join fails, resolves
   * after the `CRASH` event.
   */
  run(config?: ConsumerRunConfig): Promise<void>
  /** Stops delivering the messages of these topics or partitions until `resume`. They stay assigned. */
  pause(topics: TopicSelection[]): void
  /** Delivers the messages of paused topics or partitions again. */
  resume(topics: TopicSelection[]): void
  /** The paused partitions among those that are assigned to this member. */
  paused(): TopicPartitions[]
  /** Seeks in a partition, as soon as it is assigned. The offset `-2` means earliest, and `-1` latest. */
  seek(position: TopicPartitionOffset): void
  /**
   * Commits the given offsets, each of which is the offset of the next message to read. The consumer's current position
   * does not change.
   */
  commitOffsets(offsets: TopicPartitionOffsetAndMetadata[]): Promise<void>
  /** The state and the members of this consumer's group. */
  describeGroup(): Promise<GroupDescription>
  /** Waits for the handlers, commits and leaves the group. `run` may follow. */
  stop(): Promise<void>
  /** Stops, and closes the connections. */
  disconnect(): Promise<void>
  /** The logger with the consumer's namespace. */
  logger(): Logger
  /** Adds a listener for one of `events`, and returns a function that removes it. Listener errors are only logged. */
  on(name: Name<'CONNECT' | 'DISCONNECT' | 'STOP'>, listener: Listener<InstrumentationEvent<null>>): () => void
  on(name: Name<'CRASH'>, listener: Listener<events.ConsumerCrashEvent>): () => void
  on(name: Name<'GROUP_JOIN'>, listener: Listener<events.ConsumerGroupJoinEvent>): () => void
  on(name: Name<'REBALANCING'>, listener: Listener<events.ConsumerRebalancingEvent>): () => void
  on(name: Name<'HEARTBEAT'>, listener: Listener<events.ConsumerHeartbeatEvent>): () => void
  on(
    name: Name<'RECEIVED_UNSUBSCRIBED_TOPICS'>,
    listener: Listener<events.ConsumerReceivedUnsubcribedTopicsEvent>,
  ): () => void
  on(name: Name<'FETCH_START'>, listener: Listener<events.ConsumerFetchStartEvent>): () => void
  on(name: Name<'FETCH'>, listener: Listener<events.ConsumerFetchEvent>): () => void
  on(name: Name<'START_BATCH_PROCESS'>, listener: Listener<events.ConsumerStartBatchProcessEvent>): () => void
  on(name: Name<'END_BATCH_PROCESS'>, listener: Listener<events.ConsumerEndBatchProcessEvent>): () => void
  on(name: Name<'COMMIT_OFFSETS'>, listener: Listener<events.ConsumerCommitOffsetsEvent>): () => void
  on(name: Name<'REQUEST'>, listener: Listener<RequestEvent>): () => void
  on(name: Name<'REQUEST_TIMEOUT'>, listener: Listener<RequestTimeoutEvent>): () => void
  on(name: Name<'REQUEST_QUEUE_SIZE'>, listener: Listener<RequestQueueSizeEvent>): () => void
  on(name: Name<keyof events.ConsumerEvents>, listener: Listener<InstrumentationEvent<Untyped>>): () => void
  /**
   * Returns the underlying `@millrace/client` client. That client is closed when the consumer crashes or disconnects.
   * The method is declared optional so that test doubles can omit it.
   */
  native?(): Client
  /** Returns the readiness and liveness of this consumer. The method always exists, like `native`. */
  health?(): Health
}
