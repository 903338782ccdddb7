import { createHash } from 'node:crypto'
import type { NewOffset } from '@millrace/client'
import { stateSignature } from '../../graph/difference.ts'
import type { History } from '../../graph/history.ts'
import type { Node } from '../../graph/node.ts'
import { changelogTopic, inputsOf, subTopologyName, type SubTopology, storesOf } from '../../graph/topology.ts'
import type { StoreSpec } from '../../task/store.ts'
import type { Logs, TaskScope } from '../input/logs.ts'
import { type CommitMetadata, readCommitMetadata, type ChangelogStartOffsets } from './offset-metadata.ts'
import type { StatePosition } from '../state/state.ts'

/** Maps each store to the changelog offset at which its changes start. */
export type StoreStartOffsets = Readonly<Record<string, number>>

/**
 * A special changelog start offset, which means that a table must be loaded from its source topic instead. It is used
 * for new tables, and for tables for which an earlier library release kept no changelog.
 */
export const FROM_SOURCE_TOPIC = -1

/**
 * Where the group's offsets come from:
 * - `own`: this task committed them.
 * - `set`: they were all set manually.
 * - `others`: only other tasks have committed.
 * - `none`: there are no offsets yet, or they have expired.
 */
export type CommitOrigin = 'own' | 'set' | 'others' | 'none'

/** What the last commits of a task record about its stores. */
export interface CommittedStartOffsets {
  /**
   * The changelog start offsets from the commit's metadata. Null if there is no commit, or if the commit was made by an
   * earlier library release that did not record them.
   */
  readonly startOffsets: ChangelogStartOffsets | null
  /** The stores of steps that were added after these commits. */
  readonly added?: readonly string[]
  /**
   * The `EmittedRows` stores that still need a backfill, because an earlier library release did not record which rows a
   * step had emitted. See `StepContext.adopting`.
   */
  readonly adopting?: readonly string[]
}

interface StoreFacts extends CommittedStartOffsets, TaskScope {
  readonly logs: Logs
  readonly position: StatePosition
  readonly committed: CommitOrigin
}

/**
 * Reads each store's changelog start offset from the metadata of the group's commits for one partition number.
 * Different stores can be listed in different commits, because an earlier application version may have had them in
 * separate sub-topologies.
 */
export function committedStartOffsets(
  subTopology: SubTopology,
  committed: readonly NewOffset[],
  since: History['since'],
): CommittedStartOffsets {
  const ids = storeIds(subTopology)
  const commits = committed
    .map((offset) => ({ ...readCommitMetadata(offset), topic: offset.topic }))
    .toSorted((a, b) => (b.at ?? 0) - (a.at ?? 0))
  const found: Record<string, number> = {}
  const added: string[] = []
  const adopting: string[] = []
  for (const step of subTopology.steps)
    for (const { name, owner } of step.stores) {
      const [id, first] = [ids.get(name) ?? '', since[owner ?? step.name] ?? 0]
      let last = decidingCommit(subTopology, { step: step.name, id }, commits)
      if (owner !== undefined) {
        const tables = upstreamNodes(subTopology, step.name).flatMap(storesOf)
        last = latestCommit(
          tables.map((table) => ids.get(table.name) ?? ''),
          last,
          commits,
        )
        // Earlier releases did not record which rows a step had emitted. If the step ran under such a release, mark its
        // store for backfilling (see `StepContext.adopting`).
        if ((last?.version ?? 0) >= first && (last?.adopting?.includes(name) ?? true)) adopting.push(name)
      }
      const start = (last?.version ?? Infinity) < first ? undefined : last?.startOffsets?.[id]
      if (start !== undefined) found[id] = start
      else if (last !== undefined) added.push(name)
    }
  return { startOffsets: Object.keys(found).length + added.length === 0 ? null : found, added, adopting }
}

type TopicCommit = CommitMetadata & { readonly topic: string }

/**
 * Returns the commit from which to take a store's changelog start offset. This is normally the newest commit that lists
 * the store. The fallback is a commit for one of the sub-topology's inputs. The store's absence from that commit tells
 * the caller that the store is new. `commits` must be sorted newest first.
 */
function decidingCommit(
  subTopology: SubTopology,
  { step, id }: { readonly step: string; readonly id: string },
  commits: readonly TopicCommit[],
): TopicCommit | undefined {
  const feeding = new Set(
    upstreamNodes(subTopology, step).flatMap((node) => (node.kind === 'source' ? node.topic : [])),
  )
  const has = ({ startOffsets = {} }: TopicCommit): boolean => id in startOffsets
  // A commit without a version number could refer to a removed step that had the same name. Trust such a commit only if
  // it is for a topic that feeds the current step.
  const found = commits.find((commit) => has(commit) && (commit.version !== undefined || feeding.has(commit.topic)))
  const own = subTopology.sources.map(({ topic }) => topic)
  if (found !== undefined || !commits.some(({ topic }) => own.includes(topic))) return found
  // Earlier library releases stored the start offsets in only one commit: that of the topic that gave the sub-topology
  // its name. If none of the step's inputs has a commit, check that topic too, even if the task no longer reads it.
  const topics = commits.some(({ topic }) => feeding.has(topic))
    ? feeding
    : new Set([subTopologyName(subTopology), ...own])
  return commits.find((commit) => commit.startOffsets !== undefined && (has(commit) || topics.has(commit.topic)))
}

