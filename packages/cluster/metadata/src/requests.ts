import type { ErrorCode, Uuid } from '@millrace/base'
import type { Acl, AclFilter, ScramCredential, ScramMechanism } from '@millrace/security'
import type { BalancerStep } from './balancer/progress.ts'
import type { DirectoryGeneration, EndpointImage, PartitionImage } from './image/image.ts'
import type { DirectoryAssignment, LogDirReport } from './brokers/log-dirs.ts'
import type { MetadataRecord } from './records/records.ts'
import type { RestoreStep } from './tiering/restore-state.ts'
import type { TierCommit } from './tiering/tier-head.ts'

/** The outcome of one part of a request. `message` is human-readable; null if the error code is sufficient. */
export interface Outcome {
  readonly error: ErrorCode
  readonly message: string | null
}

export interface NewTopic {
  readonly name: string
  /** -1 for the default, or if `assignments` has the replicas. */
  readonly partitions: number
  /** -1 for the default, or if `assignments` has the replicas. */
  readonly replicationFactor: number
  /** The replicas of each partition; empty to let the controller place them. */
  readonly assignments: readonly { readonly partition: number; readonly replicas: readonly number[] }[]
  readonly configs: readonly { readonly name: string; readonly value: string | null }[]
}

export interface NewTopicResult extends Outcome {
  readonly name: string
  /** Zeros unless the topic was created. */
  readonly topicId: Uuid
  readonly partitions: number
  readonly replicationFactor: number
  /** The topic's own settings. */
  readonly configs: ReadonlyMap<string, string>
}

export interface TopicToDelete {
  readonly name: string | null
  readonly topicId: Uuid
}

export interface MorePartitions {
  readonly topic: string
  /** The new number of partitions of the topic. */
  readonly count: number
  /** The replicas of each new partition; null to let the controller place them. */
  readonly assignments: readonly (readonly number[])[] | null
}

export interface ConfigOperation {
  readonly name: string
  readonly operation: 'set' | 'delete' | 'append' | 'subtract'
  readonly value: string | null
}

export interface ConfigTarget {
  /** Kafka's number of the resource type: 2 topic, 4 broker, 32 group. Others are rejected. */
  readonly kind: number
  readonly name: string
}

export interface RegisterBroker {
  readonly brokerId: number
  readonly incarnationId: Uuid
  readonly rack: string | null
  readonly endpoints: readonly EndpointImage[]
  readonly directories: readonly Uuid[]
  /** The ids of the log directories that cannot be used; {@link UNASSIGNED} if an id could not be read. */
  readonly offlineDirectories?: readonly Uuid[]
  /** Their paths, in the same order. */
  readonly offlinePaths?: readonly string[]
  readonly flushMode: 'fsync' | 'pagecache'
  readonly protocolVersion: number
  /** The broker epoch before the restart if the broker stopped cleanly, else -1. */
  readonly previousBrokerEpoch: number
  readonly damaged: readonly ReplicaName[]
  /** The generations of the online directories. A directory without one is not checked. */
  readonly generations: readonly DirectoryGeneration[]
  /** Older brokers do not send it. */
  readonly disks?: { readonly logDirs: readonly LogDirReport[] } | null
  /** As far as the broker knows, all lower producer ids were allocated. */
  readonly nextProducerId?: number | null
  /** The registered incarnation is known to be alive, so this registration is rejected. */
  readonly previousIsLive: boolean
}

export interface ReplicaName {
  readonly topicId: Uuid
  readonly partition: number
}

export interface QuarantineReport extends ReplicaName {
  /** The partition epoch that the broker knew. A report with another epoch is ignored; the broker resends it if it is still true. */
  readonly partitionEpoch: number
  /**
   * The replica has no log, or an empty one that is not treated as complete: as far as the broker can see nothing was ever written to it.
   */
  readonly blank: boolean
  /** The replica was in quarantine before the current leader epoch began, so it has not led in it. */
  readonly hasNotLed: boolean
  /** The replica may have acknowledged records in the current leader epoch, and asks for a new one, in which these do not count. */
  readonly revokesAcks?: boolean
}

/** Acknowledged records, at offsets [from, to), that a follower has and the leader of `leaderEpoch` lacks. */
export interface MissingRecords extends ReplicaName {
  readonly leaderEpoch: number
  readonly from: number
  readonly to: number
  /** The leader epoch of the last of these records. */
  readonly writtenEpoch: number
  /** The first epoch after it in the leader's log. Earlier releases do not send it. */
  readonly nextEpoch?: number | null
}

/** The new level of a feature. */
export interface FeatureUpdate {
  readonly name: string
  readonly level: number
  /** 1: upgrade; 2: safe downgrade; 3: unsafe downgrade. */
  readonly upgradeType: number
}

