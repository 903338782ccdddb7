import type { Random } from '@millrace/base'
import type { NodeConfig } from '@millrace/server'
import {
  createSimStorage,
  type FaultBudget,
  type FaultBudgetOptions,
  type Schedule,
  SimClock,
} from '@millrace/sim-world'
import { lowestMinInSync, type Plan } from '../plan/plan.ts'
import type { Machine } from './sim-node.ts'

/** A new machine with an empty disk. */
export interface NewMachine {
  readonly id: number
  readonly host: string
  readonly schedule: Schedule
  readonly random: Random
  readonly faultBudget: FaultBudget
  /** Returns the node's configuration. Called at each process start. */
  readonly config: () => NodeConfig
}

/** Builds the machine for a node of the plan. */
export function newMachine(
  { nodes, disk, mounts, ignoresCase, system }: Plan,
  { id, host, schedule, random, faultBudget, config }: NewMachine,
): Machine {
  const { driftPpm, wallOffsetMs } = nodes.find((node) => node.id === id) ?? { driftPpm: 0, wallOffsetMs: 0 }
  const clock = new SimClock(schedule, { driftPpm, wallOffsetMs })
  const storage = createSimStorage({
    schedule,
    faultBudget,
    node: id,
    random: random.fork('storage'),
    faults: disk,
    system: system ?? 'linux',
    ...(ignoresCase === undefined ? {} : { ignoresCase }),
    ...(mounts === undefined ? {} : { mounts }),
    wallMs: () => clock.wallMs(),
  })
  return {
    id,
    host,
    get config() {
      return config()
    },
    storage,
    clock,
    random,
  }
}

/** Limits the faults of all machines to those that the cluster must survive. `voters` returns the current voters. */
export function faultBudgetOptions(plan: Plan, voters: () => readonly number[]): FaultBudgetOptions {
  return {
    brokers: plan.nodes.filter(({ broker }) => broker).map(({ id }) => id),
    get voters() {
      return voters()
    },
    minInsyncReplicas: lowestMinInSync(plan),
    failures: true,
    beyondRepair: false,
  }
}
