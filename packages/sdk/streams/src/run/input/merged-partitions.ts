import type { Assignment, Client, ConsumedRecord, Consumer } from '@millrace/client'
import { MAX_AHEAD_MS } from '../../task/event-time.ts'
import { checkReached } from '../state/restore.ts'
import type { Placements } from '../partitions/placements.ts'
import type { World } from '../world.ts'
import { eachPartition, type InputPosition } from './input.ts'

/** The prefetch budget, shared by all partitions. */
const PREFETCH_BYTES = 32 << 20
/** Limits the size of a merged batch, which is applied and written without yielding to the event loop. */
const MAX_BATCH_RECORDS = 10_000

/** A partition that must be read at least up to the offset `end`. */
export interface Backlog {
  readonly assignment: Assignment & { readonly partition: number }
  readonly end: number
}

interface Cursor {
  readonly batches: AsyncIterator<readonly ConsumedRecord[]>
  records: readonly ConsumedRecord[]
  at: number
}

/**
 * Reads partitions to their ends, merging the partitions of a topic by timestamp. The order matters after partitions
 * were added: a key can then have its old value in one partition and its new value in another, and compaction removes
 * neither.
 */
export async function* readMerged(
  { world, client }: { readonly world: World; readonly client: Client },
  backlogs: readonly Backlog[],
  signal: AbortSignal,
): AsyncGenerator<readonly ConsumedRecord[]> {
  for (const partitions of Map.groupBy(backlogs, ({ assignment }) => assignment.topic).values()) {
    if (signal.aborted) return
    const prefetchBytes = Math.ceil(PREFETCH_BYTES / partitions.length)
    const consumers = partitions.map((backlog) =>
      client.consumer({ assign: [backlog.assignment], until: 'end', prefetchBytes }),
    )
    const close = (): void => consumers.forEach((consumer) => consumer.close())
    signal.addEventListener('abort', close)
    try {
      const cursors = partitions.map((backlog, at) => ({
        batches: readBacklog(consumers[at] as Consumer, backlog, signal),
        records: [],
        at: 0,
      }))
      // Also check the abort signal. An abort closes the consumers, and a closed consumer cannot be told apart from a
      // consumer that has read its whole partition.
      for (let open = await refill(cursors); open.length > 0 && !signal.aborted; open = await refill(open))
        yield takeOldest(open, world.wallMs())
    } finally {
      signal.removeEventListener('abort', close)
      close()
    }
  }
}

/** Reads a task's records of a merged input from the beginning up to its position. */
export async function* readProcessed(
  deps: { readonly world: World; readonly client: Client; readonly placements: Pick<Placements, 'tasksOf'> },
  position: InputPosition,
  signal: AbortSignal,
): AsyncGenerator<readonly ConsumedRecord[]> {
  const ends = eachPartition(position)
  const backlogs = ends.map(({ offset: end, ...assignment }) => ({ assignment, end }))
  for await (const records of readMerged(deps, backlogs, signal)) {
    const before = records.filter((record) => record.offset < (ends[record.partition]?.offset ?? 0))
    const tasks = await deps.placements.tasksOf(position.topic, before)
    yield before.filter((_, at) => tasks[at] === position.partition)
  }
  signal.throwIfAborted()
}

async function* readBacklog(
  consumer: Consumer,
  { assignment, end }: Backlog,
  signal: AbortSignal,
): AsyncGenerator<readonly ConsumedRecord[]> {
  yield* consumer.batches()
  if (!signal.aborted) checkReached(consumer, assignment.topic, end)
}

/** Resolves with the cursors that have a next record. */
async function refill(cursors: readonly Cursor[]): Promise<Cursor[]> {
  const hasRecord = ({ records, at }: Cursor): boolean => at < records.length
  const read = async (cursor: Cursor): Promise<void> => {
    const { value, done } = await cursor.batches.next()
    if (done !== true) [cursor.records, cursor.at] = [value, 0]
  }
  await Promise.all(cursors.filter((cursor) => !hasRecord(cursor)).map(read))
  return cursors.filter(hasRecord)
}

/**
 * Returns the time by which a record is ordered among the partitions of its topic. A record with a timestamp far in the
 * future is taken immediately, because it would otherwise block the rest of its partition.
 */
export function mergeTime({ timestamp }: ConsumedRecord, now: number): number {
  return timestamp <= now + MAX_AHEAD_MS ? timestamp : -Infinity
}

/** Merges the cursors' buffered records in timestamp order, until the batch is full or a cursor runs out. */
function takeOldest(cursors: readonly Cursor[], now: number): ConsumedRecord[] {
  const nextTime = ({ records, at }: Cursor): number => mergeTime(records[at] as ConsumedRecord, now)
  const taken: ConsumedRecord[] = []
  for (;;) {
    const oldest = cursors.reduce((a, b) => (nextTime(b) < nextTime(a) ? b : a))
    taken.push(oldest.records[oldest.at++] as ConsumedRecord)
    if (oldest.at === oldest.records.length || taken.length === MAX_BATCH_RECORDS) return taken
  }
}
