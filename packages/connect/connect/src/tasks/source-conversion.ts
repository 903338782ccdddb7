import { topicNameProblem } from '@millrace/base'
import { isAccessError, type ProducerRecord } from '@millrace/client'
import type { Encoded } from '../converters/converter.ts'
import { COPIED_FROM, COPIED_TO, type Header, NOTHING, type SourceRecord } from '../record.ts'
import { STRING } from '../schema.ts'
import { transformed } from '../transforms/chain.ts'
import type { ConnectRecord } from '../transforms/transformation.ts'
import type { ConversionDeps } from './conversion-deps.ts'
import { runStage } from './error-handling.ts'

/**
 * Maps an authorization error from the schema registry to the record that caused it. The record is not a field of the
 * error, because it would then be logged along with the error.
 */
const DENIED = new WeakMap<object, SourceRecord>()

/**
 * Returns the header that tells a repair which records are the connector's own. It is encoded once, as the other
 * headers are, so that the sinks' header converters can read it.
 */
export async function writerHeader({ converters }: ConversionDeps, writer: string): Promise<WriterHeader> {
  const header = { key: '__connect.writer', schema: STRING, value: writer }
  // `ByteArrayConverter` rejects strings.
  const encoded = await Promise.try(() => converters.header.encode(header.key, header)).catch(() => null)
  return { ...header, raw: Buffer.from(encoded ?? writer) }
}

export type WriterHeader = Header & { readonly raw: Buffer }

/** Turns source records into producer records, by applying the transformations and then the converters. */
export class SourceConversion {
  private readonly deps: ConversionDeps
  private readonly headers: readonly Header[]

  /** Every record gets `headers`, before its transformations. */
  constructor(deps: ConversionDeps, headers: readonly Header[] = []) {
    this.deps = deps
    this.headers = headers
  }

  /**
   * Converts a record, or returns null if it is dropped. It returns a promise only after an error, or if a converter
   * has to call a schema registry.
   */
  convert(record: SourceRecord): ProducerRecord | null | Promise<ProducerRecord | null> {
    try {
      const converted = this.attempt(record)
      return converted instanceof Promise
        ? converted.catch((error: unknown) => this.handleFailure(record, error))
        : converted
    } catch (error) {
      return this.handleFailure(record, error)
    }
  }

  /**
   * Checks whether the schema registry still denies access, by converting the record that caused `error` again.
   * Resolves with the new authorization error. Resolves with null if access is no longer denied, or if `error` had
   * another cause.
   */
  async recheck(error: unknown): Promise<Error | null> {
    const record = DENIED.get(error as object)
    if (record === undefined) return null
    try {
      await this.attempt(record)
      return null
    } catch (next) {
      if (!isAccessError(next)) return null
      DENIED.set(next as Error, record)
      return next as Error
    }
  }

  private async handleFailure(record: SourceRecord, first: unknown): Promise<ProducerRecord | null> {
    const { errors } = this.deps
    try {
      return await errors.retry(() => this.attempt(record), first)
    } catch (error) {
      if (isAccessError(error)) DENIED.set(error as Error, record)
      const { topic, sourcePartition, sourceOffset } = record
      errors.skipOrThrow(error, { where: { topic, sourcePartition, sourceOffset }, record })
      return null
    }
  }

  private attempt(record: SourceRecord): ProducerRecord | null | Promise<ProducerRecord | null> {
    const { transforms, converters } = this.deps
    const routed = runStage('TRANSFORMATION', 'transforms', () =>
      transformed(transforms, toConnectRecord(record, this.headers)),
    )
    if (routed === null) return null
    const changed = withCopyTopic(routed, record)
    const { topic } = changed
    // Check the topic name first, or the converters would register a schema for an invalid name.
    runStage('KAFKA_PRODUCE', 'topic', () => checkTopicName(topic))
    const key = runStage('KEY_CONVERTER', 'key.converter', () => converters.key.encode(topic, changed.key))
    const value = runStage('VALUE_CONVERTER', 'value.converter', () => converters.value.encode(topic, changed.value))
    const headers = changed.headers.map(
      (header) =>
        header.raw ?? runStage('HEADER_CONVERTER', 'header.converter', () => converters.header.encode(topic, header)),
    )
    const parts = [key, value, ...headers]
    if (parts.some((part) => part instanceof Promise))
      return Promise.all(parts.map(async (part) => part)).then((all) => toProducerRecord(changed, all))
    return toProducerRecord(changed, parts as Encoded[])
  }
}

function checkTopicName(topic: string): void {
  const problem = topicNameProblem(topic)
  if (problem !== null) throw new Error(`"${topic}" is not a valid topic name: ${problem}`)
}

function toConnectRecord(record: SourceRecord, common: readonly Header[]): ConnectRecord {
  const { copiedFrom } = record
  const headers = record.headers === undefined ? common : [...record.headers, ...common]
  if (copiedFrom === undefined) return { key: NOTHING, ...record, headers }
  return { key: NOTHING, ...record, headers: [...headers, { key: COPIED_FROM, schema: STRING, value: copiedFrom }] }
}

function withCopyTopic(record: ConnectRecord, { copiedFrom }: SourceRecord): ConnectRecord {
  const { topic, headers } = record
  if (copiedFrom === undefined || copiedFrom.includes(`/${topic}/`) || !headers.some(({ key }) => key === COPIED_FROM))
    return record
  return { ...record, headers: [...headers, { key: COPIED_TO, schema: STRING, value: topic }] }
}

function toProducerRecord(
  { topic, partition, timestamp, headers }: ConnectRecord,
  [key = null, value = null, ...own]: readonly Encoded[],
): ProducerRecord {
  return {
    topic,
    key,
    value,
    ...(headers.length > 0 && { headers: headers.map((header, at) => ({ key: header.key, value: own[at] ?? null })) }),
    ...(partition !== undefined && { partition }),
    ...(timestamp !== undefined && { timestamp }),
  }
}

/** How much memory an in-flight record needs: its text or bytes, and the objects around them. */
export function estimateSize({ key, value }: ProducerRecord): number {
  return 200 + (key?.length ?? 0) + (value?.length ?? 0)
}
