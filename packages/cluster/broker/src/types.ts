import type {
  Address,
  Done,
  ErrorCode,
  Histogram,
  IoError,
  StateOwner,
  Timer,
  Uuid,
  World,
  ReadMemory,
} from '@millrace/base'
import type { GroupRequest, GroupView, Reply } from '@millrace/groups'
import { type ClusterImage, type PartitionImage, type TopicClosure } from '@millrace/metadata'
import type { MirrorSource } from '@millrace/settings'
import type { EpochEnd, FlushMode, LogSlice, TimestampHit } from '@millrace/storage'
import type { AbortedRange } from '@millrace/tiering'
import type { BatchOrigin, ProducerIdentity, ProducerView } from '@millrace/transactions'
import type { BrokerFailures } from './controller-link/broker-failures.ts'
import type { ProducerIdBlocks } from './controller-link/producer-id-blocks.ts'
import type { AppendCallback, AppendProgress } from './replicas/produce-queue.ts'
import type { SharePartitions, ShareStates } from './share/types.ts'
import type { PartitionProducers, ProducerBudget } from './producers/producer-budget.ts'
import type { StateLedgers } from './state-ledgers.ts'
import type { ShareOffsets } from './lag/types.ts'
import type { ProducedTransaction, ReplicaTransactions, Transactions } from './transactions/types.ts'
import type { RemoteSizes } from './tiering/status.ts'
import type { BrokerIntegrity } from './integrity/types.ts'
import type { BrokerErasures } from './erasure/types.ts'

/** The configuration of a broker. Values are validated already; times are in milliseconds. */
export interface BrokerConfig {
  readonly nodeId: number
  /**
   * The cluster ID from `meta.properties`, or null if the node has not joined a cluster yet. Controllers with a
   * different ID are rejected.
   */
  readonly clusterId: Uuid | null
  /**
   * If `clusterId` is null, called once with the ID that registration returned. The caller writes it to
   * `meta.properties`.
   */
  readonly clusterIdLearned: (id: Uuid) => void
  /** Called with the cluster's metadata level whenever the broker has applied metadata. */
  readonly finalized?: (level: number) => void
  readonly rack: string | null
  readonly incarnationId: Uuid
  /** The listeners for clients. */
  readonly listeners: readonly BrokerListenerConfig[]
  /** The address at which other nodes reach this broker. */
  readonly peerAddress: Address
  /** The address of this node's HTTP endpoint, if any. Other nodes use it to direct HTTP clients to this node. */
  readonly httpAddress?: Address | null
  readonly httpProtocol?: SecurityProtocol
  /** All nodes that may lead the controller quorum. */
  readonly controllers: readonly { readonly id: number; readonly address: Address }[]
  readonly logDirs: readonly BrokerLogDirectory[]
  readonly flushMode: FlushMode
  /** Every key of server.properties as text, for DescribeConfigs and topic defaults. */
  readonly properties: ReadonlyMap<string, string>
  readonly heartbeatMs: number
  readonly sessionTimeoutMs: number
  readonly replicaLagTimeMaxMs: number
  readonly maxRequestBytes: number
  readonly idleConnectionMs: number
  readonly controlledShutdownTimeoutMs: number
}

export interface BrokerLogDirectory {
  readonly path: string
  /** The directory's ID, or all zeros if it could not be read. */
  readonly directoryId: Uuid
  /** Why the directory cannot be used. If set, its replicas are offline. */
  readonly failure?: IoError | null
}

export interface BrokerListenerConfig {
  readonly name: string
  readonly bind: Address
  readonly advertised: Address
  readonly securityProtocol: SecurityProtocol
}

/** Kafka's security protocols: with or without TLS, and with or without SASL authentication. */
export type SecurityProtocol = 'PLAINTEXT' | 'SSL' | 'SASL_PLAINTEXT' | 'SASL_SSL'

export interface ReadLimits {
  readonly maxBytes: number
  /** The leader epoch that the client expects; -1 skips the check. */
  readonly currentLeaderEpoch: number
  /**
   * The leader epoch of the last record that the client fetched, or -1 if unknown. It lets us detect that the client
   * has read records that were since truncated, and report where its history diverges from this log.
   */
  readonly lastFetchedEpoch?: number
  /** The isolation level: 0 for `read_uncommitted`, 1 for `read_committed`. */
  readonly isolation: 0 | 1
  /** If false, followers serve reads too, below their own high watermark. */
  readonly leaderOnly?: boolean
  /** Whether the client sent its rack, which means that it honours `preferredReplica`. */
  readonly hasRack?: boolean
  /** Chooses a follower that the client should read from instead. */
  readonly selector?: ReplicaSelector | null
  /** The allocator for read buffers. By default, each read allocates a new buffer. */
  readonly memory?: ReadMemory
  /** Set if the caller of `fetchState` needs only the offsets. Nothing is downloaded, and `availableBytes` is 0. */
  readonly offsetsOnly?: boolean
}

