import type { ConfigEntry, LogDir, RemoteLog } from '@millrace/client'
import { named, partitionChunks } from './partition-chunks.ts'
import { askBroker, chunksOf, partly, type Reading, sentence } from './reading.ts'
import type { TopicSettings, TopicSizes, TopicTrack } from './topic-track.ts'

/** A chunk of this size is processed in a few milliseconds. */
const REPLICAS = 1_000
const TOPICS = 50

type Tracks = ReadonlyMap<string, TopicTrack>

interface GrowingSizes {
  total: number
  readonly partitions: Map<number, number>
  remote?: Map<number, RemoteLog>
}

/** Asks each running broker for the sizes of its replicas. */
export async function readSizes(reading: Reading, tracks: Tracks, running: readonly number[]): Promise<void> {
  const { admin, limits, slices, world } = reading
  const sizes = new Map<TopicTrack, GrowingSizes>()
  for (const id of running)
    await askBroker(reading, { id, what: 'Sizes of the replicas' }, async () => {
      for (const chunk of partitionChunks(tracks.values(), REPLICAS, ({ replicas }) => replicas.includes(id))) {
        for (const directory of await admin.logDirs.describe([id], { ...limits, partitions: chunk.map(named) }))
          addSizes(sizes, directory, tracks)
        await slices.rest()
      }
    })
  for (const [track, found] of sizes) {
    track.sizesAt(found satisfies TopicSizes, world.wallMs())
    await slices.pause()
  }
}

function addSizes(sizes: Map<TopicTrack, GrowingSizes>, { broker, replicas }: LogDir, tracks: Tracks): void {
  for (const { topic, partition, bytes, remote } of replicas) {
    const track = tracks.get(topic)
    if (track === undefined) continue
    const found: GrowingSizes = sizes.get(track) ?? { total: 0, partitions: new Map() }
    sizes.set(track, found)
    found.total += bytes
    found.partitions.set(partition, Math.max(bytes, found.partitions.get(partition) ?? 0))
    if (remote === undefined) continue
    found.remote ??= new Map()
    const isLeader = track.metadata.partitions[partition]?.leader === broker
    if (isLeader || !found.remote.has(partition)) found.remote.set(partition, remote)
  }
}

/** Describes the configs of all topics. Resolves with the defaults. */
export async function readSettings(
  { admin, gaps, limits, slices }: Reading,
  tracks: Tracks,
): Promise<ReadonlyMap<string, string>> {
  const defaults = new Map<string, string>()
  let refusal: string | null = null
  for (const chunk of chunksOf([...tracks.values()], TOPICS)) {
    const resources = chunk.map(({ metadata }) => ({ type: 'topic', name: metadata.name }) as const)
    const described = admin.configs.describe(resources, { ...limits, documentation: false })
    const found = await partly(described, (error) => (refusal ??= sentence(error.message)))
    for (const [at, track] of chunk.entries()) {
      const entries = found[at] ?? null
      if (entries === null) continue
      track.settings = settingsIn(entries)
      for (const { name, value, source } of entries) if (source !== 'topic' && value !== null) defaults.set(name, value)
    }
    await slices.rest()
  }
  gaps.set('Settings of some topics', refusal)
  return defaults
}

export function settingsIn(entries: readonly ConfigEntry[]): TopicSettings {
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
