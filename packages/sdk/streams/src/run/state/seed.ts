import { changelogTopic } from '../../graph/topology.ts'
import { type StoreStartOffsets, FROM_SOURCE_TOPIC, startOffsetsById } from '../resume/changelog-start-offsets.ts'
import type { Logs, TaskScope } from '../input/logs.ts'
import { changelogHeaders } from '../commit/commit-records.ts'
import type { Outputs } from '../commit/outputs.ts'
import { offsetsToCommit, type Progress } from '../resume/progress.ts'
import type { State } from './state.ts'
import type { World } from '../world.ts'

const PAGE_SIZE = 5_000

export interface SeedContext extends TaskScope {
  readonly world: World
  readonly logs: Logs
  readonly state: State
  readonly outputs: Pick<Outputs, 'commit'>
  readonly progress: Progress
  readonly storeStarts: StoreStartOffsets
  readonly signal: AbortSignal
}

/**
 * Fills the changelog of each table that was loaded from its source topic. This applies to new tables, and to tables
 * from earlier library releases, which had no changelog.
 *
 * This can take several commits, and only the last one records the changelog start offsets. If the task crashes before
 * that commit, it starts over from the source topic.
 */
export async function seedTables(context: SeedContext): Promise<StoreStartOffsets> {
  const { world, topology, subTopology, partition, state, outputs, progress, storeStarts, logs, signal } = context
  const stores = subTopology.stores.filter(({ name }) => storeStarts[name] === FROM_SOURCE_TOPIC)
  if (stores.length === 0) return storeStarts
  const next: Record<string, number> = { ...storeStarts }
  const changelogs: Record<string, number> = {}
  const unchanged = offsetsToCommit(subTopology, progress, world.wallMs())
  for (const store of stores) {
    const topic = changelogTopic(topology.name, store)
    next[store.name] = logs.get(topic)?.latest ?? 0
    let end = next[store.name] ?? 0
    for await (const entries of state.pages(store.name, { limit: PAGE_SIZE })) {
      signal.throwIfAborted()
      const records = entries.map(({ timestamp, ...entry }) => ({
        ...entry,
        topic,
        partition,
        headers: changelogHeaders(store.keepsHeaders ? state.getWithHeaders(store.name, entry.key)?.rowHeaders : null),
        timestamp: Math.max(0, timestamp),
      }))
      const sent =
        records.length === 0 ? [] : await outputs.commit({ records: [], changes: [records], offsets: unchanged })
      end = Math.max(end, ...sent.filter((record) => record.topic === topic).map(({ offset }) => offset + 1))
    }
    changelogs[store.name] = end
  }
  await outputs.commit({
    records: [],
    changes: [],
    offsets: offsetsToCommit(
      subTopology,
      { ...progress, startOffsets: startOffsetsById(subTopology, next) },
      world.wallMs(),
    ),
  })
  await state.write([], { changelogs, begins: next })
  return next
}
