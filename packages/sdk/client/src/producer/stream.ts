import { argument } from '@millrace/base'
import { Writable } from 'node:stream'
import { topicName } from '../options.ts'
import { type Data, isData, type ProducerRecord } from '../records/record.ts'
import type { Waiter } from './batch.ts'

const { objectOf, optional } = argument

type RecordInStream<K, V> = Omit<ProducerRecord<K, V>, 'topic'> & { readonly topic?: string }

/**
 * A chunk for a producer stream: a record, or just a value as a string or bytes. The topic defaults to the stream's.
 */
export type StreamedRecord<K = Data, V = Data> = Data | RecordInStream<K, V>

/** Options of `producer.stream`. */
export interface ProducerStreamOptions {
  /** The topic of records that do not specify one. */
  readonly topic?: string
}

export const STREAM_OPTIONS = objectOf<ProducerStreamOptions>("options, as in producer.stream({ topic: 'orders' })", {
  topic: optional(topicName),
})

/** What the stream needs from its producer. */
export interface StreamTarget<K, V> {
  readonly accept: (record: ProducerRecord<K, V>, waiter: Waiter) => void
  readonly isWritable: () => boolean
  readonly drained: () => Promise<void>
  readonly flush: () => Promise<void>
}

/**
 * A writable stream that sends each chunk as a record. It emits `finish` when all records are acknowledged, and is
 * destroyed with the error if a record fails.
 */
export class ProducerStream<K, V> extends Writable implements Waiter {
  private readonly target: StreamTarget<K, V>
  private readonly topic: string | undefined
  /** The number of records without a result. */
  private pending = 0
  private whenAcknowledged: (() => void) | null = null

  constructor({ topic }: ProducerStreamOptions, target: StreamTarget<K, V>) {
    super({ objectMode: true })
    this.target = target
    this.topic = topic
  }

  override _write(chunk: StreamedRecord<K, V>, _encoding: BufferEncoding, done: () => void): void {
    this.pending++
    this.target.accept(this.toRecord(chunk), this)
    if (this.target.isWritable()) done()
    else void this.target.drained().then(done)
  }

  override _final(done: () => void): void {
    if (this.pending === 0) return done()
    this.whenAcknowledged = done
    void this.target.flush()
  }

  sent(): void {
    if (--this.pending === 0) this.whenAcknowledged?.()
  }

  failed(_index: number, error: Error): void {
    this.pending--
    this.destroy(error)
  }

  private toRecord(chunk: StreamedRecord<K, V>): ProducerRecord<K, V> {
    const { topic } = this
    const record = (isData(chunk) ? { value: chunk } : chunk) as RecordInStream<K, V>
    // Pass invalid chunks through, so that record validation reports them.
    if (topic === undefined || typeof record !== 'object') return record as ProducerRecord<K, V>
    return { ...record, topic: record.topic ?? topic }
  }
}
