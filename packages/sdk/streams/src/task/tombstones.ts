// The rule for the tombstones of streams. A tombstone has no value, so no function of a step is called for it. It
// follows the records of its key to the nodes that delete: `to`, `toTable` and the right side of `asOf`. Where it is
// unknown which key it would delete there, or whether that key has ever arrived, it fails.
import type { Input, Node, Receive, SinkNode, StepNode } from '../graph/node.ts'
import { inputsOf, type SubTopology } from '../graph/topology.ts'
import type { StepContext } from './step-context.ts'

/**
 * What a step does with the keys of its records:
 *
 * - `keeps`: it emits each of them.
 * - `selects`: it emits some of them, depending on their values.
 * - `changes`: it computes other keys, or the partitions, from their values.
 *
 * All other steps make new results, such as counts and pairs, from which a tombstone removes nothing.
 */
const EFFECTS: Readonly<Record<string, 'keeps' | 'selects' | 'changes'>> = {
  map: 'keeps',
  peek: 'keeps',
  merge: 'keeps',
  mapAsync: 'keeps',
  predict: 'keeps',
  lookup: 'keeps',
  asOf: 'keeps',
  distinct: 'keeps',
  filter: 'selects',
  branch: 'selects',
  flatMap: 'selects',
  keyBy: 'changes',
}

/** The operators that get tombstones, because they apply them or must queue them behind earlier records. */
const RECEIVING: ReadonlySet<string> = new Set(['table', 'asOf', 'mapAsync', 'predict'])

function effectOf(node: Node): (typeof EFFECTS)[string] | undefined {
  if (node.kind !== 'step') return 'keeps'
  const effect = EFFECTS[node.type]
  return effect !== undefined && node.settings['kind'] === 'inner' ? 'selects' : effect
}

/** A tombstone is never late. Only a branch can have that name for an output of ordinary records. */
function carriesTombstones(nodes: readonly Node[], { node, output }: Input): boolean {
  return output !== 'late' || nodes.some((own) => own.name === node && own.kind === 'step' && own.type === 'branch')
}

/** Makes tombstones fail at the nodes of an application that would otherwise lose a deletion, or disclose a key. */
export function withTombstoneRefusals(nodes: readonly Node[]): Node[] {
  const carries = (input: Input): boolean => carriesTombstones(nodes, input)
  const before = (node: Node): Node[] => {
    const isInternal = node.kind === 'source' && node.role === 'repartition'
    const names = isInternal ? [`write ${node.topic}`] : inputsOf(node).map((input) => carries(input) && input.node)
    const passing = node.kind === 'step' && node.type === 'asOf' ? names.slice(0, 1) : names
    return nodes.filter(({ name }) => passing.includes(name))
  }
  /** Returns the nodes from which tombstones go on to these, including themselves. */
  const upstream = (from: readonly Node[]): Node[] => {
    const found = new Set(from.filter(effectOf))
    for (const node of found) for (const other of before(node).filter(effectOf)) found.add(other)
    return [...found]
  }
  const deleting = nodes.flatMap((node) => {
    if (node.kind === 'sink') return isOutput(node) && node.tombstones !== 'skip' ? node.inputs : []
    if (node.kind === 'source') return []
    return node.type === 'table' ? node.inputs : node.type === 'asOf' ? node.inputs.slice(1) : []
  })
  const needed = upstream(nodes.filter(({ name }) => deleting.some((input) => input.node === name && carries(input))))
  return nodes.map((node) => {
    if (node.kind === 'step') return effectOf(node) === 'changes' && needed.includes(node) ? refusing(node) : node
    if (node.kind === 'source' || !isOutput(node) || node.tombstones !== undefined) return node
    const selecting = upstream([node]).find((other) => effectOf(other) === 'selects')
    return selecting === undefined ? node : { ...node, tombstones: () => refuseOutput(node, selecting) }
  })
}

function isOutput({ role, isTable }: SinkNode): boolean {
  return role === 'topic' && isTable !== true
}

function refusing(step: Extract<Node, StepNode>): StepNode {
  const way = step.detour ? 'join a table of the stream, or a global table' : 'group a table of the stream'
  return {
    ...step,
    tombstoneRefusal: `a tombstone has no value from which to compute its key, so later steps would miss the deletion. To apply deletions, ${way}. To ignore them, set tombstones: 'skip' for the stream or its output.`,
  }
}

function refuseOutput({ topic }: SinkNode, { name }: Node): never {
  throw new TypeError(
    `a tombstone has no value, so it is unknown whether its key has passed the step ${name}. Choose the keys whose tombstones ${topic} gets with the option tombstones of to. Or put toTable before to, which deletes only the keys that it has.`,
  )
}

/** Returns what receives the tombstones of a step in place of its operator, unless that gets them itself. */
export function tombstoneReceiver(step: StepNode, { nodes }: SubTopology, context: StepContext): Receive | undefined {
  if (RECEIVING.has(step.type)) return undefined
  const effect = effectOf(step)
  if (effect === undefined || effect === 'changes')
    return () => {
      if (step.tombstoneRefusal !== undefined) throw new TypeError(step.tombstoneRefusal)
      context.count('withoutValue')
    }
  const used = nodes.flatMap(inputsOf).filter((input) => input.node === step.name && carriesTombstones(nodes, input))
  const outputs = Array.from(new Set(used.map(({ output }) => output)), (output) => context.output(output))
  return (row) => outputs.forEach((emit) => emit(row))
}
