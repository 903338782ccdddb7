import { changelogOf } from '../graph/topology.ts'
import { type Begins, FROM_TOPIC, livesOf } from './lives.ts'
import type { Logs, TaskScope } from './logs.ts'
import type { Outputs } from './outputs.ts'
import { committable, type Progress } from './progress.ts'
import type { State } from './state.ts'

const AT_ONCE = 5_000

export interface Seeding extends TaskScope {
  readonly logs: Logs
  readonly state: State
  readonly outputs: Pick<Outputs, 'commit'>
  readonly progress: Progress
  readonly begins: Begins
  readonly signal: AbortSignal
}

/**
 * Seeds the changelogs of tables that were loaded from their source topics: new tables, and those of earlier versions, which had no changelog. Until the
 * last commit records where they start there, a task that crashes resumes from the source topic.
 */
export async function seedTables(seeding: Seeding): Promise<Begins> {
  const { topology, part, partition, state, outputs, progress, begins, logs, signal } = seeding
  const stores = part.stores.filter(({ name }) => begins[name] === FROM_TOPIC)
  if (stores.length === 0) return begins
  const next: Record<string, number> = { ...begins }
  const changelogs: Record<string, number> = {}
  const unchanged = committable(part, progress)
  for (const store of stores) {
    const topic = changelogOf(topology.name, store)
    next[store.name] = logs.get(topic)?.latest ?? 0
    let end = next[store.name] ?? 0
    for await (const entries of state.pages(store.name, { limit: AT_ONCE })) {
      signal.throwIfAborted()
      const records = entries.map(({ timestamp, ...entry }) => ({
        ...entry,
        topic,
        partition,
        timestamp: Math.max(0, timestamp),
      }))
      const sent =
        records.length === 0 ? [] : await outputs.commit({ records: [], changes: [records], offsets: unchanged })
      end = Math.max(end, ...sent.filter((one) => one.topic === topic).map(({ offset }) => offset + 1))
    }
    changelogs[store.name] = end
  }
  await outputs.commit({
    records: [],
    changes: [],
    offsets: committable(part, { ...progress, lives: livesOf(part, next) }),
  })
  await state.write([], { changelogs, begins: next })
  return next
}
