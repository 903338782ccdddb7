import { estimateRecords, getOrInsert, restoreCount, terminalText } from '@millrace/base'
import { createHash } from 'node:crypto'
import { tailStart } from '../admin/tail.ts'
import type { TopicMetadata } from '../cluster/metadata-cache.ts'
import type { ConsumedRecord } from '../records/record.ts'
import { parseDeadLetter, REDELIVERY } from './headers.ts'
import type { SentOffsets } from './sent-offsets.ts'
import { type Call, type Range, committedRanges, scan } from './topic-scan.ts'
import type { DeadLetter, DeadLetterFilter, DeadLetterOptions, DeadLetterPosition, SendBackOptions } from './types.ts'

/**
 * How many recent dead letters per partition are remembered in order to detect duplicates. A limited window is enough,
 * because the duplicates of a record are written close together.
 */
const REPEAT_WINDOW = 1_000

type SelectionOptions = DeadLetterOptions & Pick<SendBackOptions, 'endOffsets'>

export interface Selected {
  readonly letter: DeadLetter
  /**
   * The position under which the record is marked as sent back. Usually this is the dead letter's own position. If the
   * record has several dead letters, it is the position of the first.
   */
  readonly first: DeadLetterPosition
}

/** The dead letters that match a filter, up to the end offsets at the time the selection was created. */
export class Selection {
  /** The number of offsets to read. */
  readonly total: number
  /** The number of offsets that the `last` option excludes. */
  readonly unread: number
  /** The end offsets, indexed by partition. */
  readonly endOffsets: readonly number[]
  /** The number of offsets read so far. */
  read = 0
  private readonly call: Call
  private readonly topic: TopicMetadata
  private readonly ranges: readonly Range[]
  private readonly filter: DeadLetterFilter

  static async of(call: Call, topic: TopicMetadata, options: SelectionOptions): Promise<Selection> {
    const { at, endOffsets, last = Number.POSITIVE_INFINITY } = options
    const all = await committedRanges(call, topic)
    const ranges = endOffsets === undefined ? all : all.map((range) => before(range, endOffsets[range.partition] ?? 0))
    const wanted = at === undefined ? ranges : ranges.flatMap((range) => upTo(range, at.partition, at.offset))
    const tails = await Promise.all(
      wanted.map(async (range) => {
        const span = { ...range, topic: topic.name, restores: restoreCount(topic) }
        return { ...range, start: await tailStart(call.client.admin, span, { ...call.options, count: last }) }
      }),
    )
    return new Selection(call, topic, { ...options, ranges, wanted, tails })
  }

  private constructor(
    call: Call,
    topic: TopicMetadata,
    options: DeadLetterOptions & Record<'ranges' | 'wanted' | 'tails', readonly Range[]>,
  ) {
    const { ranges, wanted, tails } = options
    this.call = call
    this.topic = topic
    this.filter = options
    this.ranges = tails
    this.endOffsets = ranges.map(({ end }) => end)
    this.total = this.count(tails)
    this.unread = this.count(wanted) - this.total
  }

  /**
   * Yields the matching dead letters. Batches can be empty, so that the caller can report progress, and the final batch
   * is always empty.
   */
  async *batches(sent: SentOffsets): AsyncGenerator<readonly Selected[], void, undefined> {
    const next = new Map(this.ranges.map(({ partition, start }) => [partition, start]))
    this.read = 0
    const matches = buildMatcher(this.filter)
    const repeats = new Duplicates()
    for await (const records of scan(this.call, this.topic, this.ranges)) {
      for (const { partition, offset } of records.slice(-1)) {
        this.read += this.count([{ partition, start: next.get(partition) ?? 0, end: offset + 1 }])
        next.set(partition, offset + 1)
      }
      yield records.flatMap((record): Selected[] => {
        const letter = parseDeadLetter(record)
        const first = repeats.firstOccurrence(letter, record)
        if (!matches(letter)) return []
        return [{ first, letter: sent.has(first) || sent.has(letter) ? { ...letter, state: 'sent' } : letter }]
      })
    }
    this.read = this.total
    yield []
  }

