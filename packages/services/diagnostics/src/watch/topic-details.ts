import { getOrInsert, toChunks } from '@millrace/base'
import type { ConfigEntry, LogDir, RemoteLog } from '@millrace/client'
import { toTopicPartition, partitionChunks } from './partition-chunks.ts'
import { queryBroker, partialResults, type RefreshContext, sentence } from './refresh-context.ts'
import type { TopicSettings, TopicSizes, TopicTracker } from './topic-tracker.ts'

/** The number of replicas per chunk, small enough to process in a few milliseconds. */
const REPLICAS = 1_000
const TOPICS = 50

type Trackers = ReadonlyMap<string, TopicTracker>

interface GrowingSizes {
  total: number
  readonly partitions: Map<number, number>
  remote?: Map<number, RemoteLog>
}

/** Asks each running broker for the sizes of its replicas. */
export async function readSizes(
  context: RefreshContext,
  trackers: Trackers,
  running: readonly number[],
): Promise<void> {
  const { admin, limits, slices, world } = context
  const sizes = new Map<TopicTracker, GrowingSizes>()
  for (const id of running)
    await queryBroker(context, { id, what: 'Sizes of the replicas' }, async () => {
      for (const chunk of partitionChunks(trackers.values(), REPLICAS, ({ replicas }) => replicas.includes(id))) {
        for (const directory of await admin.logDirs.describe([id], {
          ...limits,
          partitions: chunk.map(toTopicPartition),
        }))
          addSizes(sizes, directory, trackers)
        await slices.yieldNow()
      }
    })
  for (const [tracker, found] of sizes) {
    tracker.recordSizes(found satisfies TopicSizes, world.wallMs())
    await slices.maybeYield()
  }
}

function addSizes(sizes: Map<TopicTracker, GrowingSizes>, { broker, replicas }: LogDir, trackers: Trackers): void {
  for (const { topic, partition, bytes, remote } of replicas) {
    const tracker = trackers.get(topic)
    if (tracker === undefined) continue
    const found = getOrInsert(sizes, tracker, () => ({ total: 0, partitions: new Map() }))
    found.total += bytes
    found.partitions.set(partition, Math.max(bytes, found.partitions.get(partition) ?? 0))
    if (remote === undefined) continue
    found.remote ??= new Map()
    const isLeader = tracker.metadata.partitions[partition]?.leader === broker
    if (isLeader || !found.remote.has(partition)) found.remote.set(partition, remote)
  }
}

/** Describes the configs of all topics. Resolves with the defaults. */
export async function readSettings(
  { admin, gaps, limits, slices }: RefreshContext,
  trackers: Trackers,
): Promise<ReadonlyMap<string, string>> {
  const defaults = new Map<string, string>()
  let refusal: string | null = null
  for (const chunk of toChunks([...trackers.values()], TOPICS)) {
    const resources = chunk.map(({ metadata }) => ({ type: 'topic', name: metadata.name }) as const)
    const described = admin.configs.describe(resources, { ...limits, documentation: false })
    const found = await partialResults(described, (error) => (refusal ??= sentence(error.message)))
    for (const [at, tracker] of chunk.entries()) {
      const entries = found[at] ?? null
      if (entries === null) continue
      tracker.settings = parseSettings(entries)
      for (const { name, value, source } of entries) if (source !== 'topic' && value !== null) defaults.set(name, value)
    }
    await slices.yieldNow()
  }
  gaps.set('Settings of some topics', refusal)
  return defaults
}

export function parseSettings(entries: readonly ConfigEntry[]): TopicSettings {
  const own = new Map<string, string>()
  let minInSync: number | null = null
  let isCompacted = false
  for (const { name, value, source } of entries) {
    if (value === null) continue
    if (source === 'topic') own.set(name, value)
    if (name === 'min.insync.replicas') minInSync = Number(value)
    if (name === 'cleanup.policy') isCompacted = value.includes('compact')
  }
  return { own, minInSync, isCompacted }
}
