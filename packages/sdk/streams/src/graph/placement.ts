// Which task has the state of a key. docs/internals/streams-partitions.md explains the design.
import type { Partitioner, SinkNode, SourceNode, StepNode } from './node.ts'
import { dependencies, connectedComponents, type SubTopology, storesOf, type Topology } from './topology.ts'

/** The function that maps the keys of a topic to the tasks that have their state. Its fields are persisted. */
export interface KeyFunction {
  /** The number of tasks that share the keys. */
  readonly partitions: number
  readonly partitioner: Partitioner
  /**
   * What is hashed. By default, that is the key's own bytes.
   *
   * - `json`: these bytes without whitespace, and with their fields sorted by name.
   * - `decoded`: the decoded key as a state store encodes it.
   * - A number: the decoded key as the registry schema with this ID encodes it.
   */
  readonly encoding?: 'json' | 'decoded' | number
  /** A key with null for each value, if the fields are hashed in its order instead. */
  readonly fields?: unknown
  /** Whether JSON is hashed with spaces after its separators, as Python writes it. */
  readonly isSpaced?: boolean
  /** Whether JSON is hashed with escapes for all characters outside ASCII. */
  readonly isAscii?: boolean
}

/** What an application records about one topic. Its fields are persisted. */
export interface Placement extends KeyFunction {
  /** Counts the placements that the topic has had. Releases before 0.5 wrote none. */
  readonly generation?: number
  /** Set if the application has declared the partitioner, so that each task reads only its own partition. */
  readonly isDeclared?: boolean
  /** Set if the tasks have taken over records from the partitions of others, so earlier watermarks do not apply. */
  readonly isNarrowed?: boolean
}

/** The placement of each topic that has or once had one, by its `placedAs`. */
export type TopicPlacements = Readonly<Record<string, Placement>>

/** Looks up a topic, which may have a name such as `constructor`. */
export function placementOf(placements: TopicPlacements | undefined, topic: string): Placement | undefined {
  return placements !== undefined && Object.hasOwn(placements, topic) ? placements[topic] : undefined
}

export function keyFunctionOf(placement: Placement): KeyFunction {
  const { generation: _, isDeclared: __, isNarrowed: ___, ...keyFunction } = placement
  return keyFunction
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

/** Whether each partition of a topic has a task of its own, however many are added. */
export function isPerPartition({ partitioner }: KeyFunction, group: KeyGroup | undefined): boolean {
  return partitioner === 'custom' && (group?.steps.length ?? 0) === 0
}
