import { BUDGETS } from '@millrace/base'
import type { Client, ConsumedRecord } from '@millrace/client'
import type { TopicState } from '@millrace/diagnostics'
import { recordBytes, resolveRanges, readPage, type RecordPage, type ResultNote } from '@millrace/query'
import type { Visitor } from '../../../visitors/visitor.ts'
import type { Start } from './messages-url.ts'

export interface Wanted {
  readonly topic: TopicState
  readonly start: Start
  readonly untilMs: number | null
  readonly partition: number | null
  readonly count: number
  readonly signal: AbortSignal
}

/** The records to list, in display order. */
export interface MessageList {
  readonly records: readonly ConsumedRecord[]
  readonly hasMore: boolean
  /** Whether the list reached its size limit before it had the requested number of records. */
  readonly isFull: boolean
  /** Partitions that cannot be read now. */
  readonly withoutLeader: readonly number[]
  readonly notes: readonly ResultNote[]
}

/**
 * Reads the records for the message list. They are sorted newest first, unless the list starts at the oldest record or
 * at a timestamp, in which case they are sorted oldest first.
 */
export async function readMessages({ client }: Pick<Visitor, 'client'>, wanted: Wanted): Promise<MessageList> {
  const { topic, start, untilMs, partition, count, signal } = wanted
  const partitions = partitionsOf(topic, partition)
  const request = { topic: topic.name, partitions, count, signal }
  // The snapshot can be some seconds old, so the page may have found further partitions without a leader.
  const skipped = topic.partitions
    .map((state) => state.partition)
    .filter((number) => partitions?.includes(number) === false)
  const factsOf = ({ isFull, withoutLeader, notes }: RecordPage): Omit<MessageList, 'records' | 'hasMore'> => ({
    isFull,
    notes,
    withoutLeader: [...(partition === null ? skipped : []), ...withoutLeader].toSorted((a, b) => a - b),
  })
  if (start === 'newest' || start === 'live') {
    const before = untilMs === null ? null : await offsetsAt(client, request, untilMs + 1)
    const page = await (start === 'live'
      ? live.read(client, request)
      : readPage(client, { ...request, at: before === null ? start : { before } }))
    return { records: page.records.toReversed(), hasMore: page.hasOlder, ...factsOf(page) }
  }
  const at = start === 'oldest' ? start : { after: await offsetsAt(client, request, start.timeMs) }
  const page = await readPage(client, { ...request, at })
  return { records: page.records, hasMore: page.hasNewer, ...factsOf(page) }
}

/**
 * Returns the partitions to read, or undefined for all. Leaderless partitions are excluded, so that they do not block
 * the rest.
 */
function partitionsOf({ partitions }: TopicState, only: number | null): readonly number[] | undefined {
  if (only !== null) return [only]
  const led = partitions.filter(({ leader }) => leader !== null)
  return led.length === partitions.length ? undefined : led.map(({ partition }) => partition)
}

interface Request {
  readonly topic: string
  readonly partitions: readonly number[] | undefined
  readonly count: number
  readonly signal: AbortSignal
}

/** Returns each partition's first offset at or after a timestamp. */
async function offsetsAt(
  client: Client,
  { topic, partitions }: Request,
  timestamp: number,
): Promise<Readonly<Record<number, number>>> {
  const ranges = await resolveRanges(client, topic, { partitions, from: { timestamp } })
  return Object.fromEntries(ranges.map(({ partition, start }) => [partition, start]))
}

/** Entries that are not requested for this long are evicted. */
const KEPT_MS = 10_000

/** Caches the auto-refreshing lists of newest records, so that each refresh reads only the new records. */
class LiveLists {
  private readonly lists = new WeakMap<
    Client,
    Map<string, { readonly page: RecordPage; readonly end: NodeJS.Timeout }>
  >()

  async read(client: Client, request: Request): Promise<RecordPage> {
    const own = this.lists.get(client) ?? new Map()
    this.lists.set(client, own)
    const name = JSON.stringify([request.topic, request.partitions, request.count])
    const seen = own.get(name)
    const page = seen === undefined ? null : await newerThan(client, seen.page, request)
    const shown = page ?? (await readPage(client, { ...request, at: 'newest' }))
    clearTimeout(own.get(name)?.end)
    own.set(name, { page: shown, end: setTimeout(() => own.delete(name), KEPT_MS).unref() })
    return shown
  }
}

const live = new LiveLists()

/** Whether any of these previously read records has since been deleted from its partition. */
async function hasDeleted({ admin }: Client, topic: string, { records }: RecordPage): Promise<boolean> {
  const topicPartitions = [...new Set(records.map(({ partition }) => partition))].map((partition) => ({
    topic,
    partition,
  }))
  const found = topicPartitions.length === 0 ? [] : await admin.partitionOffsets(topicPartitions, 'earliest')
  const starts = new Map(topicPartitions.map(({ partition }, at) => [partition, found[at]]))
  return records.some(({ partition, offset }) => offset < (starts.get(partition) ?? 0))
}

/**
 * Adds newly written records to a page that was read earlier. Returns null if the page must be read from scratch,
 * because the new records would replace all the old ones, or because some old records have been deleted.
 */
async function newerThan(client: Client, old: RecordPage, request: Request): Promise<RecordPage | null> {
  const at = { after: old.after, topicId: old.topicId }
  const page = await readPage(client, { ...request, at })
  if (page.hasNewer || page.topicId !== old.topicId || (await hasDeleted(client, request.topic, old))) return null
  const all = [...old.records, ...page.records]
  let bytes = 0
  const last = all.findLastIndex((record) => (bytes += recordBytes(record)) >= BUDGETS.pageBytes)
  const records = all.slice(Math.max(0, last, all.length - request.count))
  const hasOlder = old.hasOlder || records.length < all.length
  return { ...page, records, hasOlder, isFull: hasOlder && records.length < request.count }
}
