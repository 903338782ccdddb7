import { FAULTLESS_DISK, FAULTLESS_NETWORK } from '../run/plan/faultless.ts'
import type { Plan } from '../run/plan/plan.ts'
import { drawPlan } from '../run/plan/draw-plan.ts'
import type { RunReport } from '../run/report.ts'
import { Simulation } from '../run/simulation.ts'
import type { SimulatedCluster } from './user-workload.ts'

const WORKLOAD_LIMIT_US = 600_000_000

/** Options of `simulate`. */
export interface SimulateOptions {
  /** All random choices depend on the seed: the same seed and code give exactly the same run. */
  readonly seed: number
  /** The number of nodes. Each is broker and controller. The default is 3. */
  readonly nodes?: number
  /** Whether faults are injected. The default is true. */
  readonly faults?: boolean
  /** Settings for every node, under their Kafka names. They override the random settings derived from the seed. */
  readonly properties?: Readonly<Record<string, string>>
  /**
   * The workload to run in virtual time, from node startup until at most ten minutes after the faults have ended. The
   * workload may use promises, but any use of real clocks, timers, random numbers or sockets throws. If the returned
   * promise rejects, the error is reported as the run's violation.
   */
  readonly workload: (cluster: SimulatedCluster) => Promise<void>
}

/**
 * Runs a workload on a simulated cluster, and checks all invariants. Resolves with a report whose `violation` is null
 * if all invariants held.
 */
export function simulate({
  seed,
  nodes = 3,
  faults = true,
  properties = {},
  workload,
}: SimulateOptions): Promise<RunReport> {
  const plan = { ...planFor(seed, nodes, faults), workloadLimitUs: WORKLOAD_LIMIT_US }
  return new Simulation({ ...plan, properties: { ...plan.properties, ...properties } }, workload).run(60)
}

/**
 * Draws plans until one has the requested number of combined broker/controller nodes. Changing the nodes of an
 * arbitrary plan would not work, because the plan's faults refer to specific nodes.
 */
function planFor(seed: number, nodes: number, faults: boolean): Plan {
  for (let from = seed * 1_000; ; from++) {
    // Use the production limits. Small limits only suit the small records of the simulator's own clients.
    const plan = { ...drawPlan(from), limits: {} }
    if (plan.nodes.length !== nodes || plan.nodes.some(({ broker, controller }) => !broker || !controller)) continue
    const clients = { count: 0, topics: [] }
    return faults
      ? { ...plan, clients }
      : { ...plan, clients, network: FAULTLESS_NETWORK, disk: FAULTLESS_DISK, acts: [], lost: [] }
  }
}
