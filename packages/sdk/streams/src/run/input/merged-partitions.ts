import { addAbortListener } from 'node:events'
import type { Assignment, ConsumedRecord } from '@millrace/client'
import { checkReached } from '../state/restore.ts'
import type { Placements } from '../partitions/placements.ts'
import { eachPartition, type InputPosition } from './input.ts'
import { Inputs, type InputsDeps } from './inputs.ts'
import { MergeOrder } from './merge-order.ts'

/** The prefetch budget, shared by all partitions. */
const PREFETCH_BYTES = 32 << 20
/** Limits the size of a merged batch, which is applied and written without yielding to the event loop. */
const MAX_BATCH_RECORDS = 10_000
const POLL_MS = 1_000

type MergeDeps = Pick<InputsDeps, 'world' | 'client' | 'topology'>

/** A partition that must be read at least up to the offset `end`. */
export interface Backlog {
  readonly assignment: Assignment & { readonly partition: number }
  readonly end: number
}

/**
 * Reads all partitions of topics to their ends, in the order of a merged input. A key can have its old value in one
 * partition and its new value in another, and compaction removes neither.
 */
export async function* readMerged(
  { world, client, topology }: MergeDeps,
  backlogs: readonly Backlog[],
  signal: AbortSignal,
): AsyncGenerator<readonly ConsumedRecord[]> {
  for (const [topic, partitions] of Map.groupBy(backlogs, ({ assignment }) => assignment.topic)) {
    if (signal.aborted) return
    using consumers = new DisposableStack()
    const prefetchBytes = Math.ceil(PREFETCH_BYTES / partitions.length)
    const order = new MergeOrder(topology, topic, partitions.length)
    const open = new Set(partitions.map(({ assignment }) => assignment.partition))
    const refills = partitions.map(({ assignment, end }) => {
      const consumer = client.consumer({ assign: [assignment], until: 'end', prefetchBytes, signal })
      const batches: AsyncIterator<readonly ConsumedRecord[], undefined> = consumer.batches()[Symbol.asyncIterator]()
      consumers.defer(() => consumer.close())
      return async (): Promise<void> => {
        while (open.has(assignment.partition) && !order.isFull(assignment.partition)) {
          const { value } = await batches.next()
          if (value !== undefined) order.add(value, await order.keysOf(value))
          else if (open.delete(assignment.partition) && !signal.aborted) checkReached(consumer, topic, end)
        }
      }
    })
    for (;;) {
      await Promise.all(refills.map((refill) => refill()))
      const taken = take(order, open, world.wallMs())
      // An abort closes the consumers, and a closed consumer looks like one that has read its whole partition.
      if (taken.length === 0 || signal.aborted) break
      yield taken
    }
  }
}

/** Reads a task's records of a merged input from the beginning up to its position. */
export async function* readProcessed(
  deps: MergeDeps & { readonly placements: Pick<Placements, 'tasksOf'> },
  position: InputPosition,
  signal: AbortSignal,
): AsyncGenerator<readonly ConsumedRecord[]> {
  const backlogs = eachPartition(position).map(({ offset: to, ...own }) => ({ assignment: { ...own, to }, end: to }))
  for await (const records of readMerged(deps, backlogs, signal)) {
    const tasks = await deps.placements.tasksOf(position.topic, records)
    yield records.filter((_, at) => tasks[at] === position.partition)
  }
  signal.throwIfAborted()
}

/** Takes records until the batch is full, or one of the `open` partitions must be read further. */
function take(order: MergeOrder, open: ReadonlySet<number>, now: number): ConsumedRecord[] {
  const taken: ConsumedRecord[] = []
  for (let record = order.first(now); record !== undefined; record = order.first(now)) {
    const { partition } = record
    order.shift(partition)
    if (taken.push(record) === MAX_BATCH_RECORDS || (open.has(partition) && !order.isFull(partition))) break
  }
  return taken
}

/**
 * Follows topics from the given offsets of all their partitions, in the order of a merged input. Each topic has its
 * own `Inputs`, so that an open transaction or a missing leader holds back no other.
 */
export async function* followMerged(
  deps: Omit<InputsDeps, 'watch'>,
  starts: ReadonlyMap<string, readonly number[]>,
  signal: AbortSignal,
): AsyncGenerator<readonly ConsumedRecord[]> {
  using opened = new DisposableStack()
  const all = Array.from(starts, ([topic, offsets]) => {
    const merged = { task: { offsets, rewinds: [] }, starts: [], shown: new Map() }
    const position = { topic, partition: 0, offset: offsets[0] ?? 0, ...(offsets.length > 1 && { merged }) }
    return opened.use(new Inputs({ ...deps, watch: { outage: { isRecent: false } } }, [position], deps.idleMs / 2))
  })
  const waits = new Map<Inputs, Promise<unknown>>()
  using _ = addAbortListener(signal, () => all.forEach((inputs) => inputs.changed()))
  while (!signal.aborted) {
    for (const inputs of all) {
      if (waits.has(inputs)) continue
      const taken: ConsumedRecord[] = []
      for (let [head] = inputs.heads(); head && taken.length < MAX_BATCH_RECORDS; [head] = inputs.heads()) {
        inputs.consume(head)
        taken.push(head)
      }
      if (taken.length > 0) yield taken
      if (taken.length === MAX_BATCH_RECORDS) inputs.changed()
      const waiting = inputs.wait(POLL_MS).then(() => waits.delete(inputs))
      waits.set(inputs, waiting)
    }
    if (waits.size === all.length) await Promise.race(waits.values())
  }
}
