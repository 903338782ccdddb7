import { ErrorCode } from '@millrace/base'
import type { Cluster } from '../../cluster/cluster.ts'
import type { OwnedPartition } from '../../consumer/cursor.ts'
import type { Position } from '../../consumer/queue.ts'
import type { FetchLoop } from '../../consumer/fetch-loop.ts'
import { KafkaError } from '../../errors.ts'
import type { GroupProgress } from '../../producer/transactions/transaction.ts'
import type { TransactionOffsets } from '../../producer/transactions/transactional-id.ts'
import type { GroupPartitions } from '../group-partitions.ts'
import type { Member } from '../membership/member.ts'
import { type Committer, type UncommittedOffset, withoutOwner } from './committer.ts'

export interface ProgressDeps {
  readonly cluster: Cluster
  readonly group: string
  readonly fetchLoop: FetchLoop
  readonly partitions: Pick<GroupPartitions, 'hasLostProgress'>
  readonly committer: Committer
  readonly member: Pick<Member, 'groupMetadata'>
  /** Marks the loop's current record as handled. */
  readonly markCurrentHandled: () => void
}

/** Tracks the records that a consumer loop has handled since its offsets were last committed in a transaction. */
export class TransactionProgress implements GroupProgress {
  private readonly deps: ProgressDeps
  private sent: readonly UncommittedOffset[] = []
  /** The records that the last transaction covers. */
  private covered: readonly {
    readonly owner: OwnedPartition
    readonly from: Position | null
    readonly to: Position
  }[] = []

  constructor(deps: ProgressDeps) {
    this.deps = deps
  }

  offsets(): TransactionOffsets {
    const { cluster, group, fetchLoop, committer, member, markCurrentHandled } = this.deps
    this.checkKept()
    markCurrentHandled()
    const sent = committer.uncommittedOffsets(fetchLoop.owned)
    let named: readonly UncommittedOffset[] = []
    this.sent = sent
    this.covered = fetchLoop.owned.map((owner) => ({
      owner,
      from: owner.firstUncommitted,
      to: owner.cursor.queue.position,
    }))
    return {
      group,
      // Omit partitions that this member no longer owns, or whose topic was recreated. The coordinator would accept
      // both: it does not check ownership, and the request identifies topics only by name.
      get offsets() {
        named = sent.filter((pending) => pending.owner.isHeld && !cluster.isRecreated(pending))
        return named.map(withoutOwner)
      },
      member: () => {
        this.checkKept()
        return member.groupMetadata
      },
      confirm: () => this.checkTopics(named),
    }
  }

  committed(): void {
    for (const pending of this.sent) this.deps.committer.committed(pending)
    for (const { owner, from, to } of this.covered)
      if (from !== null && owner.firstUncommitted === from)
        owner.firstUncommitted = owner.cursor.queue.begun > to.offset ? to : null
    this.deps.partitions.hasLostProgress = false
    this.deps.fetchLoop.changed()
  }

  aborted(): void {
    const { fetchLoop, partitions } = this.deps
    for (const owner of fetchLoop.owned) {
      if (owner.firstUncommitted !== null) owner.replaceCursor({ start: owner.firstUncommitted })
      owner.firstUncommitted = null
    }
    partitions.hasLostProgress = false
    fetchLoop.changed()
  }

  /**
   * Throws if a topic was recreated while its offsets were being sent. Committing the transaction would then apply the
   * old topic's offsets to the new topic.
   */
  private async checkTopics(offsets: readonly UncommittedOffset[]): Promise<void> {
    const { cluster } = this.deps
    await cluster.update([...new Set(offsets.map(({ topic }) => topic))])
    const replaced = offsets.find((pending) => cluster.isRecreated(pending))
    if (replaced === undefined) return
    const why = 'it was deleted and recreated before the transaction was committed'
    throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_ID, `topic ${replaced.topic}`, why)
  }

  /** Throws if a partition was lost. Another member reprocesses its records, so their results must not be committed. */
  private checkKept(): void {
    if (!this.deps.partitions.hasLostProgress) return
    const why = 'partitions were assigned to another member before the transaction was committed'
    throw new KafkaError(ErrorCode.REBALANCE_IN_PROGRESS, `group ${this.deps.group}`, why)
  }
}
