import type { BackupStatus, RemoteLog } from '@millrace/client'
import type { WaitingRetries } from '@millrace/client/internal'
import type { Finding } from './finding.ts'

/** What a cluster looked like at one time. Everything in it is prepared, so that pages only select and sort. */
export interface ClusterSnapshot {
  /** Epoch milliseconds. */
  readonly takenMs: number
  readonly clusterId: string
  /** The value of `cluster.name`, if it is set and the brokers show it. */
  readonly clusterName?: string | undefined
  /** The active controller; null if there is none, or the cluster does not report it. */
  readonly controller: number | null
  /** By id, including registered brokers that are down. */
  readonly brokers: readonly BrokerState[]
  /** By name, sorted. */
  readonly topics: ReadonlyMap<string, TopicState>
  /** The defaults of topic settings, such as `retention.ms`. Empty until they are known. */
  readonly topicDefaults: ReadonlyMap<string, string>
  /** By name, sorted. */
  readonly groups: ReadonlyMap<string, GroupState>
  /** The worst first. What concerns many topics or groups is one finding without a subject; `risk` of each topic and group has its own. */
  readonly findings: readonly Finding[]
  /** Absent if the cluster takes no restore points, or does not report them to this user. */
  readonly backup?: BackupStatus | undefined
  readonly gaps: readonly Gap[]
}

/** Something that could not be read, or that this cluster does not report. */
export interface Gap {
  /** What is missing, such as `Bytes that each topic's readers fetch`. */
  readonly what: string
  /** A whole sentence. */
  readonly why: string
}

export interface BrokerState {
  readonly id: number
  readonly rack: string | null
  readonly host: string
  readonly port: number
  /** Whether it serves clients. */
  readonly isRunning: boolean
  /** How many partitions it leads. */
  readonly leaders: number
  readonly replicas: number
  /** Its replicas that are not in sync. */
  readonly replicasBehind: number
  /** Empty if unknown. */
  readonly directories: readonly DirectoryState[]
  /** Of the disks with its directories, whoever uses them. Null if unknown. */
  readonly usedBytes: number | null
  readonly totalBytes: number | null
  /** Negative if the use shrinks. Null until it is known. */
  readonly growthBytesPerHour: number | null
  /** When its fullest disk will be full, in epoch milliseconds. Null if it is not growing, or if unknown. */
  readonly fullAtMs: number | null
  /** Bytes per second that producers write to it; null if unknown. */
  readonly writtenPerSecond: number | null
  /** Bytes per second that consumers read from it; null if unknown. */
  readonly readPerSecond: number | null
}

/** A log directory. Sizes are null if the broker does not report them. */
export interface DirectoryState {
  readonly path: string
  /** Of the whole disk, including other data on it. */
  readonly usedBytes: number | null
  readonly totalBytes: number | null
  readonly freeBytes: number | null
  /** Why it cannot be used; null if it can. */
  readonly error: string | null
  /** Its disk does not respond. The directory is used again when it does. */
  readonly isStalled?: boolean
}

export interface TopicState {
  readonly name: string
  /** Changes when the topic is recreated. */
  readonly id: string
  readonly isInternal: boolean
  /** By number. */
  readonly partitions: readonly PartitionState[]
  /** Of all replicas; null if unknown. */
  readonly bytesOnDisks: number | null
  /** Records written per second; null until it is known. */
  readonly recordsPerSecond: number | null
  /** Bytes that producers write per second; null if unknown. */
  readonly writtenPerSecond: number | null
  /** Bytes that consumers read per second; null if unknown. */
  readonly readPerSecond: number | null
  /** The topic-level overrides. */
  readonly settings: ReadonlyMap<string, string>
  /** Whether `settings` is empty because the user may not describe them. */
  readonly hasHiddenSettings?: boolean
  /** The groups that have read it, sorted. */
  readonly groups: readonly string[]
  /** The worst finding about this topic. */
  readonly risk: Finding | null
}

export interface PartitionState {
  readonly partition: number
  /** The broker that leads it; null if none does. */
  readonly leader: number | null
  readonly replicas: readonly number[]
  /** The replicas in sync. */
  readonly isr: readonly number[]
  /** Null if unknown, for example without a leader. */
  readonly startOffset: number | null
  /** The offset after the last record that consumers can read. */
  readonly endOffset: number | null
  /** The size of one replica. */
  readonly bytes: number | null
  /** Only with tiered storage. */
  readonly remote?: RemoteLog | undefined
}

export interface GroupState {
  readonly name: string
  readonly type: 'classic' | 'consumer' | 'share' | 'streams'
  /** `consumer`, `connect` or another one; empty if only offsets are stored. */
  readonly protocolType: string
  /** As Kafka names it: `Stable`, `Empty`, … */
  readonly state: string
  /** Null if unknown. */
  readonly members: number | null
  readonly coordinator: number | null
  /** The topics of its offsets, sorted. */
  readonly topics: readonly string[]
  /** Its lag in records; null if unknown. */
  readonly unread: number | null
  /** Its time lag: the age of the oldest unread record, as far as known; 0 if it is caught up. */
  readonly behindMs: number | null
  /** The parts of its lag, for users who may see only some of its topics. Topics without lag are left out. */
  readonly lagByTopic?: readonly TopicLag[] | undefined
  /** Whether it also reads topics that the user may not describe. Its lag is then that of the others. */
  readonly hasHiddenTopics?: boolean
  /** Why it is behind, in a few words; null if unknown, or if it is not. */
  readonly because: string | null
  /** Its delayed retries, which are no part of its lag. Absent if it uses none, or if they are unknown. */
  readonly retries?: WaitingRetries | undefined
  /** The finding about this group. */
  readonly risk: Finding | null
}

/** The lag of a group in one topic. */
export interface TopicLag {
  readonly topic: string
  readonly unread: number
  readonly behindMs: number
}
