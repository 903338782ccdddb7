// Which task has the state of a key. docs/internals/streams-partitions.md explains the design.
import { dependencies, connectedComponents, type SubTopology, storesOf, type Topology } from './topology.ts'
import type { SinkNode, SourceNode, StepNode } from './node.ts'

export const PARTITIONERS = ['murmur2', 'crc32', 'fnv1a', 'kafkajs-legacy'] as const
export type Partitioner = (typeof PARTITIONERS)[number]

/** The function that maps the keys of a topic to the tasks that have their state. Its fields are persisted. */
export interface Placement {
  /** The number of tasks that share the keys. It never changes. */
  readonly partitions: number
  /**
   * Absent until the first key has been seen. With `unknown`, a key belongs to whichever partition its producer has
   * chosen, so the topic cannot grow.
   */
  readonly partitioner?: Partitioner | 'unknown'
  /**
   * What is hashed if the bytes of a key name their schema: the key as the schema with this ID encodes it, or as JSON.
   * By default, the key's own bytes are hashed.
   */
  readonly encoding?: number | 'json'
  /** A key with null for each value, if the order of its fields matters in that encoding and is not alphabetical. */
  readonly fields?: unknown
  /** Whether keys can be outside the partitions of their tasks, so that each task reads all partitions. */
  readonly isScattered?: boolean
  /** Set if the topic was scattered only to keep its keys in order, so that no `encoding` was chosen. */
  readonly isForOrder?: boolean
  /** Set if this only records the partition count, so that growth is noticed. Any later proposal replaces it. */
  readonly isProvisional?: boolean
}

/** The placement of each topic that feeds state, or has once done so, by its `placedAs`. */
export type TopicPlacements = Readonly<Record<string, Placement>>

/** Applies a worker's proposal. The first decision stays, so all workers agree however their proposals interleave. */
export function withProposal(placements: TopicPlacements, proposal: TopicPlacements): TopicPlacements {
  const merged = Object.entries(proposal).map(([topic, proposed]): [string, Placement] => {
    const first = placementOf(placements, topic) ?? proposed
    const isOpen =
      first.partitioner === undefined && first.partitions === proposed.partitions && !proposed.isProvisional
    const { isScattered: _, ...decided } = isOpen ? proposed : first
    const isScattered = (first.isScattered ?? proposed.isScattered) === true && decided.partitioner !== 'unknown'
    return [topic, isScattered ? { ...decided, isScattered } : decided]
  })
  return { ...placements, ...Object.fromEntries(merged) }
}

/** Looks up a topic, which may have a name such as `constructor`. */
export function placementOf(placements: TopicPlacements | undefined, topic: string): Placement | undefined {
  const found = placements !== undefined && Object.hasOwn(placements, topic) ? placements[topic] : undefined
  return found?.isProvisional === true ? undefined : found
}

/** Topics whose equal keys must reach the same task, because the same steps keep or read state by these keys. */
export interface KeyGroup {
  /** For each topic, the first source that feeds the steps. */
  readonly sources: readonly SourceNode[]
  readonly steps: readonly StepNode[]
  /** The topics by whose keys state is stored. The others only look up rows, or subscribe to them. */
  readonly storing: readonly string[]
}

/** Returns the key groups of all sub-topologies. A lookup in a global table needs none. */
export function keyGroups(parts: readonly SubTopology[]): KeyGroup[] {
  return parts.flatMap(({ nodes, stores }) => {
    const upstream = new Map<string, readonly SourceNode[]>()
    const keyed: KeyGroup[] = []
    for (const node of nodes) {
      const before = dependencies(node, nodes).flatMap((name) => upstream.get(name) ?? [])
      const sources = node.kind === 'source' ? [node] : [...new Set(before)]
      upstream.set(node.name, sources)
      if (node.kind !== 'step') continue
      const storing = storesOf(node).length > 0 && node.type !== 'answer' ? sources.map(({ topic }) => topic) : []
      if (storesOf(node).length > 0 || stores.some(({ name }) => node.reads.includes(name)))
        keyed.push({ sources, steps: [node], storing })
    }
    return connectedComponents(keyed.map(topicsOf)).map((topics) => {
      const own = keyed.filter((group) => topicsOf(group).some((topic) => topics.includes(topic)))
      const sources = own.flatMap((group) => group.sources)
      return {
        sources: topics.flatMap((topic) => sources.find((source) => source.topic === topic) ?? []),
        steps: own.flatMap(({ steps }) => steps),
        storing: own.flatMap(({ storing }) => storing),
      }
    })
  })
}

export function topicsOf({ sources }: KeyGroup): string[] {
  return sources.map(({ topic }) => topic)
}

/** The sources of a group that read input topics. */
export function inputsOfGroup({ sources }: KeyGroup): SourceNode[] {
  return sources.filter(({ role }) => role !== 'repartition')
}

/** Returns the sink of a repartition topic, unless it chooses the partitions by something other than the key's hash. */
export function hashingSink({ nodes }: Topology, topic: string): SinkNode | undefined {
  return nodes.find(
    (node): node is SinkNode =>
      node.kind === 'sink' && node.role === 'repartition' && node.topic === topic && node.partitionOf === undefined,
  )
}

/** A source whose topic has a placement, which is stored under the name `placedAs`. */
export type PlacedSource = SourceNode & { readonly placedAs: string }

/**
 * Returns the inputs of a group, and then the repartition topics that feed its state. With another key format or
 * partition count, a repartition topic has new state, and so a new placement.
 */
export function placedSources(topology: Topology, group: KeyGroup, partitions: number): PlacedSource[] {
  const repartitioned = group.sources.flatMap((source) => {
    const sink = group.storing.includes(source.topic) ? hashingSink(topology, source.topic) : undefined
    return sink === undefined ? [] : { ...source, placedAs: `${source.topic} ${partitions} ${sink.keyFormat ?? ''}` }
  })
  return [...inputsOfGroup(group).map((source) => ({ ...source, placedAs: source.topic })), ...repartitioned]
}
