import type { Description, NodeDescription } from './describe.ts'

const COMMUTATIVE: ReadonlySet<string> = new Set(['count', 'sum', 'decimalSum', 'bigintSum', 'avg', 'min', 'max'])

/** Traces what the state of each step is computed from. */
export class Lineage {
  /** The stateful steps, by name. */
  readonly steps: ReadonlyMap<string, NodeDescription>
  readonly repartitions: ReadonlySet<string>
  private readonly nodes: ReadonlyMap<string, NodeDescription>

  constructor({ parts, internalTopics }: Description) {
    const all = parts.flatMap(({ nodes }) => nodes)
    this.nodes = new Map(all.map((node) => [node.name, node]))
    this.steps = new Map(all.filter(({ stores }) => stores.length > 0).map((step) => [step.name, step]))
    this.repartitions = new Set(internalTopics.filter(({ kind }) => kind === 'repartition').map(({ name }) => name))
  }

  /** All topics that are read, apart from those of global tables. */
  get topics(): string[] {
    return topicsReadBy([...this.nodes.values()])
  }

  /** The topics that are written, apart from the internal ones. */
  get outputs(): string[] {
    const written = [...this.nodes.values()].flatMap(({ type, topic }) => (type === 'write' && topic) || [])
    return [...new Set(written)].filter((topic) => !this.repartitions.has(topic))
  }

  /** The outputs that the application also reads, into steps that count each record. */
  get countedOutputs(): string[] {
    return this.outputs.filter((topic) => this.countingFrom(topic).length > 0)
  }

  /**
   * For each input of a step, returns the nearest upstream topics, which are the ones that the step's task reads. The
   * step's state is partitioned like these topics.
   */
  sourceTopics(step: NodeDescription): string[][] {
    return step.inputs.map(({ node }) => topicsReadBy(this.upstream([node], ({ type }) => type !== 'read')))
  }

  /** Returns the application's input topics that feed each input of a step, directly or through internal topics. */
  originTopics(step: NodeDescription): string[][] {
    return step.inputs.map(({ node }) =>
      topicsReadBy(this.upstream([node])).filter((topic) => !this.repartitions.has(topic)),
    )
  }

  /**
   * If the step aggregates a `table.groupBy(...)`, returns the stored tables that feed it. The step subtracts the old
   * value whenever a row of these tables changes. Returns an empty list for other steps.
   */
  groupedTables(step: NodeDescription): NodeDescription[] {
    const way = this.upstream(this.predecessors(step), ({ type }) => type === 'read' || type === 'write')
    const grouping = way.filter(({ type }) => type === 'groupBy').map(({ name }) => name)
    return this.upstream(grouping, ({ stores }) => stores.length === 0).filter(({ stores }) => stores.length > 0)
  }

  /**
   * Returns the nodes upstream of a step, as far back as the nearest stored tables. The result is empty unless the step
   * aggregates a `table.groupBy(...)`, or is the step of type `answer` in a foreign-key join.
   */
  derivation(step: NodeDescription): NodeDescription[] {
    if (step.type !== 'answer' && this.groupedTables(step).length === 0) return []
    return this.upstream(this.predecessors(step), ({ stores }) => stores.length === 0)
  }

  /** Returns the stateful steps downstream of these topics. The search continues through internal topics. */
  fedBy(topics: readonly string[]): NodeDescription[] {
    return this.downstream(topics).filter(({ stores }) => stores.length > 0)
  }

  /**
   * Returns the stateful steps that would count records twice if a topic were replayed. Tables, and the steps that
   * consume them as tables, are excluded, because a replay leaves them with the same final values.
   */
  countingFrom(topic: string): NodeDescription[] {
    const isTable = ({ type }: NodeDescription): boolean => type === 'table'
    const asStreams = this.downstream([topic], (node) => !isTable(node))
    const changes = this.downstream([topic]).filter(({ type }) => type === 'changes')
    const reached = new Set([
      ...asStreams,
      ...this.walk(changes, (node) => (isTable(node) ? [] : this.successors(node))),
    ])
    return [...reached].filter((node) => node.stores.length > 0 && !isTable(node))
  }

  /** Whether results depend on the order in which the records of a key are read from a topic. */
  dependsOnOrder(topic: string): boolean {
    return this.feedsOrderedStep(this.downstream([topic], () => false))
  }

  /** Whether results depend on the order of different keys in a partition, because `keyBy` can make them one key. */
  dependsOnPartitionOrder(topic: string): boolean {
    const own = this.downstream([topic], ({ type }) => type !== 'write')
    return this.feedsOrderedStep(own.filter(({ type, detour }) => type === 'keyBy' && detour === undefined))
  }

  /**
   * Returns the nodes downstream of these topics. The search does not continue past a node for which `passes` returns
   * false.
   */
  downstream(topics: readonly string[], passes: (node: NodeDescription) => boolean = () => true): NodeDescription[] {
    const sources = [...this.nodes.values()].filter(({ type, topic = '' }) => type === 'read' && topics.includes(topic))
    return this.walk(sources, (node) => (passes(node) ? this.successors(node) : []))
  }

  /** Order does not matter for commutative aggregates without a TTL, and for joins that pair records by their times. */
  private feedsOrderedStep(from: readonly NodeDescription[]): boolean {
    const reached = this.walk(from, (node) => (node.stores.length === 0 ? this.successors(node) : []))
    return reached.some(({ type, topic = '', stores, kinds, settings }) =>
      stores.length === 0
        ? type === 'write' && !this.repartitions.has(topic)
        : 'ttl' in settings || (type !== 'join' && kinds?.split(', ').every((kind) => COMMUTATIVE.has(kind)) !== true),
    )
  }

  private upstream(
    names: readonly string[],
    passes: (node: NodeDescription) => boolean = () => true,
  ): NodeDescription[] {
    const named = (all: readonly string[]): NodeDescription[] => all.flatMap((name) => this.nodes.get(name) ?? [])
    return this.walk(named(names), (node) => (passes(node) ? named(this.predecessors(node)) : []))
  }

  private predecessors({ type, topic = '', inputs }: NodeDescription): string[] {
    return type === 'read' && this.repartitions.has(topic) ? [`write ${topic}`] : inputs.map(({ node }) => node)
  }

  private successors({ name }: NodeDescription): NodeDescription[] {
    return [...this.nodes.values()].filter((node) => this.predecessors(node).includes(name))
  }

  private walk(
    first: readonly NodeDescription[],
    next: (node: NodeDescription) => readonly NodeDescription[],
  ): NodeDescription[] {
    const found = new Set(first)
    for (const node of found) for (const other of next(node)) found.add(other)
    return [...found]
  }
}

/** The topics that these nodes read. */
export function topicsReadBy(nodes: readonly NodeDescription[]): string[] {
  return [...new Set(nodes.flatMap(({ type, topic }) => (type === 'read' ? (topic ?? []) : [])))]
}
