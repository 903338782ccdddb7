import type { Format, FormatContext } from '@millrace/client'
import type { Receive, SinkNode } from '../graph/node.ts'
import type { Row } from '../row.ts'
import { encodeAsRead } from './as-read.ts'
import { EARLY_TIME, OLD_VALUE, withoutDescriptions } from './source.ts'
import type { PendingWork } from './step-context.ts'
import type { OutputRecord } from './task-options.ts'

/**
 * Encodes rows and hands them to the host. If a format has to load something first, such as a schema, the row waits, and so do all rows after it, so
 * that they stay in order.
 */
export function sinkOperator(node: SinkNode, send: (record: OutputRecord) => void, pending: PendingWork): Receive {
  /** The first one waits for its format, the others for the first one. */
  let waiting: { readonly row: Row; readonly done: () => void }[] = []
  const receive = (row: Row): void => {
    if (row.isLost && node.role === 'topic') return
    const missing = waiting.length > 0 ? undefined : prepare(node, row)
    if (missing === undefined && waiting.length === 0) return send(encode(node, row))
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
      send(encode(node, row))
    })
    for (const { row: other } of rows.slice(1)) pending.resume(other, () => receive(other))
    for (const { done } of rows) done()
  }
  return receive
}

function prepare({ topic, role, key, value }: SinkNode, row: Row): Promise<unknown> | undefined {
  const old = role === 'repartition' && value.prepareEncode !== undefined ? row.old : null
  const missing = [
    row.key === null ? undefined : key.prepareEncode?.(row.key, { topic, part: 'key' }),
    row.value === null ? undefined : value.prepareEncode?.(row.value, { topic, part: 'value' }),
    old === null ? undefined : value.prepareEncode?.(old, { topic, part: 'value' }),
  ].filter((one) => one !== undefined)
  return missing.length === 0 ? undefined : Promise.all(missing)
}

function encode({ topic, role, key, value, partitionOf, partitionKey }: SinkNode, row: Row): OutputRecord {
  const { timestamp } = row
  const isObject = typeof row.key === 'object' && row.key !== null
  const partition = partitionOf?.(row.key)
  const old = role === 'repartition' ? row.old : null
  let headers = withoutDescriptions(row.headers, { key, value })
  if (old !== null) headers = [...headers, { key: OLD_VALUE, value: value.encode(old, { topic, part: 'value' }) }]
  if (role === 'repartition' && timestamp < 0)
    headers = [{ key: EARLY_TIME, value: Buffer.from(String(timestamp)) }, ...headers]
  return {
    topic,
    key: encoded(row.key, key, { topic, part: 'key' }),
    value:
      row.value === null || row.bytes === null
        ? encoded(row.value, value, { topic, part: 'value' })
        : encodeAsRead(row.value, value, { read: row.bytes, context: { topic, part: 'value' } }),
    headers,
    timestamp,
    ...(partition === undefined ? {} : { partition }),
    ...(partitionKey === undefined || !isObject
      ? {}
      : { partitionKey: partitionKey.encode(row.key, { topic, part: 'key' }) }),
  }
}

function encoded(value: unknown, format: Format<unknown>, context: FormatContext): Uint8Array | null {
  if (value === null) return null
  if (value === undefined) throw new TypeError(`the ${context.part} for topic ${context.topic} is undefined`)
  return format.encode(value, context)
}
