import { argument, type Codec, MillraceError, timerMs } from '@millrace/base'
import { abortSignal, callback, check, nonEmpty, withDefaults } from '../options.ts'
import { ENCODER, type RecordFormats } from '../records/formats.ts'
import type { Data } from '../records/record.ts'
import { type Delivery, isSameDelivery } from './delivery.ts'
import type { DeliveryReport } from './outcomes.ts'
import { PARTITIONER, type Partitioner } from './partitioner.ts'

const { flag, numberAtLeast, objectOf, oneOf, optional, whole, integerAtLeast } = argument

/** Describes a failed attempt to send a batch, for the `retryDelay` callback. */
export interface FailedAttempt {
  readonly topic: string
  readonly error: Error
  /** False if this attempt found no leader or no connection. */
  readonly wasSent: boolean
  /** How many times the batch was sent. */
  readonly sendCount: number
  /**
   * For how long the batch has waited for a leader or a connection. Time spent waiting for responses does not count.
   */
  readonly unreachableMs: number
}

/** How batches are formed and sent. */
interface SendingOptions {
  /**
   * Which replicas must have a record before it is acknowledged: `all` in-sync replicas, the leader
   * (1), or none (0), where losses are not detected. Default `all`.
   */
  readonly acks?: 'all' | 1 | 0
  /** Whether the broker deduplicates retries. Requires acks `all`, and is enabled by default in that case. */
  readonly idempotent?: boolean
  /**
   * The codec that compresses each batch. Compression saves network traffic and disk space, but costs CPU time.
   * Consumers detect the codec automatically. Default `none`.
   */
  readonly compression?: Codec
  /**
   * The compression level: 0 to 9 for gzip, 1 to 22 for zstd. A higher level gives smaller batches, but takes more CPU
   * time. Default: the codec's default level.
   */
  readonly compressionLevel?: number
  /**
   * How long a batch waits for more records. The wait is capped at half of `deliveryTimeoutMs`, and is skipped while
   * the buffer is full. Default 0: a batch collects the records of one turn of the event loop, and those that arrive
   * while the previous batch is in flight.
   */
  readonly lingerMs?: number
  /** A batch of this size is sent immediately. Default 64 KiB. */
  readonly batchBytes?: number
  /**
   * The maximum size of a batch before compression. Default 900,000 bytes, which is below the default of
   * `max.message.bytes` on the broker.
   */
  readonly maxBatchBytes?: number
  /**
   * The maximum size of a request. A record that does not fit fails with MESSAGE_TOO_LARGE. Defaults to the client's
   * setting. If neither is set, requests are filled up to 8 MiB (1,000,000 bytes for brokers with old API versions,
   * such as Event Hubs), and a larger batch is sent alone.
   */
  readonly maxRequestBytes?: number
  /** The buffer size at which `send` starts to wait. Each record adds 128 bytes of overhead. Default 32 MiB. */
  readonly bufferBytes?: number
  /**
   * A record fails if it is not acknowledged within this time. If a request is in flight at that
   * point, the producer still waits for its response or for `requestTimeoutMs`. Default 120 s.
   */
  readonly deliveryTimeoutMs?: number
  /** How long the broker may wait for the replicas. Default 30 s. */
  readonly requestTimeoutMs?: number
  /**
   * How long the producer waits for a response before it closes the connection. Default: 5 s more than
   * `requestTimeoutMs`.
   */
  readonly responseTimeoutMs?: number
  /** The maximum number of requests in flight to each broker. The order is kept with any number. Default 5. */
  readonly maxInFlight?: number
  /**
   * Called when a batch fails with a retriable error. Returns the milliseconds until the next attempt, or null to fail
   * the batch's records with that error. `deliveryTimeoutMs` still applies. Default: exponential backoff from 50 ms to
   * 1 s.
   */
  readonly retryDelay?: (attempt: FailedAttempt) => number | null
  /**
   * Enables transactions. The producer can then write only in transactions. The ID must be stable across restarts, and
   * unique to each running instance. A new producer with the same ID fences the previous producer and aborts its open
   * transaction.
   */
  readonly transactionalId?: string
  /** How long a transaction may stay open before the cluster aborts it. Default 60 s. */
  readonly transactionTimeoutMs?: number
}

