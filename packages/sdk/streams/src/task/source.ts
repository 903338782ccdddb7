import { assert } from '@millrace/base'
import type { ConsumedRecord, Format } from '@millrace/client'
import { isEnvironmentError } from '../errors.ts'
import type { SourceNode } from '../graph/node.ts'
import type { SubTopology } from '../graph/topology.ts'
import { SmallJson } from '../json/small-json.ts'
import { isTime, Row, Tombstone } from '../row.ts'
import { isJson } from './as-read.ts'
import { type Clock, InputWatermark, isPlausible, type Marker, readMarker, RepartitionWatermark } from './event-time.ts'
import { isForeign, MergedWatermark, unreadPartition } from './merged-watermark.ts'
import type { TaskOptions } from './task-options.ts'
import { ownTime } from './topic-limits.ts'

/** The header that carries the old value of a table change through a repartition topic. */
export const OLD_VALUE = 'millrace-old'

/** The header that tells a `Tombstone` in a repartition topic from a record whose value is null. */
export const TOMBSTONE = 'millrace-tombstone'

/**
 * The name prefixes of two headers of a table change. One carries what the new value adds to an aggregate, and the
 * other what the old value had added (see `Terms`).
 *
 * The aggregate step's name follows the prefix. Earlier library releases forward these headers, so without the name a
 * downstream aggregate could mistake them for its own.
 *
 * Both prefixes must have the same length. If the record that adds a value fits the topic's size limit, the record that
 * retracts it then fits too.
 */
export const ADDED_TERMS = 'mr+:'
export const REMOVED_TERMS = 'mr-:'

export function termHeaders(step: string): { readonly added: string; readonly removed: string } {
  return { added: ADDED_TERMS + step, removed: REMOVED_TERMS + step }
}

/**
 * The idle timeout of a source that uses processing time. After this long without a record, its time follows the clock.
 */
const ARRIVAL_IDLE_MS = 1000

/**
 * A source node in one task. It turns records into rows, and reports their event times to the watermark of its
 * partition.
 */
export class Source {
  readonly node: SourceNode
  readonly watermark: InputWatermark | RepartitionWatermark
  /**
   * The longest `keep` period among the `asOf` joins whose right side is this input topic, or -Infinity if there is no
   * such join.
   */
  readonly keepMs: number
  private readonly from: number
  private readonly late: (row: Row) => void
  private readonly partition = { hasUnread: true }
  /** Caches the record that `eventTime` decoded, until `read` consumes it. */
  private head: { readonly record: ConsumedRecord; readonly row: Row | null } | null = null

  /** `late` gets the events before `from` that arrive after later ones. */
  constructor(node: SourceNode, task: TaskOptions, late: (row: Row) => void) {
    const { subTopology, now, idleMs, commitMs = 0, times, writers, merged, trustsTimestamps, completeUntil } = task
    // Make the idle timeout cover two commit intervals. A record reaches a repartition topic's readers only when it is
    // committed. With a shorter timeout, the input could be declared idle, and windows closed, while a record is still
    // waiting for that commit.
    const timeoutMs = node.at === 'arrival' ? ARRIVAL_IDLE_MS + 2 * commitMs : Math.max(idleMs, 2 * commitMs)
    const options = { now, idleMs: timeoutMs, times: times?.[node.name] ?? {}, trustsTimestamps, completeUntil }
    this.from = (node.role === 'stream' ? task.from?.get(node.topic) : undefined) ?? -Infinity
    this.late = late
    const value = SmallJson.for(node.value, { keepsTypes: node.role === 'repartition' })
    this.node = { ...node, key: SmallJson.for(node.key, { keepsTypes: false }), value }
    this.keepMs = node.role === 'repartition' ? -Infinity : maxRetention(node, subTopology)
    const partitions = merged?.get(node.topic)
    this.watermark =
      node.role === 'repartition'
        ? new RepartitionWatermark(writers[node.topic] ?? [], node.delayMs ?? 0, options)
        : partitions === undefined
          ? new InputWatermark(options)
          : new MergedWatermark(partitions, options)
  }

  /** The watermark while the partition has unread records, and otherwise Infinity. */
  get backlogTime(): number {
    return this.partition.hasUnread ? this.watermark.time : Infinity
  }

