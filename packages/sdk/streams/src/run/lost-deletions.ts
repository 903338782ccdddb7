import type { Client, ConsumedRecord } from '@millrace/client'
import { isEnvironmentError } from '../errors.ts'
import type { SourceNode } from '../graph/node.ts'
import type { Part } from '../graph/topology.ts'
import type { StoreSpec } from '../task/store.ts'
import type { Progress } from './progress.ts'
import { isOld } from './restore.ts'
import type { State } from './state.ts'

export interface LostDeletionsParts {
  readonly client: Client
  readonly part: Part
  readonly partition: number
  readonly state: State
  readonly progress: Progress
}

const AT_ONCE = 5_000

/** The topics with which tables must be compared: see `Progress`. */
export async function uncheckedTopics(parts: Omit<LostDeletionsParts, 'partition'>): Promise<string[]> {
  const { part, state, progress } = parts
  const { committed, committedAt, unchecked } = progress
  const found: string[] = []
  for (const topic of new Set(part.stores.flatMap((store) => store.topic ?? []))) {
    // The offsets of a group expire after days.
    const isExpired = (committed === 'none' || committed === 'others') && state.position.offsets[topic] !== undefined
    const wasAway = isExpired || (committedAt !== null && isOld(committedAt, Date.now()))
    if (unchecked.includes(topic) || (wasAway && (await isCompacted(parts, topic)))) found.push(topic)
  }
  return found
}

/**
 * Finds keys that tables must delete although their topics have no tombstone: compaction removes a tombstone after a day, during which the task may not have
 * run, and a recreated topic has lost everything. Returns the missing tombstones.
 */
export async function* lostDeletions(parts: LostDeletionsParts): AsyncGenerator<ConsumedRecord> {
  const { part, progress } = parts
  for (const store of part.stores) {
    const start = progress.offsets.find(({ topic }) => topic === store.topic)
    if (start !== undefined && progress.unchecked.includes(start.topic)) yield* deletionsOf(parts, store, start)
  }
}

/** A topic with ordinary retention also loses values that were never deleted. */
async function isCompacted({ client }: Pick<LostDeletionsParts, 'client'>, topic: string): Promise<boolean> {
  const configs = await client.admin.topicConfigs(topic)
  return configs.find(({ name }) => name === 'cleanup.policy')?.value === 'compact'
}

async function* deletionsOf(
  { client, part, partition, state }: LostDeletionsParts,
  { name, keys }: StoreSpec,
  { topic, offset }: { readonly topic: string; readonly offset: number },
): AsyncGenerator<ConsumedRecord> {
  const source = part.sources.find((one) => one.topic === topic)
  if (source === undefined) return
  const context = { topic, part: 'key' } as const
  const present = new Set<string>()
  for await (const { key, headers } of client.consumer({ assign: [{ topic, partition }], until: 'end' })) {
    const found = key === null ? undefined : await keyOf(source, key, headers)
    if (found !== undefined) present.add(textOf(keys.encode(found, context)))
  }
  for await (const entries of state.pages(name, { limit: AT_ONCE }))
    for (const { key: stored, timestamp } of entries) {
      if (present.has(textOf(stored))) continue
      const lost: unknown = keys.decode(stored, context)
      await source.key.prepareEncode?.(lost, context)
      const key = source.key.encode(lost, context)
      await source.key.prepareDecode?.(key, context)
      yield { topic, partition, offset, key, value: null, timestamp, headers: [] }
    }
}

/** The key of a record in the topic, which the state may encode differently. Undefined if it cannot be decoded: then no table has it. */
async function keyOf(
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

function textOf(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1')
}