/** Options of `client.producer`. `key` and `value` are formats, such as `text` and `json<Order>()`. */
export interface ProducerOptions<K = Data, V = Data> extends SendingOptions, RecordFormats<K, V> {
  /** Chooses the partition of records that do not specify one. Default `murmur2`, as in Kafka's Java client. */
  readonly partitioner?: Partitioner<K, V>
  /** Called with the result of each record that was passed to `write`. */
  readonly onDelivery?: (report: DeliveryReport<K, V>) => void
  /**
   * Called right before each Produce request, including retries. If it returns false or throws, the producer closes
   * immediately, and its records fail with `ClosedError`.
   */
  readonly mayWrite?: () => boolean
  /**
   * Whether trace context is added to the records' headers when `openTelemetry` is enabled. If false, a span is created
   * only for records that already have a trace context. Default true.
   */
  readonly injectTraceContext?: boolean
}

const DELIVERY_FIELDS = {
  acks: optional(oneOf('all', 1, 0)),
  compression: optional(oneOf('none', 'gzip', 'snappy', 'lz4', 'zstd')),
  requestTimeoutMs: optional(numberAtLeast(1)),
}

const PRODUCER_OPTIONS = objectOf<ProducerOptions>(
  'an options object',
  {
    ...DELIVERY_FIELDS,
    idempotent: optional(flag),
    compressionLevel: optional(whole),
    lingerMs: optional(numberAtLeast(0)),
    batchBytes: optional(numberAtLeast(1)),
    maxBatchBytes: optional(numberAtLeast(1)),
    maxRequestBytes: optional(numberAtLeast(1)),
    bufferBytes: optional(numberAtLeast(1)),
    deliveryTimeoutMs: optional(numberAtLeast(0)),
    responseTimeoutMs: optional(numberAtLeast(1)),
    maxInFlight: optional(integerAtLeast(1)),
    retryDelay: optional(callback),
    key: optional(ENCODER),
    value: optional(ENCODER),
    partitioner: optional(PARTITIONER),
    onDelivery: optional(callback),
    mayWrite: optional(callback),
    injectTraceContext: optional(flag),
    transactionalId: optional(nonEmpty),
    transactionTimeoutMs: optional(integerAtLeast(1)),
  },
  {
    instead: {
      'transactional.id': 'use transactionalId',
      'transaction.timeout.ms': 'use transactionTimeoutMs',
      transactionTimeout: 'use transactionTimeoutMs',
      createPartitioner: 'use partitioner',
      maxInFlightRequests: 'the order is kept with any number of requests',
      retry: 'use deliveryTimeoutMs',
      retries: 'use deliveryTimeoutMs',
      timeout: 'use requestTimeoutMs',
      batchSize: 'use batchBytes',
      'batch.size': 'use batchBytes',
      'max.request.size': 'use maxRequestBytes',
      'compression.type': 'use compression',
      'compression.level': 'use compressionLevel',
      dr_cb: 'use onDelivery',
      'enable.idempotence': 'use idempotent',
      metadataMaxAge: 'use metadataMaxAgeMs of createClient',
      allowAutoTopicCreation: 'create the topic with client.admin.createTopic',
    },
  },
)

/**
 * Options of `send` and `sendAll`. `acks`, `compression` and `requestTimeoutMs` override the producer's settings for
 * one call. Records stay in order even if their calls use different settings.
 */
export interface SendOptions extends Partial<Delivery> {
  /**
   * Aborting this signal fails unsent records with `AbortError`. The call still waits for the results of records that
   * may have been written.
   */
  readonly signal?: AbortSignal
  /**
   * Called by `sendAll` as soon as a record fails, so that `mayWrite` can stop the next request. It must not throw.
   * @internal
   */
  readonly onFailure?: (error: Error, index: number) => void
}