/** A leader that was replaced because its copy was outdated. `successor` is the new leader; -1 if there is none yet. */
export interface ReplacedLeader {
  readonly topic: string
  readonly partition: number
  readonly leader: number
  readonly successor: number
  readonly from: number
  readonly to: number
}

export interface IsrProposal extends ReplicaName {
  readonly requestId: number
  readonly leaderEpoch: number
  readonly partitionEpoch: number
  readonly isr: readonly { readonly brokerId: number; readonly brokerEpoch: number }[]
  /** The leader offers the partition to these followers, which it cannot reach. `isr` is the current ISR. */
  readonly resignsTo?: readonly number[]
}

export interface IsrResponse extends ReplicaName {
  readonly requestId: number
  readonly error: ErrorCode
  readonly isr: readonly number[]
  readonly leaderEpoch: number
  readonly partitionEpoch: number
}

/** The replicas that a partition is to have; null cancels the reassignment in progress. */
export interface Reassignment {
  readonly topic: string
  readonly partition: number
  readonly replicas: readonly number[] | null
}

export interface ReassignmentResult extends Outcome {
  readonly topic: string
  readonly partition: number
}

export interface ElectionResult extends Outcome {
  readonly topic: string
  readonly partition: number
}

export interface ScramChange {
  readonly user: string
  /** Null if the client sent one that does not exist. */
  readonly mechanism: ScramMechanism | null
  /** Null removes the credential. */
  readonly credential: ScramCredential | null
}

/** The changes of one entity's quota, as clients send them. */
export interface QuotaChange {
  readonly entity: readonly { readonly entityType: string; readonly entityName: string | null }[]
  readonly ops: readonly { readonly key: string; readonly value: number; readonly remove: boolean }[]
}

