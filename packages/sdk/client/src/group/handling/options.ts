import { argument } from '@millrace/base'
import { abortSignal, topicName } from '../../options.ts'
import type { ConsumedRecord } from '../../records/record.ts'

const { numberFrom, objectOf, oneOf, optional, wholeFrom } = argument

/** What a handler may want to know besides the record. */
export interface HandlerContext {
  /** 1 for the first attempt. It begins anew when another member, or this one after a restart, gets the record. */
  readonly attempt: number
  /**
   * Aborted when the result no longer counts, because the group has given the partition to another member, or the time for `close()` is over. The record comes again,
   * and an error of the handler is ignored. Pass it on to requests and pauses.
   */
  readonly signal: AbortSignal
}

export type RecordHandler<K = Uint8Array, V = Uint8Array> = (
  record: ConsumedRecord<K, V>,
  context: HandlerContext,
) => unknown

/** Thrown by a handler to say that another attempt cannot succeed. Any other error whose `retriable` is false says the same. */
export class NonRetriableError extends Error {
  override readonly name = 'NonRetriableError'
  readonly retriable = false
}

/** How often a failing record is handled, and when. */
export interface RetryOptions {
  /** How often the handler is called for a record at most. `Infinity` never gives it up. Default 5. */
  readonly attempts?: number
  /** The pause after the first attempt. It doubles after each further one, with a random deviation of up to 20 %. Default 1 s. */
  readonly delayMs?: number
  /** Default 1 minute. */
  readonly maxDelayMs?: number
}

export interface RunOptions {
  /** Records that are handled at the same time. Default 1. */
  readonly concurrency?: number
  /**
   * What is handled one after the other, in order: the records of a partition (the default), or only those with the same key. Records without a
   * key have no order with `key`.
   */
  readonly orderBy?: 'partition' | 'key'
  /** Handles a record again when the handler fails. Meanwhile the records that must follow it wait, and others go on. Default: one attempt. */
  readonly retry?: RetryOptions
  /**
   * The topic for records that failed at the last attempt, or that cannot be decoded. They count as handled once they are written there. Without
   * it the consumer ends with the error.
   */
  readonly deadLetter?: string
  /** Closes the consumer when it is aborted, so that `run` resolves once the records under way are handled and committed. */
  readonly signal?: AbortSignal
}

export const RUN_OPTIONS = objectOf<RunOptions>('an object with options', {
  concurrency: optional(wholeFrom(1)),
  orderBy: optional(oneOf('partition', 'key')),
  retry: optional(
    objectOf<RetryOptions>(
      'an object such as { attempts: 5 }',
      { attempts: optional(numberFrom(1)), delayMs: optional(numberFrom(0)), maxDelayMs: optional(numberFrom(0)) },
      {
        instead: {
          retries: 'use attempts, which counts the first one, too',
          initialRetryTime: 'use delayMs',
          maxRetryTime: 'use maxDelayMs',
        },
      },
    ),
  ),
  signal: optional(abortSignal),
  deadLetter: optional(topicName),
})