export const SEND_OPTIONS = objectOf<SendOptions>('an options object', {
  ...DELIVERY_FIELDS,
  signal: optional(abortSignal),
  onFailure: optional(callback),
})

/**
 * Returns the settings for one call, or undefined if they equal the producer's. Throws `MillraceError` CONFIG_INVALID
 * if the producer cannot use them.
 */
export function deliveryOverride(settings: ProducerSettings, options: SendOptions): Delivery | undefined {
  const {
    acks = settings.acks,
    compression = settings.compression,
    requestTimeoutMs = settings.requestTimeoutMs,
  } = options
  if (settings.idempotent && acks !== 'all')
    throw invalid(`idempotent requires acks "all", not ${acks}`, 'Create the producer with idempotent: false.')
  const delivery = { acks, compression, requestTimeoutMs: timerMs(requestTimeoutMs) }
  return isSameDelivery(delivery, settings) ? undefined : delivery
}

type WithoutDefault = 'compressionLevel' | 'transactionalId' | 'maxRequestBytes' | 'responseTimeoutMs' | 'retryDelay'

/** `SendingOptions` with the defaults applied. */
export type ProducerSettings = Required<Omit<SendingOptions, WithoutDefault>> & Pick<SendingOptions, WithoutDefault>

const DEFAULTS: Omit<ProducerSettings, 'idempotent'> = {
  acks: 'all',
  compression: 'none',
  lingerMs: 0,
  maxInFlight: 5,
  batchBytes: 65_536,
  maxBatchBytes: 900_000,
  bufferBytes: 32 << 20,
  deliveryTimeoutMs: 120_000,
  requestTimeoutMs: 30_000,
  transactionTimeoutMs: 60_000,
}

/** The minimum and maximum level of the codecs that have levels. */
const LEVELS: Readonly<Partial<Record<Codec, readonly [lowest: number, highest: number]>>> = {
  gzip: [0, 9],
  zstd: [1, 22],
}

/**
 * Validates the options and applies their defaults. Throws `MillraceError` CONFIG_INVALID for invalid or conflicting
 * options.
 */
export function producerSettings<K, V>(options: ProducerOptions<K, V>): ProducerSettings {
  check('client.producer', PRODUCER_OPTIONS, options)
  const given = withDefaults(DEFAULTS, options)
  const { acks, compression, compressionLevel: level, idempotent = acks === 'all' } = given
  if (idempotent && acks !== 'all')
    throw invalid(`idempotent requires acks "all", not ${acks}`, 'Remove one of the two options.')
  const isTransactional = given.transactionalId !== undefined
  if (isTransactional && !idempotent)
    throw invalid('transactions require acks "all" and idempotent', 'Remove acks and idempotent, or transactionalId.')
  const [lowest, highest] = LEVELS[compression] ?? [Number.NaN, Number.NaN]
  if (level !== undefined && Number.isNaN(lowest))
    throw invalid(`compression "${compression}" has no levels`, 'Remove compressionLevel, or use gzip or zstd.')
  if (level !== undefined && !(level >= lowest && level <= highest))
    throw invalid(
      `compressionLevel of ${compression} must be from ${lowest} to ${highest}, not ${level}`,
      'Use a level in this range.',
    )
  // Cap the delivery timeout, because a record cannot be written after its transaction has timed out.
  const deliveryTimeoutMs = isTransactional
    ? Math.min(given.deliveryTimeoutMs, given.transactionTimeoutMs)
    : given.deliveryTimeoutMs
  // Cap the linger time, so that a batch still has time to be sent before its delivery deadline.
  const lingerMs = Math.min(given.lingerMs, deliveryTimeoutMs / 2)
  return { ...given, idempotent, lingerMs, deliveryTimeoutMs, requestTimeoutMs: timerMs(given.requestTimeoutMs) }
}

function invalid(problem: string, fix: string): MillraceError {
  return new MillraceError('CONFIG_INVALID', `client.producer: ${problem}`, { fix })
}
