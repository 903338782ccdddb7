import type { ErrorCode, Uuid } from '@millrace/base'
import type { Acl, AclFilter, ScramCredential, ScramMechanism } from '@millrace/security'
import type { BalancerStep } from './balancer/progress.ts'
import type { Demotion, DirectoryGeneration, EndpointImage, PartitionImage, Unreachable } from './image/image.ts'
import type { DirectoryAssignment, LogDirReport } from './brokers/log-dirs.ts'
import type { MetadataRecord } from './records/records.ts'
import type { RestoreStep } from './tiering/restore-state.ts'
import type { TierCommit } from './tiering/tier-head.ts'
import type { TableRows } from './records/table-records.ts'

/** The outcome of one part of a request. `message` is human-readable; null if the error code is sufficient. */
export interface Outcome {
  readonly error: ErrorCode
  readonly message: string | null
}

export interface NewTopic {
  readonly name: string
  /** The number of partitions, or -1 to use the default or `assignments`. */
  readonly partitions: number
  /** The replication factor, or -1 to use the default or `assignments`. */
  readonly replicationFactor: number
  /** The replicas of each partition; empty to let the controller place them. */
  readonly assignments: readonly { readonly partition: number; readonly replicas: readonly number[] }[]
  readonly configs: readonly { readonly name: string; readonly value: string | null }[]
}

export interface NewTopicResult extends Outcome {
  readonly name: string
  /** The new topic's id, or the zero UUID if the topic was not created. */
  readonly topicId: Uuid
  readonly partitions: number
  readonly replicationFactor: number
  /** The topic's configuration overrides. */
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
  /** Kafka's resource type code: 2 topic, 4 broker, 32 group. Other types are rejected. */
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
  /** The paths of `offlineDirectories`, in the same order. */
  readonly offlinePaths?: readonly string[]
  readonly flushMode: 'fsync' | 'pagecache'
  readonly protocolVersion: number
  /** The broker epoch before the restart if the broker stopped cleanly, else -1. */
  readonly previousBrokerEpoch: number
  readonly damaged: readonly ReplicaName[]
  /**
   * The generation counter of each online log directory, from which the controller detects a directory that was
   * restored from a backup. A directory without a counter is not checked.
   */
  readonly generations: readonly DirectoryGeneration[]
  /** The state of the broker's log directories. */
  readonly disks?: { readonly logDirs: readonly LogDirReport[] } | null
  /** The first producer id that has not been allocated, as far as the broker knows. */
  readonly nextProducerId?: number | null
  /** True if the currently registered incarnation is known to be alive, in which case this registration is rejected. */
  readonly previousIsLive: boolean
}

export interface ReplicaName {
  readonly topicId: Uuid
  readonly partition: number
}

export interface QuarantineReport extends ReplicaName {
  /**
   * The partition epoch at the time of the report. If the epoch has changed since, the controller ignores the report.
   * The broker then reports the replica again if necessary.
   */
  readonly partitionEpoch: number
  /** True if the replica's log is missing or empty, and the broker sees no sign that it ever had records. */
  readonly blank: boolean
  /** True if the replica was quarantined before the current leader epoch began, and so has not led in it. */
  readonly hasNotLed: boolean
  /** Requests a new leader epoch, to invalidate any acknowledgements that the replica sent in the current epoch. */
  readonly revokesAcks?: boolean
}

/** Acknowledged records, at offsets [from, to), that a follower has and the leader of `leaderEpoch` lacks. */
export interface MissingRecords extends ReplicaName {
  readonly leaderEpoch: number
  readonly from: number
  readonly to: number
  /** The leader epoch of the last missing record. */
  readonly writtenEpoch: number
  /** The first epoch after `writtenEpoch` in the leader's log. */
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
  /**
   * The followers that the leader cannot reach. By setting this field, the leader offers to resign so that one of them
   * can take over. `isr` then repeats the current ISR.
   */
  readonly resignsTo?: readonly number[]
  /** The in-sync follower to which the leader hands over. `isr` repeats the current ISR here too. */
  readonly successor?: number | null
}

/** A change of leader that the controller must ask the current leader to make. */
export interface RequestedHandover extends ReplicaName {
  readonly leader: number
  readonly leaderEpoch: number
  readonly successor: number
}

export interface IsrResponse extends ReplicaName {
  readonly requestId: number
  readonly error: ErrorCode
  readonly isr: readonly number[]
  readonly leaderEpoch: number
  readonly partitionEpoch: number
}

/** A partition's target replicas. A null target cancels the reassignment in progress. */
export interface Reassignment {
  readonly topic: string
  readonly partition: number
  readonly replicas: readonly number[] | null
}

export interface ReassignmentResult extends Outcome {
  readonly topic: string
  readonly partition: number
}

/** The replicas of a leaderless partition whose brokers have reported a usable log, the most complete first. */
export interface ReplicaRanking {
  readonly topicId: Uuid
  readonly partition: number
  /** The ranking is void in any other leader epoch. */
  readonly leaderEpoch: number
  readonly longestFirst: readonly number[]
}

