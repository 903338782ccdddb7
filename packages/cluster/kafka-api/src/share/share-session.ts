import { ErrorCode, type Uuid } from '@millrace/base'
import type { BrokerContext, ShareReader } from '@millrace/broker'
import { partitionIdKey } from '@millrace/metadata'
import type { ShareAcknowledgeRequest } from '@millrace/protocol'
import type { ClientConnection, TopicError } from '../connections/exchange.ts'

/** The special session epochs with which a request opens or closes a session. */
export const OPENING_EPOCH = 0
export const CLOSING_EPOCH = -1
const MAX_EPOCH = 0x7fff_ffff

export type ShareBroker = Pick<BrokerContext, 'world' | 'image' | 'sharePartitions'>

/** The partitions that a request names, with their acknowledgements. */
export type RequestedTopics = ShareAcknowledgeRequest['topics']

/** The fetch that acquires records for a session. */
export interface SessionFetch {
  /** Called when the partition may have new records. */
  partitionReady(partition: SessionPartition): void
  /** Makes the fetch stop acquiring records and respond. */
  interrupt(): void
}

/**
 * A partition in a share session. It stays in the session while it is being fetched, or while the member may still hold
 * locks on its records.
 */
export class SessionPartition {
  readonly topicId: Uuid
  readonly index: number
  isFetched = false
  /** The time until which the member may hold locks on records of this partition. */
  lockedUntilUs = 0
  /** The fetch error in the last response. */
  reportedError: ErrorCode = ErrorCode.NONE
  /** The partition's reader. Null until the partition is known to exist and the client is authorized to read it. */
  reader: ShareReader | null = null

  constructor(topicId: Uuid, index: number) {
    this.topicId = topicId
    this.index = index
  }
}

export interface SessionOwner {
  readonly groupId: string
  readonly memberId: string
  readonly stopsAtLoss: boolean
  /** Only this principal may use the session. */
  readonly principal: string
  /** The session ends with the connection that opened it. */
  readonly connection: ClientConnection
}

/**
 * A share group member's session on this broker (KIP-932). ShareFetch and ShareAcknowledge advance the same session
 * epoch.
 */
export class ShareSession {
  readonly owner: SessionOwner
  /** The epoch that the next request must have. */
  nextEpoch = OPENING_EPOCH
  lastUseUs = 0
  isClosed = false
  currentFetch: SessionFetch | null = null
  private readonly broker: ShareBroker
  /** The session's partitions, in read order. */
  private readonly partitions = new Map<string, SessionPartition>()
  /** The partitions that are not being fetched, but in which the member may still hold locks. */
  private readonly lingering = new Set<SessionPartition>()

  constructor(broker: ShareBroker, owner: SessionOwner) {
    this.broker = broker
    this.owner = owner
  }

  get size(): number {
    return this.partitions.size
  }

  get fetched(): SessionPartition[] {
    return [...this.partitions.values()].filter(({ isFetched }) => isFetched)
  }

  get lockDurationMs(): number {
    return this.broker.sharePartitions.lockDurationMs(this.owner.groupId)
  }

  get mayHoldRecords(): boolean {
    const { nowUs } = this
    return [...this.partitions.values()].some(({ lockedUntilUs }) => lockedUntilUs > nowUs)
  }

  /**
   * Advances the session epoch for a new request. If an earlier fetch is still waiting, it is interrupted, so that it
   * does not delay the new request's response.
   */
  advance(epoch: number): void {
    this.currentFetch?.interrupt()
    this.nextEpoch = epoch === MAX_EPOCH ? 1 : epoch + 1
    this.lastUseUs = this.nowUs
    if (epoch === OPENING_EPOCH) for (const partition of this.partitions.values()) this.stopFetching(partition)
  }

  /** Counts the requested partitions that are not in the session yet. */
  countNew(topics: RequestedTopics): number {
    let count = 0
    for (const { topicId, partitions } of topics)
      for (const { partitionIndex } of partitions)
        if (!this.partitions.has(partitionIdKey({ topicId, partition: partitionIndex }))) count++
    return count
  }

  /**
   * Returns the session's entry for a partition, creating the entry if necessary. A new entry is not fetched until
   * `startFetching` is called.
   */
  partition(topicId: Uuid, index: number): SessionPartition {
    const key = partitionIdKey({ topicId, partition: index })
    let partition = this.partitions.get(key)
    if (partition === undefined) {
      this.partitions.set(key, (partition = new SessionPartition(topicId, index)))
      this.lingering.add(partition)
    }
    return partition
  }

  startFetching(partition: SessionPartition): void {
    partition.isFetched = true
    this.lingering.delete(partition)
  }

  /**
   * Stops fetching a partition. The member keeps its locks, because it may still be processing records when the
   * partition is reassigned.
   */
  forget(topicId: Uuid, index: number): void {
    const partition = this.partitions.get(partitionIdKey({ topicId, partition: index }))
    if (partition !== undefined) this.stopFetching(partition)
  }

  /** The partition's reader, or the reason why this request cannot use it. */
  readerFor(partition: SessionPartition, topicError: TopicError | null): ShareReader | ErrorCode {
    const { topicId, index } = partition
    const topic = this.broker.image.topics.get(topicId)
    if (topic === undefined) return ErrorCode.UNKNOWN_TOPIC_ID
    const denied = topicError?.(topic.name) ?? ErrorCode.NONE
    if (denied !== ErrorCode.NONE) return denied
    if (topic.partitions[index] === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    const { groupId } = this.owner
    return (partition.reader ??= this.broker.sharePartitions.open(
      { groupId, topicId, partition: index },
      this.owner,
      () => {
        if (partition.isFetched) this.currentFetch?.partitionReady(partition)
      },
    ))
  }

  /** Records that the member has acquired or renewed locks in the partition. */
  locked(partition: SessionPartition): void {
    partition.lockedUntilUs = Math.max(partition.lockedUntilUs, this.nowUs + this.lockDurationMs * 1000)
  }

  /** Makes later fetches read the partition last, so that it does not starve the others. */
  moveToEnd(partition: SessionPartition): void {
    const key = partitionIdKey({ topicId: partition.topicId, partition: partition.index })
    if (this.partitions.get(key) !== partition) return
    this.partitions.delete(key)
    this.partitions.set(key, partition)
  }

  /** Removes the partitions that are not fetched, once their locks have expired. */
  removeUnused(): void {
    for (const partition of this.lingering) {
      if (partition.lockedUntilUs > this.nowUs) continue
      this.lingering.delete(partition)
      this.partitions.delete(partitionIdKey({ topicId: partition.topicId, partition: partition.index }))
      partition.reader?.close()
    }
  }

  /** Releases all records that the member holds. */
  close(): void {
    this.isClosed = true
    this.currentFetch?.interrupt()
    for (const { reader } of this.partitions.values()) reader?.close()
    this.partitions.clear()
    this.lingering.clear()
  }

  private stopFetching(partition: SessionPartition): void {
    partition.isFetched = false
    partition.reportedError = ErrorCode.NONE
    this.lingering.add(partition)
  }

  private get nowUs(): number {
    return this.broker.world.clock.monotonicUs()
  }
}
