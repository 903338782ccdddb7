import type { DiskFaults, NetworkFaults, BucketFaults } from '@millrace/sim-world'
import type { LimitValues } from '@millrace/base'
import type { TransactionsSpec, WorkloadRates, WorkloadOptions } from '../../workload/shape.ts'
import type { BusyDisksPlan } from '../../workload/busy-disks/plan.ts'
import type { ConsumersPlan } from '../../workload/consumers/plan.ts'
import type { ErasuresPlan } from '../../workload/erasures/plan.ts'
import type { KeepUpPlan } from '../../workload/keep-up/plan.ts'
import type { ProgramPlan } from '../../workload/programs/plan.ts'
import type { TieredPlan } from '../../workload/tiered/plan.ts'
import type { QueuesPlan } from '../../workload/queues/plan.ts'
import type { SchedulesPlan } from '../../workload/schedules/plan.ts'
import type { ServicesPlan } from '../../workload/services/plan.ts'
import type { StreamsPlan } from '../../workload/streams/plan.ts'
import type { Action } from './action.ts'
import type { BackupsPlan } from './backups.ts'
import type { ClosedPortsPlan, ComparisonPlan, MaintenancePlan, SickPlan, WorseningPlan } from './degraded.ts'
import type { ScrubPlan } from './scrub.ts'

/** Faults of a whole node. They hit either the active controller or another broker. */
export const NODE_FAULTS = [
  'dead',
  'frozen',
  'crash-loop',
  'cut-from-nodes',
  'hears-no-node',
  'reaches-no-node',
  'cut-from-one-node',
  'link-flaps',
  'disk-hangs',
  'first-disk-hangs',
  'raft-store-hangs',
  'disk-crawls',
  'disk-full',
  'syncs-fail',
] as const

/** Faults that concern only the logs of a broker. */
export const LOG_FAULTS = ['last-disk-hangs', 'last-disk-fails', 'bad-sector', 'shortened-file'] as const

/** The limits that are smaller in a run than in production. */
export type SmallLimits = LimitValues & {
  /** The value of `queued.max.request.bytes`. */
  readonly requestBudgetBytes?: number
  /** The maximum stack depth of a node. */
  readonly stackFrames?: number
}

/** Why the survivor may lack what the other nodes have. With `metadata`, only its metadata log falls behind. */
type Staleness = 'none' | 'isolated' | 'killed' | 'power-cut' | 'metadata'

/** The loss of most nodes, and the recovery from one. */
export interface RecoveryPlan {
  readonly survivor: number
  readonly staleness: Staleness
  /** How long the other nodes continue without the survivor. */
  readonly staleUs: number
  readonly hasBucket: boolean
  /** The lost nodes that are started with empty disks before the recovery. The others return with their data. */
  readonly wiped: readonly number[]
  /** How many power cuts interrupt the command. */
  readonly interruptions: number
  /** The topic in which a bit of the survivor's disk flips, or null. */
  readonly rottenTopic: string | null
}

/** How a cluster is lost and restored. */
export interface RestoresPlan {
  readonly bucket: BucketFaults
  /**
   * The time at which the cluster is lost. The restore uses a copy of the bucket as of that time. The loss is postponed
   * if the first backup has not finished yet.
   */
  readonly lossUs: number
  /**
   * If true, the disaster is an accidental deletion of topics, so an earlier restore point is used. If false, the whole
   * cluster is lost.
   */
  readonly isMistake: boolean
  /**
   * For each restore, the number of faults to inject while it runs. With two entries, the restored cluster is lost in
   * turn and a second restore follows.
   */
  readonly interruptions: readonly number[]
}

/** An accidental topic deletion, followed by an undelete. */
export interface Accident {
  /** Whether the deletion takes a last restore point, as `millrace topic delete` does. */
  readonly isSafe: boolean
  /** Whether another topic takes the name before the undelete. */
  readonly isReused: boolean
  readonly absentMs: number
  /**
   * The stage at which a broker is killed. With `before`, the broker stays down through both the deletion and the
   * undelete.
   */
  readonly kill: 'never' | 'before' | 'deletion' | 'undelete'
}

