import { BUDGETS } from '@millrace/base'
import type { Client, ConsumedRecord } from '@millrace/client'
import { type ResultNote, transactionNotes } from '../notes.ts'
import { type MergedRecords, readMerged } from './merged-records.ts'
import { checkSameTopic, type OffsetRange, countOffsets, resolveRanges, type Side } from './ranges.ts'

/** An offset for each partition, by its number. */
export type Offsets = Readonly<Record<number, number>>

/** Which records of a topic are shown. */
export interface PageRequest {
  readonly topic: string
  /**
   * Where the page is: at the newest or oldest records, centered on a time, or `after` or `before` the offsets that
   * another page returned.
   *
   * A partition that is missing from `after` is new, and is read from its start. If `topicId` shows that the topic was
   * recreated, all partitions are read from their start.
   */
  readonly at:
    | 'newest'
    | 'oldest'
    | { readonly timeMs: number }
    | { readonly after: Offsets; readonly topicId?: string }
    | { readonly before: Offsets }
  /** The partitions to read. Default: all. */
  readonly partitions?: readonly number[] | undefined
  readonly count: number
  /**
   * The page's size limit in bytes. The record that reaches the limit is the last one included. Default: 8 MB, or less
   * in a process with little memory.
   */
  readonly maxBytes?: number | undefined
  readonly signal?: AbortSignal | undefined
}

/** Records of several partitions in timestamp order. */
export interface RecordPage {
  readonly topicId: string
  readonly records: readonly ConsumedRecord[]
  /** Pass these offsets as `at: { before }` to get the next older page. */
  readonly before: Offsets
  /** Pass these offsets as `at: { after }` to get the next newer page. */
  readonly after: Offsets
  readonly hasOlder: boolean
  readonly hasNewer: boolean
  /** Whether the page reached `maxBytes` before it had the requested number of records. */
  readonly isFull: boolean
  /** Partitions whose records are missing, because they have no leader. */
  readonly withoutLeader: readonly number[]
  /** Notes about open transactions that hide records after this page. */
  readonly notes: readonly ResultNote[]
}

/** The placeholder position of a leaderless partition. It resolves to the end offset once there is a leader. */
const UNKNOWN = -1

/** Reads a page of a topic. Only committed records are read. */
export async function readPage(client: Client, request: PageRequest): Promise<RecordPage> {
  const { topic, partitions } = request
  const description = await client.admin.describeTopic(topic)
  const { topicId } = description
  const at = resolvePosition(topicId, request.at)
  const whole = await resolveRanges(client, topic, { partitions, onlyLed: true })
  const from = typeof at === 'object' && 'timeMs' in at ? { timestamp: at.timeMs } : null
  const later = from === null ? whole : await resolveRanges(client, topic, { partitions, onlyLed: true, from })
  const starts = Object.fromEntries(later.map(({ partition, start }) => [partition, start]))
  const all = whole.filter(({ partition }) => partition in starts)
  const wanted = partitions ?? description.partitions.map(({ partition }) => partition)
  const withoutLeader = wanted.filter((index) => !all.some(({ partition }) => partition === index))
  const { records, older, newer, isFull } = await readAt(client, { ...request, at }, { all, starts })
  const notes = await heldNotes(
    client,
    newer.filter(({ start, end }) => start === end),
  )
  await checkSameTopic(client, topic, topicId)
  const left = leaderlessOffsets(withoutLeader, at)
  return {
    topicId,
    records,
    before: { ...left, ...Object.fromEntries(older.map(({ partition, end }) => [partition, end])) },
    after: { ...left, ...Object.fromEntries(newer.map(({ partition, start }) => [partition, start])) },
    hasOlder: countOffsets(older) > 0,
    hasNewer: countOffsets(newer) > 0,
    isFull,
    withoutLeader,
    notes,
  }
}

async function heldNotes({ admin }: Client, ranges: readonly OffsetRange[]): Promise<readonly ResultNote[]> {
  const written = ranges.length === 0 ? [] : await admin.partitionOffsets(ranges, 'latest')
  if (ranges.every(({ end }, at) => (written[at] ?? end) <= end)) return []
  return transactionNotes(ranges, written, await admin.partitionOffsets(ranges, 'last-stable'))
}

/** Discards the `after` offsets if the topic was recreated, because they belong to the old topic. */
function resolvePosition(topicId: string, at: PageRequest['at']): PageRequest['at'] {
  const isOld = typeof at === 'object' && 'after' in at && (at.topicId ?? topicId) !== topicId
  return isOld ? 'oldest' : at
}

/**
 * Returns the page positions for leaderless partitions. Each keeps its position from the request, so that reading
 * resumes at that offset once the partition has a leader.
 */
function leaderlessOffsets(partitions: readonly number[], at: PageRequest['at']): Offsets {
  const given = typeof at === 'string' || 'timeMs' in at ? {} : 'after' in at ? at.after : at.before
  const otherwise = at === 'oldest' || (typeof at === 'object' && 'after' in at) ? 0 : UNKNOWN
  return Object.fromEntries(partitions.map((partition) => [partition, given[partition] ?? otherwise]))
}

interface PageSlice {
  readonly records: readonly ConsumedRecord[]
  readonly older: readonly OffsetRange[]
  readonly newer: readonly OffsetRange[]
  readonly isFull: boolean
}

/**
 * Reads the records at the requested position. For a page centered on a time, `starts` holds each partition's offset at
 * that time.
 */
async function readAt(
  client: Client,
  { at, count, maxBytes = BUDGETS.pageBytes, signal }: PageRequest,
  { all, starts }: { readonly all: readonly OffsetRange[]; readonly starts: Offsets },
): Promise<PageSlice> {
  const share = typeof at === 'object' && 'timeMs' in at ? maxBytes / 2 : maxBytes
  const read = (ranges: readonly OffsetRange[], side: Side, max: number): Promise<MergedRecords> =>
    readMerged(client, ranges, { side, count: max, maxBytes: share, signal })
  if (at === 'newest' || (typeof at === 'object' && 'before' in at)) {
    const [before, newer] = splitAt(all, at === 'newest' ? {} : at.before, 'end')
    const { records, rest, isFull } = await read(before, 'newest', count)
    return { records, older: rest, newer, isFull }
  }
  if (at === 'oldest' || 'after' in at) {
    const [older, after] = splitAt(all, at === 'oldest' ? {} : at.after, 'start')
    const { records, rest, isFull } = await read(after, 'oldest', count)
    return { records, older, newer: rest, isFull }
  }
  const [before, after] = splitAt(all, starts, 'end')
  const newer = await read(after, 'oldest', Math.ceil(count / 2))
  const older = await read(before, 'newest', count - newer.records.length)
  return {
    records: [...older.records, ...newer.records],
    older: older.rest,
    newer: newer.rest,
    isFull: older.isFull || newer.isFull,
  }
}

/**
 * Splits each range in two at the offset given for its partition. If no offset is given, `otherwise` selects whether to
 * split at the range's start or end.
 */
function splitAt(
  ranges: readonly OffsetRange[],
  offsets: Offsets,
  otherwise: 'start' | 'end',
): readonly [readonly OffsetRange[], readonly OffsetRange[]] {
  const splits = ranges.map((range) => {
    const given = offsets[range.partition] ?? range[otherwise]
    return given === UNKNOWN ? range.end : Math.min(range.end, Math.max(range.start, given))
  })
  return [
    ranges.map((range, at) => ({ ...range, end: splits[at] as number })),
    ranges.map((range, at) => ({ ...range, start: splits[at] as number })),
  ]
}
