import { argument, errorMessage, isRetryTopic } from '@millrace/base'
import { isFinal } from '../errors.ts'
import { callback } from '../options.ts'
import { withDeadline, type RetryPolicy, withRetries } from '../retry.ts'
import { isAccessError } from '../security/authorization-error.ts'
import { DECODER, DecodingError, type Format, type FormatContext, type RecordFormats } from './formats.ts'
import type { ConsumedRecord } from './record.ts'
import { readRetried } from './retried.ts'

const { optional } = argument

/** How a consumer decodes its records. */
export interface DecodingOptions<K, V> extends RecordFormats<K, V> {
  /**
   * Called with the raw record if the `key` or `value` format cannot decode it. The record counts as handled once the
   * returned promise resolves. Without this callback, such a record stops the consumer.
   */
  readonly onUndecodable?: (record: ConsumedRecord, error: DecodingError) => unknown
}

export const DECODING = { key: optional(DECODER), value: optional(DECODER), onUndecodable: optional(callback) }

type Decoded<K, V> = readonly ConsumedRecord<K, V>[]
type Part = 'key' | 'value'

/** A key or value whose format is loading data, such as a schema. */
interface Loading {
  readonly record: ConsumedRecord
  readonly part: Part
  readonly done: Promise<void>
}

/** The formats that have ever had a response from their source, such as a schema registry. Shared by all consumers. */
const RESPONDED = new WeakSet<object>()

/** Decodes a consumer's records, after loading any schemas or other data that its formats need. */
export class RecordDecoder<K, V> {
  private readonly options: DecodingOptions<K, V>
  private readonly retryPolicy: RetryPolicy
  private readonly isPlain: boolean
  /** The record parts (key, value) whose formats may have to load data first. */
  private readonly loadingParts: readonly Part[]
  /** The records that are undecodable because a format's `prepareDecode` failed, each with the error. */
  private readonly refused = new WeakMap<ConsumedRecord, { readonly part: Part; readonly cause: unknown }>()

  constructor(options: DecodingOptions<K, V>, retryPolicy: RetryPolicy) {
    this.options = options
    this.retryPolicy = retryPolicy
    this.isPlain = options.key === undefined && options.value === undefined
    this.loadingParts = (['key', 'value'] as const).filter((part) => options[part]?.prepareDecode !== undefined)
  }

  /**
   * Whether the key or value format has ever had a response from its source, such as a schema registry. An error before
   * the first response probably means a misconfiguration, such as a wrong URL.
   */
  get hasLoaded(): boolean {
    return this.loadingParts.some((part) => RESPONDED.has(this.options[part] as object))
  }

  /**
   * Loads the schemas or other data needed to decode these records. Returns undefined if everything is already loaded.
   * Failures are retried for `timeoutMs`, unless access was denied.
   */
  prepare(records: readonly ConsumedRecord[], timeoutMs: number): Promise<void> | undefined {
    if (this.loadingParts.length === 0) return undefined
    const missing = this.missing(records)
    const first = missing.next()
    return first.done === true ? undefined : this.load(first.value, missing, timeoutMs)
  }

  /**
   * Decodes a record. For a delayed retry, `record` is the original record, and `prepared` is the record from the retry
   * topic, which is the one that `prepare` saw.
   */
  decode(record: ConsumedRecord, prepared = record): ConsumedRecord<K, V> | DecodingError {
    if (this.isPlain) return record as ConsumedRecord<K, V>
    const { key, value } = this.options
    const refusal = this.refused.get(prepared)
    if (refusal !== undefined) return new DecodingError(record, refusal.part, refusal.cause)
    try {
      return { ...record, key: decodePart(record, 'key', key), value: decodePart(record, 'value', value) }
    } catch (error) {
      return error as DecodingError
    }
  }

  /** Decodes records up to the first undecodable one. Returns the error if the very first record is undecodable. */
  decodePrefix(records: readonly ConsumedRecord[]): Decoded<K, V> | DecodingError {
    if (this.isPlain) return records as Decoded<K, V>
    const prefix: ConsumedRecord<K, V>[] = []
    for (const raw of records) {
      const record = this.decode(raw)
      if (record instanceof DecodingError) return prefix.length === 0 ? record : prefix
      prefix.push(record)
    }
    return prefix
  }

  /** Passes an undecodable record to `onUndecodable`. Rejects if there is no such callback. */
  async undecodable(error: DecodingError): Promise<void> {
    const { onUndecodable } = this.options
    if (onUndecodable === undefined) throw error
    await onUndecodable(error.record, error)
  }

  private *missing(records: readonly ConsumedRecord[]): Generator<Loading, undefined> {
    for (const record of records)
      for (const part of this.loadingParts) {
        const done = this.begin(record, part)
        if (done !== undefined) yield { record, part, done }
      }
    return undefined
  }

  private begin(record: ConsumedRecord, part: Part): Promise<void> | undefined {
    const bytes = record[part]
    if (bytes === null) return undefined
    try {
      return this.options[part]?.prepareDecode?.(bytes, formatContext(record, part))
    } catch (error) {
      this.refused.set(record, { part, cause: error })
      return undefined
    }
  }

  /**
   * Loads the missing data for one record at a time. Most records share a schema, so the first load usually covers the
   * rest.
   */
  private async load(first: Loading, others: Iterable<Loading>, timeoutMs: number): Promise<void> {
    const options = { ...this.retryPolicy, timeoutMs }
    await this.awaitLoad(first, options)
    for (const loading of others) await this.awaitLoad(loading, options)
  }

  private async awaitLoad({ record, part, done }: Loading, retryPolicy: RetryPolicy): Promise<void> {
    const what = `what the format needs for the ${part} of topic ${record.topic} partition ${record.partition} offset ${record.offset}`
    const { world, signal, timeoutMs } = this.retryPolicy
    const denial = await withRetries(what, retryPolicy, async (tries) => {
      try {
        const loading = tries === 0 ? done : this.begin(record, part)
        const deadline = world.now() + timeoutMs
        if (loading !== undefined)
          await withDeadline(loading, { world, deadline, signal, problem: 'the format did not respond' })
      } catch (error) {
        if (isAccessError(error)) return error as Error
        if (!isFinal(error)) throw retriable(error)
        // Mark the record as undecodable. The error is specific to this record, which may for example reference an
        // unknown schema ID.
        this.refused.set(record, { part, cause: error })
      }
      return null
    })
    if (denial !== null) throw denial
    RESPONDED.add(this.options[part] as object)
  }
}

/** Marks an error as retriable if it has no `retriable` flag, as with errors from `fetch` or other libraries. */
function retriable(error: unknown): unknown {
  if (error instanceof Error && 'retriable' in error) return error
  const message = errorMessage(error)
  return Object.assign(new Error(message, { cause: error }), { retriable: true })
}

function formatContext(record: ConsumedRecord, part: Part): FormatContext {
  const { topic, headers } = isRetryTopic(record.topic) ? readRetried(record).record : record
  return headers.length === 0 ? { topic, part } : { topic, part, headers }
}

function decodePart<T>(record: ConsumedRecord, part: Part, format: Format<T> | undefined): T | null {
  const bytes = record[part]
  if (bytes === null || format === undefined) return bytes as T | null
  try {
    return format.decode(bytes, formatContext(record, part))
  } catch (error) {
    throw new DecodingError(record, part, error)
  }
}
