import type { DiskFaults, NetworkFaults, BucketFaults } from '@millrace/sim-world'
import type { LimitValues } from '@millrace/base'
import type { TransactionsSpec, WorkloadRates, WorkloadOptions } from '../../workload/shape.ts'
import type { BusyDisksPlan } from '../../workload/busy-disks/plan.ts'
import type { ConsumersPlan } from '../../workload/consumers/plan.ts'
import type { KeepUpPlan } from '../../workload/keep-up/plan.ts'
import type { ProgramPlan } from '../../workload/programs/plan.ts'
import type { TieredPlan } from '../../workload/tiered/plan.ts'
import type { QueuesPlan } from '../../workload/queues/plan.ts'
import type { SchedulesPlan } from '../../workload/schedules/plan.ts'
import type { StreamsPlan } from '../../workload/streams/plan.ts'
import type { Action } from './action.ts'

/** Faults of a whole node. They hit the active controller, or a broker that is not. */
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
  /** `queued.max.request.bytes`. */
  readonly requestBudgetBytes?: number
  /** The maximum stack depth of a node. */
  readonly stackFrames?: number
}

/** How a cluster is lost and restored. */
export interface RestoresPlan {
  readonly bucket: BucketFaults
  /** The restore gets the bucket as it is at this time, or after the first backup if that is later. */
  readonly lossUs: number
  /** Instead, topics are deleted by mistake after the faults, and an earlier point is restored. */
  readonly isMistake: boolean
  /** The number of faults during each restore. With two entries, the restored cluster is lost too. */
  readonly interruptions: readonly number[]
}

/** A topic is deleted and undeleted. */
export interface Accident {
  /** Whether the deletion takes a last restore point, as `millrace topic delete` does. */
  readonly isSafe: boolean
  /** Whether another topic takes the name before the undelete. */
  readonly isReused: boolean
  readonly absentMs: number
  /** When a broker is killed. One that is killed before the deletion returns after the undelete. */
  readonly kill: 'never' | 'before' | 'deletion' | 'undelete'
}

export interface UndeletesPlan {
  readonly bucket: BucketFaults
  /** All accidents happen to this topic, and only the applications that use it run. */
  readonly topic: string
  readonly accidents: readonly Accident[]
}

/** The plan of a share group, and the fault that a node has during all its steps. */
export interface QueuesRunPlan extends QueuesPlan {
  readonly lasting: LastingKind | null
  /** The timeout for each part of a run, once the faults have ended or only a lasting one is left. */
  readonly boundUs: number
}

/** What an operator or another program puts into a log directory. */
export interface ForeignFile {
  readonly atUs: number
  readonly node: number
  /** The path in the log directory. `*` stands for the name of a partition's directory. */
  readonly name: string
  /** Whether it is a copy of that directory. Otherwise it is a small file. */
  readonly isCopy: boolean
}

export type LastingKind = (typeof NODE_FAULTS)[number] | (typeof LOG_FAULTS)[number]

export interface LastingPlan {
  readonly kind: LastingKind
  /** Whether the faulty node is the active controller. Otherwise it is a broker that is not. */
  readonly isActive: boolean
  /** Whether the node is restarted before the fault, so that the first records are no longer in its memory. */
  readonly isCold: boolean
  /** Whether the journals of all nodes are slower than the load, so that they are never idle. */
  readonly isBusy: boolean
  /** Whether new clients have the faulty node first in their bootstrap list. Otherwise they do not know it. */
  readonly isKnown: boolean
  /** Whether the repair includes a restart. Otherwise the node must notice that the fault is gone. */
  readonly restarts: boolean
  /** Whether a partition from all nodes spares the link to the active controller, which then considers the broker healthy. */
  readonly sparesController: boolean
}

/** One node of a plan. */
export interface NodePlan {
  readonly id: number
  readonly broker: boolean
  readonly controller: boolean
  /** The drift of its clocks, in parts per million, and the error of its wall clock at the start. */
  readonly driftPpm: number
  readonly wallOffsetMs: number
}