/** The result of a consumer's read. */
export interface ReplicaSlice extends LogSlice {
  /** For `read_committed`: the aborted transactions that overlap the batches, in the order of their markers. */
  readonly aborted?: readonly AbortedRange[]
  /**
   * Whether the slice is empty because its records are still being downloaded. The replica notifies its watchers when
   * they arrive.
   */
  readonly isPending?: boolean
}

/** The offsets that a client can look up by sending the special timestamps -4, -5 and -6 in ListOffsets. */
export type TierBoundary = 'earliestLocal' | 'latestTiered' | 'earliestPendingUpload'

/** The constraints of an offset lookup. */
export interface OffsetLimits {
  /** The leader epoch that the client expects; -1 skips the check. */
  readonly currentLeaderEpoch: number
  /** The isolation level: 0 for `read_uncommitted`, 1 for `read_committed`. */
  readonly isolation: 0 | 1
}

export interface OffsetResult {
  readonly error: ErrorCode
  readonly offset: number
  readonly leaderEpoch: number
}

/** The response to OffsetForLeaderEpoch. */
export interface EpochEndResult {
  readonly error: ErrorCode
  readonly epoch: number
  readonly endOffset: number
}

/** A follower in the ISR, as its leader knows it. */
export interface InSyncFollower {
  readonly brokerId: number
  /** The offset up to which the follower has acknowledged records, or -1 if unknown. */
  readonly durableEnd: number
  readonly logStart: number
}

/** Chooses the replica that serves a fetch (KIP-392). */
export interface ReplicaSelector {
  /** Whether consumers should not read from a follower on this broker. */
  avoids(brokerId: number): boolean
  /** Returns the broker id of a follower, or -1 for the leader. */
  choose(followers: readonly InSyncFollower[]): number
}

/** Describes what a consumer can fetch at an offset. The other fields are valid only if `error` is NONE. */
export interface FetchState {
  readonly error: ErrorCode
  readonly highWatermark: number
  readonly lastStableOffset: number
  readonly logStart: number
  /** The offset at which reads with this isolation level stop. Absent if nothing may be read. */
  readonly readableEnd?: number
  /**
   * The estimated number of readable bytes. It is 0 only if there are no records or they are still being downloaded.
   */
  readonly availableBytes: number
  /** Where the client's records diverge from this log. If set, `availableBytes` is 0. */
  readonly diverging: EpochEnd | null
  /** The in-sync replica to fetch from instead, or -1. If there is one, `availableBytes` is 0. */
  readonly preferredReplica: number
  /** Whether the topic is being deleted, in which case no records are delivered. */
  readonly isClosed?: boolean
}

/**
 * A partition replica, as exposed to the Kafka API handlers. Each method checks that the broker is serving and that the
 * leader and leader epoch match, and reports failures as Kafka error codes.
 */
