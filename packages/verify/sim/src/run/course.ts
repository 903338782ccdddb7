import type { Random, World } from '@millrace/base'
import type { Life, Network, Schedule } from '@millrace/sim-world'
import type { Invariants } from '../invariants/invariants.ts'
import type { Workload } from '../workload/types.ts'
import type { Cluster } from './cluster.ts'
import { ConsumersRun } from './consumers-run.ts'
import type { Judge } from './judge.ts'
import { LastingRun } from './lasting-run.ts'
import type { Plan } from './plan.ts'
import { QueuesRun } from './queues-run.ts'
import type { RunCounts } from './report.ts'
import type { SimNode } from './sim-node.ts'
import type { Story } from './story.ts'
import { TieredRun } from './tiered-run.ts'

/** Programs that drive a part of a run themselves, with faults and checks of their own. */
export interface Course {
  /** Called when the faults of the plan have ended. */
  run(): Promise<void>
  /** A process of a node starts. It gets the returned world. */
  spawned?(node: SimNode, life: Life, world: World): World
  /** A node has logged this line. */
  line?(node: SimNode, text: string): void
  /** Whether a fault of the course is a reason for this node to stop itself. */
  mayEnd?(node: SimNode): boolean
  /** Whether the operator repairs what the faults of the plan have left, such as offline directories, while `run` runs. */
  readonly hasOperator?: boolean
  readonly paths?: Readonly<Record<string, number>>
  readonly counts?: Partial<RunCounts>
}

export interface CourseParts {
  readonly schedule: Schedule
  readonly network: Network
  readonly random: Random
  readonly cluster: Cluster
  readonly invariants: Invariants
  readonly judge: Judge
  readonly workload: Workload
  readonly story: Story
}

/** The course of a plan; null if it has none. */
export function courseOf(plan: Plan, { schedule, network, random, ...rest }: CourseParts): Course | null {
  const parts = () => ({ ...rest, bench: { schedule, network, random: random.fork('lasting') } })
  if (plan.lasting !== undefined) return new LastingRun({ ...parts(), plan: plan.lasting })
  if (plan.consumers !== undefined) return new ConsumersRun({ ...parts(), plan: plan.consumers })
  if (plan.tiered !== undefined) return new TieredRun({ ...parts(), plan: plan.tiered, founders: plan.nodes })
  return plan.queues === undefined ? null : new QueuesRun({ ...parts(), plan: plan.queues })
}
