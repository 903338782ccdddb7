import type { PartitionImage } from '@millrace/metadata'
import { assertInvariant } from './assert-invariant.ts'
import { partitionText } from './metadata-checks.ts'
import type { ReplicaWatch } from './replica-watch.ts'

/** What a follower has acknowledged to its last leader. */
interface FollowerAck {
  readonly leaderEpoch: number
  readonly brokerEpoch: number
  end: number
}

/**
 * Tracks followers' acknowledgements, to check three rules:
 * - A leader counts only acknowledgements of its own epoch (KIP-320).
 * - It waits for every replica in the ISR (KIP-497).
 * - A replica joins the ISR only with acknowledgements from its current broker epoch (KIP-903).
 */
export class FollowerAcks {
  private readonly name: string
  private readonly made = new Map<number, FollowerAck>()

  constructor(name: string) {
    this.name = name
  }

  /** Records what a follower has acknowledged. Call it after each of the follower's events. */
  followed({ replica, mirror, brokerEpoch }: ReplicaWatch): void {
    const { leaderEpoch, inspection } = replica.machine
    const { acknowledged } = inspection
    if (acknowledged < 0) return
    const known = this.made.get(mirror.node)
    if (known?.leaderEpoch === leaderEpoch && known.brokerEpoch === brokerEpoch)
      known.end = Math.max(known.end, acknowledged)
    else this.made.set(mirror.node, { leaderEpoch, brokerEpoch, end: acknowledged })
  }

  /** Checks the acknowledgements that a leader has counted. Call it after each of the leader's events. */
  counted({ replica, name }: ReplicaWatch): void {
    const { leaderEpoch, inspection } = replica.machine
    for (const { brokerId, brokerEpoch, durableEnd } of inspection.followerAcks) {
      if (durableEnd < 0) continue
      const made = this.made.get(brokerId)
      // Skip a follower that has since restarted or switched to a newer leader. This leader may not have learned of
      // that yet, and so may still count the follower's earlier acknowledgement.
      if (made !== undefined && made.leaderEpoch > leaderEpoch) continue
      const same = made?.leaderEpoch === leaderEpoch
      if (same && made.brokerEpoch > brokerEpoch) continue
      assertInvariant(
        same && made.brokerEpoch === brokerEpoch && durableEnd <= made.end,
        'PromiseIsMade',
        () =>
          `${name} leads in leader epoch ${leaderEpoch} and counts offset ${durableEnd} as acknowledged by broker ${brokerId} with broker epoch ${brokerEpoch}, which acknowledged ${describeAck(made)}`,
      )
    }
  }

  /** Checks the controller's new ISR against the leader's maximal ISR, if the leader is running. */
  decided(now: PartitionImage, old: PartitionImage, context: DecisionContext): void {
    const { leader } = context
    const maximal = leader?.replica.machine.inspection.maximalIsr ?? now.isr
    assertInvariant(
      now.isr.every((id) => maximal.includes(id)),
      'IsrWithinMaximal',
      () =>
        `the leader of ${this.name} waits only for ${maximal.join()}; ${partitionText(now)} after ${partitionText(old)}`,
    )
    if (now.leader !== old.leader || now.leaderEpoch !== old.leaderEpoch) return
    for (const id of now.isr) {
      const epoch = context.brokerEpoch(id)
      if (id === now.leader || old.isr.includes(id) || epoch === undefined) continue
      const made = this.made.get(id)
      assertInvariant(
        made?.leaderEpoch === now.leaderEpoch && made.brokerEpoch === epoch,
        'JoinIsEarned',
        () =>
          `broker ${id} with broker epoch ${epoch} entered the ISR of ${this.name}, but it has acknowledged ${describeAck(made)}; ${partitionText(now)}`,
      )
    }
  }
}

export interface DecisionContext {
  /** The leader of the epoch, if its process runs. */
  readonly leader: ReplicaWatch | undefined
  /** The epoch of the registered broker. */
  brokerEpoch(id: number): number | undefined
}

function describeAck(made: FollowerAck | undefined): string {
  return made === undefined
    ? 'nothing'
    : `offset ${made.end} in leader epoch ${made.leaderEpoch} with broker epoch ${made.brokerEpoch}`
}
