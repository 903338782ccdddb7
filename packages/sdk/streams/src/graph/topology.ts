import type { StoreSpec } from '../task/store.ts'
import type { Input, Node, SinkNode, SourceNode, StepNode } from './node.ts'

/**
 * A sub-topology, as in Kafka Streams: a part of the topology that runs as one task per partition of its topics. Sub-topologies are connected only by
 * topics.
 */
export interface Part {
  /** The first number of a task's id: task `1_3` is partition 3 of sub-topology 1. */
  readonly id: number
  /** The name that it had in an earlier version of the application. */
  readonly name?: string | undefined
  readonly nodes: readonly Node[]
  readonly sources: readonly SourceNode[]
  readonly steps: readonly StepNode[]
  readonly sinks: readonly SinkNode[]
  readonly stores: readonly StoreSpec[]
}

/** Everything about an application that does not depend on where it runs. */
export interface Topology {
  /** The name of the application: the group ID, and the prefix of internal topics. */
  readonly name: string
  /** In topological order. */
  readonly nodes: readonly Node[]
  readonly parts: readonly Part[]
  /** The global tables. Every worker runs this sub-topology once, for all partitions. */
  readonly globals: Part
  /** Whether object keys are equal regardless of field order. */
  readonly hasSortedKeys?: boolean
}

/**
 * Names a sub-topology after the first topic that it reads, which no other one reads. The name is stable across versions, so workers of both versions share
 * the tasks, cannot write a result twice, and a task finds its state.
 */
export function nameOfPart({ id, name, sources }: Part): string {
  return name ?? sources[0]?.topic ?? String(id)
}

export function inputsOf(node: Node): readonly Input[] {
  return node.kind === 'source' ? [] : node.inputs
}

export function storesOf(node: Node): readonly StoreSpec[] {
  return node.kind === 'step' ? node.stores : []
}

/** The changelog of a store: an internal topic, named as in Kafka Streams, or the source topic of a table. */
export function changelogOf(application: string, { name, source }: StoreSpec): string {
  return source ?? `${application}-${name}-changelog`
}

export function repartitionTopic(application: string, name: string): string {
  return `${application}-${name}-repartition`
}

const GLOBALS = -1

/** The sub-topologies that write to a repartition topic. All of their tasks send markers. */
export function writersOf({ parts }: Topology, topic: string): Part[] {
  return parts.filter(({ sinks }) => sinks.some((sink) => sink.role === 'repartition' && sink.topic === topic))
}

/** For each topic that a sub-topology reads, the IDs of these tasks. */
export function writerTasks(topology: Topology, part: Part, count: (writer: Part) => number): Record<string, string[]> {
  const tasks = (writer: Part): string[] => Array.from({ length: count(writer) }, (_, at) => `${writer.id}_${at}`)
  return Object.fromEntries(part.sources.map(({ topic }) => [topic, writersOf(topology, topic).flatMap(tasks)]))
}

/** The groups of `copartitioned` in all sub-topologies. Topics that are joined with a common one belong together, too. */
export function joinedTopics(parts: readonly Part[]): string[][] {
  let joined: string[][] = []
  for (const group of parts.flatMap(copartitioned)) {
    const others = joined.filter((other) => !other.some((topic) => group.includes(topic)))
    const own = joined.filter((other) => !others.includes(other)).flat()
    joined = [...others, [...new Set([...own, ...group])]]
  }
  return joined
}

/**
 * Topics that must be co-partitioned, because a step needs the records with equal keys from all of them. Internal topics can be created to match.
 */
export function copartitioned({ nodes }: Part): string[][] {
  const topics = new Map<string, ReadonlySet<string>>()
  const owners = new Map(nodes.flatMap((node) => storesOf(node).map((store) => [store.name, node.name] as const)))
  const groups: string[][] = []
  for (const node of nodes) {
    const reads = node.kind === 'step' ? node.reads.flatMap((store) => owners.get(store) ?? []) : []
    const before = [...inputsOf(node).map((input) => input.node), ...reads].flatMap((name) => [
      ...(topics.get(name) ?? []),
    ])
    const found = new Set(node.kind === 'source' ? [node.topic] : before)
    topics.set(node.name, found)
    if (found.size > 1 && node.kind === 'step' && node.stores.length + node.reads.length > 0) groups.push([...found])
  }
  return groups
}

/** Divides the nodes into sub-topologies: nodes belong together if rows pass between them or one reads the state of the other. */
export function buildTopology(name: string, nodes: readonly Node[]): Topology {
  const globals = globalNodes(nodes)
  const local = nodes.filter((node) => !globals.has(node.name))
  const owner = new Map(local.flatMap((node) => storesOf(node).map((store) => [store.name, node.name] as const)))
  const groups = new Groups(local.map((node) => node.name))
  const readers = new Map<string, string>()
  for (const node of local) {
    for (const input of inputsOf(node)) groups.join(node.name, input.node)
    // A consumer group has one offset per partition, so one task reads it for all.
    if (node.kind === 'source') groups.join(node.name, readers.get(node.topic) ?? node.name)
    if (node.kind === 'source') readers.set(node.topic, node.name)
    for (const store of node.kind === 'step' ? node.reads : []) {
      const other = owner.get(store)
      if (other !== undefined) groups.join(node.name, other)
    }
  }
  const parts = new Map<string, Node[]>()
  for (const node of local) {
    const root = groups.rootOf(node.name)
    parts.set(root, [...(parts.get(root) ?? []), node])
  }
  return {
    name,
    nodes,
    parts: Array.from(parts.values(), (members, id) => partOf(id, members)),
    globals: partOf(
      GLOBALS,
      nodes.filter((node) => globals.has(node.name)),
    ),
  }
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

function partOf(id: number, nodes: readonly Node[]): Part {
  return {
    id,
    nodes,
    sources: nodes.filter((node) => node.kind === 'source'),
    steps: nodes.filter((node) => node.kind === 'step'),
    sinks: nodes.filter((node) => node.kind === 'sink'),
    stores: nodes.flatMap(storesOf),
  }
}

/** Disjoint sets of names. */
class Groups {
  private readonly parents: Map<string, string>

  constructor(names: readonly string[]) {
    this.parents = new Map(names.map((name) => [name, name]))
  }

  rootOf(name: string): string {
    let root = name
    for (let parent = this.parents.get(root); parent !== undefined && parent !== root; parent = this.parents.get(root))
      root = parent
    return root
  }

  /** The earlier root is kept, so that sub-topologies are numbered in declaration order. */
  join(a: string, b: string): void {
    this.parents.set(this.rootOf(a), this.rootOf(b))
  }
}
