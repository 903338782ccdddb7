import type { Random, World } from '@millrace/base'
import type { Incarnation, Network, Schedule } from '@millrace/sim-world'
import type { Invariants } from '../../invariants/invariants.ts'
import type { Workload } from '../../workload/types.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { ConsumersRun } from './consumers-run.ts'
import type { RunDriver } from '../run-driver.ts'
import { LastingRun } from './lasting-run.ts'
import type { Plan } from '../plan/plan.ts'
import { QueuesRun } from './queues-run.ts'
import type { RunCounts } from '../report.ts'
import type { SimNode } from '../cluster/sim-node.ts'
import type { Trace } from '../trace.ts'
import { TieredRun } from './tiered-run.ts'

/** A scenario that drives part of a run, with its own faults and checks. */
export interface ScenarioRun {
  /** Called when the faults of the plan have ended. */
  run(): Promise<void>
  /** Called when the cluster has recovered, and the nodes that stayed down are back. */
  afterRecovery?(): Promise<void>
  /** Called when a node's process starts. The process uses the returned world. */
  spawned?(node: SimNode, incarnation: Incarnation, world: World): World
  /** Called for each line that a node logs. */
  line?(node: SimNode, text: string): void
  /** Whether a fault of the scenario allows this node to stop itself. */
  mayEnd?(node: SimNode): boolean
  /** Whether the operator repairs leftover damage, such as offline directories, during `run`. */
  readonly hasOperator?: boolean
  readonly paths?: Readonly<Record<string, number>>
  readonly counts?: Partial<RunCounts>
}

export interface ScenarioDeps {
  readonly schedule: Schedule
  readonly network: Network
  readonly random: Random
  readonly cluster: Cluster
  readonly invariants: Invariants
  readonly driver: RunDriver
  readonly workload: Workload
  readonly trace: Trace
}

/** Creates the scenario run of a plan; null if it has none. */
export function createScenarioRun(
  plan: Plan,
  { schedule, network, random, ...rest }: ScenarioDeps,
): ScenarioRun | null {
  const deps = () => ({ ...rest, env: { schedule, network, random: random.fork('lasting') } })
  if (plan.lasting !== undefined) return new LastingRun({ ...deps(), plan: plan.lasting })
  if (plan.consumers !== undefined) return new ConsumersRun({ ...deps(), plan: plan.consumers })
  if (plan.tiered !== undefined) return new TieredRun({ ...deps(), plan: plan.tiered, initialNodes: plan.nodes })
  return plan.queues === undefined ? null : new QueuesRun({ ...deps(), plan: plan.queues })
}