  /** Advances the source's clock. `unread` lists the topics that have unprocessed records. */
  advance(clock: Clock, unread: readonly string[]): void {
    const {
      watermark,
      node: { topic },
    } = this
    this.partition.hasUnread = unread.includes(topic)
    if (watermark instanceof MergedWatermark) {
      const all = new Set(unread)
      watermark.unread = watermark.unread.map((_, partition) => all.has(unreadPartition({ topic, partition })))
    }
    this.watermark.update(clock, this.partition)
  }

  /**
   * Detects that this source's partition has been read to its end since the last `advance`. `heads` holds the next
   * record of every input that still has one.
   */
  noteEnd(heads: readonly ConsumedRecord[], clock: Clock, held?: readonly string[]): void {
    if (this.watermark instanceof InputWatermark && heads.length > 0 && heads[0]?.topic !== this.node.topic)
      if (heads.every(({ topic }) => topic !== this.node.topic) && !held?.includes(this.node.topic))
        this.watermark.upcoming = this.watermark.idleClock(clock)
  }

  /**
   * Returns the time by which a record is ordered against other topics. A record without a plausible event time sorts
   * first, so that it cannot block its partition.
   */
  eventTime(record: ConsumedRecord, now: number): number {
    let time = record.timestamp
    if (this.node.role === 'repartition') time = ownTime(record).timestamp
    else if (typeof this.node.at === 'function')
      try {
        if (this.head?.record !== record) this.head = { record, row: readRow(this.node, record, now) }
        time = record.value === null ? -Infinity : (this.head.row?.timestamp ?? -Infinity)
      } catch {
        // Ignore the error here, because `read` will report it.
        return -Infinity
      }
    return isPlausible(time, now) ? time : -Infinity
  }

