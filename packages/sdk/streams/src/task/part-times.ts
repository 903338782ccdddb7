import type { SourceNode } from '../graph/node.ts'
import type { Part } from '../graph/topology.ts'
import type { Row } from '../row.ts'
import { type ChannelTimes, NodeTime, type Reached, SourceTime } from './event-time.ts'
import type { StepRuntime } from './step-runtime.ts'
import type { TaskOptions, TaskCommit } from './task-options.ts'

/** A source node with the function for its rows. */
export interface Source {
  readonly node: SourceNode
  readonly time: SourceTime
  readonly forward: (row: Row) => void
}

/** Processing time waits this long for the next record before it advances with the clock. */
const ARRIVAL_IDLE_MS = 1000

/**
 * Downstream of a repartition topic, the event time of an idle source advances with the clock. It must not overtake the next record, which waits for a commit and
 * takes a moment to arrive, or that record would be late.
 */
export function sourceTime(
  { name, topic, role, at }: SourceNode,
  { now, idleMs, commitMs = 0, times, writers }: TaskOptions,
): SourceTime {
  const tasks = role === 'repartition' ? (writers[topic] ?? []) : null
  const wayMs = 2 * commitMs
  return new SourceTime({
    now,
    idleMs: at === 'arrival' ? ARRIVAL_IDLE_MS + wayMs : Math.max(idleMs, wayMs),
    tasks,
    times: times?.[name] ?? {},
  })
}

/** The suffix of a step's name among the channels of a source. */
export const OF_STEP = ' @'

export function nodeTimes(
  { nodes }: Part,
  {
    sources,
    steps,
    times: before,
  }: {
    readonly sources: readonly Source[]
    readonly steps: readonly StepRuntime[]
    readonly times: TaskCommit['times']
  },
): ReadonlyMap<string, NodeTime> {
  const all = new Map<string, Reached>(sources.map(({ node, time }) => [node.name, time]))
  const reached = Object.assign({}, ...Object.values(before)) as ChannelTimes
  const times = new Map<string, NodeTime>()
  for (const node of nodes) {
    if (node.kind === 'source') continue
    const step = steps.find((one) => one.node === node)
    const inputs = node.inputs.flatMap((input) => all.get(input.node) ?? [])
    const time = new NodeTime(inputs, {
      delayMs: node.kind === 'step' ? node.delayMs : 0,
      onTime: step === undefined ? null : (watermark, clock) => step.moveTime(watermark, clock),
      reached: reached[`${node.name}${OF_STEP}`]?.[0] ?? -Infinity,
    })
    all.set(node.name, time)
    times.set(node.name, time)
  }
  return times
}
