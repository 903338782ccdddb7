import type { BackupStatus, BrokerDemotion, RemoteLog } from '@millrace/client'
import type { WaitingRetries } from '@millrace/client/internal'
import type { Finding } from './finding.ts'
import type { InvalidWrites } from './judge/invalid-records.ts'

/** The state of a cluster at one point in time. Everything is precomputed, so pages only filter and sort. */
export interface ClusterSnapshot {
  /** When the reading of the cluster began, in epoch milliseconds. Leaders, offsets and groups are at most this old. */
  readonly takenMs: number
  readonly clusterId: string
  /** The value of `cluster.name`, if it is set and the brokers show it. */
  readonly clusterName?: string | undefined
  /** The active controller; null if there is none, or the cluster does not report it. */
  readonly controller: number | null
  /** All registered brokers in ID order, including those that are down. */
  readonly brokers: readonly BrokerState[]
  /** The topics, keyed and sorted by name. */
  readonly topics: ReadonlyMap<string, TopicState>
  /** The defaults of topic settings, such as `retention.ms`. Empty until they are known. */
  readonly topicDefaults: ReadonlyMap<string, string>
  /** The groups, keyed and sorted by name. */
  readonly groups: ReadonlyMap<string, GroupState>
  /**
   * The findings, worst first. A problem that affects many topics or groups appears here as one merged finding without
   * a subject. Each affected topic or group still has its own finding in its `risk` field.
   */
  readonly findings: readonly Finding[]
  /** The backup status, or undefined if the cluster takes no restore points or hides them from this user. */
  readonly backup?: BackupStatus | undefined
  readonly gaps: readonly Gap[]
  /** What keeps the snapshot from showing that all is well, even without findings; null if nothing does. */
  readonly unknown?: string | null
  /** Whether brokers, topics or groups are left out, because the user may not see them. */
  readonly isPartial?: boolean
}

/** Something that could not be read, or that this cluster does not report. */
export interface Gap {
  /** What is missing, such as `Bytes that each topic's readers fetch`. */
  readonly what: string
  /** The reason, as a full sentence. */
  readonly why: string
}

export interface BrokerState {
  readonly id: number
  readonly rack: string | null
  readonly host: string
  readonly port: number
  /** Whether the broker is serving clients. */
  readonly isRunning: boolean
  /** Whether the broker does not respond although the cluster lists it as running. */
  readonly isSilent?: boolean
  /** Whether the broker takes no new replicas, as during and after a drain. */
  readonly isCordoned?: boolean
  /** The broker's demotion, if it is demoted or on probation. */
  readonly demotion?: BrokerDemotion | undefined
  /** The number of partitions that the broker leads. */
  readonly leaders: number
  readonly replicas: number
  /** The number of the broker's replicas that are out of sync. */
  readonly replicasBehind: number
  /** The log directories, or an empty list if they are unknown. */
  readonly directories: readonly DirectoryState[]
  /** The space used on the broker's disks, including other data on them, or null if unknown. */
  readonly usedBytes: number | null
  readonly totalBytes: number | null
  /** The growth of disk usage, negative if it is shrinking. Null until it is known. */
  readonly growthBytesPerHour: number | null
  /** When the broker's fullest disk will be full, in epoch milliseconds. Null if usage is not growing or is unknown. */
  readonly fullAtMs: number | null
  /** The bytes per second produced to this broker, or null if unknown. */
  readonly writtenPerSecond: number | null
  /** The bytes per second consumed from this broker, or null if unknown. */
  readonly readPerSecond: number | null
}

/** A log directory. Sizes are null if the broker does not report them. */
export interface DirectoryState {
  readonly path: string
  /** The space used on the whole disk, including other data on it. */
  readonly usedBytes: number | null
  readonly totalBytes: number | null
  readonly freeBytes: number | null
  /** The reason why the directory is unusable, or null if it is healthy. */
  readonly error: string | null
  /** Whether the disk has stopped responding. The directory is used again once it responds. */
  readonly isStalled?: boolean
}

