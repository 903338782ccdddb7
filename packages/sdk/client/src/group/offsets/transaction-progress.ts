import { ErrorCode } from '@millrace/base'
import type { Cluster } from '../../cluster/cluster.ts'
import type { Ownership } from '../../consumer/lease.ts'
import type { Position } from '../../consumer/queue.ts'
import type { Reading } from '../../consumer/reading.ts'
import { KafkaError } from '../../errors.ts'
import type { GroupProgress } from '../../producer/transactions/transaction.ts'
import type { TransactionOffsets } from '../../producer/transactions/transactional-id.ts'
import type { GroupPartitions } from '../group-partitions.ts'
import type { Member } from '../membership/member.ts'
import { type Committer, type OpenOffset, withoutOwner } from './committer.ts'

export interface ProgressParts {
  readonly cluster: Cluster
  readonly group: string
  readonly reading: Reading
  readonly partitions: Pick<GroupPartitions, 'hasLostProgress'>
  readonly committer: Committer
  readonly member: Pick<Member, 'committer'>
  /** Marks the loop's current record as handled. */
  readonly passCurrent: () => void
}

/** What a loop has handled since the last transaction that committed its offsets. */
export class TransactionProgress implements GroupProgress {
  private readonly parts: ProgressParts
  private sent: readonly OpenOffset[] = []
  /** The records that the last transaction covers. */
  private covered: readonly { readonly owner: Ownership; readonly from: Position | null; readonly to: Position }[] = []

  constructor(parts: ProgressParts) {
    this.parts = parts
  }

  offsets(): TransactionOffsets {
    const { cluster, group, reading, committer, member, passCurrent } = this.parts
    this.checkKept()
    passCurrent()
    const sent = committer.handledIn(reading.all)
    let named: readonly OpenOffset[] = []
    this.sent = sent
    this.covered = reading.all.map((owner) => ({ owner, from: owner.unsettled, to: owner.lease.queue.position }))
    return {
      group,
      // The request carries only names, and an offset must not apply to another topic or another member.
      get offsets() {
        named = sent.filter((open) => open.owner.isHeld && !cluster.isReplaced(open))
        return named.map(withoutOwner)
      },
      member: () => {
        this.checkKept()
        return member.committer
      },
      confirm: () => this.checkTopics(named),
    }
  }

  committed(): void {
    for (const open of this.sent) this.parts.committer.committed(open)
    for (const { owner, from, to } of this.covered)
      if (from !== null && owner.unsettled === from) owner.unsettled = owner.lease.queue.begun > to.offset ? to : null
    this.parts.partitions.hasLostProgress = false
    this.parts.reading.changed()
  }

  aborted(): void {
    const { reading, partitions } = this.parts
    for (const owner of reading.all) {
      if (owner.unsettled !== null) owner.renew({ start: owner.unsettled })
      owner.unsettled = null
    }
    partitions.hasLostProgress = false
    reading.changed()
  }

  /** If a topic was recreated before the request arrived, the coordinator has applied the offset to the new topic. */
  private async checkTopics(offsets: readonly OpenOffset[]): Promise<void> {
    const { cluster } = this.parts
    await cluster.update([...new Set(offsets.map(({ topic }) => topic))])
    const replaced = offsets.find((open) => cluster.isReplaced(open))
    if (replaced === undefined) return
    const why = 'it was deleted and recreated before the transaction was committed'
    throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_ID, `topic ${replaced.topic}`, why)
  }

  /** Another member handles the records of a lost partition again. Their results must not be committed here. */
  private checkKept(): void {
    if (!this.parts.partitions.hasLostProgress) return
    const why = 'partitions were assigned to another member before the transaction was committed'
    throw new KafkaError(ErrorCode.REBALANCE_IN_PROGRESS, `group ${this.parts.group}`, why)
  }
}
