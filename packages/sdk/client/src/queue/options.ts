import { argument } from '@millrace/base'
import { RUN_FIELDS, type RetryOptions, type RunOptions } from '../group/handling/options.ts'
import { TOPICS } from '../group/options.ts'
import { abortSignal, callback, nonEmpty, topicName } from '../options.ts'
import { DECODING, type DecodingOptions } from '../records/decoder.ts'
import type { TopicPartition } from '../records/topic-partition.ts'

const { flag, numberAtLeast, objectOf, oneOf, optional } = argument

/** What a worker reported to the broker about a record, and whether the broker confirmed it. */
export interface Acknowledgement extends TopicPartition {
  readonly offset: number
  /** The last `attempt` of this delivery. */
  readonly attempt: number
  /**
   * `accept` if the record was handled or written to `deadLetter`, `release` if it is to be redelivered, and `reject`
   * if it has failed permanently.
   */
  readonly type: 'accept' | 'release' | 'reject'
  /**
   * The error if the broker refused the acknowledgement or did not confirm it, in which case the record may be
   * delivered again. Null if the broker stored the acknowledgement.
   */
  readonly error: Error | null
}

/** Options of `client.queue`. */
export interface QueueOptions<K = Uint8Array, V = Uint8Array> extends DecodingOptions<K, V> {
  /** The name of the share group. Each record goes to one of its workers. */
  readonly group: string
  /**
   * Topic names, or patterns that match a whole name. Patterns never match the queue's dead letter topics. Topics that
   * are created later are found within seconds.
   */
  readonly topics: readonly (string | RegExp)[]
  /**
   * Where the group starts in a topic that it has never read. Ignored if the group already has a
   * `share.auto.offset.reset` config. `earliest`, the default, sets that config. `latest` keeps the broker's default,
   * which skips records written before the first worker started.
   */
  readonly from?: 'earliest' | 'latest'
  /**
   * Whether the worker sets the group's `share.isolation.level` to `read_committed`, so that it runs no job of an open
   * or aborted transaction. Ignored if the group already has that config. Default true.
   */
  readonly committedOnly?: boolean
  /**
   * What to do if retention or `deleteRecords` has removed jobs that the group had not finished. With `fail`, the
   * default, `run` rejects and names their offsets. With `earliest`, the whole group continues without them.
   */
  readonly onOutOfRange?: 'earliest' | 'fail'
  /** The worker stops fetching while it holds this many bytes of records. Default 32 MiB. */
  readonly prefetchBytes?: number
  /**
   * Called once for each acknowledgement, when its outcome is known. The worker does not wait for the callback, but
   * stops if the callback throws or rejects.
   */
  readonly onAcknowledged?: (acknowledgement: Acknowledgement) => unknown
  /** `health()` reports that the worker is not live if a record stays unfinished this long. Default 5 minutes. */
  readonly stallTimeoutMs?: number | undefined
  /** Closes the queue when it is aborted. */
  readonly signal?: AbortSignal
}

/** Options of `queue.run`. */
export interface QueueRunOptions extends Pick<RunOptions, 'optionalOutputs'> {
  /** The number of records that are handled concurrently. Default 1. */
  readonly concurrency?: number
  /**
   * The number of attempts for a failing record, and the delays between them. Other records are handled during a delay.
   * Default: five attempts.
   */
  readonly retry?: RetryOptions
  /**
   * The dead letter topic for records that failed their last attempt, cannot be decoded, or have reached the delivery
   * limit. The worker writes such a record to this topic and then acknowledges it with `accept`. A missing topic is
   * created, with unlimited retention. `false` discards such records. Default: the group's
   * `errors.deadletterqueue.topic.name` if it has one, and otherwise `__dead.GROUP` (see `deadLetterTopic`).
   */
  readonly deadLetter?: string | false
  /**
   * Aborting this signal closes the queue. `run` then resolves once the records in progress are handled and
   * acknowledged.
   */
  readonly signal?: AbortSignal
}

export const QUEUE_OPTIONS = objectOf<QueueOptions>(
  "options, as in client.queue({ group: 'thumbnails', topics: ['uploads'] })",
  {
    group: nonEmpty,
    topics: TOPICS,
    from: optional(oneOf('earliest', 'latest')),
    committedOnly: optional(flag),
    onOutOfRange: optional(oneOf('earliest', 'fail')),
    prefetchBytes: optional(numberAtLeast(1)),
    stallTimeoutMs: optional(numberAtLeast(1)),
    onAcknowledged: optional(callback),
    signal: optional(abortSignal),
    ...DECODING,
  },
  {
    instead: {
      topic: 'use topics, which is a list',
      groupId: 'use group',
      concurrency: 'pass it to run',
      retry: 'pass it to run',
      deadLetter: 'pass it to run',
    },
  },
)

const TOPIC_OR_FALSE: argument.Validator = {
  expected: `${topicName.expected}, or false`,
  fits: (value) => value === false || topicName.fits(value),
}

export const QUEUE_RUN_OPTIONS = objectOf<QueueRunOptions>(
  'an options object',
  { ...RUN_FIELDS, deadLetter: optional(TOPIC_OR_FALSE) },
  {
    instead: { orderBy: 'a queue keeps no order; use client.consumer' },
  },
)
