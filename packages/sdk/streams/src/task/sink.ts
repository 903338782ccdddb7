import { type Format, type FormatContext, text } from '@millrace/client'
import type { Receive, SinkNode } from '../graph/node.ts'
import { SmallJson } from '../json/small-json.ts'
import { Row, Tombstone } from '../row.ts'
import { isTrue } from '../steps/stateless.ts'
import { encodeAsRead } from './as-read.ts'
import { reusingBytes } from './keys.ts'
import { ADDED_TERMS, OLD_VALUE, REMOVED_TERMS, TOMBSTONE, withoutDescriptions } from './source.ts'
import type { PendingWork } from './step-context.ts'
import type { OutputRecord } from './task-options.ts'
import {
  asBytes,
  INTERNAL_BYTES,
  rejectionReason,
  RefusedError,
  sizeRefusal,
  type TopicLimits,
  withAnyTime,
} from './topic-limits.ts'

/** Where the records of a sink go. */
export interface Destination {
  readonly send: (record: OutputRecord) => void
  readonly limits: () => TopicLimits
  readonly now: () => number
  /** The key of the input record, if a record has led to the row. */
  readonly inputKey: () => Uint8Array | null
}

/**
 * Encodes rows, checks them against the limits of their topic, and passes them to the host. If a format has to load
 * something first, such as a schema, the row waits, and so do all later rows, to preserve the order.
 */
export function sinkOperator(given: SinkNode, to: Destination, pending: PendingWork): Receive {
  const node = {
    ...given,
    key: SmallJson.for(given.key),
    value: SmallJson.for(given.value, { keepsTypes: given.role !== 'topic' }),
  }
  const write = node.role === 'topic' ? resultWriter(node, to) : changeWriter(node, to)
  const mayLoad = node.key.prepareEncode !== undefined || node.value.prepareEncode !== undefined
  /** The queued rows. The first is waiting for its format to load, and the rest wait behind it. */
  let waiting: { readonly row: Row; readonly done: () => void }[] = []
  const receive = (row: Row): void => {
    if (row.value === null && row instanceof Tombstone && !writesTombstone(node, row.key)) return
    if (row.isLost && node.role === 'topic') return
    const missing = waiting.length > 0 || !mayLoad ? undefined : prepare(node, row)
    if (missing === undefined && waiting.length === 0) return write(row)
    waiting.push({ row, done: pending.begin(row) })
    if (missing !== undefined) void sendAfter(missing, row)
  }
  const sendAfter = async (missing: Promise<unknown>, row: Row): Promise<void> => {
    const failure = await missing.then(
      () => null,
      (error: unknown) => ({ error }),
    )
    const rows = waiting
    waiting = []
    pending.resume(row, () => {
      if (failure !== null) throw failure.error
      write(row)
    })
    for (const { row: other } of rows.slice(1)) pending.resume(other, () => receive(other))
    for (const { done } of rows) done()
  }
  return receive
}

function writesTombstone({ tombstones }: SinkNode, key: unknown): boolean {
  return typeof tombstones === 'function' ? isTrue(tombstones(key)) : tombstones !== 'skip'
}

function resultWriter(node: SinkNode, { send, limits, now, inputKey }: Destination): (row: Row) => void {
  const encode = encoder(node)
  return (row) => {
    const record = encode(row, inputKey())
    refuse(node, rejectionReason(limits(), record, now()))
    send(record)
  }
}

/**
 * Returns a function that writes table changes to a repartition topic. A value that cannot be written is sent as
 * missing.
 *
 * A change's old and new values are checked separately. A value that was dropped when it was added is therefore dropped
 * again when it is retracted, and vice versa. This way, downstream steps subtract exactly the values that they added.
 */