/** All requests to the machine, with their responses. */
export interface Requests {
  /** The first request in a new cluster. */
  formCluster: { request: { readonly clusterId: string; readonly isFinalized?: boolean }; response: Outcome }
  createTopics: {
    request: { readonly topics: readonly NewTopic[]; readonly validateOnly: boolean }
    response: readonly NewTopicResult[]
  }
  deleteTopics: {
    request: { readonly topics: readonly TopicToDelete[] }
    response: readonly (Outcome & TopicToDelete)[]
  }
  createPartitions: {
    request: { readonly topics: readonly MorePartitions[]; readonly validateOnly: boolean }
    response: readonly (Outcome & { readonly topic: string })[]
  }
  incrementalAlterConfigs: {
    request: {
      readonly resources: readonly (ConfigTarget & { readonly operations: readonly ConfigOperation[] })[]
      readonly validateOnly: boolean
    }
    response: readonly (Outcome & ConfigTarget)[]
  }
  /** The older form: the given settings replace all settings of the resource. */
  alterConfigs: {
    request: {
      readonly resources: readonly (ConfigTarget & {
        readonly configs: readonly { readonly name: string; readonly value: string | null }[]
      })[]
      readonly validateOnly: boolean
    }
    response: readonly (Outcome & ConfigTarget)[]
  }
  /** The broker epoch is the index of the entry with these records. `brokerEpoch` is set only if this incarnation was registered before. */
  registerBroker: { request: RegisterBroker; response: Outcome & { readonly brokerEpoch: number | null } }
  heartbeat: {
    request: {
      readonly brokerId: number
      readonly brokerEpoch: number
      readonly appliedIndex: number
      readonly wantFence: boolean
      readonly wantShutdown: boolean
      readonly offlineDirectories: readonly Uuid[]
      /** Their paths, in the same order. Older brokers do not send them. */
      readonly offlinePaths?: readonly string[]
      /** The log directories whose disk is full. */
      readonly fullDirectories?: readonly Uuid[]
    }
    response: {
      readonly error: ErrorCode
      readonly fenced: boolean
      readonly shuttingDown: boolean
      /** How many partitions other brokers now lead because a log directory of this broker became full. */
      readonly handedOver: number
    }
  }
  /** The state of a broker's log directories, and the replicas that it has moved between them. */
  reportDisks: {
    request: {
      readonly brokerId: number
      readonly brokerEpoch: number
      readonly logDirs: readonly LogDirReport[]
      readonly assignments: readonly DirectoryAssignment[]
    }
    response: Outcome
  }
  /** A broker has written new generations into its log directories. */
  reportGenerations: {
    request: {
      readonly brokerId: number
      readonly brokerEpoch: number
      readonly generations: readonly DirectoryGeneration[]
    }
    response: Outcome
  }
  /** The broker is dead or unreachable. Nothing changes if this incarnation is fenced already. */
  fenceBroker: { request: { readonly brokerId: number; readonly brokerEpoch: number }; response: Outcome }
  /** As `fenceBroker`, for brokers that were found dead together. Those with another epoch are left out. */
  fenceBrokers: {
    request: { readonly brokers: readonly { readonly brokerId: number; readonly brokerEpoch: number }[] }
    response: Outcome
  }
  /** Makes the elections that an earlier controller left undone when it failed in a split decision. The response is the number of changes. */
  settlePartitions: { request: object; response: number }
  unregisterBroker: { request: { readonly brokerId: number }; response: Outcome }
  alterPartitions: {
    request: { readonly brokerId: number; readonly brokerEpoch: number; readonly items: readonly IsrProposal[] }
    response: readonly IsrResponse[]
  }
  /** The broker has quarantined some of its replicas. */
  quarantine: {
    request: {
      readonly brokerId: number
      readonly brokerEpoch: number
      readonly partitions: readonly QuarantineReport[]
    }
    response: Outcome
  }
  /** Replaces leaders that lack acknowledged records. The response has the leaders that were replaced. */
  replaceLeaders: {
    request: { readonly brokerId: number; readonly brokerEpoch: number; readonly missing: readonly MissingRecords[] }
    response: readonly ReplacedLeader[]
  }
  /** Each partition is decided separately. The response has the order of the request. */
  alterReassignments: {
    request: {
      readonly partitions: readonly Reassignment[]
      /** If false, the number of replicas must not change. */
      readonly mayChangeFactor: boolean
    }
    response: readonly ReassignmentResult[]
  }
  /** The reassignments in progress of these partitions, or (null) of all. Unknown topics and partitions are left out. */
  listReassignments: {
    request: { readonly topics: readonly { readonly name: string; readonly partitions: readonly number[] }[] | null }
    response: readonly PartitionImage[]
  }
  electLeaders: {
    request: {
      readonly election: 'preferred' | 'unclean'
      /** Null: all partitions. The response then leaves out those that needed no election. */
      readonly partitions: readonly { readonly topic: string; readonly partition: number }[] | null
    }
    response: readonly ElectionResult[]
  }
  /** Makes preferred replicas that are in sync the leaders again, on all brokers or on these. The response is their number. */
  balanceLeaders: { request: { readonly brokers?: readonly number[] }; response: number }
  /** One step of automatic balancing. */
  balanceReplicas: BalancerStep
  /** Each ACL is decided separately. An ACL that already exists is not an error. */
  createAcls: { request: { readonly acls: readonly Acl[] }; response: readonly Outcome[] }
  /** The response has the deleted ACLs of each filter. */
  deleteAcls: { request: { readonly filters: readonly AclFilter[] }; response: readonly (readonly Acl[])[] }
  /** All changes of a user are made or none. The response has each user once. */
  alterScramCredentials: {
    request: { readonly changes: readonly ScramChange[] }
    response: readonly (Outcome & { readonly user: string })[]
  }
  /** All changes of an entity are made or none. The response has the order of the request. */
  alterQuotas: {
    request: { readonly changes: readonly QuotaChange[]; readonly validateOnly: boolean }
    response: readonly Outcome[]
  }
  /** No level is raised while a node runs a release without it. */
  updateFeatures: {
    request: {
      readonly updates: readonly FeatureUpdate[]
      /** The level that each of the other controllers supports, by node ID. It is null if it is unknown. */
      readonly controllerLevels: ReadonlyMap<number, number | null>
      readonly validateOnly: boolean
    }
    response: Outcome
  }
  /** A broker's bucket and prefix; empty if it has none. The cluster adopts none while there are `outdatedNodes`. */
  locateTier: {
    request: { readonly brokerId: number; readonly location: string; readonly outdatedNodes: readonly number[] }
    response: Outcome
  }
  /** `purged` are deleted topics whose objects were removed. The response has the errors of `commits`, then those of `purged`. */
  commitTiers: {
    request: {
      readonly brokerId: number
      readonly brokerEpoch: number
      readonly commits: readonly TierCommit[]
      readonly purged: readonly Uuid[]
      readonly claim?: Uuid | null
      readonly generation?: number
    }
    response: readonly ErrorCode[]
  }
  restoreMetadata: { request: RestoreStep; response: Outcome }
  allocateProducerIds: {
    request: { readonly brokerId: number; readonly brokerEpoch: number }
    response: Outcome & { readonly first: number; readonly count: number }
  }
}

export type RequestKind = keyof Requests
export type RequestOf<K extends RequestKind> = { readonly kind: K } & Requests[K]['request']
export type ResponseOf<K extends RequestKind> = Requests[K]['response']

/** The result of `handle`. The records are atomic and must be replayed before the next request. */
export interface Decision<R> {
  readonly records: readonly MetadataRecord[]
  readonly response: R
}
