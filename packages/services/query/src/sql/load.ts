import { BUDGETS } from '@millrace/base'
import type { Client, ConsumedRecord } from '@millrace/client'
import type { Engine } from '../engine/engine.ts'
import { readMerged } from '../reading/merged-records.ts'
import { type OffsetRange, countOffsets, readRanges } from '../reading/ranges.ts'
import { recordBytes, chunkRecords, withoutData } from '../reading/sizes.ts'
import { QueryLimitError } from '../errors.ts'
import type { ResultNote } from '../notes.ts'
import { missedNotes } from './missed.ts'
import type { TopicPlan } from './plan.ts'
import type { RowWriter } from './rows.ts'

/** Statistics on what a query has read from a topic. */
export interface ScanStats {
  readonly topic: string
  readonly records: number
  /** The total number of offsets in the selected partitions, which approximates their record count. */
  readonly ofRecords: number
  /** Whether `maxRecords` excluded records that are within the bounds. */
  readonly isCut: boolean
  /** The bytes of keys, values and headers that were read. */
  readonly bytes: number
  /** The timestamps of the oldest and newest record read, or null if none was read. */
  readonly firstMs: number | null
  readonly lastMs: number | null
  /**
   * The number of records that could not be decoded, and the first decoding error. Records are counted only if the
   * statement uses keys or values.
   */
  readonly undecoded: number
  readonly firstError: string | null
}

interface LoadContext {
  readonly client: Client
  readonly engine: Engine
  readonly writer: RowWriter
  readonly maxBytes: number
  readonly signal: AbortSignal
  readonly onProgress: (seen: ScanStats) => void
}

/**
 * Returns how many bytes of records may stay in memory while a topic's newest or oldest records are selected. Beyond
 * this limit only positions are kept, and the selected records are fetched again.
 */
function maxKeptBytes(): number {
  return Math.min(20e6, BUDGETS.readAheadBytes)
}

/** Copies the records of a topic into its table. The returned notes describe records that could not be read. */
export async function loadTopic(
  plan: TopicPlan,
  context: LoadContext,
): Promise<{ readonly seen: ScanStats; readonly isPartial: boolean; readonly notes: readonly ResultNote[] }> {
  const counter = new TopicLoader(plan, context)
  let { ranges } = plan
  if (countOffsets(ranges) <= plan.maxRecords) await loadRanges(ranges, counter, context)
  else ranges = await loadSome(plan, counter, context)
  const { seen, tooOld } = counter
  const notes = await missedNotes(context.client, plan, { ranges, records: seen.records + tooOld })
  return { seen, isPartial: plan.isPartial || seen.isCut || tooOld > 0, notes }
}

/** Copies the first or last records, and returns their ranges. */
async function loadSome(plan: TopicPlan, counter: TopicLoader, context: LoadContext): Promise<readonly OffsetRange[]> {
  const { client, signal } = context
  const side = plan.isFromStart ? 'oldest' : 'newest'
  const count = plan.maxRecords
  const { records, rest } = await readMerged(client, plan.ranges, { side, count, signal, keep: counter.keep })
  counter.isCut = countOffsets(rest) > 0
  const chosen = plan.ranges.map((range, at) => {
    const left = rest[at] as OffsetRange
    return side === 'newest' ? { ...range, start: left.end } : { ...range, end: left.start }
  })
  if (counter.keptBytes > maxKeptBytes()) await loadRanges(chosen, counter, context)
  else for await (const piece of chunkRecords([records])) await counter.insert(piece)
  return chosen
}

async function loadRanges(ranges: readonly OffsetRange[], counter: TopicLoader, context: LoadContext): Promise<void> {
  const { client, signal, onProgress } = context
  let inserting: Promise<void> = Promise.resolve()
  // Fetch the next chunk while SQLite inserts the previous chunk.
  for await (const piece of chunkRecords(readRanges(client, ranges, { signal }))) {
    counter.checkBytes(piece)
    await inserting
    inserting = counter.insert(piece)
    inserting.catch(() => {})
    onProgress(counter.seen)
  }
  signal.throwIfAborted()
  await inserting
}

class TopicLoader {
  private readonly plan: TopicPlan
  private readonly context: LoadContext
  isCut = false
  keptBytes = 0
  /** The number of records that were read, but are older than `sinceMs` allows. */
  tooOld = 0
  private readBytes = 0
  private counts = { records: 0, bytes: 0 }
  private times: readonly [number, number] | null = null

  constructor(plan: TopicPlan, context: LoadContext) {
    this.plan = plan
    this.context = context
  }

  get seen(): ScanStats {
    const [firstMs, lastMs] = this.times ?? [null, null]
    const { topic, ofRecords } = this.plan
    return {
      topic,
      ofRecords,
      isCut: this.isCut,
      ...this.counts,
      firstMs,
      lastMs,
      ...this.context.writer.gaps.undecoded,
    }
  }

  /** The `keep` callback for `readMerged`. */
  readonly keep = (record: ConsumedRecord): ConsumedRecord => {
    this.keptBytes += recordBytes(record)
    this.refuseAbove(this.keptBytes)
    return this.keptBytes <= maxKeptBytes() ? record : withoutData(record)
  }

  checkBytes(records: readonly ConsumedRecord[]): void {
    for (const record of records) this.readBytes += recordBytes(record)
    this.refuseAbove(this.readBytes)
  }

  private refuseAbove(bytes: number): void {
    if (bytes <= this.context.maxBytes) return
    const max = Math.round(this.context.maxBytes / 1e6)
    throw new QueryLimitError('bytes', `The query reads more than ${max} MB of topic ${this.plan.topic}.`)
  }

  async insert(read: readonly ConsumedRecord[]): Promise<void> {
    const records = read.filter(({ timestamp }) => timestamp >= this.plan.oldestMs)
    this.tooOld += read.length - records.length
    const { engine, writer } = this.context
    const rows = await writer.write(records)
    let [first, last] = this.times ?? [Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY]
    for (const record of records) {
      this.counts.bytes += recordBytes(record)
      first = Math.min(first, record.timestamp)
      last = Math.max(last, record.timestamp)
    }
    if (records.length > 0) this.times = [first, last]
    this.counts.records += records.length
    if (rows.length > 0) await engine.request('insert', { topic: this.plan.topic, rows, fields: writer.fields })
  }
}