/**
 * Returns the newest commit that has a store in common with `commit`. Only the stores in `ids` are compared.
 *
 * The caller uses this to detect a stale `EmittedRows` store, and passes the store's upstream tables as `ids`. Suppose
 * that an old commit, for a topic that is no longer read, lists both the store and the tables. If a newer commit lists
 * only the tables, the store has missed their updates.
 */
function latestCommit(
  ids: readonly string[],
  commit: TopicCommit | undefined,
  commits: readonly TopicCommit[],
): TopicCommit | undefined {
  const shared = ids.filter((id) => commit?.startOffsets?.[id] !== undefined)
  // Ignore commits of older versions, which can look newer only through clock skew between workers.
  const later = commits.filter(({ version = 0 }) => version >= (commit?.version ?? 0))
  return later.find(({ startOffsets = {} }) => shared.some((id) => id in startOffsets)) ?? commit
}

function upstreamNodes({ nodes }: SubTopology, step: string): Node[] {
  const names = new Set([step])
  for (const node of nodes.toReversed())
    if (names.has(node.name)) for (const input of inputsOf(node)) names.add(input.node)
  return nodes.filter(({ name }) => names.has(name))
}

/** Determines which range of each changelog belongs to the current steps. */
export function resolveStartOffsets(facts: StoreFacts): StoreStartOffsets {
  const ids = storeIds(facts.subTopology)
  const start = (store: StoreSpec): number => {
    const offset = facts.startOffsets?.[ids.get(store.name) ?? ''] ?? defaultStartOffset(facts, store)
    // A changelog that has lost records can end before that offset, and a restore would then skip the next changes.
    return Math.min(offset, facts.logs.get(changelogTopic(facts.topology.name, store))?.latest ?? offset)
  }
  return Object.fromEntries(facts.subTopology.stores.map((store) => [store.name, start(store)]))
}

/** Returns the changelog start offset for a store that is not listed in the task's commit metadata. */
function defaultStartOffset({ topology, logs, position, added = [], committed }: StoreFacts, store: StoreSpec): number {
  const { begins: storeStarts = {}, changelogs, topicIds } = position
  const hasLocalState = changelogs[store.name] !== undefined
  const topic = changelogTopic(topology.name, store)
  // Also treat an `EmittedRows` store (one with an `owner`) as new if the task's commit does not list it. That commit
  // came from an earlier library release, which does not update such stores, so the store's content is stale.
  const isAdded = added.includes(store.name) || (store.owner !== undefined && committed === 'own')
  // Load a new table from its source topic. Normal processing would miss the records before the group's committed
  // offset.
  if (isAdded && store.topic !== undefined) return FROM_SOURCE_TOPIC
  // The commit was made by an earlier version of this library.
  if (committed === 'own' && !isAdded) return store.seed === undefined ? 0 : FROM_SOURCE_TOPIC
  const { latest = 0, topicId } = logs.get(topic) ?? {}
  // Start at the end of the changelog. This step has never committed, so any existing records were written by an
  // earlier step with the same name.
  if (isAdded || (committed === 'others' && !hasLocalState)) return latest
  const known = topicIds[topic] === topicId ? storeStarts[store.name] : undefined
  if (store.seed === undefined || (known !== undefined && latest > 0)) return known ?? 0
  return latest === 0 && (committed === 'set' || hasLocalState) ? FROM_SOURCE_TOPIC : 0
}

/** Keys the start offsets by store ID, the form in which they are committed. */
export function startOffsetsById(subTopology: SubTopology, storeStarts: StoreStartOffsets): ChangelogStartOffsets {
  return Object.fromEntries(Array.from(storeIds(subTopology), ([store, id]) => [id, storeStarts[store] ?? 0]))
}

/**
 * Maps each store's name to a short ID, which changes only if the store's step changes incompatibly. The IDs must be
 * short, because they go into the metadata of every committed offset.
 */
export function storeIds({ nodes }: SubTopology): ReadonlyMap<string, string> {
  return new Map(
    nodes.flatMap((node) =>
      storesOf(node).map(({ name }) => {
        const structure = node.kind === 'step' ? stateSignature(node) : ''
        return [name, createHash('sha256').update(`${name} ${structure}`).digest('base64url').slice(0, 8)] as const
      }),
    ),
  )
}
