import { ErrorCode, type Uuid } from '@millrace/base'
import type { TopicImage } from '@millrace/metadata'
import type { Membership } from '../controller-link/membership.ts'
import type { LogDirectories } from '../directories/log-directories.ts'
import type { Replica, Replicas } from '../types.ts'
import type { BrokerReplica } from './replica.ts'
import type { ReplicaSlots } from './replica-slots.ts'

/** The replicas of this broker as the handlers of Kafka's protocol see them. */
export class ServedReplicas implements Replicas {
  private readonly slots: ReplicaSlots
  private readonly membership: Membership
  private readonly logDirectories: LogDirectories

  constructor(slots: ReplicaSlots, membership: Membership, directories: LogDirectories) {
    this.slots = slots
    this.membership = membership
    this.logDirectories = directories
  }

  find(topic: string, partition: number): Replica | ErrorCode {
    const image = this.membership.image.topicByName(topic)
    return this.findIn(image, partition, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  }

  findById(topicId: Uuid, partition: number): Replica | ErrorCode {
    const image = this.membership.image.topics.get(topicId) ?? null
    return this.findIn(image, partition, ErrorCode.UNKNOWN_TOPIC_ID)
  }

  all(): Iterable<BrokerReplica> {
    return this.slots.all()
  }

  directories(): ReturnType<Replicas['directories']> {
    return this.logDirectories.list.map((directory) => ({
      path: directory.path,
      usableBytes: directory.logs.usableBytes,
      totalBytes: directory.logs.totalBytes,
      error: directory.error,
      replicas: [...this.all()].filter((replica) => replica.directory === directory),
    }))
  }

  private findIn(topic: TopicImage | null, partition: number, unknown: ErrorCode): Replica | ErrorCode {
    // Before this broker is registered its image may lack topics that exist.
    if (!this.membership.serving()) return ErrorCode.NOT_LEADER_OR_FOLLOWER
    if (topic === null) return unknown
    if (partition < 0 || partition >= topic.partitions.length) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    const slot = this.slots.get(topic.id, partition)
    if (slot === undefined) return ErrorCode.NOT_LEADER_OR_FOLLOWER
    if (slot.replica !== null) return slot.replica
    const { phase } = slot
    const isOffline = phase === 'offline' && this.logDirectories.offline.length > 0
    const hasFailed = isOffline || phase === 'quarantined' || phase === 'replacing'
    return hasFailed ? ErrorCode.KAFKA_STORAGE_ERROR : ErrorCode.NOT_LEADER_OR_FOLLOWER
  }
}
