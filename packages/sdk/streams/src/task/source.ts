import type { ConsumedRecord, Format } from '@millrace/client'
import { isEnvironmentError } from '../errors.ts'
import type { SourceNode } from '../graph/node.ts'
import type { SubTopology } from '../graph/topology.ts'
import { SmallJson } from '../json/small-json.ts'
import { isTime, Row } from '../row.ts'
import { isJson } from './as-read.ts'
import { type Clock, InputWatermark, isPlausible, type Marker, readMarker, RepartitionWatermark } from './event-time.ts'
import type { TaskOptions } from './task-options.ts'
import { ownTime } from './topic-limits.ts'

/** Holds the old value of a change, in the records of a table that pass through a repartition topic. */
export const OLD_VALUE = 'millrace-old'

/**
 * These hold the `Terms` of the new and the old value. The name of the aggregate follows, because earlier releases
 * pass the headers on. Both have the same length, so that a topic accepts a retraction if it has accepted the value.
 */
export const ADDED_TERMS = 'mr+:'
export const REMOVED_TERMS = 'mr-:'

export function termHeaders(step: string): { readonly added: string; readonly removed: string } {
  return { added: ADDED_TERMS + step, removed: REMOVED_TERMS + step }
}

/** Processing time waits this long for the next record before it advances with the clock. */
const ARRIVAL_IDLE_MS = 1000

/** A source node in one task. It turns records into rows, and reports their event times to the watermark of its partition. */
export class Source {
  readonly node: SourceNode
  readonly watermark: InputWatermark | RepartitionWatermark
  /** The longest `keep` of the `asOf` steps that get their versions from this input topic, or -Infinity. */
  readonly keepMs: number
  private readonly partition = { hasUnread: true }
  /** The record that `eventTime` has decoded, until it is read. */
  private head: { readonly record: ConsumedRecord; readonly row: Row | null } | null = null

  constructor(node: SourceNode, { subTopology, now, idleMs, commitMs = 0, times, writers }: TaskOptions) {
    // Downstream of a repartition topic, the clock must not overtake the next record, which waits for a commit.
    const timeoutMs = node.at === 'arrival' ? ARRIVAL_IDLE_MS + 2 * commitMs : Math.max(idleMs, 2 * commitMs)
    const options = { now, idleMs: timeoutMs, times: times?.[node.name] ?? {} }
    this.node = { ...node, key: SmallJson.for(node.key), value: SmallJson.for(node.value) }
    this.keepMs = node.role === 'repartition' ? -Infinity : maxRetention(node, subTopology)
    this.watermark =
      node.role === 'repartition'
        ? new RepartitionWatermark(writers[node.topic] ?? [], node.delayMs ?? 0, options)
        : new InputWatermark(options)
  }

  /** The watermark while the partition has unread records, and otherwise Infinity. */
  get backlogTime(): number {
    return this.partition.hasUnread ? this.watermark.time : Infinity
  }

  /** `unread` has the topics with records that were not processed yet. */
  advance(clock: Clock, unread: readonly string[]): void {
    this.partition.hasUnread = unread.includes(this.node.topic)
    this.watermark.update(clock, this.partition)
  }

  /** A partition that is missing from the next records has been read to its end, possibly since the last `advance`. */
  noteEnd(heads: readonly ConsumedRecord[], clock: Clock): void {
    if (this.watermark instanceof InputWatermark && heads.length > 0 && heads[0]?.topic !== this.node.topic)
      if (heads.every(({ topic }) => topic !== this.node.topic))
        this.watermark.upcoming = this.watermark.idleClock(clock)
  }

  /** The time by which a record is interleaved with other topics. One without a plausible event time comes first, so that it blocks nothing. */
  eventTime(record: ConsumedRecord, now: number): number {
    let time = record.timestamp
    if (this.node.role === 'repartition') time = ownTime(record).timestamp
    else if (typeof this.node.at === 'function')
      try {
        if (this.head?.record !== record) this.head = { record, row: readRow(this.node, record, now) }
        time = this.head.row?.timestamp ?? -Infinity
      } catch {
        // `read` reports the error.
        return -Infinity
      }
    return isPlausible(time, now) ? time : -Infinity
  }

  /** Returns null for a marker, and for a tombstone that a stream skips. Throws what the formats throw. */
  read(record: ConsumedRecord, clock: Clock): Row | null {
    const { now } = clock
    const { node, watermark, head } = this
    let row: Row | null = null
    if (watermark instanceof RepartitionWatermark) {
      const marker = findMarker(record)
      if (marker === null) {
        watermark.record()
        return readRow(node, record, now)
      }
      const { from, time, isIdle } = marker
      watermark.marker(isPlausible(time ?? 0, clock.realTime) ? marker : { from, time: null, isIdle }, now)
    } else {
      this.head = null
      row = head?.record === record ? head.row : readRow(node, record, Math.max(now, watermark.time))
      if (row !== null) watermark.record(row.timestamp, record.timestamp, clock)
    }
    watermark.update(clock, this.partition)
    return row
  }
}

