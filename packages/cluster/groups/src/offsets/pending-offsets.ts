import { getOrInsert, partitionKey, type Uuid, ZERO_UUID } from '@millrace/base'
import type { RecordNamed } from '../records/kinds.ts'

type OffsetRecord = RecordNamed<'offsetCommit'>

const PENDING_BYTES = 600

/** Returns the approximate heap size of an offset in an open transaction. */
export function pendingBytes({ groupId, topic }: Omit<OffsetRecord['key'], 'partition'>, metadata = ''): number {
  return PENDING_BYTES + groupId.length + 2 * (topic.length + metadata.length)
}

interface PendingOffset {
  readonly topic: string
  readonly topicId: Uuid
  readonly partition: number
  readonly record: OffsetRecord
  readonly producerId: number
  /** A sequence number that reflects the order of the records in the log. */
  readonly order: number
}

/**
 * The offsets of transactions that are still open. If several transactions commit an offset for the same partition, the
 * offset that was written to the log last wins, because that is the record that compaction keeps.
 */
export class PendingOffsets {
  /** The pending offsets, keyed by group id and then by partition. */
  private readonly groups = new Map<string, Map<string, PendingOffset[]>>()
  private readonly byProducer = new Map<number, Set<string>>()
  private order = 0
  private totalBytes = 0

  get bytes(): number {
    return this.totalBytes
  }

  /** The offsets that open transactions may commit for a partition, in the order of the log. */
  at(groupId: string, topic: string, partition: number): readonly PendingOffset[] {
    return this.groups.get(groupId)?.get(partitionKey({ topic, partition })) ?? NOTHING
  }

  /** Whether an open transaction may change the offset of the partition. */
  has(groupId: string, topic: string, partition: number): boolean {
    return this.at(groupId, topic, partition).length > 0
  }

  hasGroup(groupId: string): boolean {
    return this.groups.has(groupId)
  }

  /** The groups that have pending offsets in any open transaction. */
  groupIds(): readonly string[] {
    return [...this.groups.keys()]
  }

  /** The offsets that open transactions may commit in this group, by partition. */
  of(groupId: string): readonly (readonly PendingOffset[])[] {
    return [...(this.groups.get(groupId)?.values() ?? [])]
  }

  add(producerId: number, record: OffsetRecord): void {
    const { groupId, topic, partition } = record.key
    const partitions = getOrInsert(this.groups, groupId, () => new Map<string, PendingOffset[]>())
    const key = partitionKey({ topic, partition })
    const others = (partitions.get(key) ?? []).filter((pending) => pending.producerId !== producerId)
    const topicId = record.value?.topicId ?? ZERO_UUID
    const offsets = [...others, { topic, topicId, partition, record, producerId, order: this.order++ }]
    this.totalBytes += listBytes(offsets) - listBytes(partitions.get(key))
    partitions.set(key, offsets)
    getOrInsert(this.byProducer, producerId, () => new Set()).add(groupId)
  }

  /** Drops a partition's pending offsets when a non-transactional commit or a deletion supersedes them. */
  overridden({ key: { groupId, topic, partition } }: OffsetRecord): void {
    this.keep(groupId, partitionKey({ topic, partition }), () => false)
  }

  /**
   * Removes a finished transaction's pending offsets. Returns the offsets to apply, which is an empty list after an
   * abort. A committed offset also supersedes other transactions' pending offsets for the same partition, if they come
   * before it in the log.
   */
  end(producerId: number, commit: boolean): readonly OffsetRecord[] {
    const committed: OffsetRecord[] = []
    for (const groupId of this.byProducer.get(producerId) ?? [])
      for (const [key, offsets] of this.groups.get(groupId) ?? []) {
        const own = offsets.find((pending) => pending.producerId === producerId)
        if (own === undefined) continue
        if (commit) committed.push(own.record)
        this.keep(groupId, key, (pending) => (commit ? pending.order > own.order : pending !== own))
      }
    this.byProducer.delete(producerId)
    return committed
  }

  /** The groups that have pending offsets in this producer's open transaction. */
  affectedGroups(producerId: number): Iterable<string> {
    return this.byProducer.get(producerId) ?? []
  }

  private keep(groupId: string, key: string, isKept: (offset: PendingOffset) => boolean): void {
    const partitions = this.groups.get(groupId)
    const left = partitions?.get(key)?.filter(isKept) ?? []
    this.totalBytes += listBytes(left) - listBytes(partitions?.get(key))
    if (left.length > 0) partitions?.set(key, left)
    else partitions?.delete(key)
    if (partitions?.size === 0) this.groups.delete(groupId)
  }
}

const NOTHING: readonly PendingOffset[] = []

function listBytes(offsets = NOTHING): number {
  return offsets.reduce((bytes, { record }) => bytes + pendingBytes(record.key, record.value?.metadata), 0)
}
