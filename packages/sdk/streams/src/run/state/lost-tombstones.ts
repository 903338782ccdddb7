import { MillraceError, pluralize } from '@millrace/base'
import type { Client, ConsumedRecord } from '@millrace/client'
import { hasMissingOffset } from '@millrace/client/internal'
import { isEnvironmentError } from '../../errors.ts'
import type { SourceNode } from '../../graph/node.ts'
import { type SubTopology, tableSource } from '../../graph/topology.ts'
import { isJson } from '../../task/as-read.ts'
import { keyText, latin1, withFieldOrder } from '../../task/keys.ts'
import type { StoreSpec } from '../../task/store.ts'
import { eachPartition, type InputPosition } from '../input/input.ts'
import type { RunSettings } from '../options.ts'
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

type SearchDeps = LostTombstonesDeps & { readonly settings: Pick<RunSettings, 'log' | 'keepRows'> }

const PAGE_SIZE = 5_000
const MAX_NAMED_KEYS = 20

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
  const { client, subTopology, partition, state } = deps
  const { topic, offset, merged } = start
  const source = tableSource(subTopology, name)
  if (source === undefined) return
  const context = { topic, part: 'key' } as const
  const present = new Set<string>()
  // Stored keys have sorted fields. A tombstone needs the order in which its row was written, to replace it downstream.
  let sample: unknown
  const assign = [merged === undefined ? { topic, partition } : { topic }]
  for await (const { key, headers } of client.consumer({ assign, until: 'end' })) {
    const found = key === null ? undefined : await decodeKey(source, key, headers)
    sample ??= found
    if (found !== undefined) present.add(latin1(keys.encode(found, context)))
  }
  const isProven = await provesDeletion(deps, start)
  const kept = { table: name, topic, count: 0, keys: [] as string[] }
  for await (const entries of state.pages(name, { limit: PAGE_SIZE }))
    for (const { key: stored, timestamp } of entries) {
      if (present.has(latin1(stored))) continue
      const decoded: unknown = keys.decode(stored, context)
      const lost = isJson(source.key) ? withFieldOrder(decoded, sample) : decoded
      if (!isProven) {
        if (kept.count++ < MAX_NAMED_KEYS) kept.keys.push(keyText(lost))
        continue
      }
      await source.key.prepareEncode?.(lost, context)
      const key = source.key.encode(lost, context)
      await source.key.prepareDecode?.(key, context)
      yield { topic, partition, offset, key, value: null, timestamp, headers: [] }
    }
  if (kept.count > 0) reportKept(deps, kept)
}

/**
 * Whether a row that its topic lacks must have been deleted. Compaction alone leaves the start offset at 0. Above that,
 * retention or an operator may have removed a valid row, and the state does not record the offsets of its rows.
 */
async function provesDeletion({ client, state, progress }: LostTombstonesDeps, start: InputPosition): Promise<boolean> {
  const topicId = progress.topicIds[start.topic]
  if ((state.position.topicIds?.[start.topic] ?? topicId) !== topicId) return true
  for (const { topic, partition } of eachPartition(start))
    if ((await client.admin.offsets(topic, partition)).earliest > 0) return false
  return true
}

function reportKept(
  { settings, partition }: SearchDeps,
  { table, topic, count, keys }: { table: string; topic: string; count: number; keys: readonly string[] },
): void {
  const named = `${keys.join(', ')}${count > keys.length ? ', …' : ''}`
  const problem = `table ${table} keeps ${pluralize(count, 'row')} that the topic ${topic} lacks (${named}), and cannot tell a removal by retention from a deletion whose tombstone has expired`
  if (!settings.keepRows.includes(table))
    throw new MillraceError('REQUEST_REFUSED', `The ${problem}.`, {
      fix: `Write each of these keys to the topic again, with its value or as a tombstone. To keep all these rows, add ${table} to keepRows.`,
    })
  settings.log.warn({ topic, partition }, `the ${problem}: write a tombstone for each key that was deleted`)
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