export interface UndeletesPlan {
  readonly bucket: BucketFaults
  /** The topic that is deleted and undeleted. Applications that do not use this topic are not started. */
  readonly topic: string
  readonly accidents: readonly Accident[]
}

/**
 * The plan for a share group run. `lasting` is an optional node fault that stays in effect through all steps of the
 * plan.
 */
export interface QueuesRunPlan extends QueuesPlan {
  readonly lasting: LastingKind | null
  /** The timeout for each phase of a run, once all transient faults have ended. */
  readonly boundUs: number
}

/** What an operator or another program puts into a log directory. */
export interface ForeignFile {
  readonly atUs: number
  readonly node: number
  /** The path in the log directory. `*` stands for the name of a partition's directory. */
  readonly name: string
  /** Whether to copy a partition's directory, instead of creating a small file. */
  readonly isCopy: boolean
}

export type LastingKind = (typeof NODE_FAULTS)[number] | (typeof LOG_FAULTS)[number]

export interface LastingPlan {
  readonly kind: LastingKind
  /** Whether the faulty node is the active controller, instead of another broker. */
  readonly isActive: boolean
  /**
   * Whether the node is restarted before the fault, so that it must read the earliest records from disk instead of
   * memory.
   */
  readonly isCold: boolean
  /** Whether records arrive faster than the nodes' journals can write them, so that the journals are never idle. */
  readonly isBusy: boolean
  /** If true, new clients have the faulty node first in their bootstrap list. If false, the list omits that node. */
  readonly isKnown: boolean
  /**
   * Whether the repair includes a restart. Without a restart, the node must notice by itself that the fault is gone.
   */
  readonly restarts: boolean
  /** Whether an isolated broker keeps its link to the active controller, which then considers it healthy. */
  readonly sparesController: boolean
}

export interface NodePlan {
  readonly id: number
  readonly broker: boolean
  readonly controller: boolean
  readonly rack?: string
  /** The node's clock drift in parts per million, and the initial error of its wall clock. */
  readonly driftPpm: number
  readonly wallOffsetMs: number
}

export interface ClientsPlan {
  readonly count: number
  readonly topics: readonly TopicPlan[]
  /** The transactional workload, if any. */
  readonly transactions?: TransactionsSpec
  /** The number of topics that are repeatedly deleted and recreated. */
  readonly recurring?: number
  /** Programs that use the real client. */
  readonly programs?: readonly ProgramPlan[]
  /** Client rates that the scenario fixes. All other rates are random. */
  readonly rates?: Partial<WorkloadRates>
}

export interface TopicPlan {
  readonly name: string
  readonly partitions: number
  readonly replicas: number
  readonly minInSync: number
  /** Whether `unclean.leader.election.enable` is set. */
  readonly isUnclean?: true
}

