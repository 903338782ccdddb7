// Translates the arguments and the result of a send.
import type { Data, Producer, ProducerHeaders, ProducerRecord, SendOptions, SentRecord } from '@millrace/client'
import { isHeaderObject } from '@millrace/client/internal'
import { KafkaJSNonRetriableError, KafkaJSNotImplemented } from '../errors.ts'
import { integerFormatter } from '../integer-formatter.ts'
import { numberOption } from '../retry.ts'
import type { IHeaders, Message } from '../types.ts'
import type { RecordMetadata, SendSettings, TopicMessages } from './types.ts'

const ACKS: Readonly<Record<number, SendOptions['acks']>> = { [-1]: 'all', 0: 0, 1: 1 }
const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const
const TIMEOUT_MS = 30_000
const formatOffset = integerFormatter()
/**
 * The value that means "no timestamp". `send` accepts it, because consumed messages can carry it and applications
 * forward them unchanged.
 */
const NO_TIMESTAMP = -1

export function checkMessages({ topic, messages }: TopicMessages): void {
  if (!topic) throw new KafkaJSNonRetriableError('Invalid topic')
  if (!Array.isArray(messages))
    throw new KafkaJSNonRetriableError(`Invalid messages array [${String(messages)}] for topic "${topic}"`)
  for (const message of messages)
    if (message.value === undefined)
      throw new KafkaJSNonRetriableError(
        `Invalid message without value for topic "${topic}": ${JSON.stringify(message)}`,
      )
}

/** Converts the settings of a send. Returns undefined for the defaults, which selects the native client's fast path. */
export function toSendOptions(settings: SendSettings, isIdempotent: boolean): SendOptions | undefined {
  // A negative number is a slow key, so the usual value is not looked up.
  const acks = (settings.acks ?? -1) === -1 ? 'all' : ACKS[settings.acks as number]
  if (isIdempotent && acks !== 'all') throw new KafkaJSNonRetriableError('An idempotent producer needs acks: -1')
  if (acks === undefined) throw new KafkaJSNonRetriableError(`The option acks must be -1, 0 or 1, not ${settings.acks}`)
  const compression = CODECS[settings.compression || 0]
  if (compression === undefined)
    throw new KafkaJSNotImplemented(
      `The option compression must be one of CompressionTypes, not ${settings.compression}`,
    )
  const requestTimeoutMs = Math.max(1, numberOption('timeout', settings.timeout, TIMEOUT_MS))
  return acks === 'all' && compression === 'none' && requestTimeoutMs === TIMEOUT_MS
    ? undefined
    : { acks, compression, requestTimeoutMs }
}

/**
 * Converts a KafkaJS message to a native record, and throws `TypeError` if it is invalid. Validating here makes the
 * whole `send` call fail. The native client would reject only the invalid message and send the rest.
 */
export function toRecord(message: Message, topic: string, partition: number | string): ProducerRecord {
  const given = message.timestamp ? Math.trunc(Number(message.timestamp)) : NO_TIMESTAMP
  if (!(given >= 0 || given === NO_TIMESTAMP))
    throw new TypeError(`The timestamp of a message must be in milliseconds, not ${message.timestamp}`)
  const key = toData('key', message.key)
  const value = toData('value', message.value)
  const timestamp = given === NO_TIMESTAMP ? undefined : given
  const headers = message.headers ? toHeaders(message.headers) : undefined
  // All records have the same properties, which keeps the native client's code specialized for one shape.
  return { topic, partition: Number(partition), key, value, timestamp, headers } as ProducerRecord
}

function toData(part: string, data: unknown = null): Data | null {
  if (data === null || typeof data === 'string' || data instanceof Uint8Array) return data
  throw new TypeError(`The ${part} of a message must be a string, a Buffer or null, but has the type ${typeof data}`)
}

function toHeaders(headers: IHeaders): ProducerHeaders {
  // Most headers have one value for each name, which the native client accepts as it is.
  if (isHeaderObject(headers)) return headers
  return Object.entries(headers).flatMap(([key, values]) =>
    (Array.isArray(values) ? values : [values]).map((value) => ({ key, value: toData(`header ${key}`, value) })),
  )
}

/** Builds the result of a send: one entry per partition, ordered by topic and partition. */
export function toRecordMetadata(producer: Producer, sent: readonly SentRecord[]): RecordMetadata[] {
  if (sent.length === 1) return [describe(producer, sent[0] as SentRecord)]
  const topics = new Map<string, Record<number, RecordMetadata>>()
  for (const record of sent) {
    let partitions = topics.get(record.topic)
    if (partitions === undefined) topics.set(record.topic, (partitions = {}))
    partitions[record.partition] ??= describe(producer, record)
  }
  return [...topics.values()].flatMap((partitions) => Object.values(partitions))
}

function describe(producer: Producer, { topic, partition, offset, timestamp }: SentRecord): RecordMetadata {
  const log = producer.partitionLog(topic, partition)
  return {
    topicName: topic,
    partition,
    errorCode: 0,
    baseOffset: formatOffset(offset),
    logAppendTime: log?.usesAppendTime === true ? `${timestamp}` : '-1',
    logStartOffset: `${log?.startOffset ?? -1}`,
  }
}
