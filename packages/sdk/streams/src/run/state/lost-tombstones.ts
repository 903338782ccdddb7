import { type Logger, pluralize } from '@millrace/base'
import type { Client, ConsumedRecord } from '@millrace/client'
import { hasMissingOffset } from '@millrace/client/internal'
import { isEnvironmentError } from '../../errors.ts'
import type { SourceNode } from '../../graph/node.ts'
import { type SubTopology, tableSource } from '../../graph/topology.ts'
import { orNothing } from '../../steps/tables.ts'
import { latin1 } from '../../task/keys.ts'
import { preparation, readRow } from '../../task/source.ts'
import type { StoreSpec } from '../../task/store.ts'
import { eachPartition, type InputPosition } from '../input/input.ts'
import type { Progress } from '../resume/progress.ts'
import { isTooOld, tombstoneRetentionMs } from './restore.ts'
import type { State } from './state.ts'
import type { World } from '../world.ts'

export interface LostTombstonesDeps {
  readonly world: World
  readonly client: Client
  readonly subTopology: SubTopology
  readonly partition: number
  readonly state: State
  /** `warnings` names the inputs whose offsets `onOutOfRange` has moved. */
  readonly progress: Progress & { readonly warnings?: readonly string[] }
}

type SearchDeps = LostTombstonesDeps & { readonly log: Logger }

const PAGE_SIZE = 5_000

/**
 * Returns the table topics from which tombstones may have disappeared before the task read them. See
 * `Progress.unchecked`.
 */
export async function uncheckedTopics(deps: Omit<LostTombstonesDeps, 'partition'>): Promise<string[]> {
  const { subTopology, state, progress } = deps
  const { committed, committedAt, unchecked } = progress
  const found: string[] = []
  for (const topic of new Set(subTopology.stores.flatMap((store) => store.topic ?? []))) {
    // Group offsets take days to expire, so expired offsets imply a long downtime.
    const isExpired = (committed === 'none' || committed === 'others') && state.position.offsets[topic] !== undefined
    const retentionMs = committedAt === null ? null : await tombstoneRetentionMs(deps.client, topic)
    const wasAway =
      isExpired || (committedAt !== null && isTooOld(committedAt, deps.world.wallMs(), retentionMs ?? undefined))
    if (unchecked.includes(topic) || (wasAway && (await isCompacted(deps, topic)) && (await hasGap(deps, topic))))
      found.push(topic)
  }
  return found
}

/**
 * Whether an offset is missing among the records that the task has yet to read. Otherwise compaction has removed none
 * of them, and a key that the topic lacks was removed by an earlier retention setting, rather than deleted.
 */
async function hasGap({ client, progress }: Omit<LostTombstonesDeps, 'partition'>, topic: string): Promise<boolean> {
  const start = progress.offsets.find((position) => position.topic === topic)
  if (start === undefined || (progress.warnings?.length ?? 0) > 0) return true
  const [described] = await client.admin.describeTopics([topic])
  if (described === undefined) return true
  for (const { partition, offset } of eachPartition(start)) {
    const { latest } = await client.admin.offsets(topic, partition)
    if (await hasMissingOffset(client, { topic, topicId: described.topicId, partition, offset }, latest)) return true
  }
  return false
}

/**
 * Yields a tombstone for each key that is still in a table but is gone from the table's topic. Such keys remain if the
 * topic was recreated, or if the task was down for so long that compaction removed the real tombstones meanwhile.
 */
export async function* lostTombstones(deps: SearchDeps): AsyncGenerator<ConsumedRecord> {
  const { subTopology, progress } = deps
  for (const store of subTopology.stores) {
    const start = progress.offsets.find(({ topic }) => topic === store.topic)
    if (start !== undefined && progress.unchecked.includes(start.topic)) yield* findTombstones(deps, store, start)
  }
}

/**
 * Whether a topic's cleanup policy is exactly `compact`. In such a topic, a missing key must have been deleted. In any
 * other topic, retention may have removed a key that is still valid.
 */
async function isCompacted({ client }: Pick<LostTombstonesDeps, 'client'>, topic: string): Promise<boolean> {
  const configs = await client.admin.topicConfigs(topic)
  return configs.find(({ name }) => name === 'cleanup.policy')?.value === 'compact'
}

async function* findTombstones(
  deps: SearchDeps,
  { name, keys }: StoreSpec,
  start: InputPosition,
): AsyncGenerator<ConsumedRecord> {
  const { client, subTopology, partition, state, log } = deps
  const { topic, offset, scattered } = start
  const source = tableSource(subTopology, name)
  if (source === undefined) return
  const context = { topic, part: 'key' } as const
  const present = new Set<string>()
  const assign = [scattered === undefined ? { topic, partition } : { topic }]
  for await (const { key, headers } of client.consumer({ assign, until: 'end' })) {
    const found = key === null ? undefined : await decodeKey(source, key, headers)
    if (found !== undefined) present.add(latin1(keys.encode(found, context)))
  }
  const trimmedUntil = await findTrimmedUntil(deps, source, start)
  let kept = 0
  for await (const entries of state.pages(name, { limit: PAGE_SIZE }))
    for (const { key: stored, timestamp } of entries) {
      if (present.has(latin1(stored))) continue
      if (timestamp <= trimmedUntil) {
        kept++
        continue
      }
      const lost: unknown = keys.decode(stored, context)
      await source.key.prepareEncode?.(lost, context)
      const key = source.key.encode(lost, context)
      await source.key.prepareDecode?.(key, context)
      yield { topic, partition, offset, key, value: null, timestamp, headers: [] }
    }
  if (kept === 0) return
  log.warn(
    { topic, partition },
    `the table ${name} keeps ${pluralize(kept, 'row')} from before the start of its topic, although compaction may have removed their tombstones: write these again for the keys that were deleted`,
  )
}

/**
 * Returns the time up to which retention or an operator has removed the beginning of a table's topic. That the topic
 * lacks a row of that age is no proof that the row was deleted. Compaction alone leaves the start offset at 0.
 */
async function findTrimmedUntil(
  { world, client, state, progress }: LostTombstonesDeps,
  source: SourceNode,
  start: InputPosition,
): Promise<number> {
  const topicId = progress.topicIds[start.topic]
  let until = -Infinity
  if ((state.position.topicIds?.[start.topic] ?? topicId) !== topicId) return until
  for (const { topic, partition } of eachPartition(start)) {
    if ((await client.admin.offsets(topic, partition)).earliest === 0) continue
    let oldest = Infinity
    for await (const record of client.consumer({ assign: [{ topic, partition }], until: 'end' })) {
      await preparation([source])?.(record)
      oldest = orNothing(() => readRow(source, record, world.wallMs())).value?.timestamp ?? Infinity
      if (oldest < Infinity) break
    }
    until = Math.max(until, oldest)
  }
  return until
}

/**
 * Decodes the key of a record from a table's topic. The raw bytes cannot be compared with the state, which may encode
 * keys differently. Returns undefined if the key cannot be decoded, in which case it cannot be in the table either.
 */
async function decodeKey(
  { topic, key: format }: SourceNode,
  bytes: Uint8Array,
  headers: ConsumedRecord['headers'],
): Promise<unknown> {
  const context = { topic, part: 'key', headers } as const
  try {
    await format.prepareDecode?.(bytes, context)
    return format.decode(bytes, context)
  } catch (error) {
    if (isEnvironmentError(error)) throw error
    return undefined
  }
}
