import type { StoreSpec } from '../task/store.ts'
import type { Detour, Input, Node, SinkNode, SourceNode, StepNode } from './node.ts'

/**
 * A sub-topology, as in Kafka Streams: a part of the topology that runs as one task per partition of its topics.
 * Sub-topologies are connected only by topics.
 */
export interface SubTopology {
  /** The first number of a task's id: task `1_3` is partition 3 of sub-topology 1. */
  readonly id: number
  /** The name inherited from an earlier version of the application. */
  readonly name?: string | undefined
  readonly nodes: readonly Node[]
  readonly sources: readonly SourceNode[]
  readonly steps: readonly StepNode[]
  readonly sinks: readonly SinkNode[]
  readonly stores: readonly StoreSpec[]
}

/** An application's processing graph, independent of the cluster and the worker on which it runs. */
export interface Topology {
  /** The name of the application: the group ID, and the prefix of internal topics. */
  readonly name: string
  /** All nodes, in topological order. */
  readonly nodes: readonly Node[]
  readonly parts: readonly SubTopology[]
  /** The global tables. Every worker runs this sub-topology once, for all partitions. */
  readonly globals: SubTopology
  /** Whether record keys such as `{ a, b }` and `{ b, a }`, which differ only in field order, count as equal. */
  readonly hasSortedKeys?: boolean
  /**
   * The exceptions to `hasSortedKeys`: repartition topics in which a key's fields are not sorted before its partition
   * is chosen.
   */
  readonly unsortedTopics?: readonly string[]
  /** The detours that were removed, because their steps have run without them. */
  readonly bypassed?: readonly Detour[]
  /** The IDs of the detours that all versions of the application bypass, whether or not this one has them. */
  readonly exempt?: readonly string[]
  /** See `Description.from`. */
  readonly from?: number | undefined
}

/**
 * Returns a sub-topology's name. The default is the name of its first source topic, which no other sub-topology reads.
 * The name is stable across application versions, so during an upgrade old and new workers share the same tasks and
 * state, and no result is written twice.
 */
export function subTopologyName({ id, name, sources }: SubTopology): string {
  return name ?? sources[0]?.topic ?? String(id)
}

export function taskId(subTopology: SubTopology, partition: number): string {
  return `${subTopologyName(subTopology)}-${partition}`
}

export function inputsOf(node: Node): readonly Input[] {
  return node.kind === 'source' ? [] : node.inputs
}

export function storesOf(node: Node): readonly StoreSpec[] {
  return node.kind === 'step' ? node.stores : []
}

export function readsTopic({ sources }: SubTopology, topic: string): boolean {
  return sources.some((source) => source.topic === topic)
}

/**
 * Returns the source node that feeds a table's store directly, if there is one. The topic name would not identify the
 * node, because other sources can read the same topic with other formats.
 */
export function tableSource({ steps, sources }: SubTopology, store: string): SourceNode | undefined {
  const input = steps.find(({ name }) => name === store)?.inputs[0]
  return sources.find(({ name, role }) => name === input?.node && role === 'table')
}

/** The names of the stores that interactive queries can read. */
export function queryableStores({ parts, globals }: Topology): string[] {
  const stores = [...parts, globals].flatMap((subTopology) => subTopology.stores)
  return stores.filter(({ role }) => role !== 'internal').map(({ name }) => name)
}

/** The changelog of a store: an internal topic, named as in Kafka Streams, or the source topic of a table. */
export function changelogTopic(application: string, { name, source }: Pick<StoreSpec, 'name' | 'source'>): string {
  return source ?? `${application}-${name}-changelog`
}

export function repartitionTopic(application: string, name: string): string {
  return `${application}-${name}-repartition`
}

/** The topic that stores an application's topology. A reset deletes it, so its ID identifies the application's life. */
export function topologyTopic(application: string): string {
  return `${application}-topology`
}

/** The topic that keeps the late records which the application does not read itself. */
export function lateTopic(application: string): string {
  return `${topologyTopic(application)}-late`
}

/** An empty topic that a reset leaves behind, so that the next start knows that the outputs have earlier results. */
export function resetTopic(application: string): string {
  return `${topologyTopic(application)}-reset`
}

/** Whether a sub-topology writes to the `lateTopic`. With `from`, its streams can find records late too. */
export function keepsLate({ from }: Pick<Topology, 'from'>, part: Pick<SubTopology, 'nodes'>): boolean {
  const isStream = (node: Node): boolean => node.kind === 'source' && node.role === 'stream'
  return part.nodes.some((node) => dropsLate(part, node) || (from !== undefined && isStream(node)))
}

/** Whether a step can find records late, and nothing reads its output `late`. */
export function dropsLate({ nodes }: Pick<SubTopology, 'nodes'>, step: Node): boolean {
  const isRead = nodes.flatMap(inputsOf).some(({ node, output }) => node === step.name && output === 'late')
  return step.kind === 'step' && (step.lateMs ?? step.keepMs) !== undefined && !isRead
}

const GLOBALS = -1

/**
 * Returns the sub-topologies that write to a repartition topic. Every task of these sub-topologies sends watermark
 * markers to the topic.
 */