function changeWriter(node: SinkNode, { send, limits, now }: Destination): (row: Row) => void {
  const encode = encoder(node)
  const write = (row: Row): void => {
    const accepted = limits()
    const time = now()
    const record = withAnyTime(encode(row, null), accepted, time)
    let bytes = (record.key?.length ?? 0) + (record.value?.length ?? 0) + INTERNAL_BYTES
    if (record.headers.length > 0) bytes += changeBytes(record.headers)
    refuse(node, sizeRefusal(accepted, bytes) ?? rejectionReason(accepted, record, time))
    send(record)
  }
  const isWritten = (row: Row): boolean => {
    try {
      write(row)
      return true
    } catch {
      return false
    }
  }
  return (row) => {
    const { key, value, old, timestamp, headers, bytes } = row
    const hasOldTerms = headers.length > 0 && headers.at(-1)?.key.startsWith(REMOVED_TERMS) === true
    if (old === null && !hasOldTerms && node.fallback === undefined) return write(row)
    if (isWritten(row)) return
    const instead = node.fallback?.(row) ?? { key, value: null }
    const split = headers.length - Number(hasOldTerms)
    isWritten(new Row(instead.key, instead.value, { timestamp, headers: headers.slice(split) }, old))
    if (value !== null) write(new Row(key, value, { timestamp, headers: headers.slice(0, split), value, bytes }))
  }
}

/** The size of the headers that describe a table change. */
function changeBytes(headers: OutputRecord['headers']): number {
  let bytes = 0
  for (const { key, value } of headers)
    if (key === OLD_VALUE) bytes += value?.length ?? 0
    else if (key.startsWith(ADDED_TERMS) || key.startsWith(REMOVED_TERMS)) bytes += key.length + (value?.length ?? 0)
  return bytes
}

function refuse({ topic }: SinkNode, problem: string | null): void {
  if (problem !== null) throw new RefusedError(`the record for ${topic} ${problem}`)
}

function prepare({ topic, role, key, value }: SinkNode, row: Row): Promise<unknown> | undefined {
  const old = role === 'repartition' && value.prepareEncode !== undefined ? row.old : null
  const missing = [
    row.key === null ? undefined : key.prepareEncode?.(row.key, { topic, part: 'key' }),
    row.value === null ? undefined : value.prepareEncode?.(row.value, { topic, part: 'value' }),
    old === null ? undefined : value.prepareEncode?.(old, { topic, part: 'value' }),
  ].filter((promise) => promise !== undefined)
  return missing.length === 0 ? undefined : Promise.all(missing)
}

function encoder(node: SinkNode): (row: Row, inputKey: Uint8Array | null) => OutputRecord {
  const { topic, key, value, partitionOf, partitionKey } = node
  const isInternal = node.role === 'repartition'
  const keyContext: FormatContext = { topic, part: 'key' }
  const context: FormatContext = { topic, part: 'value' }
  const encodeKey = reusingBytes(key, (own) => encodeField(own, key, keyContext))
  return (row, inputKey) => {
    const isObject = typeof row.key === 'object' && row.key !== null
    const partition = partitionOf?.(row.key)
    const old = isInternal ? row.old : null
    let headers = withoutDescriptions(row.headers, node)
    if (old !== null) headers = headers.concat({ key: OLD_VALUE, value: encodeField(old, value, context) })
    else if (row.value === null && isInternal && row instanceof Tombstone)
      headers = [...headers, { key: TOMBSTONE, value: null }]
    return {
      topic,
      key: key === text && isAsciiOf(row.key, inputKey) ? inputKey : encodeKey(row.key),
      value:
        row.value === null || row.bytes === null
          ? encodeField(row.value, value, context)
          : asBytes(encodeAsRead(row.value, value, { read: row.bytes, context })),
      headers,
      timestamp: row.timestamp,
      partition,
      partitionKey: isObject ? partitionKey?.encode(row.key, keyContext) : undefined,
    }
  }
}

/** Most results keep the key of their input, and comparing its bytes is much faster than encoding it again. */
function isAsciiOf(key: unknown, bytes: Uint8Array | null): boolean {
  if (typeof key !== 'string' || key.length !== bytes?.length) return false
  for (let at = 0; at < key.length; at++)
    if (key.charCodeAt(at) !== bytes[at] || (bytes[at] as number) > 0x7f) return false
  return true
}

function encodeField(value: unknown, format: Format<unknown>, context: FormatContext): Uint8Array | null {
  if (value === null) return null
  if (value === undefined) throw new TypeError(`the ${context.part} for topic ${context.topic} is undefined`)
  return asBytes(format.encode(value, context))
}