export interface Replica {
  readonly topicId: Uuid
  readonly topic: string
  readonly partition: number
  readonly produced: ProducedBatches
  readonly transactions: ReplicaTransactions
  readonly copied: CopiedLog & LoadedLog
  /**
   * A version number that changes whenever the result of `fetchState` may have changed. A reader at the end of the log
   * uses it to skip that call. No two replicas on this broker have the same number. Null if the version is unknown.
   */
  readonly revision: number | null
  fetchState(offset: number, limits: ReadLimits): FetchState
  /** Reads complete batches that the client may read, like `PartitionLog.read`. Call `fetchState` first. */
  read(offset: number, limits: ReadLimits, done: Done<ReplicaSlice>): ReplicaSlice | null
  /**
   * Returns the latest offset, or OFFSET_NOT_AVAILABLE while a new leader does not know its high watermark. Handlers
   * translate that error for old request versions.
   */
  latestOffset(currentLeaderEpoch: number, isolation: 0 | 1): OffsetResult
  earliestOffset(currentLeaderEpoch: number): OffsetResult
  /** Returns the start or end of this replica's own log. It also works on a follower that is in sync. */
  logBoundary(boundary: 'start' | 'end', currentLeaderEpoch: number): OffsetResult
  /** Returns the offset of a tier boundary, or -1 if the partition has no such boundary. */
  tierOffset(boundary: TierBoundary, currentLeaderEpoch: number): OffsetResult
  /** Finds the first record with this timestamp or a later one; null if there is none that the client may read. */
  offsetForTimestamp(
    timestamp: number,
    limits: OffsetLimits,
    done: (error: ErrorCode, hit: TimestampHit | null) => void,
  ): void
  maxTimestamp(limits: OffsetLimits, done: (error: ErrorCode, hit: TimestampHit | null) => void): void
  /**
   * Handles OffsetForLeaderEpoch. `epoch` and `endOffset` are -1 for an unknown epoch. Calls `done` synchronously,
   * unless the epoch ends in the remote tier.
   */
  epochEnd(epoch: number, currentLeaderEpoch: number, done: (result: EpochEndResult) => void): void
  /**
   * Handles DeleteRecords, where offset -1 means the high watermark. Calls `done` once every in-sync replica has
   * advanced its log start. On timeout, the caller must cancel the returned timer.
   */
  deleteRecords(offset: number, done: (error: ErrorCode, lowWatermark: number) => void): Timer
  /** The idempotent producers in this replica's log, or the reason why it cannot report them. */
  activeProducers(limits: Pick<ReadLimits, 'leaderOnly'>): Iterable<ProducerView> | ErrorCode
  /**
   * Calls `moved` at the end of each turn in which the high watermark, the log start or the leadership changed, or a
   * download ended. Returns a function that unsubscribes.
   */
  watch(moved: () => void): () => void
  readonly sizeBytes: number
  /** The log end offset minus the high watermark, for DescribeLogDirs. */
  readonly lag: number
}

/** The interface through which clients and coordinators append batches to a leader. */
export interface ProducedBatches {
  /**
   * Whether any batches are waiting to be written. If not, the replica holds no reference to the memory passed to
   * `append`.
   */
  readonly hasStaged: boolean
  /** The partition's producers. A client's batch from any other needs admission by `ProducerBudget`. */
  readonly knownProducers: PartitionProducers
  /** Why an append would be rejected now, or NONE. */
  appendRejection(acks: 0 | 1 | -1): ErrorCode
  /**
   * Appends a validated batch at the end of this event loop turn. The replica may modify and retain the batch. The
   * callback runs once, asynchronously: after the write for acks=1, after the commit for acks=all (-1), and only on
   * errors for acks=0.
   *
   * An idempotent producer's retry gets the original response and is not written again. A batch with a sequence gap is
   * rejected. `origin` selects the rules for sequence numbers.
   */
  append(batch: Uint8Array, acks: 0 | 1 | -1, callback: AppendCallback, origin?: BatchOrigin): void
  /**
   * If batches are waiting for an overloaded disk, returns true and later calls `done`, once they are written or
   * rejected. Otherwise returns false. Use it to pause reading from an acks=0 client, which has no other backpressure.
   */
  awaitDrain(done: () => void): boolean
}

/** The interface through which a leader mirrors a partition from another cluster. */
export interface CopiedLog {
  /** The source topic, or null for a regular topic. Clients cannot write to a mirror topic. */
  readonly source: MirrorSource | null
  /** The log end offset, which may be above the high watermark. */
  readonly endOffset: number
  /**
   * Whether the topic's cleanup policy includes compaction. For a mirror topic, this means that the source cluster
   * compacts the records. Local compaction starts only after promotion.
   */
  readonly isCompacted: boolean
  /** How long compaction keeps tombstones (`delete.retention.ms`). */
  readonly deleteRetentionMs: number
  /** The wall-clock time of the last append, even if that was before the broker started. */
  readonly writtenMs: number
  /** Returns the producers with an open transaction, oldest transaction first. */
  openTransactions(): readonly ProducerView[]
  /**
   * Appends batches with their original offsets. Errors:
   *
   * - REQUEST_TIMED_OUT: the disk is overloaded.
   * - POLICY_VIOLATION: this is not a mirror topic.
   * - OFFSET_OUT_OF_RANGE: the batches do not continue the log.
   */
  append(batches: readonly Uint8Array[]): ErrorCode
}

