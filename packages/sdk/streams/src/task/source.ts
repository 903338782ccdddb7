import type { ConsumedRecord, Format } from '@millrace/client'
import { isEnvironmentError } from '../errors.ts'
import type { SourceNode } from '../graph/node.ts'
import { isTime, Row } from '../row.ts'
import { JSON_FORMAT } from './as-read.ts'
import { ownTime } from './topic-limits.ts'

/** Holds the old value of a change, in the records of a table that pass through a repartition topic. */
export const OLD_VALUE = 'millrace-old'

/** Decodes a record. Returns null for a tombstone that a stream skips. Throws what the formats throw. */
export function readRow({ role, key, value, at }: SourceNode, record: ConsumedRecord, now: number): Row | null {
  const { topic, headers: all } = record
  if (record.value === null && role === 'stream') return null
  const decoded = {
    key: record.key === null ? null : key.decode(record.key, { topic, part: 'key', headers: all }),
    value: record.value === null ? null : value.decode(record.value, { topic, part: 'value', headers: all }),
  }
  const bytes = value === JSON_FORMAT ? record.value : null
  if (role === 'repartition') return repartitionedRow({ ...decoded, bytes }, value, record)
  const headers = withoutDescriptions(all, { key, value })
  const timestamp = at === 'timestamp' ? record.timestamp : at === 'arrival' ? now : timeIn(at(decoded.value, headers))
  return new Row(decoded.key, decoded.value, { timestamp, headers, value: decoded.value, bytes })
}

/** A header that names the schema of a key or value is wrong once that is encoded again. */
export function withoutDescriptions(
  headers: ConsumedRecord['headers'],
  { key, value }: Pick<SourceNode, 'key' | 'value'>,
): ConsumedRecord['headers'] {
  if (headers.length === 0 || (key.describedBy === undefined && value.describedBy === undefined)) return headers
  return headers.filter(({ key: name }) => name !== key.describedBy?.key && name !== value.describedBy?.value)
}

function repartitionedRow(
  { key, value, bytes }: { readonly key: unknown; readonly value: unknown; readonly bytes: Uint8Array | null },
  format: Format<unknown>,
  record: ConsumedRecord,
): Row {
  const { timestamp, headers } = ownTime(record)
  const before = oldValueIn(headers)
  if (before === null) return new Row(key, value, { timestamp, headers, value, bytes })
  const old = format.decode(before, { topic: record.topic, part: 'value' })
  return new Row(key, value, { timestamp, headers: headers.slice(0, -1), value, bytes }, old)
}

export function oldValueIn(headers: ConsumedRecord['headers']): Uint8Array | null {
  const last = headers.at(-1)
  return last?.key === OLD_VALUE ? last.value : null
}

function timeIn(time: number | Date): number {
  const ms = typeof time === 'number' ? time : time instanceof Date ? time.getTime() : Number.NaN
  if (isTime(ms)) return Math.floor(ms)
  throw new TypeError(`\`at\` must return a Date or milliseconds since 1970, not ${String(time)}`)
}

/**
 * Formats that load something first, such as a schema, have to do that before `process` of the task. Returns a promise to wait for, or undefined when
 * nothing is missing.
 */
export function prepareRecord({ role, key, value }: SourceNode, record: ConsumedRecord): Promise<unknown> | undefined {
  const { topic, headers } = record
  const old = role === 'repartition' ? oldValueIn(headers) : null
  const missing = [
    record.key === null ? undefined : key.prepareDecode?.(record.key, { topic, part: 'key', headers }),
    record.value === null ? undefined : value.prepareDecode?.(record.value, { topic, part: 'value', headers }),
    old === null ? undefined : value.prepareDecode?.(old, { topic, part: 'value' }),
  ].filter((one) => one !== undefined)
  return missing.length === 0 ? undefined : Promise.all(missing)
}

/**
 * The function that loads what the formats of these sources need for a record, or null if they need nothing. What does not exist fails when the record is decoded, and
 * `onError` decides. Rejects if that cannot be determined yet, because a registry does not respond or denies access.
 */
export function preparation(sources: readonly SourceNode[]): ((record: ConsumedRecord) => Promise<void>) | null {
  const loading = sources.filter(
    ({ key, value }) => key.prepareDecode !== undefined || value.prepareDecode !== undefined,
  )
  if (loading.length === 0) return null
  return async (record) => {
    for (const source of loading)
      if (source.topic === record.topic)
        try {
          await prepareRecord(source, record)
        } catch (error) {
          if (isEnvironmentError(error)) throw error
        }
  }
}
