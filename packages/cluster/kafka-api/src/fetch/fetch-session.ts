import type { Uuid } from '@millrace/base'
import type { FetchRequest } from '@millrace/protocol'
import { FetchPartition } from './fetch-partition.ts'

type RequestedTopic = FetchRequest['topics'][number]
type RequestedPartition = RequestedTopic['partitions'][number]
type ForgottenTopic = FetchRequest['forgottenTopicsData'][number]

const MAX_EPOCH = 0x7fff_ffff

/** A topic of a session. Its name is '' while the session uses topic ids and the id is not known yet. */
export interface SessionTopic {
  name: string
  readonly id: Uuid
}

/** One partition of a session, with the state that the client knows from earlier responses. */
export class SessionPartition extends FetchPartition {
  readonly topic: SessionTopic
  private sentHighWatermark = -1
  private sentLogStart = -1

  constructor(topic: SessionTopic, requested: RequestedPartition) {
    super(requested)
    this.topic = topic
  }

  /** Records the partition state that a response has sent to the client. */
  markSent({ highWatermark, logStart, diverging }: FetchPartition): void {
    this.sentHighWatermark = diverging === null ? highWatermark : -1
    this.sentLogStart = logStart
  }

  /**
   * Returns whether the partition has changed since the last response, and records its current state as sent. An error
   * clears the recorded high watermark, so that the partition is sent again when the error goes away.
   */
  takeChange(): boolean {
    const changed =
      this.bytes > 0 ||
      this.highWatermark !== this.sentHighWatermark ||
      this.logStart !== this.sentLogStart ||
      this.error !== 0 ||
      this.preferredReplica >= 0 ||
      this.diverging !== null
    this.markSent(this)
    return changed
  }
}

/** The fetch that currently uses a session. */
export interface SessionFetch {
  /** Fails the fetch with INVALID_FETCH_SESSION_EPOCH, because a newer request for the session has arrived. */
  interrupt(): void
}

/**
 * The partitions that one client fetches repeatedly (KIP-227), so that requests and responses carry only changes.
 * Fetches reuse the session's partition objects, so a waiting fetch allocates nothing per partition.
 */
export class FetchSession {
  readonly id: number
  readonly usesTopicIds: boolean
  readonly createdUs: number
  /** The epoch that the next request must have. */
  epoch = 1
  lastUsedUs: number
  currentFetch: SessionFetch | null = null
  private readonly topics = new Map<string, { topic: SessionTopic; partitions: Map<number, SessionPartition> }>()
  /** The partitions in read order. A partition that returned records moves to the end. */
  private order: SessionPartition[] = []

  constructor(id: number, usesTopicIds: boolean, nowUs: number) {
    this.id = id
    this.usesTopicIds = usesTopicIds
    this.createdUs = nowUs
    this.lastUsedUs = nowUs
  }

  get partitions(): readonly SessionPartition[] {
    return this.order
  }

  get size(): number {
    return this.order.length
  }

  /** Counts the partitions that the request adds to the session, without subtracting the partitions that it removes. */
  addedPartitions(topics: readonly RequestedTopic[]): number {
    let added = 0
    for (const requested of topics) {
      const known = this.topics.get(this.toKey(requested))?.partitions
      for (const { partition } of requested.partitions) if (known === undefined || !known.has(partition)) added++
    }
    return added
  }

  /** Adds, changes and removes partitions as the request says. */
  update(topics: readonly RequestedTopic[], forgotten: readonly ForgottenTopic[]): void {
    for (const requested of topics) {
      const { topic, partitions } = this.topicEntry(requested)
      for (const entry of requested.partitions) {
        const known = partitions.get(entry.partition)
        if (known !== undefined) {
          known.setRequest(entry)
          continue
        }
        const added = new SessionPartition(topic, entry)
        partitions.set(entry.partition, added)
        this.order.push(added)
      }
    }
    if (forgotten.length === 0) return
    const removed = new Set<SessionPartition>()
    for (const topic of forgotten) this.forget(topic, removed)
    if (removed.size > 0) this.order = this.order.filter((partition) => !removed.has(partition))
  }

  /** Records the partition states that were sent in the session's initial full response. */
  markAllSent(partitions: readonly FetchPartition[]): void {
    let at = 0
    // Mark nothing if the request listed a partition twice, because `partitions` then does not line up with
    // `this.order`.
    const sameOrder = partitions.length === this.order.length
    for (const partition of this.order) {
      const sent = sameOrder ? partitions[at++] : undefined
      if (sent !== undefined) partition.markSent(sent)
    }
  }

  advanceEpoch(): void {
    this.epoch = this.epoch === MAX_EPOCH ? 1 : this.epoch + 1
  }

  /**
   * Ends the current fetch. Partitions that returned records are read last next time, so that a busy partition does not
   * starve the others.
   */
  endFetch(): void {
    this.currentFetch = null
    let withRecords = 0
    for (const { bytes } of this.order) if (bytes > 0) withRecords++
    if (withRecords > 0 && withRecords < this.order.length) {
      const last = this.order.filter(({ bytes }) => bytes > 0)
      this.order = [...this.order.filter(({ bytes }) => bytes === 0), ...last]
    }
    for (const partition of this.order) partition.endFetch()
  }

  private forget(forgotten: ForgottenTopic, removed: Set<SessionPartition>): void {
    const key = this.toKey(forgotten)
    const topic = this.topics.get(key)
    if (topic === undefined) return
    for (const index of forgotten.partitions) {
      const partition = topic.partitions.get(index)
      if (partition === undefined) continue
      topic.partitions.delete(index)
      removed.add(partition)
    }
    if (topic.partitions.size === 0) this.topics.delete(key)
  }

  private topicEntry(requested: RequestedTopic): { topic: SessionTopic; partitions: Map<number, SessionPartition> } {
    const key = this.toKey(requested)
    let found = this.topics.get(key)
    if (found === undefined) {
      found = { topic: { name: requested.topic, id: requested.topicId }, partitions: new Map() }
      this.topics.set(key, found)
    }
    return found
  }

  private toKey({ topic, topicId }: { readonly topic: string; readonly topicId: Uuid }): string {
    return this.usesTopicIds ? topicId : topic
  }
}
