import type { ClusterImage } from '@millrace/metadata'
import type { Workload } from '../../workload/types.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { whyNoProgress, whyNotConverged } from './convergence.ts'
import { type RunDriver, POLL_INTERVAL_US } from '../run-driver.ts'
import { BALANCER_PATIENCE_US, balancerRateRequest, hasSlowMoves } from '../operations/balancer-rate.ts'
import type { Plan } from '../plan/plan.ts'
import type { Recovery } from '../faults/damage-recovery.ts'

/**
 * The timeout for two waits after the last fault: first until every producer has committed a transaction, and later
 * until no transaction is open.
 */
export const TRANSACTIONS_END_US = 30_000_000

interface RecoveryPhaseDeps {
  readonly plan: Plan
  /** Whether the plan's clients run, as opposed to a user's workload. */
  readonly ownClients: boolean
  readonly cluster: Cluster
  readonly workload: Workload
  readonly recovery: Recovery
  readonly driver: RunDriver
  readonly image: () => ClusterImage
  readonly nowUs: () => number
}

/** Checks that the cluster recovers and all clients make progress after the last fault. */
export class RecoveryPhase {
  private readonly deps: RecoveryPhaseDeps

  constructor(deps: RecoveryPhaseDeps) {
    this.deps = deps
  }

  /** Waits until the cluster works without the nodes that are lost. */
  async converge(lost: readonly number[]): Promise<void> {
    const { plan, ownClients, cluster, workload, driver, image, nowUs } = this.deps
    const { nodes } = cluster
    const patientUntilUs = nowUs() + BALANCER_PATIENCE_US
    let isHurried = false
    await driver.waitUntil('liveness', () => {
      if (!isHurried && nowUs() > patientUntilUs && hasSlowMoves(image())) {
        isHurried = true
        driver.after(0, () => workload.operate(() => balancerRateRequest(image())))
      }
      return whyNotConverged(nodes, lost)
    })
    if (!ownClients) return
    const { history, recurring } = workload
    const { topics } = plan.clients
    const sinceUs = nowUs()
    await driver.waitUntil('liveness', () => whyNoProgress(nodes, lost, { topics, history, sinceUs }))
    if (recurring !== null) await driver.waitUntil('liveness', () => this.unvisited(recurring, lost, sinceUs))
    // Skip the group checks if any node is lost, because that node may hold the only copy of the committed offsets.
    if (lost.length > 0) return
    await driver.waitUntil('group-liveness', () => workload.lagging(sinceUs))
    const { ledger } = workload
    if (ledger !== null)
      await driver.waitUntil('transaction-liveness', () => ledger.lagging(sinceUs), TRANSACTIONS_END_US)
  }

  /** Describes a partition of a recreated topic that is not writable, or returns null. */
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

  /** Replaces disks that have undetected damage, before the final read. */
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