/** The interface through which a leader loads its log from a restore point. */
export interface LoadedLog {
  /** Whether the log is being restored, which blocks all other writes. */
  readonly isLoading: boolean
  readonly closure: TopicClosure | null
  /**
   * The high watermark, even while the topic is closed to clients. It is -1 while a new leader does not know it, and
   * null on a follower.
   */
  readonly committedEnd: number | null
  /**
   * Like `CopiedLog.append`, but also preserves leader epochs. Returns CORRUPT_MESSAGE if the batches are damaged or do
   * not continue the log.
   */
  load(batches: readonly Uint8Array[]): ErrorCode
  /** Whether the log has neither batches nor producer state. */
  readonly isBlank: boolean
  /**
   * Initializes the producer state of an empty log and its followers. `state` describes the records before the log's
   * start. Returns false unless this replica is the leader and its topic is being restored.
   */
  inheritProducers(state: Uint8Array): boolean
  /** Whether the inherited producer state is on disk and all in-sync followers have acknowledged it. */
  readonly isStateReplicated: boolean
}

/** The replicas of this broker. */
export interface Replicas {
  /**
   * Returns the replica or an error code: 3 unknown partition, 6 not on this broker, 56 offline, 100 unknown topic id.
   */
  find(topic: string, partition: number): Replica | ErrorCode
  findById(topicId: Uuid, partition: number): Replica | ErrorCode
  /**
   * Whether this broker leads a new partition and is about to serve it, so that a request should wait instead of
   * failing.
   */
  isCreatingLeader(topicId: Uuid, partition: number): boolean
  all(): Iterable<Replica>
  directories(): readonly {
    readonly path: string
    readonly usableBytes: number
    readonly totalBytes: number
    readonly error: ErrorCode
    readonly isCordoned: boolean
    /** Whether the controller has recorded that the directory is full or stalled. */
    readonly isFull: boolean
    readonly replicas: readonly Replica[]
    /** The directory's replicas that are out of service, for example while being created or moved. */
    readonly inactive: readonly StoredReplica[]
  }[]
}

/** A replica as DescribeLogDirs lists it. */
export type StoredReplica = Pick<Replica, 'topic' | 'partition' | 'sizeBytes' | 'lag'>

/** A request to place this broker's replica of a partition in a given log directory. */
export interface LogDirTarget {
  readonly topic: string
  readonly partition: number
  readonly path: string
}

/**
 * The partial copy of a replica in the log directory that it is moving to. Its lag is estimated by comparing its size
 * with that of the current log.
 */
export type FutureReplica = StoredReplica & LogDirTarget

/** Moves of replicas between the log directories of this broker. */
export interface LogDirMoves {
  /**
   * Requests the moves, and calls `done` (possibly synchronously) with an error code for each. Accepted moves survive a
   * restart.
   */
  alter(targets: readonly LogDirTarget[], done: (errors: readonly ErrorCode[]) => void): void
  futureReplicas(): readonly FutureReplica[]
}

/** Requests to the active controller. */
export interface ControllerLink {
  /** Returns the address at which this broker would connect to a controller, or null if it knows none. */
  controllerAddress?(id: number): Address | null
  /**
   * Forwards an admin request to the active controller, and calls `done` once this broker has applied the resulting
   * metadata. On timeout, the error is NOT_CONTROLLER if the request was definitely not executed, and REQUEST_TIMED_OUT
   * if it may have been.
   */
  forward(request: ForwardRequest, done: (error: ErrorCode, body: Uint8Array | null) => void): void
  /**
   * Requests a block of unused producer IDs. `done` receives the block's first ID and its size. If no controller
   * responds, the error is COORDINATOR_LOAD_IN_PROGRESS and the caller must retry.
   */
  allocateProducerIds(done: (error: ErrorCode, first: number, count: number) => void): void
  /** The active controller's node id, or -1. */
  readonly controllerId: number
  readonly brokerEpoch: number
}

export interface ForwardRequest {
  readonly apiKey: number
  readonly apiVersion: number
  readonly clientId: string
  /** The sender, such as `User:alice`. Missing for requests of the broker itself. */
  readonly principal?: string
  readonly body: Uint8Array
  readonly timeoutMs: number
}

/**
 * A request to a group coordinator. Unless it is cancelled, exactly one of `completed` and `failed` is called, possibly
 * synchronously.
 */