export function writersOf({ parts }: Topology, topic: string): SubTopology[] {
  return parts.filter(({ sinks }) => sinks.some((sink) => sink.role === 'repartition' && sink.topic === topic))
}

/** Maps each topic that a sub-topology reads to the IDs in the markers of the tasks that write to it. */
export function writerTasks(
  topology: Topology,
  subTopology: SubTopology,
  count: (writer: SubTopology) => number,
  suffix: (writer: SubTopology) => string = () => '',
): Record<string, string[]> {
  const tasks = (writer: SubTopology): string[] =>
    Array.from({ length: count(writer) }, (_, at) => `${writer.id}_${at}${suffix(writer)}`)
  return Object.fromEntries(subTopology.sources.map(({ topic }) => [topic, writersOf(topology, topic).flatMap(tasks)]))
}

/**
 * Returns the co-partition groups of all sub-topologies, merging groups that share a topic. Unlike `keyGroups`, it
 * counts lookups in global tables. That must not change, because the groups decide how stored keys are partitioned.
 */
export function joinedTopics(parts: readonly SubTopology[]): string[][] {
  return connectedComponents(parts.flatMap(copartitionGroups))
}

/** Merges the groups that share a member. */
export function connectedComponents(groups: readonly (readonly string[])[]): string[][] {
  let joined: string[][] = []
  for (const group of groups) {
    const others = joined.filter((other) => !other.some((member) => group.includes(member)))
    const own = joined.filter((other) => !others.includes(other)).flat()
    joined = [...others, [...new Set([...own, ...group])]]
  }
  return joined
}

/**
 * Returns the groups of topics that must be co-partitioned, because a step such as a join needs equal keys from all of
 * them in the same task. An internal topic in a group can be created with the matching partition count.
 */
export function copartitionGroups({ nodes }: SubTopology): string[][] {
  const topics = new Map<string, ReadonlySet<string>>()
  const groups: string[][] = []
  for (const node of nodes) {
    const before = dependencies(node, nodes).flatMap((name) => [...(topics.get(name) ?? [])])
    const found = new Set(node.kind === 'source' ? [node.topic] : before)
    topics.set(node.name, found)
    if (found.size > 1 && node.kind === 'step' && node.stores.length + node.reads.length > 0) groups.push([...found])
  }
  return groups
}

/**
 * Divides the nodes into sub-topologies: nodes belong together if rows pass between them or one reads the state of the
 * other.
 */
export function buildTopology(name: string, nodes: readonly Node[]): Topology {
  const globals = globalNodes(nodes)
  const local = nodes.filter((node) => !globals.has(node.name))
  const sources = local.filter((node) => node.kind === 'source')
  const groups = connectedComponents([
    ...local.map((node) => [node.name, ...dependencies(node, local)]),
    // Sources of the same topic must share a task, because a consumer group has only one offset per partition.
    ...sources.map(({ topic }) => sources.filter((other) => other.topic === topic).map((other) => other.name)),
  ])
  const parts = Map.groupBy(local, (node) => groups.find((group) => group.includes(node.name)))
  return {
    name,
    nodes,
    parts: Array.from(parts.values(), (members, id) => buildSubTopology(id, members)),
    globals: buildSubTopology(
      GLOBALS,
      nodes.filter((node) => globals.has(node.name)),
    ),
  }
}

/** Whether a node stores a table whose keys expire. */
export function hasTtl(node: Node): boolean {
  return node.kind === 'step' && 'ttl' in node.settings
}

/** Returns the names of the nodes that are upstream of a table lookup or an `asOf` lookup. */
export function upstreamOfLookups({ steps }: SubTopology): ReadonlySet<string> {
  const found = new Set<string>()
  for (const { name, type, inputs } of steps.toReversed()) {
    const isLookup = type === 'lookup' || type === 'asOf'
    if (isLookup || found.has(name)) for (const { node } of isLookup ? inputs.slice(0, 1) : inputs) found.add(node)
  }
  return found
}

/** The nodes whose rows or state a node reads. */
export function dependencies(node: Node, nodes: readonly Node[]): string[] {
  const reads = node.kind === 'step' ? node.reads : []
  const owners = reads.flatMap((store) => nodes.filter((other) => storesOf(other).some(({ name }) => name === store)))
  return [...inputsOf(node).map((input) => input.node), ...owners.map(({ name }) => name)]
}

/** The sources of global tables and the steps that store them. */
function globalNodes(nodes: readonly Node[]): ReadonlySet<string> {
  const found = new Set<string>()
  for (const node of nodes) {
    const isGlobal =
      node.kind === 'source' ? node.role === 'global' : node.inputs.some((input) => found.has(input.node))
    if (isGlobal) found.add(node.name)
  }
  return found
}

function buildSubTopology(id: number, nodes: readonly Node[]): SubTopology {
  return {
    id,
    nodes,
    sources: nodes.filter((node) => node.kind === 'source'),
    steps: nodes.filter((node) => node.kind === 'step'),
    sinks: nodes.filter((node) => node.kind === 'sink'),
    stores: nodes.flatMap(storesOf),
  }
}
