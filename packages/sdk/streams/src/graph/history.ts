import { createHash } from 'node:crypto'
import type { Description, NodeDescription } from './describe.ts'
import { topologyFingerprint } from './difference.ts'
import { Lineage, topicsReadBy } from './lineage.ts'
import { subTopologyName, type SubTopology, type Topology } from './topology.ts'

/** The version history of an application, stored beside the description of the latest version. */
export interface History {
  /**
   * Maps each step's name to the application version that added it. Steps that have existed from the start are omitted.
   * This tells a step apart from a removed step of the same name: if a step was added in version 5, offsets committed
   * by version 4 do not belong to it.
   */
  readonly since: Readonly<Record<string, number>>
  /** The steps that a version has dropped. */
  readonly dropped: Readonly<Record<string, DroppedStep>>
  /** Maps each topic to the name of the sub-topology that read it last. */
  readonly readers: Readonly<Record<string, string>>
  /** Like `readers`, but holds the previous sub-topology of each topic whose reader has changed. */
  readonly formerReaders: Readonly<Record<string, string>>
  /**
   * The oldest application version that assigns topics to tasks in the same way as the latest version. Tasks of any
   * version before that must not run alongside tasks of the latest version.
   */
  readonly sharesTasksFrom: number
}

interface DroppedStep {
  /** The first version without the step. */
  readonly version: number
  readonly since: number
  /** The topics that the dropped step read. */
  readonly sides: string
}

export const NO_HISTORY: History = { since: {}, dropped: {}, readers: {}, formerReaders: {}, sharesTasksFrom: 0 }

/** The most recently started version of an application. */
export interface StoredVersion {
  /** The key with which the application signs the headers of its dead letters. All its versions share it. */
  readonly secret?: string
  readonly description: Description
  readonly history: History
}

/** The newest version that may have processed records of these topics. */
export type LastActiveVersion = (topics: readonly string[]) => number

const MAX_EARLIER = 20
/** Limits the history of former steps and topics. */
const MAX_HISTORY = 1000

export function versionNumber({ description }: StoredVersion): number {
  return description.version ?? 1
}

/**
 * If `program` has the same topology as an earlier version, returns that version's number. Returns undefined for a new
 * topology and for the current one.
 */
export function findEarlierVersion(program: Description, { description }: StoredVersion): number | undefined {
  return topologyId(program) === topologyId(description) ? undefined : description.earlier?.[topologyId(program)]
}

/** Whether the stored version has returned to the topology of an earlier one. */
export function isRollback({ description }: StoredVersion): boolean {
  return description.earlier?.[topologyId(description)] !== undefined
}

/** Returns the history as of `version`, for a worker of that older version that restarts. */
export function historyUntil(version: number, history: History): History {
  return {
    ...history,
    since: Object.fromEntries(Object.entries(history.since).filter(([, first]) => first <= version)),
    sharesTasksFrom: history.sharesTasksFrom <= version ? history.sharesTasksFrom : 0,
  }
}

/** Returns the description and history to store when `program` replaces the stored version. */
export function nextVersion(
  program: Description,
  stored: StoredVersion | null,
  lastActiveVersion: LastActiveVersion,
): StoredVersion {
  if (stored === null) return { description: { ...program, version: 1, earlier: {} }, history: NO_HISTORY }
  const { description: before, history } = stored
  const version = versionNumber(stored) + 1
  const known = [...Object.entries(before.earlier ?? {}), [topologyId(before), version - 1] as const]
  const [old, next] = [{ ...history.readers, ...readersByTopic(before) }, readersByTopic(program)]
  const moved = Object.entries(old).filter(([topic, part]) => (next[topic] ?? part) !== part)
  return {
    description: {
      ...program,
      ...(before.placements && { placements: before.placements }),
      version,
      earlier: Object.fromEntries(known.slice(-MAX_EARLIER)),
    },
    history: {
      ...nextSteps(program, stored, lastActiveVersion),
      readers: latest(Object.entries(old)),
      formerReaders: latest([...Object.entries(history.formerReaders), ...moved]),
      sharesTasksFrom: moved.length > 0 ? version : history.sharesTasksFrom,
    },
  }
}

