import { listText, MillraceError } from '@millrace/base'
import type { Description, NodeDescription } from './describe.ts'

/** Says where the keys of an erasure enter an application. */
export interface ErasureTarget {
  /** The inputs and outputs whose records have the keys. */
  readonly topics: readonly string[]
  /** The stateful steps behind a `keyBy` whose new keys are the erased ones. */
  readonly steps?: readonly string[]
}

/** The steps whose results have other keys than their inputs. */
const REKEYING: ReadonlySet<string> = new Set(['keyBy', 'groupBy', 'subscribe', 'answer'])

/**
 * Finds the nodes in which the keys of an erasure mean the same as in its target. Elsewhere an equal key may be that of
 * something else, as order 42 is not customer 42.
 */
export class ErasureScope {
  /** The nodes of which nothing with an erased key remains. */
  readonly covered: readonly NodeDescription[]
  /** The other nodes that get data from the covered ones. */
  readonly uncovered: readonly NodeDescription[]
  private readonly nodes: readonly NodeDescription[]
  private readonly stages = new Map<NodeDescription, number>()

  /** Throws `MillraceError` if the target names a step that cannot be erased. */
  constructor({ application, parts, globalTables }: Description, { topics, steps = [] }: ErasureTarget) {
    const nodes = (this.nodes = parts.flatMap((part) => part.nodes))
    const rekeyed = new Set(steps.flatMap((step) => this.findKeyBys(application, step, topics)))
    const covered = closure(nodes, (node, found) => {
      const hasKeys = (input: NodeDescription): boolean =>
        rekeyed.has(input) || (found.has(input) && this.keepsKeys(input))
      if (node.type === 'read' && topics.includes(node.topic ?? '')) return true
      return node.settings['kind'] === 'outer' && isTableJoin(node)
        ? this.keyInputs(node).every(hasKeys)
        : this.keyInputs(node).some(hasKeys)
    })
    const globals = globalTables.filter((topic) => topics.includes(topic))
    const reached = closure(nodes, (node, found) => {
      const isReached = (store: string): boolean =>
        globals.includes(store) || found.values().some(({ stores }) => stores.includes(store))
      return covered.has(node) || node.reads.some(isReached) || this.inputs(node).some((input) => found.has(input))
    })
    this.covered = nodes.filter((node) => covered.has(node))
    this.uncovered = nodes.filter((node) => reached.has(node) && !covered.has(node) && !this.isNamed(node, topics))
  }

  /** The highest stage of any node. */
  get lastStage(): number {
    return Math.max(0, ...this.nodes.map((node) => this.stageOf(node)))
  }

  /** The number of the application's own topics through which a record passes before it reaches a node. */
  stageOf(node: NodeDescription): number {
    const known = this.stages.get(node)
    if (known !== undefined) return known
    // An application may read its own output, and so form a cycle.
    this.stages.set(node, 0)
    const stage = Math.max(0, ...this.inputs(node).map((input) => this.stageOf(input) + Number(node.type === 'read')))
    this.stages.set(node, stage)
    return stage
  }

  private isNamed({ topic }: NodeDescription, topics: readonly string[]): boolean {
    return topic !== undefined && topics.includes(topic)
  }

  private inputs({ type, topic, inputs }: NodeDescription): NodeDescription[] {
    if (type === 'read') return this.nodes.filter((other) => other.type === 'write' && other.topic === topic)
    return inputs.flatMap(({ node }) => this.nodes.find(({ name }) => name === node) ?? [])
  }

  /** The inputs that decide which keys a node has. */
  private keyInputs(node: NodeDescription): NodeDescription[] {
    const departure = this.findDeparture(node)
    if (departure !== undefined) return this.inputs(departure)
    const inputs = this.inputs(node)
    if (node.type === 'answer' || node.settings['by'] === 'foreign key') return inputs.slice(1)
    return node.settings['kind'] === 'left' && isTableJoin(node) ? inputs.slice(0, 1) : inputs
  }

  private keepsKeys(node: NodeDescription): boolean {
    return !REKEYING.has(node.type) || this.findDeparture(node) !== undefined
  }

  /** If a node gives records their own keys back after a move for a lookup, returns the node that has changed them. */
  private findDeparture({ name, detour }: NodeDescription): NodeDescription | undefined {
    if (detour === undefined || name !== `${detour.step}-own-key`) return undefined
    return this.nodes.find((node) => node.name === `${detour.step}-lookup-key`)
  }

  /** Returns the `keyBy` nodes from which a step has its keys. */
  private findKeyBys(application: string, name: string, topics: readonly string[]): NodeDescription[] {
    const stateful = this.nodes.filter(({ stores }) => stores.length > 0)
    const step = stateful.find((node) => node.name === name)
    if (step === undefined)
      throw new MillraceError('REQUEST_REFUSED', `${application} has no stateful step ${name}.`, {
        fix: `It has ${listText(stateful.map((node) => node.name)) || 'none'}.`,
      })
    const upstream = new Set([step])
    for (const node of upstream) if (this.keepsKeys(node)) for (const input of this.keyInputs(node)) upstream.add(input)
    for (const node of upstream) {
      if (node.type === 'read' && this.inputs(node).length === 0 && !this.isNamed(node, topics))
        throw new MillraceError('REQUEST_REFUSED', `The step ${name} has the keys of the topic ${node.topic}.`, {
          fix: 'Erase them from that topic too.',
        })
      if (node.type !== 'keyBy' && !this.keepsKeys(node))
        throw new MillraceError('REQUEST_REFUSED', `The step ${name} is computed from the rows of another table.`, {
          fix: 'Erase those rows instead.',
        })
    }
    return [...upstream].filter((node) => !this.keepsKeys(node))
  }
}

function isTableJoin({ type, reads }: NodeDescription): boolean {
  return type === 'join' && reads.length > 0
}

/** Adds the nodes that belong to a set, given its members so far, until there are no more. */
function closure(
  nodes: readonly NodeDescription[],
  belongs: (node: NodeDescription, found: ReadonlySet<NodeDescription>) => boolean,
): ReadonlySet<NodeDescription> {
  const found = new Set<NodeDescription>()
  for (let size = -1; size < found.size;) {
    size = found.size
    for (const node of nodes) if (!found.has(node) && belongs(node, found)) found.add(node)
  }
  return found
}
