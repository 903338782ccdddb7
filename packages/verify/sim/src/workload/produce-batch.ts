import type { ProducerSequence } from '@millrace/history-checker'
import type { Codec } from '@millrace/base'
import { encodeBatch, type NewRecord } from '@millrace/records'
import { encodeValue } from './values.ts'

export interface NewValue {
  readonly name: string
  readonly padding: number
}

/** How a batch is encoded. All its records have the same timestamp. Only idempotent producers have sequence numbers. */
export interface BatchOptions {
  readonly timestampMs: number
  readonly codec: Codec
  readonly numbered?: ProducerSequence | undefined
}

export function encodeValues(values: readonly NewValue[], { timestampMs, codec, numbered }: BatchOptions): Uint8Array {
  const records = toRecords(values, timestampMs)
  if (numbered === undefined) return encodeBatch(records, { codec })
  const { producerId, epoch, sequence } = numbered
  return encodeBatch(records, { codec, producerId, producerEpoch: epoch, baseSequence: sequence })
}

/** Builds the records. Every third has a key and every fifth has a header, both derived from the value. */
export function toRecords(values: readonly NewValue[], timestampMs: number): readonly NewRecord[] {
  return values.map(({ name, padding }): NewRecord => {
    const value = encodeValue(name, padding)
    const last = name.charCodeAt(name.length - 1)
    const key = last % 3 === 0 ? Buffer.from(name, 'latin1') : null
    return last % 5 === 0
      ? { timestamp: timestampMs, key, value, headers: [{ key: 'name', value: Buffer.from(name, 'latin1') }] }
      : { timestamp: timestampMs, key, value }
  })
}
