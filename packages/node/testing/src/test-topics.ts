import { argument, MillraceError } from '@millrace/base'
import type { Client, Data, ProducerHeaders, ProducerRecord, RecordFormats } from '@millrace/client'

/**
 * A record for a test. A null value is a tombstone. If no format is given, strings and bytes are written as they are,
 * and any other value as JSON.
 */
export interface TestRecord<V = unknown, K = Data> {
  /** The key, which also chooses the partition. Default: none. */
  readonly key?: K | null
  readonly value: V
  /** The headers, as a producer takes them. Default: none. */
  readonly headers?: ProducerHeaders
  /** The partition to write to. Default: the key decides, and records without a key are distributed round-robin. */
  readonly partition?: number
  /** Milliseconds since 1970. Default: now. */
  readonly timestamp?: number
}

/** A topic to create when the cluster starts, with its initial records. */
export interface TestTopic<V = unknown> {
  /** The number of partitions. Default: `num.partitions`, which is 1. */
  readonly partitions?: number
  /** The number of nodes that store each partition. Default: three, or all nodes if there are fewer. */
  readonly replicationFactor?: number
  /** Settings of the topic, with Kafka's names. */
  readonly configs?: Readonly<Record<string, string>>
  /** The records that the topic has when the cluster is ready. Default: none. */
  readonly records?: readonly TestRecord<V>[]
}

export async function createTopics(client: Client, topics: Readonly<Record<string, TestTopic>>): Promise<void> {
  const create = async ([name, { records, ...topic }]: readonly [string, TestTopic]): Promise<void> => {
    await client.admin.createTopic({ name, ...topic })
    if (records !== undefined) await sendAll(client, name, records)
  }
  await Promise.all(Object.entries(topics).map(create))
}

/** Resolves when all in-sync replicas have the records. */
export async function sendAll(
  client: Client,
  topic: string,
  records: readonly TestRecord<unknown, unknown>[],
  { key: keyFormat, value: valueFormat }: RecordFormats<unknown, unknown> = {},
): Promise<void> {
  const { partitions } = await client.admin.describeTopic(topic)
  const encoded = records.map(({ key = null, ...record }, at): ProducerRecord<unknown, unknown> => ({
    ...(key === null ? { partition: at % partitions.length } : {}),
    ...record,
    topic,
    key,
    value: valueFormat === undefined ? encode(record.value, `record ${at} for topic ${topic}`) : record.value,
  }))
  const producer = client.producer<unknown, unknown>({
    lingerMs: 0,
    ...(keyFormat === undefined ? {} : { key: keyFormat }),
    ...(valueFormat === undefined ? {} : { value: valueFormat }),
  })
  try {
    await producer.sendAll(encoded)
  } finally {
    await producer.close()
  }
}

export function encode(value: unknown, what: string): Data | null {
  if (value === null || typeof value === 'string') return value
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength)
  const json = tryStringify(value)
  if (typeof json === 'string') return json
  throw new MillraceError('CONFIG_INVALID', `${what}: ${argument.describeValue(value)} cannot be written as JSON`, {
    cause: json,
    fix: 'Give text, bytes, null, or a value that JSON.stringify accepts.',
  })
}

/**
 * Like `JSON.stringify`, but returns the error instead of throwing it. Returns undefined for values such as functions.
 */
function tryStringify(value: unknown): string | undefined | Error {
  try {
    return JSON.stringify(value)
  } catch (error) {
    return error as Error
  }
}