/** The clients of a plan. */
export interface ClientsPlan {
  readonly count: number
  readonly topics: readonly TopicPlan[]
  /** Absent in plans without transactions. */
  readonly transactions?: TransactionsSpec
  /** The number of topics that are deleted and created again. Absent in plans without them. */
  readonly recurring?: number
  /** Programs that use the real client. Absent in plans without them. */
  readonly programs?: readonly ProgramPlan[]
  /** How the clients behave in a scenario that is about their requests. All other rates are random. */
  readonly rates?: Partial<WorkloadRates>
}

export interface TopicPlan {
  readonly name: string
  readonly partitions: number
  readonly replicas: number
  readonly minInSync: number
  /** Whether `unclean.leader.election.enable` is set. Absent if it is not. */
  readonly isUnclean?: true
}

/** Everything that defines a run, as plain values: it can be printed, reduced, saved and run again. */
export interface Plan {
  readonly seed: number
  readonly nodes: readonly NodePlan[]
  /** The controllers that create the cluster, the only ones in all files. The others are added later. Absent if all create it. */
  readonly initialVoters?: readonly number[]
  /** The settings in the server.properties of every node. */
  readonly properties: Readonly<Record<string, string>>
  readonly clients: ClientsPlan
  readonly network: NetworkFaults
  readonly disk: DiskFaults
  /** The mount points that all nodes see. Absent if they cannot see them. */
  readonly mounts?: readonly string[]
  /** Whether the disks are case-insensitive. Absent if they are not. */
  readonly ignoresCase?: true
  /** The operating system whose file system semantics the disks simulate. Absent for Linux. */
  readonly system?: 'macos' | 'windows'
  /** What other programs put into log directories. Absent in plans without that. */
  readonly foreign?: readonly ForeignFile[]
  /** When the faults end. */
  readonly horizonUs: number
  readonly acts: readonly Action[]
  /** The cluster migrates one of its own topics, and cuts over to the copy. Absent in plans without that. */
  readonly isMoving?: true
  /** Two operators move partitions between brokers in three racks. Absent in plans without them. */
  readonly hasOperators?: true
  /** Programs cause work that the listener holds back. Absent in plans without them. */
  readonly holdsBack?: true
  /** A client commits offsets while its coordinators are killed. Absent in plans without it. */
  readonly commitsOffsets?: true
  /** A fault of one node that lasts until the others have shown that they work without it. Absent in plans without one. */
  readonly lasting?: LastingPlan
  /** Random consumer programs, which have faults of their own. Absent in plans without them. */
  readonly consumers?: ConsumersPlan
  /** A consumer that must keep up with live traffic. Absent in plans without one. */
  readonly keepUp?: KeepUpPlan
  /** Controllers are killed while they write a divided decision. Absent in plans without that. */
  readonly killsBetweenParts?: true
  /** From this time on an operator finalizes the cluster. Absent in plans whose cluster is finalized from the start. */
  readonly finalizesAtUs?: number
  /** An operator moves replicas between the disks of each broker. Absent in plans without that. */
  readonly movesBetweenDisks?: true
  /** Workloads that share disks of a limited speed. Absent in plans without them. */
  readonly busyDisks?: BusyDisksPlan
  /** A share group. Absent in plans without one. */
  readonly queues?: QueuesRunPlan
  /** Tiered topics and their bucket. Absent in plans without them. */
  readonly tiered?: TieredPlan
  /** The loss of the cluster, and its restore from the bucket. Absent in plans without them. */
  readonly restores?: RestoresPlan
  /** Absent in plans in which no topic is undeleted. */
  readonly undeletes?: UndeletesPlan
  /** Programs that schedule records. Absent in plans without them. */
  readonly schedules?: SchedulesPlan
  /** A stream processing application. Absent in plans without one. */
  readonly streams?: StreamsPlan
  /** Absent in plans with the limits of production. */
  readonly limits?: SmallLimits
  /** Nodes that stay down after the faults have ended. The cluster must work without them. */
  readonly lost: readonly number[]
}

/** What the clients of a run do. */
export function workloadOptions({
  clients: { count, ...clients },
  horizonUs,
}: Plan): Omit<WorkloadOptions, 'bootstrap'> {
  return { clients: count, calmFromUs: horizonUs, ...clients }
}

/** The smallest `min.insync.replicas` of all topics, also of the internal ones. Without planned topics the clients may create any. */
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
