import type { ConsumedRecord, PartitionBatch, RecordHeader, SkippedOffsets } from '@millrace/client'
import { plainConstructor } from '@millrace/client/internal'
import { integerFormatter } from '../integer-formatter.ts'
import type { IHeaders } from '../types.ts'
import type { IBatchProcessEvent } from './events.ts'
import type { Batch, KafkaMessage } from './types.ts'

const formatOffset = integerFormatter()
const formatTimestamp = integerFormatter()

type Fields = KafkaMessage & { magicByte: number; isControlRecord: boolean }

const Message = plainConstructor<Fields, [ConsumedRecord]>(function ({ offset, timestamp, key, value, headers }) {
  this.magicByte = 2
  this.attributes = 0
  this.timestamp = formatTimestamp(timestamp)
  this.offset = formatOffset(offset)
  this.key = key as Buffer | null
  this.value = value as Buffer | null
  this.headers = headers.length === 0 ? {} : toHeaders(headers)
  this.isControlRecord = false
})

export function toMessage(record: ConsumedRecord): KafkaMessage {
  return new Message(record)
}

function toHeaders(list: readonly RecordHeader[]): IHeaders {
  let headers: Record<string, unknown> = {}
  for (const { key, value } of list) {
    if (!(key in headers)) headers[key] = value
    // Assigning to an inherited name, such as `__proto__`, would not add a property.
    else if (!Object.hasOwn(headers, key)) headers = { ...headers, [key]: value }
    else if (Array.isArray(headers[key])) headers[key].push(value)
    else headers[key] = [headers[key], value]
  }
  return headers as IHeaders
}

export function describeBatch(batch: PartitionBatch | SkippedOffsets): IBatchProcessEvent {
  const { topic, partition, nextOffset, highWatermark } = batch
  const first = 'records' in batch ? (batch.records[0] as ConsumedRecord).offset : batch.firstOffset
  return {
    topic,
    partition,
    highWatermark: String(highWatermark),
    offsetLag: String(highWatermark - nextOffset),
    offsetLagLow: String(highWatermark - 1 - first),
    batchSize: 'records' in batch ? batch.records.length : 0,
    firstOffset: String(first),
    lastOffset: String(nextOffset - 1),
  }
}

export function toBatch(source: PartitionBatch): Batch {
  const { topic, partition, highWatermark, firstOffset, lastOffset, offsetLag, offsetLagLow } = describeBatch(source)
  const batch: Batch = {
    topic,
    partition,
    highWatermark,
    messages: source.records.map(toMessage),
    isEmpty: () => batch.messages.length === 0,
    firstOffset: () => firstOffset,
    lastOffset: () => lastOffset,
    offsetLag: () => offsetLag,
    offsetLagLow: () => offsetLagLow,
  }
  return batch
}