  private count(ranges: readonly Range[]): number {
    return estimateRecords(ranges.map((range) => ({ ...range, restores: restoreCount(this.topic) })))
  }
}

function before({ partition, start, end }: Range, offset: number): Range {
  return { partition, start: Math.min(start, offset), end: Math.min(end, offset) }
}

/**
 * Returns the offset range to read in order to get a single dead letter. The range starts before `offset`, to find out
 * whether the dead letter duplicates an earlier one.
 */
function upTo(range: Range, partition: number, offset: number): Range[] {
  const isInside = range.partition === partition && offset >= range.start && offset < range.end
  return isInside ? [{ partition, start: Math.max(range.start, offset - REPEAT_WINDOW), end: offset + 1 }] : []
}

function buildMatcher({
  cause,
  origin,
  since,
  until,
  at,
  except = [],
}: DeadLetterFilter): (letter: DeadLetter) => boolean {
  const excluded = new Set(except.map(({ partition, offset }) => `${partition}:${offset}`))
  // Strip the ellipsis from a truncated message that the user copied from a listing.
  const words = cause === undefined ? undefined : asListed(cause.replace(/(?<=\S\s*)…$/, ''))
  return (letter) =>
    (origin === undefined || letter.origin === origin) &&
    (since === undefined || letter.timestamp >= since) &&
    (until === undefined || letter.timestamp < until) &&
    (at === undefined || letter.offset === at.offset) &&
    !excluded.has(`${letter.partition}:${letter.offset}`) &&
    (words === undefined ||
      letter.cause === words ||
      asListed(`${letter.error ?? ''}: ${letter.message ?? ''}`).includes(words))
}

/** Formats an error as the listing does, in lower case, so that text copied from the listing matches. */
function asListed(text: string): string {
  return terminalText(text.replaceAll(/\s+/g, ' ')).toLowerCase()
}

/**
 * Detects multiple dead letters for the same record, so that the record is sent back only once. A group writes
 * another one if the record is delivered again, and earlier releases of the streams library write one per error.
 * All of them count as sent once the first is marked as sent.
 */
class Duplicates {
  /**
   * The recent dead letters. They are kept per partition, because each run may read partitions in a different order.
   */
  private readonly windows = new Map<number, Map<string, DeadLetterPosition>>()

  /**
   * Returns the position of the first dead letter of the same record. All duplicates get the identical position object.
   * Dead letters must be passed in offset order.
   */
  firstOccurrence(letter: DeadLetter, { headers }: ConsumedRecord): DeadLetterPosition {
    const { partition, offset, writer, originOffset } = letter
    if ((writer !== 'stream' && writer !== 'consumer') || originOffset === null) return { partition, offset }
    // A group's dead letter has the time of the failure, and the record's timestamp in a header.
    const written = headers.find(({ key }) => key === '__connect.errors.timestamp')?.value
    // A stream has a dead letter for each step at which the record continues.
    const step = headers.find(({ key }) => key === REDELIVERY)?.value
    const version =
      writer === 'stream'
        ? [letter.timestamp, step && Buffer.from(step).toString()]
        : [letter.failedIn, ...(written ?? [])]
    const window = getOrInsert(this.windows, partition, () => new Map<string, DeadLetterPosition>())
    const identity = recordIdentity(letter, version)
    const first = getOrInsert(window, identity, () => ({ partition, offset }))
    if (window.size > REPEAT_WINDOW) window.delete(window.keys().next().value as string)
    return first
  }
}

/**
 * Returns a hash that identifies the original record. Its offset is not enough, because the origin topic may have been
 * recreated.
 */
function recordIdentity(
  { origin, originPartition, originOffset, key, value, state }: DeadLetter,
  version: unknown,
): string {
  return createHash('sha256')
    .update(JSON.stringify([origin, originPartition, originOffset, version, state, key?.length, value?.length]))
    .update(key ?? '')
    .update(value ?? '')
    .digest('base64')
}
