import { BUDGETS, estimateRecords, MillraceError, TimeSlicer } from '@millrace/base'
import type { Client, ConsumedRecord, StartPosition } from '@millrace/client'
import { tailStart } from '@millrace/client/internal'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { RecordDecoder } from '../decoding/record-decoder.ts'
import { type Gap, Gaps, leaderNotes, type ResultNote, transactionNotes } from '../notes.ts'
import { checkSameTopic, type OffsetRange, countOffsets, resolveRanges, readRanges } from '../reading/ranges.ts'
import type { Offsets } from '../reading/read-page.ts'
import type { RecordFilter } from './filter.ts'
import { NewestFound } from './newest-found.ts'

export interface SearchOptions {
  readonly client: Client
  readonly topic: string
  readonly filter: RecordFilter
  readonly decode: RecordDecoder
  readonly from?: StartPosition | undefined
  readonly to?: StartPosition | undefined
  readonly partitions?: readonly number[] | undefined
  /** The number of matches after which one run of the search stops. A run also stops once its matches total 10 MB. */
  readonly maxFound: number
  /** The position at which to resume an earlier search of the same topic. */
  readonly position?: SearchPosition | undefined
}

/** The position at which a search resumes. The search continues backwards from these offsets. */
export interface SearchPosition {
  readonly topicId: string
  readonly before: Offsets
}

export interface SearchState {
  /** The bytes of keys, values and headers read so far. `totalBytes` is extrapolated from this. */
  readonly readBytes: number
  readonly totalBytes: number
  /** The number of offsets read. Compaction and transactions can make this higher than the number of records. */
  readonly readRecords: number
  readonly totalRecords: number
  /** The time of the oldest record that was read; null before the first one. */
  readonly oldestMs: number | null
  /** The matching records, newest first. */
  readonly found: readonly ConsumedRecord[]
  /**
   * How many matches at the start of `found` are already in their final place. Normally all are. After `extend`, newer
   * matches may still be inserted ahead of the rest.
   */
  readonly foundInOrder: number
  /** Where to resume the search, or null before it has begun. */
  readonly position: SearchPosition | null
  readonly isDone: boolean
  /** Partitions that are not searched, because they had no leader at the start, or at the last `extend`. */
  readonly withoutLeader: readonly number[]
  /** What the search has left out so far. */
  readonly notes: readonly ResultNote[]
}

/** The offsets that one call of `extend` added to the search, and their matches. */
interface SearchSpan {
  /** The ranges that have not been read yet. */
  left: readonly OffsetRange[]
  found: readonly ConsumedRecord[]
}

type PositionedGap = readonly [Gap, Pick<ConsumedRecord, 'topic' | 'partition' | 'offset'>]

const FIRST_SLICE = 2_000
const LARGEST_SLICE = 100_000
const MAX_FOUND_BYTES = 10_000_000
/** The search yields to the event loop after this time. */
const TURN_MS = 15

/** Scans a topic from its newest records to its oldest ones, all partitions at the same pace. */
export class TopicSearch {
  private readonly options: SearchOptions
  private topicId = ''
  /** The spans, newest first. All but the last still have unread offsets. Empty before the first run. */
  private spans: SearchSpan[] = []
  /** The end offset that the spans cover in each partition. */
  private readonly ends = new Map<number, number>()
  private withoutLeader: readonly number[] = []
  /** Notes about the transactions that were open at the last `extend`. */
  private held: readonly ResultNote[] = []
  private total = 0
  private readBytes = 0
  private bytesOf = 0
  private oldestMs: number | null = null
  private readonly gaps = new Gaps()

  constructor(options: SearchOptions) {
    this.options = options
  }

  get state(): SearchState {
    const { spans, total, readBytes, oldestMs, topicId, withoutLeader } = this
    const [first] = spans
    const readRecords = total - estimateRecords(spans.flatMap(({ left }) => left))
    const ends = spans.toReversed().flatMap(({ left }) => left.map(({ partition, end }) => [partition, end] as const))
    return {
      readBytes,
      totalBytes: this.bytesOf === 0 ? 0 : Math.round((readBytes / this.bytesOf) * total),
      readRecords,
      totalRecords: total,
      oldestMs,
      found: spans.flatMap(({ found }) => found),
      foundInOrder: first?.found.length ?? 0,
      position: first === undefined ? null : { topicId, before: Object.fromEntries(ends) },
      isDone: first !== undefined && spans.every(({ left }) => countOffsets(left) === 0),
      withoutLeader,
      notes: [...leaderNotes(this.options.topic, withoutLeader), ...this.held, ...this.gaps.notes],
    }
  }

  /**
   * Runs the search until it has found `maxFound` more matches or 10 MB of matches, has no records left, or is aborted.
   * After `extend`, a run also stops once it has searched the added records. The next run resumes where this run
   * stopped.
   */
  async run(signal: AbortSignal): Promise<void> {
    if (this.spans.length === 0) await this.extend()
    else await this.partitionsOfSameTopic()
    const span = this.spans[0] as SearchSpan
    const max = span.found.length + this.options.maxFound
    let size = FIRST_SLICE
    let isFull = false
    while (!signal.aborted && !isFull && span.found.length < max && countOffsets(span.left) > 0) {
      isFull = await this.searchSlice(span, { size, budget: max - span.found.length, signal })
      size = Math.min(2 * size, LARGEST_SLICE)
    }
    const at = this.spans.indexOf(span)
    const older = this.spans[at + 1]
    if (older === undefined || countOffsets(span.left) > 0) return
    older.found = [...span.found, ...older.found]
    this.spans.splice(at, 1)
  }

