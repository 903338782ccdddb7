import type { Workload } from '../../workload/types.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { whyNoProgress, whyNotConverged } from './convergence.ts'
import { type RunDriver, POLL_INTERVAL_US } from '../run-driver.ts'
import type { Plan } from '../plan/plan.ts'
import type { Recovery } from '../faults/damage-recovery.ts'

/** After the last fault every producer commits a transaction within this time, and in the end every transaction ends. */
export const TRANSACTIONS_END_US = 30_000_000

interface RecoveryPhaseDeps {
  readonly plan: Plan
  /** Whether the clients are those of the plan, and not a user's. */
  readonly ownClients: boolean
  readonly cluster: Cluster
  readonly workload: Workload
  readonly recovery: Recovery
  readonly driver: RunDriver
  readonly nowUs: () => number
}

/** What has to happen after the last fault: the cluster recovers, and all clients make progress. */
export class RecoveryPhase {
  private readonly deps: RecoveryPhaseDeps

  constructor(deps: RecoveryPhaseDeps) {
    this.deps = deps
  }

  /** Waits until the cluster works without the nodes that are lost. */
  async converge(lost: readonly number[]): Promise<void> {
    const { plan, ownClients, cluster, workload, driver, nowUs } = this.deps
    const { nodes } = cluster
    await driver.waitUntil('liveness', () => whyNotConverged(nodes, lost))
    if (!ownClients) return
    const { history, recurring } = workload
    const { topics } = plan.clients
    const sinceUs = nowUs()
    await driver.waitUntil('liveness', () => whyNoProgress(nodes, lost, { topics, history, sinceUs }))
    if (recurring !== null) await driver.waitUntil('liveness', () => this.unvisited(recurring, lost, sinceUs))
    // The committed offsets of a group may be on lost nodes only.
    if (lost.length > 0) return
    await driver.waitUntil('group-liveness', () => workload.lagging(sinceUs))
    const { ledger } = workload
    if (ledger !== null)
      await driver.waitUntil('transaction-liveness', () => ledger.lagging(sinceUs), TRANSACTIONS_END_US)
  }

  /** Describes which partition of a topic that was created again cannot be written, or returns null if all can. */
  private unvisited(
    { names, history }: NonNullable<Workload['recurring']>,
    lost: readonly number[],
    sinceUs: number,
  ): string | null {
    const { plan, cluster } = this.deps
    const replicas = plan.clients.topics[0]?.replicas ?? 1
    const topics = names.map((name) => ({ name, replicas }))
    const isTheirs = (topic: string): boolean => names.includes(topic)
    return whyNoProgress(cluster.nodes, lost, { isTheirs, topics, history, sinceUs })
  }

  /** Replaces disks with damage that no node has found yet, before everything is read and compared. */
  async replaceDisks(): Promise<void> {
    const { cluster, recovery, driver, nowUs } = this.deps
    for (const node of cluster.nodes.filter(({ machine }) => !machine.storage.intact)) {
      driver.after(0, () => {
        cluster.kill(node.id, POLL_INTERVAL_US)
        cluster.wipe(node)
      })
      await driver.drive(nowUs() + POLL_INTERVAL_US)
      await driver.waitUntil('liveness', () =>
        recovery.missing(node.id) ? `node ${node.id} has not recovered after its disk was replaced` : null,
      )
    }
    await driver.waitUntil('liveness', () => whyNotConverged(cluster.nodes, []))
  }
}
