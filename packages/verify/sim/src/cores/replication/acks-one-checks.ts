import { Violation } from '@millrace/history-checker'
import type { AlterPartition } from '@millrace/replication'
import type { SimBroker } from './broker.ts'
import { REPLICATION } from './checks.ts'

/** Checks that handovers and ISR expansions keep the records that were acknowledged with acks=1. */
export class AcksOneChecks {
  private readonly brokers: readonly SimBroker[]
  private readonly handovers: { leader: SimBroker; epoch: number; successorEnd: number }[] = []
  /** The last proposal of each broker, to recognize a retry. */
  private readonly proposed = new Map<SimBroker, AlterPartition['isr']>()

  constructor(brokers: readonly SimBroker[]) {
    this.brokers = brokers
  }

  /** Below min.insync.replicas, a leader may propose only followers with all acknowledged records. */
  proposing(leader: SimBroker, { isr, leaderEpoch }: AlterPartition): void {
    const machine = leader.node?.machine
    if (machine === undefined || this.proposed.get(leader) === isr) return
    this.proposed.set(leader, isr)
    const { confirmedIsr, minInsyncReplicas, followerAcks } = machine.inspection
    if (confirmedIsr.length >= minInsyncReplicas) return
    for (const { brokerId, durableEnd } of followerAcks) {
      const joins = !machine.isr.includes(brokerId) && isr.some((member) => member.brokerId === brokerId)
      if (joins && durableEnd < (leader.acksOneEnds.get(leaderEpoch) ?? 0))
        throw new Violation(
          REPLICATION,
          `broker ${brokerId} joins the ISR without the acknowledged record ${durableEnd}`,
        )
    }
  }

  handedOver(leader: SimBroker, { leaderEpoch: epoch, successor }: AlterPartition): void {
    const next = this.brokers.find(({ id }) => id === successor)
    if (next?.unaccounted === false) this.handovers.push({ leader, epoch, successorEnd: next.log.endOffset })
  }

  /** Checks the handovers and returns their number. It runs last, because a former leader could acknowledge late. */
  finish(): number {
    for (const { leader, epoch, successorEnd } of this.handovers)
      if (successorEnd < (leader.acksOneEnds.get(epoch) ?? 0))
        throw new Violation(REPLICATION, `the handover of epoch ${epoch} lost the acknowledged record ${successorEnd}`)
    return this.handovers.length
  }
}