  /**
   * Decodes a record into a row. Returns null for a marker, a tombstone that a stream skips, or a record before
   * `from`. Format errors are thrown.
   */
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
      let time = -Infinity
      const hasStarted = node.at !== 'arrival' && watermark.highestTime >= this.from
      // A record without an event time of its own counts by its timestamp, unless it follows the start.
      const isEarlier = !hasStarted && record.timestamp >= 0 && record.timestamp < this.from
      if (isForeign(record)) time = node.at === 'arrival' ? now : this.eventTime(record, clock.realTime)
      else {
        this.head = null
        try {
          row = head?.record === record ? head.row : readRow(node, record, Math.max(now, watermark.time))
        } catch (error) {
          if (!isEarlier || isEnvironmentError(error)) throw error
        }
        time = row?.timestamp ?? time
      }
      const hasTime = time > -Infinity && (record.value !== null || (node.role !== 'stream' && row !== null))
      if (hasTime) watermark.record(time, node.at === 'arrival' ? time : record.timestamp, clock, record.partition)
      if (row !== null && (record.value === null || node.at === 'arrival' ? isEarlier : time < this.from)) {
        if (hasStarted) this.late(row)
        row = null
      }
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

/**
 * Moves the sources that feed a join to the front. If several sources read the same topic, that topic's records are
 * ordered by the event times of the first source. Joins depend most on that order, so their sources take priority.
 */
export function joinedFirst(sources: readonly Source[], { steps }: SubTopology): Source[] {
  const joined = new Set<string>()
  for (const { name, inputs, stores, reads } of steps.toReversed())
    if (joined.has(name) || reads.length > 0 || (inputs.length > 1 && stores.length > 0))
      for (const { node } of inputs) joined.add(node)
  return sources.toSorted((a, b) => Number(joined.has(b.node.name)) - Number(joined.has(a.node.name)))
}

/** Picks the record to process next from the heads of several topics: normally the one with the lowest event time. */
export function firstRecord(sources: readonly Source[], heads: readonly ConsumedRecord[], now: number): ConsumedRecord {
  let first = heads[0] as ConsumedRecord
  let earliest = Infinity
  let table: ConsumedRecord | null = null
  let version: { readonly record: ConsumedRecord; readonly from: number } | null = null
  for (const head of heads) {
    let source: Source | undefined
    let isTable = false
    for (const other of sources)
      if (other.node.topic === head.topic) {
        source ??= other
        isTable ||= other.node.role === 'table'
      }
    assert(source !== undefined, 'no source reads the topic of a record')
    if (source.node.role === 'repartition' && findMarker(head) !== null) return head
    // As for the watermark, no event happens after its record was written. A fast clock would hold back its topic.
    const writtenAt = source.node.role === 'repartition' || head.timestamp < 0 ? Infinity : head.timestamp
    const time = Math.min(source.eventTime(head, now), writtenAt)
    // The next record's event time shows where the watermark is about to move. That does not hold for a repartition
    // topic, which mixes records from upstream tasks that are at different event times.
    if (source.node.role !== 'repartition') source.watermark.upcoming = time
    if (time < earliest) {
      first = head
      earliest = time
    }
    if (isTable && head.timestamp < (table?.timestamp ?? Infinity)) table = head
    if (source.keepMs < 0) continue
    // This topic is the right side of an `asOf` join. Its records can be out of event-time order, so a value that the
    // join needs may come later in the partition. Therefore read ahead in this topic while its next record was written
    // no later than those of the other topics. Read ahead by at most `keep`, to limit the size of the state.
    const from = isOldest(head, heads) ? Math.min(time, head.timestamp) - source.keepMs : time
    if (version === null || from < version.from) version = { record: head, from }
  }
  if (version !== null && version.from <= earliest && first !== table) first = version.record
  // A table record has no event time other than its write time. So process it before any stream record that was written
  // later, even if that stream record has an older event time.
  return table !== null && earliest < first.timestamp && table.timestamp <= first.timestamp ? table : first
}

function isOldest(head: ConsumedRecord, heads: readonly ConsumedRecord[]): boolean {
  return heads.every(({ timestamp }) => head.timestamp <= timestamp)
}

/** Decodes a record. Returns null for a tombstone that a stream skips. Throws what the formats throw. */
export function readRow(node: SourceNode, record: ConsumedRecord, now: number): Row | null {
  const { role, at } = node
  const isTombstone = record.value === null && role === 'stream'
  if (isTombstone && (node.skipsTombstones === true || record.key === null)) return null
  const key = decodePart(record, 'key', node.key)
  const value = decodePart(record, 'value', node.value)
  const bytes = isJson(node.value) ? record.value : null
  if (role === 'repartition')
    return record.headers.length === 0
      ? new Row(key, value, { timestamp: record.timestamp, headers: record.headers, value, bytes })
      : repartitionedRow({ key, value, bytes }, node.value, record)
  const headers = withoutDescriptions(record.headers, node)
  if (isTombstone) return new Tombstone(key, { timestamp: record.timestamp, headers })
  const timestamp = at === 'timestamp' ? record.timestamp : at === 'arrival' ? now : toEventTime(at(value, headers))
  return new Row(key, value, { timestamp, headers, value, bytes })
}

function decodePart(record: ConsumedRecord, part: 'key' | 'value', format: Format<unknown>): unknown {
  const bytes = part === 'key' ? record.key : record.value
  if (bytes === null) return null
  if (format instanceof SmallJson) return format.decode(bytes)
  return format.decode(bytes, { topic: record.topic, part, headers: record.headers })
}

/** Removes the headers that name the schema of the key or value, since they would be wrong after re-encoding. */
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
  if (value === null && headers.at(-1)?.key === TOMBSTONE)
    return new Tombstone(key, { timestamp, headers: headers.slice(0, -1) })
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
 * Lets the formats load what they need to decode a record, such as a schema, before the task processes it. Returns
 * undefined if there is nothing to wait for.
 */
export function prepareRecord({ role, key, value }: SourceNode, record: ConsumedRecord): Promise<unknown> | undefined {
  const { topic, headers } = record
  const old = role === 'repartition' ? readOldValue(headers) : null
  const missing = [
    record.key === null ? undefined : key.prepareDecode?.(record.key, { topic, part: 'key', headers }),
    record.value === null ? undefined : value.prepareDecode?.(record.value, { topic, part: 'value', headers }),
    old === null ? undefined : value.prepareDecode?.(old, { topic, part: 'value' }),
  ].filter((promise) => promise !== undefined)
  return missing.length === 0 ? undefined : Promise.all(missing)
}

/**
 * Returns a function that loads the schemas needed to decode a record, or null if the formats need none.
 *
 * The function rejects if the registry is unavailable or denies access. A schema that does not exist fails later,
 * during decoding, where `onError` applies.
 */
export function preparation(sources: readonly SourceNode[]): ((record: ConsumedRecord) => Promise<void>) | null {
  const loading = sources.filter(
    ({ key, value }) => key.prepareDecode !== undefined || value.prepareDecode !== undefined,
  )
  if (loading.length === 0) return null
  // Remember the records whose schemas failed to load, so that the load is not repeated. This function is called again
  // and again for a record that is waiting for other topics.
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