export interface GroupCall<R> {
  readonly groupId: string
  /** Whether to wait a few seconds for a loading coordinator, instead of failing immediately. */
  readonly waitsForLoading?: boolean
  /** The client that is charged if the request creates state. Without one, the request is exempt from the budget. */
  readonly client?: StateOwner | null
  /**
   * How many bytes of the request the coordinator will keep in memory. If the memory limit for group members is
   * reached, a large request fails with a retriable error.
   */
  readonly retainedBytes?: number
  request(reply: Reply<R>): GroupRequest
  completed(response: R): void
  /** Called if the coordinator is unavailable or fails, or has no room for a new group (GROUP_MAX_SIZE_REACHED). */
  failed(error: ErrorCode): void
}

export type ListedGroups = readonly {
  readonly groupId: string
  readonly protocolType: string
  readonly state: string
  readonly type: string
}[]

/** The groups that this broker coordinates, as exposed to the Kafka API handlers. */
export interface Groups {
  /** Sends a request to the coordinator, if that is this broker. The returned function cancels the request. */
  submit<R>(call: GroupCall<R>): () => void
  /**
   * Like `submit`, for transactional offset commits. It first verifies that the group's offsets partition is part of
   * the transaction, so `failed` may also receive a transaction coordinator error.
   */
  submitInTransaction<R>(call: GroupCall<R>, producer: ProducerIdentity, transaction: ProducedTransaction): () => void
  /** Returns the `__consumer_offsets` partition number of a group. This works even before the topic exists. */
  partitionOf(groupId: string): number
  /**
   * Returns the partition whose leader coordinates the group. If `__consumer_offsets` does not exist, starts creating
   * it and returns null.
   */
  coordinatorPartition(groupId: string): PartitionImage | null
  /**
   * Whether this broker has only just become the coordinator of this group, or of any group if the argument is null.
   */
  isStarting(groupId: string | null): boolean
  /** Returns whether `__share_group_state` exists, and starts creating it if not. */
  prepareShareState(): boolean
  /**
   * Lists the groups that this broker coordinates, filtered by state and type. Returns COORDINATOR_LOAD_IN_PROGRESS
   * while any of its `__consumer_offsets` partitions is loading.
   */
  list(states: readonly string[], types: readonly string[]): ListedGroups | ErrorCode
  /**
   * The current state of a group. GROUP_ID_NOT_FOUND if it doesn't exist, NOT_COORDINATOR if another broker coordinates
   * it, COORDINATOR_LOAD_IN_PROGRESS or COORDINATOR_NOT_AVAILABLE while no broker can serve it.
   */
  view(groupId: string): GroupView | ErrorCode
  /** Returns the live state of all groups, for metrics. Skips partitions that are still loading. */
  views(): Iterable<GroupView>
}

/** The measurements of the event loop and the disks, which explain slow requests. */
export interface BrokerLoad {
  /** Estimates how much of a wait was caused by event loop lag. */
  readonly lag: { shareOf(fromUs: number, nowUs: number): number }
  readonly counters: { readonly stalls: number; readonly stalledUs: number }
  readonly disks: readonly { readonly path: string; readonly fsyncs: Histogram }[]
}

/** The broker components that the Kafka API handlers use. */
export interface BrokerContext {
  readonly world: World
  readonly config: BrokerConfig
  readonly image: ClusterImage
  readonly replicas: Replicas
  readonly integrity: BrokerIntegrity
  readonly erasures: BrokerErasures
  /** The lag of the demoted brokers in the partitions that this broker leads. */
  demotedFollowers(): readonly DemotedFollower[]
  readonly logDirMoves: LogDirMoves
  /** Writes the high watermarks to disk now, instead of at the next interval. */
  checkpoint(done: Done<void>): void
  readonly controller: ControllerLink
  readonly groups: Groups
  readonly transactions: Transactions
  readonly shareStates: ShareStates
  readonly shareOffsets: ShareOffsets
  readonly sharePartitions: SharePartitions
  readonly producerIds: ProducerIdBlocks
  readonly ledgers: StateLedgers
  readonly producerBudget: ProducerBudget
  readonly failures: BrokerFailures
  readonly load: BrokerLoad
  /** Returns the sizes of a replica's remote tier, or null if its topic is not tiered. */
  remoteSizes(replica: Replica): RemoteSizes | null
}

export type { AppendCallback, AppendProgress, PartitionImage }

/** A broker that is demoted or on probation, as the leader of some of its partitions sees it. */
export interface DemotedFollower {
  readonly id: number
  /** The number of its replicas that are outside the ISR. */
  readonly replicas: number
  /** The largest lag among those replicas. */
  readonly lagMs: number
  /** The partitions in which it can take over. */
  readonly standbyOf: readonly { readonly topicId: Uuid; readonly partition: number }[]
}
