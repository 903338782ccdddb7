// Connects the inputs of a task with the placements of their topics.
import type { Client, ConsumedRecord } from '@millrace/client'
import type { SourceNode } from '../../graph/node.ts'
import { orNothing } from '../../steps/tables.ts'
import { isPlausible } from '../../task/event-time.ts'
import type { ForeignRecord } from '../../task/merged-watermark.ts'
import { preparation, readRow } from '../../task/source.ts'
import { eachPartition, type InputPosition, type Select } from '../input/input.ts'
import type { TaskScope } from '../input/logs.ts'
import { readMerged } from '../input/merged-partitions.ts'
import type { RunSettings } from '../options.ts'
import type { World } from '../world.ts'
import { KeyOrder } from './key-order.ts'
import type { Placements } from './placements.ts'

export interface ReaderDeps extends TaskScope {
  readonly world: World
  readonly client: Client
  readonly settings: Pick<RunSettings, 'log'>
  readonly placements?: Placements
  readonly ending: AbortSignal
}

/** How a task reads one topic. `order` is set if it reads all partitions. */
export interface Reader {
  readonly select: Select
  readonly order?: KeyOrder
}

/** Returns the readers of the topics whose keys have to be looked at. */
export async function openReaders(deps: ReaderDeps, positions: readonly InputPosition[]): Promise<Map<string, Reader>> {
  const { placements, partition } = deps
  const readers = new Map<string, Reader>()
  for (const position of positions) {
    const { topic, scattered } = position
    if (placements?.decidesOn(topic) !== true) continue
    const select: Select = (records) => placements.select(topic, records, { partition, readsAll: !!scattered })
    const source = placements.keySource(topic)
    readers.set(topic, scattered ? await openScattered(deps, { source, position, select }) : { select })
  }
  return readers
}

async function openScattered(
  { world, client, settings, ending: signal }: ReaderDeps,
  { source, position, select }: { source: SourceNode; position: InputPosition; select: Select },
): Promise<Reader> {
  const partitions = eachPartition(position)
  const now = world.wallMs()
  const ranks = new WeakMap<ConsumedRecord, number>()
  const order = new KeyOrder({
    counts: [position.scattered?.tasks ?? 1, partitions.length],
    // A record from a wrong clock goes first, because it would otherwise block its partition.
    writtenAt: ({ timestamp }) => (timestamp <= now || isPlausible(timestamp, world.wallMs()) ? timestamp : 0),
    rank: (record) => ranks.get(record) ?? (ranks.set(record, rankOf(source, record)).get(record) as number),
    warn: (message) => settings.log.warn({ topic: source.topic }, message),
  })
  // Look at the whole backlog first, because a key's older record can be anywhere in it.
  const assign = partitions.map(({ offset, ...own }) => ({ ...own, from: { offset } }))
  for await (const records of client.consumer({ assign, until: 'end', signal }).batches()) order.observe(records)
  const prepare = typeof source.at === 'function' ? preparation([source]) : null
  return {
    order,
    select: async (records) => {
      order.observe(records)
      const own = withForeign(records, await select(records), world.wallMs())
      if (prepare !== null) for (const record of own) await prepare(record)
      return own
    },
  }
}

/** Adds the latest record of another task to a task's own records, so that each batch advances the watermark. */
function withForeign(
  batch: readonly ConsumedRecord[],
  own: readonly ConsumedRecord[],
  now: number,
): readonly ConsumedRecord[] {
  let [latest, at]: [ConsumedRecord | undefined, number] = [undefined, 0]
  for (const record of batch)
    if (record === own[at]) at++
    else if (
      record.value !== null &&
      record.timestamp >= (latest?.timestamp ?? -1) &&
      isPlausible(record.timestamp, now)
    )
      latest = record
  if (latest === undefined) return own
  const { topic, partition, offset, value, timestamp, headers } = latest
  const foreign: ForeignRecord = { topic, partition, offset, key: null, value, timestamp, headers, isForeign: true }
  return [...own, foreign].sort((a, b) => a.offset - b.offset)
}

/** Orders the records of one millisecond by their own event times, or else by the age of their key schemas. */
function rankOf(source: SourceNode, record: ConsumedRecord): number {
  const { topic, key, headers } = record
  if (typeof source.at === 'function') return orNothing(() => readRow(source, record, 0)).value?.timestamp ?? 0
  return (key && source.key.schemaIds?.of(key, { topic, part: 'key', headers })) ?? 0
}

/** Reads a task's records of a scattered topic from the beginning up to its position, in the order of timestamps. */
export async function* readScattered(
  deps: ReaderDeps & { readonly placements: Placements },
  position: InputPosition,
): AsyncGenerator<readonly ConsumedRecord[]> {
  const { placements, partition, ending } = deps
  const ends = eachPartition(position)
  const backlogs = ends.map(({ offset: end, ...assignment }) => ({ assignment, end }))
  for await (const records of readMerged(deps, backlogs, ending)) {
    const before = records.filter((record) => record.offset < (ends[record.partition]?.offset ?? 0))
    yield await placements.select(position.topic, before, { partition, readsAll: true })
  }
  ending.throwIfAborted()
}