function nextSteps(
  program: Description,
  stored: StoredVersion,
  lastActiveVersion: LastActiveVersion,
): Pick<History, 'since' | 'dropped'> {
  const { since, dropped } = stored.history
  const version = versionNumber(stored) + 1
  const [old, next] = [new Lineage(stored.description), new Lineage(program)]
  const sinceOf = (step: NodeDescription): number => {
    if (old.steps.has(step.name)) return since[step.name] ?? 0
    const last = dropped[step.name]
    const topics = [next.sourceTopics(step), next.originTopics(step)].flat(2)
    // The step may have been dropped earlier and is now being added back. Its old state is still valid if no input was
    // processed while the step was absent, as after a quick rollback.
    const isIntact =
      last !== undefined && last.sides === String(next.sourceTopics(step)) && lastActiveVersion(topics) < last.version
    return isIntact ? last.since : version
  }
  const begun = Array.from(next.steps.values(), (step) => [step.name, sinceOf(step)] as const)
  const had = Array.from(old.steps.values(), (step) => {
    const { name } = step
    return [name, { version, since: since[name] ?? 0, sides: String(old.sourceTopics(step)) }] as const
  })
  return {
    since: Object.fromEntries(begun.filter(([, first]) => first > 0)),
    dropped: latest([...Object.entries(dropped), ...had].filter(([name]) => !next.steps.has(name))),
  }
}

function latest<T>(entries: readonly (readonly [string, T])[]): Record<string, T> {
  return Object.fromEntries(entries.slice(-MAX_HISTORY))
}

/** Maps each topic to the name of the sub-topology that reads it. */
export function readersByTopic(description: Description): Record<string, string> {
  return Object.fromEntries(
    namedTopics(description).flatMap(({ name, topics }) => topics.map((topic) => [topic, name] as const)),
  )
}

function topologyId(description: Description): string {
  return createHash('sha256').update(topologyFingerprint(description)).digest('base64url').slice(0, 12)
}

interface NamedTopics {
  readonly name: string
  readonly topics: readonly string[]
}

function namedTopics({ parts }: Description): NamedTopics[] {
  return parts.map(({ name, nodes }) => {
    const topics = topicsReadBy(nodes)
    return { name: name ?? topics[0] ?? '', topics }
  })
}

/**
 * Assigns names to the sub-topologies. A sub-topology inherits the name of a stored sub-topology that read one of the
 * same topics. With the name, it takes over that sub-topology's tasks, state and transactions.
 */
export function withNames(topology: Topology, stored: Description | undefined): Topology {
  const before = stored === undefined ? [] : namedTopics(stored)
  const inherited = namesFrom(before, topology.parts, new Set())
  // Names can collide when a new version splits a sub-topology: one half may inherit the other half's default name.
  // Only one half would then run. After a collision, assign the names again, with each default name reserved for its
  // own sub-topology.
  const isUnique = new Set(inherited).size === inherited.length
  const names = isUnique ? inherited : namesFrom(before, topology.parts, new Set(topology.parts.map(subTopologyName)))
  return { ...topology, parts: topology.parts.map((subTopology, at) => ({ ...subTopology, name: names[at] })) }
}

/**
 * Returns a name for each sub-topology: the name of an earlier sub-topology that shares a topic, or else its default
 * name. Names in `reserved` cannot be inherited by another sub-topology.
 */
function namesFrom(
  before: readonly NamedTopics[],
  parts: readonly SubTopology[],
  reserved: ReadonlySet<string>,
): string[] {
  const taken = new Set<string>()
  return parts.map((subTopology) => {
    const topics = new Set(subTopology.sources.map((source) => source.topic))
    const own = subTopologyName(subTopology)
    const same = before.filter(({ name, topics: earlier }) => {
      const isFree = !taken.has(name) && (name === own || !reserved.has(name))
      return isFree && earlier.some((topic) => topics.has(topic))
    })
    const name = same.some((match) => match.name === own) ? own : (same[0]?.name ?? own)
    taken.add(name)
    return name
  })
}

/** Records each step's earlier grace periods (`late`), because stored timers may have been set with them. */
export function withGracePeriods(present: Description, stored: Description | undefined): Description {
  const before = new Map((stored?.parts ?? []).flatMap(({ nodes }) => nodes.map((node) => [node.name, node] as const)))
  const parts = present.parts.map((subTopology) => ({
    ...subTopology,
    nodes: subTopology.nodes.map((node) => {
      const { settings, lates: earlier = [settings['late']] } = before.get(node.name) ?? node
      const all = [...new Set([...earlier, node.settings['late']])].filter((late) => typeof late === 'string')
      return all.length > 1 ? { ...node, lates: all } : node
    }),
  }))
  return { ...present, parts }
}
