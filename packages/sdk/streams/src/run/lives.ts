import { createHash } from 'node:crypto'
import type { NewOffset } from '@millrace/client'
import { structureOf } from '../graph/difference.ts'
import type { History } from '../graph/history.ts'
import { changelogOf, inputsOf, nameOfPart, type Part, storesOf } from '../graph/topology.ts'
import type { StoreSpec } from '../task/store.ts'
import type { Logs, TaskScope } from './logs.ts'
import { type About, aboutIn } from './offset-metadata.ts'
import type { StatePosition } from './state.ts'

/**
 * Where the changes of a store start in its changelog, by store identity. A step can reuse the name and the changelog of a dropped step, but not its state.
 */
export type Lives = Readonly<Record<string, number>>

/** By store: where its changes begin in the changelog. */
export type Begins = Readonly<Record<string, number>>

/** The store is a table that is new, or has no changelog as in earlier versions: its state is derived from its source topic. */
export const FROM_TOPIC = -1

/** Whether the group has offsets committed by the task, only offsets set manually, only those of other tasks, or none (at first, or after they expired). */
export type Committed = 'own' | 'set' | 'others' | 'none'

/** What the last commits of a task record about its stores. */
export interface CommittedLives {
  /** Null if the offsets were committed by an earlier version of this library, or not at all. */
  readonly lives: Lives | null
  /** The stores of steps that these commits did not have. */
  readonly added?: readonly string[]
}

interface StoreFacts extends CommittedLives, TaskScope {
  readonly logs: Logs
  readonly position: StatePosition
  readonly committed: Committed
}

/** Looks up each store separately, because the topics of a sub-topology may have been in several. `committed` has the offsets of one partition. */
export function committedLives(part: Part, committed: readonly NewOffset[], since: History['since']): CommittedLives {
  const ids = idsOf(part)
  const commits = committed
    .map((one) => ({ ...aboutIn(one), topic: one.topic }))
    .toSorted((a, b) => (b.at ?? 0) - (a.at ?? 0))
  const lives: Record<string, number> = {}
  const added: string[] = []
  for (const step of part.steps)
    for (const { name } of step.stores) {
      const id = ids.get(name) ?? ''
      const last = decidingCommit(part, { step: step.name, id }, commits)
      const begin = (last?.version ?? Infinity) < (since[step.name] ?? 0) ? undefined : last?.lives?.[id]
      if (begin !== undefined) lives[id] = begin
      else if (last !== undefined) added.push(name)
    }
  return { lives: Object.keys(lives).length + added.length === 0 ? null : lives, added }
}

type TopicCommit = About & { readonly topic: string }

/** The commit that has a store, or would have it if the step had existed. `commits` is sorted newest first. */
function decidingCommit(
  part: Part,
  { step, id }: { readonly step: string; readonly id: string },
  commits: readonly TopicCommit[],
): TopicCommit | undefined {
  const feeding = topicsBefore(part, step)
  const has = ({ lives = {} }: TopicCommit): boolean => id in lives
  // Without a version, the commit of a topic that is no longer read may belong to an earlier step with this name.
  const found = commits.find((one) => has(one) && (one.version !== undefined || feeding.has(one.topic)))
  const own = part.sources.map(({ topic }) => topic)
  if (found !== undefined || !commits.some(({ topic }) => own.includes(topic))) return found
  // Earlier versions of this library wrote `lives` only with the first topic of the sub-topology, which the application may no longer read.
  const topics = commits.some(({ topic }) => feeding.has(topic)) ? feeding : new Set([nameOfPart(part), ...own])
  return commits.find((one) => one.lives !== undefined && (has(one) || topics.has(one.topic)))
}

function topicsBefore({ nodes }: Part, step: string): ReadonlySet<string> {
  const names = new Set([step])
  for (const node of nodes.toReversed())
    if (names.has(node.name)) for (const input of inputsOf(node)) names.add(input.node)
  return new Set(nodes.flatMap((node) => (node.kind === 'source' && names.has(node.name) ? [node.topic] : [])))
}

/** Determines which range of each changelog belongs to the current steps. */
export function beginsOf(facts: StoreFacts): Begins {
  const ids = idsOf(facts.part)
  const begin = (store: StoreSpec): number => facts.lives?.[ids.get(store.name) ?? ''] ?? beginOfUnknown(facts, store)
  return Object.fromEntries(facts.part.stores.map((store) => [store.name, begin(store)]))
}

/** Where a store starts if the committed offsets do not mention it. */
function beginOfUnknown(
  { topology, part, logs, position, added = [], committed }: StoreFacts,
  store: StoreSpec,
): number {
  const { begins = {}, changelogs, topicIds } = position
  const isHere = changelogs[store.name] !== undefined
  const topic = changelogOf(topology.name, store)
  const isAdded = added.includes(store.name)
  // The topic of a new table may have been read before.
  if (isAdded && store.topic !== undefined && !isGrouped(part, store.topic)) return FROM_TOPIC
  // The commit was made by an earlier version of this library.
  if (committed === 'own' && !isAdded) return store.seed === undefined ? 0 : FROM_TOPIC
  const { latest = 0, topicId } = logs.get(topic) ?? {}
  // The step has committed nothing, so the content of its changelog belongs to another step.
  if (isAdded || (committed === 'others' && !isHere)) return latest
  const known = topicIds[topic] === topicId ? begins[store.name] : undefined
  if (store.seed === undefined || (known !== undefined && latest > 0)) return known ?? 0
  return latest === 0 && (committed === 'set' || isHere) ? FROM_TOPIC : 0
}

/** Such a table must be filled together with its groups, or they would subtract values that they never added. */
function isGrouped(part: Part, topic: string): boolean {
  return part.steps.some(({ type, name }) => type === 'groupBy' && topicsBefore(part, name).has(topic))
}

/** For the next commit. */
export function livesOf(part: Part, begins: Begins): Lives {
  return Object.fromEntries(Array.from(idsOf(part), ([store, id]) => [id, begins[store] ?? 0]))
}

/** By store: an ID that only the same store of a compatible step has. It must be short, because it is committed for each partition. */
function idsOf({ nodes }: Part): ReadonlyMap<string, string> {
  return new Map(
    nodes.flatMap((node) =>
      storesOf(node).map(({ name }) => {
        const structure = node.kind === 'step' ? structureOf(node) : ''
        return [name, createHash('sha256').update(`${name} ${structure}`).digest('base64url').slice(0, 8)] as const
      }),
    ),
  )
}
