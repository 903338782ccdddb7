import { MAX_DELAY_MS } from '@millrace/records'
import { argument } from '@millrace/base'
import type { FailurePolicy } from '../../failure-scope.ts'
import { abortSignal, callback, topicName } from '../../options.ts'
import { delayMs } from '../../producer/scheduling.ts'
import type { ConsumedRecord, Duration } from '../../records/record.ts'
import type { TopicPartition } from '../../records/topic-partition.ts'
import { isSubscribed } from '../membership/subscribed-topics.ts'
import { TOPICS } from '../options.ts'

const { listOf, numberAtLeast, objectOf, oneOf, optional, integerAtLeast } = argument

/** The context that a handler receives with each record. */
export interface HandlerContext {
  /**
   * The attempt number, starting at 1. In a group consumer, the count resets after a restart or when the partition
   * moves to another member. In a queue, the count includes deliveries to other workers. With `retry.delays`, only
   * failed attempts raise the count, in both group consumers and queues. A `DependencyError` never does.
   */
  readonly attempt: number
  /**
   * A signal to pass to the handler's requests and timers. It is aborted when the handler's result no longer matters:
   * the partition was assigned to another member, a queue has lost the record's lock, or the `close()` timeout has
   * expired. The record is then redelivered, and any error from the handler is ignored.
   */
  readonly signal: AbortSignal
}

export type RecordHandler<K = Uint8Array, V = Uint8Array> = (
  record: ConsumedRecord<K, V>,
  context: HandlerContext,
) => unknown

/** The retry policy for failing records. */
export interface RetryOptions {
  /** The maximum number of handler calls per record. `Infinity` retries forever. Default 5. */
  readonly attempts?: number
  /** The backoff after the first attempt. It doubles after each further one, with up to 20 % jitter. Default 1 s. */
  readonly delayMs?: number
  /** The limit of the growing backoff between two attempts, in milliseconds. Default 1 minute. */
  readonly maxDelayMs?: number
  /**
   * The delay before each retry, such as `['10s', '5m', '1h']`, as an alternative to the other retry options. The
   * record waits in the cluster, so it does not occupy a worker, hold a lock or block its partition. Later records are
   * handled in the meantime. Only `run` supports this option.
   */
  readonly delays?: readonly Duration[]
}

export interface RunOptions {
  /** The number of records that are handled concurrently. Default 1. */
  readonly concurrency?: number
  /**
   * Which records are handled sequentially: those of a partition (the default), or only those with the same key. With
   * `key`, records without a key are handled in any order.
   */
  readonly orderBy?: 'partition' | 'key'
  /**
   * Retries a record when the handler fails. Records that must follow it (see `orderBy`) wait, while other records
   * continue. Default: one attempt.
   */
  readonly retry?: RetryOptions
  /**
   * The dead letter topic for records that fail their last attempt or cannot be decoded. A record counts as handled
   * once it is written to this topic. A missing topic is created, with unlimited retention. Without this option, such a
   * record stops the consumer with the error.
   */
  readonly deadLetter?: string
  /**
   * Output topics that records choose and that need not exist, such as reply topics. If a send fails because such a
   * topic is missing, the record is at fault. By default, it waits for the topic. A pattern must match the whole name.
   */
  readonly optionalOutputs?: readonly (string | RegExp)[]
  /**
   * Aborting this signal closes the consumer. `run` then resolves once the records in progress are handled and
   * committed.
   */
  readonly signal?: AbortSignal
}

export const RETRY_DEFAULTS = { attempts: 5, delayMs: 1_000, maxDelayMs: 60_000 }
/** The backoff while a record of a group consumer waits for a dependency. */
export const WAIT_BACKOFF = { backoffMs: 100, backoffMaxMs: 5_000 }

/** Returns the policy for the options of `run`. */
export function failurePolicy({ retry, deadLetter, optionalOutputs = [] }: RunOptions): FailurePolicy {
  const { attempts = RETRY_DEFAULTS.attempts, delays } = retry ?? { attempts: 1 }
  return {
    attempts: delays === undefined ? attempts : delays.length + 1,
    exhausted: deadLetter === undefined ? 'stop' : 'dead letter',
    isOptionalOutput: (topic) => isSubscribed(topic, optionalOutputs),
  }
}

const DELAY: argument.Validator = {
  expected: "milliseconds or a duration such as '5m', of at most 366 days",
  fits: (value) => delayMs(value) <= MAX_DELAY_MS,
}

/** The options of `run` that group consumers and queues share. */
export const RUN_FIELDS = {
  concurrency: optional(integerAtLeast(1)),
  retry: optional(
    objectOf<RetryOptions>(
      'an object such as { attempts: 5 }',
      {
        attempts: optional(numberAtLeast(1)),
        delayMs: optional(numberAtLeast(0)),
        maxDelayMs: optional(numberAtLeast(0)),
        delays: optional(listOf(DELAY, "a list such as ['10s', '5m']")),
      },
      {
        instead: {
          retries: 'use attempts, which includes the first attempt',
          initialRetryTime: 'use delayMs',
          maxRetryTime: 'use maxDelayMs',
        },
      },
    ),
  ),
  signal: optional(abortSignal),
  deadLetter: optional(topicName),
  optionalOutputs: optional(TOPICS),
}

export const RUN_OPTIONS = objectOf<RunOptions>('an options object', {
  ...RUN_FIELDS,
  orderBy: optional(oneOf('partition', 'key')),
})

/**
 * Returns the delay in milliseconds before a failed record is delivered again, or null to stop the consumer with the
 * error. `attempt` is 1 after the record's first failure.
 */
export type RetryDelay = (error: unknown, attempt: number) => number | null

/** Offsets that have only transaction markers and aborted records. */
export interface SkippedOffsets extends TopicPartition {
  readonly firstOffset: number
  readonly nextOffset: number
  readonly highWatermark: number
}

/** Options of `consumer.runBatches`. */
export interface RunBatchesOptions extends Pick<RunOptions, 'signal'> {
  /** The number of partitions that are handled concurrently. Default 1. */
  readonly concurrency?: number
  /**
   * With `auto` (the default), the whole batch counts as handled when the handler returns. With `manual`, the handler
   * must call `markHandled`, and unmarked records are delivered again.
   */
  readonly mark?: 'auto' | 'manual'
  /**
   * Delivers the unmarked records again when the handler fails. Other partitions continue meanwhile. Default: one
   * attempt.
   */
  readonly retry?: Omit<RetryOptions, 'delays'> | RetryDelay
  /**
   * Called when the position advances past offsets that have no records, such as transaction markers. The consumer can
   * reach the end of a partition this way without a handler call. The callback is not awaited, but if it fails, the
   * consumer stops.
   */
  readonly onSkipped?: (skipped: SkippedOffsets) => unknown
}

export const RUN_BATCHES_OPTIONS = objectOf<RunBatchesOptions>(
  'an options object',
  {
    concurrency: RUN_FIELDS.concurrency,
    mark: optional(oneOf('auto', 'manual')),
    retry: optional({
      ...RUN_FIELDS.retry,
      expected: 'an object such as { attempts: 5 }, without delays, which need consumer.run',
      fits: (value) => RUN_FIELDS.retry.fits(value) && (value as RetryOptions | undefined)?.delays === undefined,
    }),
    onSkipped: optional(callback),
    signal: RUN_FIELDS.signal,
  },
  { instead: { deadLetter: 'use consumer.run', orderBy: 'use consumer.run' } },
)
