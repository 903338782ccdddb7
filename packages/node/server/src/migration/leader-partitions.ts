import { ErrorCode } from '@millrace/base'
import type { BrokerContext, Replica, ReplicaSlice } from '@millrace/broker'
import type { CopiedPartition } from '@millrace/migration'
import type { MirrorSource } from '@millrace/settings'

const ONE_BATCH = { maxBytes: 1, currentLeaderEpoch: -1, isolation: 0 } as const

/** The partitions of mirror topics that a broker leads. */
export class LeaderPartitions {
  private readonly broker: BrokerContext
  /** How many bytes mirroring has read from the local logs. */
  readonly reads = { bytes: 0 }
  private known = new Map<Replica, LeaderPartition>()

  constructor(broker: BrokerContext) {
    this.broker = broker
  }

  /**
   * Returns the mirrored partitions that this broker leads. Repeated calls return the same object for a partition until
   * its leader epoch or source changes.
   */
  all(): Iterable<CopiedPartition> {
    const now = new Map<Replica, LeaderPartition>()
    for (const replica of this.broker.replicas.all()) {
      const { source } = replica.copied
      if (source === null) continue
      const { error, leaderEpoch } = replica.latestOffset(-1, 0)
      if (error !== ErrorCode.NONE) continue
      const known = this.known.get(replica)
      now.set(
        replica,
        known?.matches(leaderEpoch, source) === true
          ? known
          : new LeaderPartition(replica, { leaderEpoch, source }, this.reads),
      )
    }
    this.known = now
    return now.values()
  }
}

interface Leadership {
  readonly leaderEpoch: number
  readonly source: MirrorSource
}

class LeaderPartition implements CopiedPartition {
  readonly topic: string
  readonly partition: number
  readonly source: MirrorSource
  private readonly replica: Replica
  private readonly leaderEpoch: number
  private readonly reads: LeaderPartitions['reads']

  constructor(replica: Replica, { leaderEpoch, source }: Leadership, reads: LeaderPartitions['reads']) {
    this.reads = reads
    this.replica = replica
    this.leaderEpoch = leaderEpoch
    this.topic = replica.topic
    this.partition = replica.partition
    this.source = source
  }

  matches(leaderEpoch: number, { topic, topicId }: MirrorSource): boolean {
    return this.leaderEpoch === leaderEpoch && this.source.topic === topic && this.source.topicId === topicId
  }

  get endOffset(): number {
    return this.replica.copied.endOffset
  }

  get highWatermark(): number {
    return this.replica.latestOffset(this.leaderEpoch, 0).offset
  }

  get isCompacted(): boolean {
    return this.replica.copied.isCompacted
  }

  get deleteRetentionMs(): number {
    return this.replica.copied.deleteRetentionMs
  }

  get logStart(): number {
    return this.replica.earliestOffset(this.leaderEpoch).offset
  }

  get writtenMs(): number {
    return this.replica.copied.writtenMs
  }

  openTransactions(): ReturnType<CopiedPartition['openTransactions']> {
    return this.replica.copied.openTransactions()
  }

  async batchAt(offset: number): Promise<Uint8Array | null> {
    const { replica } = this
    const { revision } = replica
    const slice = await new Promise<ReplicaSlice>((resolve, reject) => {
      const now = replica.read(offset, ONE_BATCH, (error, late) => (error === null ? resolve(late) : reject(error)))
      if (now !== null) resolve(now)
    })
    if (slice.isPending === true) {
      // The records are in the remote tier, so wait for their download to finish or fail, and retry.
      if (replica.revision === revision) await nextChange(replica)
      return offset < this.logStart ? null : this.batchAt(offset)
    }
    this.reads.bytes += slice.bytes
    return slice.parts.length === 0 ? null : Buffer.concat(slice.parts)
  }

  append(batches: readonly Uint8Array[]): ErrorCode {
    // Check the leader epoch first, because another leader may have written to the log in the meantime.
    const { error } = this.replica.latestOffset(this.leaderEpoch, 0)
    return error === ErrorCode.NONE || error === ErrorCode.OFFSET_NOT_AVAILABLE
      ? this.replica.copied.append(batches)
      : error
  }

  deleteBefore(offset: number): void {
    // Delete nothing after promotion, because these offsets may then hold records that local clients wrote.
    if (this.replica.copied.source !== null) this.replica.deleteRecords(offset, () => {}).cancel()
  }
}

function nextChange(replica: Replica): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  return promise.finally(replica.watch(resolve))
}
