// Connects the nodes of a task. Each node passes rows to the receive functions of its downstream nodes, and its
// watermark feeds their watermarks.
import type { Input, Node, Receive } from '../graph/node.ts'
import { hasTtl, inputsOf, type SubTopology, upstreamOfLookups } from '../graph/topology.ts'
import type { Row } from '../row.ts'
import { type ChannelTimes, restoredTime, StepWatermark, type Watermark } from './event-time.ts'
import type { Source } from './source.ts'
import type { TaskOptions } from './task-options.ts'

export type Receivers = ReadonlyMap<string, Receive>

/**
 * The watermarks of steps are committed in the same map as those of a source. A step's key in that map is its name plus
 * this suffix.
 */
export const STEP_SUFFIX = ' @'

/** The step types that neither delay rows nor use the time, and so forward their input's watermark unchanged. */
const IMMEDIATE: ReadonlySet<string> = new Set([
  'map',
  'filter',
  'flatMap',
  'peek',
  'branch',
  'keyBy',
  'groupBy',
  'changes',
])

/**
 * Whether a node needs its own watermark. Watermarks are created only where necessary, because each one adds work for
 * every record.
 */
function tracksTime(node: Node): boolean {
  return node.kind === 'step' ? !IMMEDIATE.has(node.type) : node.role === 'repartition'
}

/** Returns the watermarks in topological order. */
export function stepWatermarks(
  sources: readonly Source[],
  { subTopology, times = {}, now }: TaskOptions,
): Map<string, StepWatermark> {
  const passed = new Map<string, Watermark>(sources.map(({ node, watermark }) => [node.name, watermark]))
  const stored = Object.assign({}, ...Object.values(times)) as ChannelTimes
  const steps = new Map<string, StepWatermark>()
  // While a step's inputs are idle, its event time is estimated from the clock. If the step has a TTL or feeds a
  // lookup, cap that estimate at the watermark of every source with unread records. The step could otherwise expire a
  // value that those records still need, or trigger a lookup in a table that is not up to date.
  const lookingUp = upstreamOfLookups(subTopology)
  const backlogTime = (): number => Math.min(...sources.map((source) => source.backlogTime))
  for (const node of subTopology.nodes) {
    if (node.kind === 'source') continue
    const { lateMs = 0, delayMs = 0 } = node.kind === 'step' ? node : {}
    const inputs = node.inputs.flatMap((input) => passed.get(input.node) ?? steps.get(input.node) ?? [])
    const reached = restoredTime(stored[node.name + STEP_SUFFIX]?.[0], now)
    const clockLimit = hasTtl(node) || lookingUp.has(node.name) ? backlogTime : undefined
    if (!tracksTime(node) && clockLimit === undefined) passed.set(node.name, inputs[0] as Watermark)
    else steps.set(node.name, new StepWatermark(inputs, { lateMs, delayMs, clockLimit }, reached))
  }
  return steps
}

/** The function that emits a row to all nodes downstream of an output. */
export function forwarder({ nodes }: SubTopology, from: Input, receivers: Receivers): (row: Row) => void {
  const targets = nodes.flatMap((target) =>
    inputsOf(target).flatMap(({ node, output }, input) =>
      node === from.node && output === from.output ? [{ receive: receivers.get(target.name) as Receive, input }] : [],
    ),
  )
  const [first] = targets
  if (first === undefined) return () => {}
  if (targets.length === 1) return (row) => first.receive(row, first.input)
  const last = targets.length - 1
  return (row) => {
    // All but the last target receive a copy, because a user function may mutate the value.
    for (const [at, { receive, input }] of targets.entries()) receive(at < last ? row.copy() : row, input)
  }
}