/** Everything that defines a run, as plain values: it can be printed, reduced, saved and run again. */
export interface Plan {
  readonly seed: number
  readonly nodes: readonly NodePlan[]
  /**
   * The controllers that bootstrap the cluster and are listed in the config files. The rest are added later. Default:
   * all.
   */
  readonly initialVoters?: readonly number[]
  /** The settings in the server.properties of every node. */
  readonly properties: Readonly<Record<string, string>>
  readonly clients: ClientsPlan
  readonly network: NetworkFaults
  readonly disk: DiskFaults
  /** The mount points that the nodes see. If absent, nodes cannot see mount points. */
  readonly mounts?: readonly string[]
  /** Whether the disks are case-insensitive. */
  readonly ignoresCase?: true
  /** The operating system whose file system semantics the disks simulate. Absent for Linux. */
  readonly system?: 'macos' | 'windows'
  /** Files that other programs put into log directories. */
  readonly foreign?: readonly ForeignFile[]
  /** The virtual time at which fault injection ends. */
  readonly horizonUs: number
  /** How long the workload may still run after the faults, if not as long as the scenario allows. */
  readonly workloadLimitUs?: number
  readonly acts: readonly Action[]
  /** Whether the cluster mirrors one of its own topics, and cuts over to the mirror. */
  readonly isMoving?: true
  /** Whether two operators move partitions between brokers in three racks. */
  readonly hasOperators?: true
  /** Whether programs send requests that the listener has to defer, for example because of a quota. */
  readonly holdsBack?: true
  /** Whether a client commits offsets while its coordinators are killed. */
  readonly commitsOffsets?: true
  /** Whether the nodes have small state budgets, which a careless client fills. */
  readonly hasFloods?: true
  /** A fault on one node. It lasts until the run has verified that the cluster works without that node. */
  readonly lasting?: LastingPlan
  /** Random consumer programs, which have faults of their own. */
  readonly consumers?: ConsumersPlan
  /** A consumer that must keep up with live traffic. */
  readonly keepUp?: KeepUpPlan
  /** Whether controllers are killed partway through a change that spans several metadata entries. */
  readonly killsBetweenParts?: true
  /** When an operator starts finalizing the upgrade. If absent, the cluster starts finalized. */
  readonly finalizesAtUs?: number
  /** The periods for which an operator demotes brokers. */
  readonly demotions?: readonly { readonly node: number; readonly fromUs: number; readonly toUs: number }[]
  /** Whether an operator moves replicas between the disks of each broker. */
  readonly movesBetweenDisks?: true
  /** Workloads that compete for speed-limited disks. */
  readonly busyDisks?: BusyDisksPlan
  /** A node that is sick, or only looks so. */
  readonly sick?: SickPlan
  /** A node whose connections fail in one direction. */
  readonly closedPorts?: ClosedPortsPlan
  /** Two slow disks, whose delays change. */
  readonly worsening?: WorseningPlan
  /** A fault that runs twice: without and with demotion and fast fencing. */
  readonly comparison?: ComparisonPlan
  /** An operator who works on a degraded cluster. */
  readonly maintenance?: MaintenancePlan
  readonly scrub?: ScrubPlan
  readonly erasures?: ErasuresPlan
  /** A share group workload. */
  readonly queues?: QueuesRunPlan
  /** Tiered topics and their bucket. */
  readonly tiered?: TieredPlan
  /** The loss of the cluster, and its restore from the bucket. */
  readonly restores?: RestoresPlan
  readonly recovery?: RecoveryPlan
  /** Accidental topic deletions and their undeletes. */
  readonly undeletes?: UndeletesPlan
  readonly backups?: BackupsPlan
  /** Programs that schedule records. */
  readonly schedules?: SchedulesPlan
  /** A service whose instances use the KafkaJS replacement or the client. */
  readonly services?: ServicesPlan
  /** A stream processing application. */
  readonly streams?: StreamsPlan
  /** Reduced internal limits. If absent, the production limits apply. */
  readonly limits?: SmallLimits
  /** Nodes that stay down after the faults have ended. The cluster must work without them. */
  readonly lost: readonly number[]
}

/** Derives the options of the client workload from a plan. */
export function workloadOptions({
  clients: { count, ...clients },
  horizonUs,
}: Plan): Omit<WorkloadOptions, 'bootstrap'> {
  return { clients: count, calmFromUs: horizonUs, ...clients }
}

/**
 * Returns the smallest `min.insync.replicas` of any topic, including internal topics. Returns 1 if the plan lists no
 * topics, because the clients may then create topics with any setting.
 */
export function lowestMinInSync({ nodes, clients: { topics } }: Plan): number {
  if (topics.length === 0) return 1
  return Math.min(defaultReplication(nodes).minInSync, ...topics.map(({ minInSync }) => minInSync))
}

export function defaultReplication(nodes: readonly NodePlan[]): {
  readonly replicas: number
  readonly minInSync: number
} {
  const replicas = Math.min(3, nodes.filter(({ broker }) => broker).length)
  return { replicas, minInSync: Math.max(1, replicas - 1) }
}
