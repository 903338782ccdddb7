import { argument, MillraceError } from '@millrace/base'
import { START_POSITION, type StartPosition } from '../cluster/list-offsets.ts'
import { abortSignal, check, withDefaults } from '../options.ts'
import { DECODING, type DecodingOptions } from '../records/decoder.ts'
import type { FetchSettings } from './fetch-requests.ts'

const { flag, listOf, numberAtLeast, objectOf, oneOf, optional, text, integerAtLeast } = argument

/** A topic or partition to read. */
export interface Assignment {
  readonly topic: string
  /**
   * The partition to read. Default: all partitions of the topic. Partitions that are added later are read too, unless
   * `until` is set.
   */
  readonly partition?: number
  /** Where reading starts: at either end, at an offset, or at a timestamp. Default `earliest`. */
  readonly from?: StartPosition
  /** The offset at which to stop reading (exclusive). The iteration completes when all partitions have stopped. */
  readonly to?: number
}

/** Options of `client.consumer`. */
export interface ConsumerOptions<K = Uint8Array, V = Uint8Array> extends DecodingOptions<K, V> {
  /** The topics or partitions to read, each with its start position, as in `[{ topic: 'orders', from: 'latest' }]`. */
  readonly assign: readonly Assignment[]
  /** With `end`, the consumer stops after the records that exist when it starts. By default it keeps reading. */
  readonly until?: 'end'
  /** How long a broker waits for `minBytes` before it responds. Default 500 ms. */
  readonly maxWaitMs?: number
  /**
   * How many bytes a broker collects before it responds to a fetch, for at most `maxWaitMs`. A higher value saves
   * requests and adds latency. Default 1: a broker responds as soon as there is a record.
   */
  readonly minBytes?: number
  /**
   * Reads from a replica in this rack or availability zone, if the brokers have a `replica.selector.class`. Default:
   * `rack` of the client.
   */
  readonly rack?: string | undefined
  /**
   * The maximum bytes per partition in a fetch, and per batch delivered to the application, before decompression. A
   * producer batch above the limit is still returned whole. Default 1 MiB.
   */
  readonly maxPartitionBytes?: number
  /**
   * The maximum number of records in a batch, like Kafka's `max.poll.records`. Default 10,000. For `runBatches` the
   * default is unlimited, because its handler can stop partway through a batch. If this option is not set, a group
   * consumer's `batches()` also limits each batch to what the loop can handle in about 5 s.
   */
  readonly maxBatchRecords?: number | undefined
  /**
   * The memory limit for records that are being fetched, buffered or handled. A single batch that exceeds the limit is
   * still read. Default 32 MiB.
   */
  readonly prefetchBytes?: number
  /** Skip records of aborted transactions, and wait for open ones to complete (`read_committed`). Default true. */
  readonly committedOnly?: boolean
  /** What to do if the position is out of range, or the topic was deleted and recreated. Default `fail`. */
  readonly onOutOfRange?: 'earliest' | 'latest' | 'fail'
  /**
   * How long retriable errors may block a partition before the iteration fails. Default: the client's retry timeout
   * with `until: 'end'`, otherwise no limit. Even without a limit, a deleted topic fails the iteration after the retry
   * timeout.
   */
  readonly giveUpAfterMs?: number
  /** `health()` reports that the consumer is not live if a record stays unfinished this long. Default 5 minutes. */
  readonly stallTimeoutMs?: number | undefined
  /** Closes the consumer when it is aborted. */
  readonly signal?: AbortSignal
}

/** The options with their defaults. */
export type ConsumerSettings = FetchSettings & Pick<ConsumerOptions, 'assign' | 'until'>

export const FETCHING_DEFAULTS = {
  maxWaitMs: 500,
  minBytes: 1,
  maxPartitionBytes: 1 << 20,
  prefetchBytes: 32 << 20,
  committedOnly: true,
}

/** The validators of the fetch options that standalone and group consumers share. */
export const FETCHING = {
  maxWaitMs: optional(numberAtLeast(0)),
  rack: optional(argument.text),
  minBytes: optional(numberAtLeast(0)),
  maxPartitionBytes: optional(numberAtLeast(1)),
  maxBatchRecords: optional(integerAtLeast(1)),
  prefetchBytes: optional(numberAtLeast(1)),
  committedOnly: optional(flag),
  stallTimeoutMs: optional(numberAtLeast(1)),
  onOutOfRange: optional(oneOf('earliest', 'latest', 'fail')),
}

/** Hints for users who pass the names that other Kafka clients use for the fetch options. */
export const FETCHING_ELSEWHERE = {
  rackId: 'use rack',
  'client.rack': 'use rack',
  maxWaitTimeInMs: 'use maxWaitMs',
  'max.poll.records': 'use maxBatchRecords',
  maxBytes: 'use prefetchBytes',
  maxBytesPerPartition: 'use maxPartitionBytes',
}

const NO_GROUPS = 'to read as a member of a group, use group and topics instead of assign'

const CONSUMER_OPTIONS = objectOf<ConsumerOptions>(
  "options, as in client.consumer({ assign: [{ topic: 'orders' }] })",
  {
    assign: listOf(
      objectOf<Assignment>(
        "an object such as { topic: 'orders' }",
        {
          topic: text,
          partition: optional(integerAtLeast(0)),
          from: optional(START_POSITION),
          to: optional(integerAtLeast(0)),
        },
        { open: true, instead: { offset: 'write from: { offset }', timestamp: 'write from: { timestamp }' } },
      ),
      "a list, such as [{ topic: 'orders' }]",
    ),
    until: optional(oneOf('end')),
    ...FETCHING,
    giveUpAfterMs: optional(numberAtLeast(0)),
    signal: optional(abortSignal),
    ...DECODING,
  },
  {
    instead: {
      topic: 'use assign: [{ topic }]',
      topics: 'use assign: [{ topic }]',
      fromBeginning: 'use from: "earliest" of assign, which is the default',
      groupId: NO_GROUPS,
      'group.id': NO_GROUPS,
      readUncommitted: 'use committedOnly',
      ...FETCHING_ELSEWHERE,
    },
  },
)

/**
 * Validates the options and applies their defaults. Throws `MillraceError` CONFIG_INVALID for invalid or conflicting
 * options.
 */
export function consumerSettings<K, V>(options: ConsumerOptions<K, V>, retryTimeoutMs: number): ConsumerSettings {
  check('client.consumer', CONSUMER_OPTIONS, options)
  checkAssignment(options.assign)
  const giveUpAfterMs = options.until === 'end' ? retryTimeoutMs : Number.POSITIVE_INFINITY
  const settings = withDefaults({ ...FETCHING_DEFAULTS, onOutOfRange: 'fail' as const, giveUpAfterMs }, options)
  const whole = options.assign.filter(({ partition, to }) => (partition ?? to ?? options.until) === undefined)
  return { ...settings, wholeTopics: new Set(whole.map(({ topic }) => topic)) }
}

function checkAssignment(assign: readonly Assignment[]): void {
  for (const [topic, own] of Map.groupBy(assign, (assignment) => assignment.topic)) {
    const partitions = new Set(own.map(({ partition }) => partition))
    if (own.length === 1 || (partitions.size === own.length && !partitions.has(undefined))) continue
    throw new MillraceError('CONFIG_INVALID', `topic ${topic} is assigned twice`, {
      fix: 'List each partition once, or only the topic without a partition.',
    })
  }
}