export interface TopicState {
  readonly name: string
  /** The topic ID, which changes when the topic is recreated. */
  readonly id: string
  readonly isInternal: boolean
  /** The partitions, indexed by partition number. */
  readonly partitions: readonly PartitionState[]
  /** How often the topic was restored with its cluster. Each restore can leave a gap in the offsets. Default: 0. */
  readonly restores?: number
  /** The total size of all replicas, or null if unknown. */
  readonly bytesOnDisks: number | null
  /** Records written per second; null until it is known. */
  readonly recordsPerSecond: number | null
  /** Bytes that producers write per second; null if unknown. */
  readonly writtenPerSecond: number | null
  /** Bytes that consumers read per second; null if unknown. */
  readonly readPerSecond: number | null
  /** The topic-level overrides. */
  readonly settings: ReadonlyMap<string, string>
  /** Whether `settings` is empty because the user may not describe the topic's configs. */
  readonly hasHiddenSettings?: boolean
  /** The groups that have read this topic, sorted by name. */
  readonly groups: readonly string[]
  /** The clients that have sent invalid records in the last day, most recent first. Undefined if there are none. */
  readonly invalidWrites?: readonly InvalidWrites[] | undefined
  /** The worst finding about this topic. */
  readonly risk: Finding | null
}

export interface PartitionState {
  readonly partition: number
  /** The leader's broker ID, or null if there is no leader or it does not respond. */
  readonly leader: number | null
  readonly replicas: readonly number[]
  /** The in-sync replicas, without those on brokers that do not respond. */
  readonly isr: readonly number[]
  /** The log start offset, or null if unknown, for example without a leader. */
  readonly startOffset: number | null
  /** The offset after the last record that consumers can read. */
  readonly endOffset: number | null
  /** The size of one replica. */
  readonly bytes: number | null
  /** The partition's remote log, if the topic uses tiered storage. */
  readonly remote?: RemoteLog | undefined
}

export interface GroupState {
  readonly name: string
  readonly type: 'classic' | 'consumer' | 'share' | 'streams'
  /** The protocol type, such as `consumer` or `connect`. It is empty if the group only stores offsets. */
  readonly protocolType: string
  /** Kafka's name for the group state, such as `Stable` or `Empty`. */
  readonly state: string
  /** The number of members, or null if unknown. */
  readonly members: number | null
  readonly coordinator: number | null
  /** The topics for which the group has offsets, unless its members read only others, sorted by name. */
  readonly topics: readonly string[]
  /** Whether the group is known to have committed nothing. */
  readonly hasNoOffsets?: boolean
  /** The member that last timed out, if one did in the last hour. */
  readonly lostMember?: LostMember | undefined
  /** The group's lag in records, or null if it is unknown or the group has no offsets. */
  readonly unread: number | null
  /** The group's time lag: the estimated age of its oldest unread record, or 0 if it is caught up. */
  readonly behindMs: number | null
  /**
   * The lag per topic, omitting topics without lag. The console uses it to recompute the totals for users who may see
   * only some topics.
   */
  readonly lagByTopic?: readonly TopicLag[] | undefined
  /**
   * Whether the group also reads topics that the user may not describe. Its lag then covers only the visible topics.
   */
  readonly hasHiddenTopics?: boolean
  /** A short reason for the lag, or null if it is unknown or the group is not behind. */
  readonly because: string | null
  /**
   * The group's delayed retries, which do not count as lag. Undefined if the group does not use delayed retries, or if
   * they are unknown.
   */
  readonly retries?: WaitingRetries | undefined
  /** The finding about this group. */
  readonly risk: Finding | null
}

export interface LostMember {
  readonly memberId: string
  readonly clientId: string
  readonly atMs: number
}

export interface TopicLag {
  readonly topic: string
  readonly unread: number
  readonly behindMs: number
}