export interface ElectionResult extends Outcome {
  readonly topic: string
  readonly partition: number
}

export interface ScramChange {
  readonly user: string
  /** The SCRAM mechanism, or null if the client sent an unknown one. */
  readonly mechanism: ScramMechanism | null
  /** The new credential, or null to remove it. */
  readonly credential: ScramCredential | null
}

/** The changes of one entity's quota, as clients send them. */
export interface QuotaChange {
  readonly entity: readonly { readonly entityType: string; readonly entityName: string | null }[]
  readonly ops: readonly { readonly key: string; readonly value: number; readonly remove: boolean }[]
}

/** Every request that the controller's state machine handles, with its response. */
export interface Requests {
  /** The first request of each active controller. */
  formCluster: {
    request: {
      readonly clusterId: string
      /** Whether a new cluster starts at the newest metadata level, instead of the oldest. */
      readonly isFinalized?: boolean
      /** The Raft term that the controller begins, and the index of a committed entry in it. */
      readonly start?: { readonly term: number; readonly index: number }
    }
    response: Outcome
  }
  createTopics: {
    request: { readonly topics: readonly NewTopic[]; readonly validateOnly: boolean }
    response: readonly NewTopicResult[]
  }
  deleteTopics: {
    request: { readonly topics: readonly TopicToDelete[]; readonly nowMs?: number }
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
  /** The legacy AlterConfigs request, which replaces all settings of a resource. */
  alterConfigs: {
    request: {
      readonly resources: readonly (ConfigTarget & {
        readonly configs: readonly { readonly name: string; readonly value: string | null }[]
      })[]
      readonly validateOnly: boolean
    }
    response: readonly (Outcome & ConfigTarget)[]
  }
  /**
   * Registers a broker. For a new registration, `brokerEpoch` is null, because the epoch will be the index of the log
   * entry that has yet to be written. If this incarnation is already registered, the response has its existing epoch.
   */
  registerBroker: { request: RegisterBroker; response: Outcome & { readonly brokerEpoch: number | null } }
  heartbeat: {
    request: {
      readonly brokerId: number
      readonly brokerEpoch: number
      readonly appliedIndex: number
      readonly wantFence: boolean
      readonly wantShutdown: boolean
      /** Whether the shutdown may still be postponed until demoted replicas have rejoined the ISRs that need them. */
      readonly mayAwaitIsrReplacement?: boolean
      /** The shutdown is postponed unless this is the digest of the broker's leaderships (see `addLeadership`). */
      readonly checkedLeaderships?: number | null
      /** The brokers that may be about to start. This one stays fenced if it would replace one of them from the ELR. */
      readonly awaitedBrokers?: readonly number[]
      readonly offlineDirectories: readonly Uuid[]
      /** The paths of the offline directories, in the same order. */
      readonly offlinePaths?: readonly string[]
      /** The log directories whose disk is full. */
      readonly fullDirectories?: readonly Uuid[]
    }
    response: {
      readonly error: ErrorCode
      readonly fenced: boolean
      readonly shuttingDown: boolean
      /** The number of leaderships that moved to other brokers because a log directory of this broker became full. */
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
  /**
   * Records the new generation counters of a broker's log directories. The controller uses them to detect a directory
   * that is later restored from a backup.
   */
  reportGenerations: {
    request: {
      readonly brokerId: number
      readonly brokerEpoch: number
      readonly generations: readonly DirectoryGeneration[]
    }
    response: Outcome
  }
  /** Fences a dead or unreachable broker. Nothing changes if this incarnation is already fenced. */
  fenceBroker: { request: { readonly brokerId: number; readonly brokerEpoch: number }; response: Outcome }
  /** Like `fenceBroker`, for several brokers that failed together. Entries with a stale broker epoch are ignored. */
  fenceBrokers: {
    request: { readonly brokers: readonly { readonly brokerId: number; readonly brokerEpoch: number }[] }
    response: Outcome
  }
  /**
   * Runs the leader elections that are still due because the previous controller failed partway through a multi-part
   * change (see `SplitDecision`). Returns the number of changes.
   */
  settlePartitions: { request: object; response: number }
  /** Adds the replicas for which the cluster had too few brokers. Returns the topics that it has reassigned. */
  addPendingReplicas: { request: object; response: readonly string[] }
  unregisterBroker: { request: { readonly brokerId: number }; response: Outcome }
  /**
   * Sets the demotion of brokers, or lifts it with null. At most one machine can be demoted or on probation, and an
   * automatic demotion never replaces a manual one. Both are refused with POLICY_VIOLATION.
   */
  setDemotion: {
    request: { readonly brokerIds: readonly number[]; readonly demotion: Demotion | null }
    response: Outcome
  }
  /** Records whether other nodes can connect to a broker. Returns whether that has changed the metadata. */
  setReachability: {
    request: { readonly brokerId: number; readonly brokerEpoch: number; readonly unreachable: Unreachable | null }
    response: boolean
  }
  alterPartitions: {
    request: { readonly brokerId: number; readonly brokerEpoch: number; readonly items: readonly IsrProposal[] }
    response: readonly IsrResponse[]
  }
  /** Reports replicas that a broker has quarantined. */
  quarantine: {
    request: {
      readonly brokerId: number
      readonly brokerEpoch: number
      readonly partitions: readonly QuarantineReport[]
      /** The rankings for the unclean elections that the reports reopen. */
      readonly rankings?: readonly ReplicaRanking[] | undefined
    }
    response: Outcome
  }
  /** Replaces leaders that lack acknowledged records. The response has the leaders that were replaced. */
  replaceLeaders: {
    request: { readonly brokerId: number; readonly brokerEpoch: number; readonly missing: readonly MissingRecords[] }
    response: readonly ReplacedLeader[]
  }
  /** Starts or cancels reassignments, each partition independently. The results are in request order. */
  alterReassignments: {
    request: {
      readonly partitions: readonly Reassignment[]
      /** If false, the number of replicas must not change. */
      readonly mayChangeFactor: boolean
    }
    response: readonly ReassignmentResult[]
  }
  /**
   * Lists the ongoing reassignments of these partitions, or of all if `topics` is null. Unknown partitions are omitted.
   */
  listReassignments: {
    request: { readonly topics: readonly { readonly name: string; readonly partitions: readonly number[] }[] | null }
    response: readonly PartitionImage[]
  }
  electLeaders: {
    request: {
      readonly election: 'preferred' | 'unclean'
      /** The partitions, or null for all. With null, the response omits partitions that needed no election. */
      readonly partitions: readonly { readonly topic: string; readonly partition: number }[] | null
      /** If this is set, an unclean election needs the partition's ranking. */
      readonly rankings?: readonly ReplicaRanking[] | undefined
    }
    response: readonly ElectionResult[]
  }
  /** Holds the unclean elections that the topics' settings allow. Returns the number of new leaders. */
  electLongest: { request: { readonly rankings: readonly ReplicaRanking[] }; response: number }
  /**
   * Moves leadership back to preferred replicas that are in sync. `brokers` limits this to preferred replicas on those
   * brokers. The response is the number of leaders changed.
   */
  balanceLeaders: { request: { readonly brokers?: readonly number[] }; response: number }
  /** One step of automatic balancing. */
  balanceReplicas: BalancerStep
  /** Creates each ACL independently. An ACL that already exists is not an error. */
  createAcls: { request: { readonly acls: readonly Acl[] }; response: readonly Outcome[] }
  /** Deletes the matching ACLs. The response lists the deleted ACLs for each filter. */
  deleteAcls: { request: { readonly filters: readonly AclFilter[] }; response: readonly (readonly Acl[])[] }
  /** Applies each user's changes atomically. The response lists each user once. */
  alterScramCredentials: {
    request: { readonly changes: readonly ScramChange[] }
    response: readonly (Outcome & { readonly user: string })[]
  }
  /** Applies each entity's changes atomically. The results are in request order. */
  alterQuotas: {
    request: { readonly changes: readonly QuotaChange[]; readonly validateOnly: boolean }
    response: readonly Outcome[]
  }
  /** Changes feature levels. A level is raised only if all nodes support it. */
  updateFeatures: {
    request: {
      readonly updates: readonly FeatureUpdate[]
      /** The metadata level that each of the other controllers supports, by node ID. An unknown level is null. */
      readonly controllerLevels: ReadonlyMap<number, number | null>
      readonly validateOnly: boolean
    }
    response: Outcome
  }
  /** Reports a broker's tiered storage location (bucket and prefix), or an empty string if it has none. */
  locateTier: {
    request: { readonly brokerId: number; readonly location: string }
    response: Outcome
  }
  /**
   * Commits changes to remote tiers. `purged` lists deleted topics whose objects have been removed. The response has
   * the errors for `commits`, followed by those for `purged`.
   */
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
  /** An erasure from the bucket is one that the metadata has lost in a restore or recovery. It is never refused. */
  beginErasure: {
    request: { readonly id: Uuid; readonly erasure: TableRows['erasure']; readonly isFromBucket: boolean }
    response: Outcome
  }
  reportErasures: {
    request: {
      readonly brokerId: number
      readonly brokerEpoch: number
      /** All erasures in the stage `logs` for which the broker's disks are clean, or null to report nothing on them. */
      readonly logs: readonly Uuid[] | null
      readonly tiers: readonly { readonly id: Uuid; readonly partition: number; readonly leaderEpoch: number }[]
      /** The erasures for which the restore point `point` is clean. */
      readonly saved: readonly Uuid[]
      readonly point: string | null
      /** The erasures whose earlier restore points are gone. */
      readonly expired: readonly Uuid[]
      readonly nowMs: number
    }
    response: Outcome
  }
  restoreMetadata: { request: RestoreStep; response: Outcome }
  allocateProducerIds: {
    /** `wallMs` is set if the metadata may come from a backup; see `producerIdFloor`. */
    request: { readonly brokerId: number; readonly brokerEpoch: number; readonly wallMs?: number }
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
  /** The handovers to request once the records are committed. The response assumes that they succeed. */
  readonly handovers?: readonly RequestedHandover[]
}