function findMarker({ value, headers }: ConsumedRecord): Marker | null {
  return value === null ? readMarker(headers) : null
}

function maxRetention(source: SourceNode, { steps }: SubTopology): number {
  const fed = new Set([source.name])
  for (const { name, inputs } of steps) if (inputs.some(({ node }) => fed.has(node))) fed.add(name)
  const joins = steps.filter(({ inputs: [, versions] }) => versions !== undefined && fed.has(versions.node))
  return Math.max(...joins.flatMap(({ keepMs }) => keepMs ?? []))
}

/** The source whose event times order a topic comes first. A topic can have several, and the order matters most to those that feed a join. */
export function joinedFirst(sources: readonly Source[], { steps }: SubTopology): Source[] {
  const joined = new Set<string>()
  for (const { name, inputs, stores, reads } of steps.toReversed())
    if (joined.has(name) || reads.length > 0 || (inputs.length > 1 && stores.length > 0))
      for (const { node } of inputs) joined.add(node)
  return sources.toSorted((a, b) => Number(joined.has(b.node.name)) - Number(joined.has(a.node.name)))
}

/** Which of the next records of several topics is processed first: the one with the lowest event time. */
export function firstRecord(sources: readonly Source[], heads: readonly ConsumedRecord[], now: number): ConsumedRecord {
  let first = heads[0] as ConsumedRecord
  let earliest = Infinity
  let table: ConsumedRecord | null = null
  let version: { readonly record: ConsumedRecord; readonly from: number } | null = null
  for (const head of heads) {
    const source = sources.find(({ node }) => node.topic === head.topic) as Source
    if (source.node.role === 'repartition' && findMarker(head) !== null) return head
    const time = source.eventTime(head, now)
    // The records of a repartition topic come from tasks at different event times.
    if (source.node.role !== 'repartition') source.watermark.upcoming = time
    if (time < earliest) [first, earliest] = [head, time]
    const isTable = sources.some(({ node }) => node.topic === head.topic && node.role === 'table')
    if (isTable && head.timestamp < (table?.timestamp ?? Infinity)) table = head
    if (source.keepMs < 0) continue
    // Versions can be out of order, so those that were written first are read ahead. `keep` limits the state that this takes.
    const isOldest = heads.every(({ timestamp }) => head.timestamp <= timestamp)
    const from = isOldest ? Math.min(time, head.timestamp) - source.keepMs : time
    if (version === null || from < version.from) version = { record: head, from }
  }
  if (version !== null && version.from <= earliest && first !== table) first = version.record
  // A table has only the times at which it was written. An old event that was written later must find its values.
  return table !== null && earliest < first.timestamp && table.timestamp <= first.timestamp ? table : first
}

/** Decodes a record. Returns null for a tombstone that a stream skips. Throws what the formats throw. */
export function readRow({ role, key, value, at }: SourceNode, record: ConsumedRecord, now: number): Row | null {
  const { topic, headers: all } = record
  if (record.value === null && role === 'stream') return null
  const decoded = {
    key: record.key === null ? null : key.decode(record.key, { topic, part: 'key', headers: all }),
    value: record.value === null ? null : value.decode(record.value, { topic, part: 'value', headers: all }),
  }
  const bytes = isJson(value) ? record.value : null
  if (role === 'repartition') return repartitionedRow({ key: decoded.key, value: decoded.value, bytes }, value, record)
  const headers = withoutDescriptions(all, { key, value })
  const timestamp =
    at === 'timestamp' ? record.timestamp : at === 'arrival' ? now : toEventTime(at(decoded.value, headers))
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
  const before = readOldValue(headers)
  if (before === null) return new Row(key, value, { timestamp, headers, value, bytes })
  const old = format.decode(before, { topic: record.topic, part: 'value' })
  return new Row(key, value, { timestamp, headers: headers.slice(0, -1), value, bytes }, old)
}

export function readOldValue(headers: ConsumedRecord['headers']): Uint8Array | null {
  const last = headers.length === 0 ? undefined : headers.at(-1)
  return last?.key === OLD_VALUE ? last.value : null
}

function toEventTime(time: number | Date): number {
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
  const old = role === 'repartition' ? readOldValue(headers) : null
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
  // A record is prepared again for as long as it waits for those of other topics.
  const failed = new WeakSet<ConsumedRecord>()
  return async (record) => {
    if (failed.has(record)) return
    for (const source of loading)
      if (source.topic === record.topic)
        try {
          await prepareRecord(source, record)
        } catch (error) {
          if (isEnvironmentError(error)) throw error
          failed.add(record)
        }
  }
}