  /**
   * Extends the search to newly written records, and to partitions that are new or have regained a leader. The next run
   * searches the added records first. Matches that have been deleted from the log are dropped. Returns whether any
   * records were added.
   */
  async extend(): Promise<boolean> {
    const { client, topic, from, to, partitions, position } = this.options
    const known = await this.partitionsOfSameTopic()
    const all = await resolveRanges(client, topic, { from, to, partitions, onlyLed: true })
    await this.forgetDeleted(all)
    const written = await client.admin.partitionOffsets(all, 'latest')
    this.held = transactionNotes(all, written, await client.admin.partitionOffsets(all, 'last-stable'))
    this.withoutLeader = (partitions ?? known).filter((index) => !all.some(({ partition }) => partition === index))
    const added = all.map((range) => {
      const start = Math.max(range.start, this.ends.get(range.partition) ?? 0)
      return { ...range, start, end: Math.max(start, range.end) }
    })
    const isFirst = this.spans.length === 0
    if (!isFirst && countOffsets(added) === 0) return false
    for (const { partition, end } of added) this.ends.set(partition, end)
    this.total += estimateRecords(added)
    const left = added.map((range) => {
      const end = (isFirst ? position?.before[range.partition] : undefined) ?? range.end
      return { ...range, end: Math.max(range.start, Math.min(range.end, end)) }
    })
    this.spans = [{ left, found: [] }, ...this.spans]
    return true
  }

  private async forgetDeleted(ranges: readonly OffsetRange[]): Promise<void> {
    if (this.spans.every(({ found }) => found.length === 0)) return
    const firsts = await this.options.client.admin.partitionOffsets(ranges, 'earliest')
    const starts = new Map(ranges.map(({ partition }, at) => [partition, firsts[at]]))
    for (const span of this.spans)
      span.found = span.found.filter(({ partition, offset }) => offset >= (starts.get(partition) ?? 0))
  }

  private async partitionsOfSameTopic(): Promise<readonly number[]> {
    const { client, topic, position } = this.options
    const description = await client.admin.describeTopic(topic)
    const { topicId } = description
    const known = this.topicId || (position?.topicId ?? topicId)
    if (known !== topicId)
      throw new MillraceError('REQUEST_REFUSED', `The topic ${topic} was deleted and recreated.`, {
        fix: 'Start a new search.',
      })
    this.topicId = topicId
    return description.partitions.map(({ partition }) => partition)
  }

  /** Searches the next slice of a span. Returns whether it had more matches than the budget allows. */
  private async searchSlice(
    span: SearchSpan,
    { size, budget, signal }: { readonly size: number; readonly budget: number; readonly signal: AbortSignal },
  ): Promise<boolean> {
    const { client, topic, filter, decode } = this.options
    const slices = await sliceRanges(client, span.left, size)
    const gaps: PositionedGap[] = []
    const found = new NewestFound(
      slices.map(({ partition }) => partition),
      { records: budget, bytes: Math.min(MAX_FOUND_BYTES, BUDGETS.readAheadBytes) },
    )
    const read = { bytes: 0, oldestMs: this.oldestMs ?? Number.POSITIVE_INFINITY }
    const slicer = new TimeSlicer(performance, TURN_MS, nextTurn)
    for await (const records of readRanges(client, slices, { signal })) {
      const loading = decode.prepare(records, filter.parts)
      if (loading !== undefined) await loading
      for (const record of records) {
        read.bytes += (record.key?.length ?? 0) + (record.value?.length ?? 0)
        read.oldestMs = Math.min(read.oldestMs, record.timestamp)
        const { partition, offset } = record
        if (filter.matches(record, decode, (gap) => gaps.push([gap, { topic, partition, offset }]))) found.add(record)
      }
      await slicer.maybeYield()
    }
    // Discard an interrupted slice. The next run reads it again.
    if (signal.aborted) return false
    await checkSameTopic(client, topic, this.topicId)
    const { records, leftOut } = found.take()
    span.found = [...span.found, ...records]
    for (const [gap, position] of gaps)
      if (position.offset > (leftOut.get(position.partition) ?? -1)) this.gaps.add(gap, position)
    const unread = estimateRecords(span.left)
    // The search resumes with the first record that was left out.
    span.left = slices.map((slice, at) => {
      const next = leftOut.get(slice.partition)
      return { ...(span.left[at] as OffsetRange), end: next === undefined ? slice.start : next + 1 }
    })
    // What was left out is read again, and counts then.
    const searched = unread - estimateRecords(span.left)
    this.readBytes += Math.round(
      read.bytes * (leftOut.size === 0 ? 1 : searched / Math.max(1, estimateRecords(slices))),
    )
    this.bytesOf += searched
    if (read.oldestMs < Number.POSITIVE_INFINITY) this.oldestMs = read.oldestMs
    return leftOut.size > 0
  }
}

/** Takes the same fraction from the end of each range, about `size` offsets in total. */
function sliceRanges({ admin }: Client, ranges: readonly OffsetRange[], size: number): Promise<readonly OffsetRange[]> {
  const share = Math.min(1, size / estimateRecords(ranges))
  return Promise.all(
    ranges.map(async (range) => {
      // Without an estimate, the range is empty or seems to be a restore's gap. Reading it settles that.
      const count = Math.ceil(estimateRecords([range]) * share) || size
      return { ...range, start: await tailStart(admin, range, { count }) }
    }),
  )
}
