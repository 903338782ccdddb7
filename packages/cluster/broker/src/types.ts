import type { Address, Done, ErrorCode, Histogram, IoError, Timer, Uuid, World } from '@millrace/base'
import type { GroupRequest, GroupView, Reply } from '@millrace/groups'
import { type ClusterImage, type PartitionImage, type TopicClosure } from '@millrace/metadata'
import type { MirrorSource } from '@millrace/settings'
import type { EpochEnd, FlushMode, LogSlice, ReadMemory, TimestampHit } from '@millrace/storage'
import type { AbortedRange } from '@millrace/tiering'
import type { BatchOrigin, ProducerIdentity, ProducerView } from '@millrace/transactions'
import type { BrokerFailures } from './controller-link/broker-failures.ts'
import type { ProducerIdBlocks } from './controller-link/producer-id-blocks.ts'
import type { AppendCallback, AppendProgress } from './replicas/produce-queue.ts'
import type { SharePartitions, ShareStates } from './share/types.ts'
import type { ShareOffsets } from './lag/types.ts'
import type { ProducedTransaction, ReplicaTransactions, Transactions } from './transactions/types.ts'
import type { RemoteSizes } from './tiering/status.ts'

/** The configuration of a broker. Values are validated already; times are in milliseconds. */
export interface BrokerConfig {
  readonly nodeId: number
  /** From the `meta.properties` of the log directories; null before the node has joined a cluster. Controllers of another cluster are rejected. */
  readonly clusterId: Uuid | null
  /** Called once if `clusterId` is null, when the registration has returned it. The caller writes it into `meta.properties`. */
  readonly clusterIdLearned: (id: Uuid) => void
  readonly rack: string | null
  readonly incarnationId: Uuid
  /** The listeners for clients. */
  readonly listeners: readonly BrokerListenerConfig[]
  /** The address for other nodes. */
  readonly peerAddress: Address
  /** The address of this node's HTTP endpoint, if it has one. Other nodes refer to it in their responses. */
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
  /** Sixteen zero bytes if it could not be read. */
  readonly directoryId: Uuid
  /** Why the directory can't be used. Then its replicas are offline. */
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
  /** The leader epoch of the last record that the client has. If given, the client learns where its records diverge from this log. -1: unknown. */
  readonly lastFetchedEpoch?: number
  /** 0 read uncommitted, 1 read committed. */
  readonly isolation: 0 | 1
  /** If false, followers serve reads too, below their own high watermark. */
  readonly leaderOnly?: boolean
  /** The client has named its rack, so it follows `preferredReplica`. */
  readonly hasRack?: boolean
  /** Chooses a follower that the client should read from instead. */
  readonly selector?: ReplicaSelector | null
  /** The memory into which records are read; new memory by default. */
  readonly memory?: ReadMemory
  /** The caller of `fetchState` does not want to read: nothing is downloaded, and `availableBytes` is 0. */
  readonly offsetsOnly?: boolean
}

/** The result of a consumer's read. */
export interface ReplicaSlice extends LogSlice {
  /** For `read_committed`: the aborted transactions that overlap the batches, in the order of their markers. */
  readonly aborted?: readonly AbortedRange[]
  /** The slice is empty because the records are not downloaded yet. The replica notifies its watchers when to read again. */
  readonly isPending?: boolean
}

/** The offsets that the timestamps -4, -5 and -6 of ListOffsets ask for. */
export type TierBoundary = 'earliestLocal' | 'latestTiered' | 'earliestPendingUpload'

/** The constraints of an offset lookup. */
export interface OffsetLimits {
  /** The leader epoch that the client expects; -1 skips the check. */
  readonly currentLeaderEpoch: number
  /** 0 read uncommitted, 1 read committed. */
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
  /** The offset up to which it has acknowledged records; -1 if unknown. */
  readonly durableEnd: number
  readonly logStart: number
}

/** Chooses the replica that serves a fetch (KIP-392). */
export interface ReplicaSelector {
  /** Returns the broker id of a follower, or -1 for the leader. */
  choose(followers: readonly InSyncFollower[]): number
}

/** What a consumer can read from an offset on. The other fields are valid only if `error` is 0. */
export interface FetchState {
  readonly error: ErrorCode
  readonly highWatermark: number
  readonly lastStableOffset: number
  readonly logStart: number
  /** An estimate of the bytes that can be read from the offset on. 0 only if there are none, or while they are being downloaded. */
  readonly availableBytes: number
  /** Where the client's records diverge from this log. Then `availableBytes` is 0. */
  readonly diverging: EpochEnd | null
  /** The in-sync replica to fetch from instead, or -1. If there is one, `availableBytes` is 0. */
  readonly preferredReplica: number
  /** The topic is being deleted, so none of its records is delivered. */
  readonly isClosed?: boolean
}

/**
 * A partition replica on this broker, as the handlers of Kafka's protocol see it. Errors are Kafka's error codes. Each method checks that the
 * broker may serve, and that leader and leader epoch are as expected.
 */
export interface Replica {
  readonly topicId: Uuid
  readonly topic: string
  readonly partition: number
  readonly produced: ProducedBatches
  readonly transactions: ReplicaTransactions
  readonly copied: CopiedLog & LoadedLog
  /** While it stays the same, so does `fetchState` for a reader that has read everything. Unique among the replicas of the broker. Null: unknown. */
  readonly revision: number | null
  fetchState(offset: number, limits: ReadLimits): FetchState
  /** Reads complete batches that the client may read, like `PartitionLog.read`. Call `fetchState` first. */
  read(offset: number, limits: ReadLimits, done: Done<ReplicaSlice>): ReplicaSlice | null
  /** OFFSET_NOT_AVAILABLE while a new leader doesn't know what is committed. Handlers translate it for old request versions. */
  latestOffset(currentLeaderEpoch: number, isolation: 0 | 1): OffsetResult
  earliestOffset(currentLeaderEpoch: number): OffsetResult
  /** The offset is -1 if the partition has no such boundary. */
  tierOffset(boundary: TierBoundary, currentLeaderEpoch: number): OffsetResult
  /** Finds the first record with this timestamp or a later one; null if there is none that the client may read. */
  offsetForTimestamp(
    timestamp: number,
    limits: OffsetLimits,
    done: (error: ErrorCode, hit: TimestampHit | null) => void,
  ): void
  maxTimestamp(limits: OffsetLimits, done: (error: ErrorCode, hit: TimestampHit | null) => void): void
  /** For OffsetForLeaderEpoch. `epoch` and `endOffset` are -1 if the epoch is unknown. Calls `done` at once, unless the epoch ends in the remote tier. */
  epochEnd(epoch: number, currentLeaderEpoch: number, done: (result: EpochEndResult) => void): void
  /** For DeleteRecords; an offset of -1 is the high watermark. Calls `done` when every in-sync replica has moved its log start. The caller handles the timeout, and cancels what is returned. */
  deleteRecords(offset: number, done: (error: ErrorCode, lowWatermark: number) => void): Timer
  /** The idempotent producers that the leader knows; an error if this replica doesn't lead. */
  activeProducers(): Iterable<ProducerView> | ErrorCode
  /** Calls `moved` at the end of each turn in which the high watermark, the log start or the leadership changed, or a download ended. Returns a function that unsubscribes. */
  watch(moved: () => void): () => void
  readonly sizeBytes: number
  /** Log end minus watermark, for DescribeLogDirs. */
  readonly lag: number
}

/** The batches that clients and coordinators write to a leader. */
export interface ProducedBatches {
  /** Whether batches wait for their write. Otherwise the replica keeps no view of any batch that `append` was given. */
  readonly hasStaged: boolean
  /**
   * Appends one valid batch at the end of this turn, together with others of the partition. The batch may be changed and kept. acks=1 is
   * acknowledged after the write, acks=all (-1) when the high watermark passes the batch; acks=0 gets only errors. A batch that an idempotent
   * producer retries is not written again and gets the same response; one with a gap in the sequence numbers is rejected. The callback runs
   * once, and never during this call. `origin` selects the rules for sequence numbers.
   */
  append(batch: Uint8Array, acks: 0 | 1 | -1, callback: AppendCallback, origin?: BatchOrigin): void
  /**
   * Whether appended batches wait in memory because the disk does not keep up. Then `done` is called when they were written or rejected. A
   * client with acks=0 gets no responses that could apply backpressure, so nothing more should be read from it until then.
   */
  awaitDrain(done: () => void): boolean
}

/** What a leader mirrors from another cluster. */
export interface CopiedLog {
  /** The source topic, or null for a regular topic. Clients cannot write to a mirror topic. */
  readonly source: MirrorSource | null
  /** Where the log ends, which may be above what is committed. */
  readonly endOffset: number
  /** Whether the topic's cleanup policy includes compaction. A mirror topic is not compacted before its promotion, but its source is. */
  readonly isCompacted: boolean
  /** For how long that compaction keeps tombstones. */
  readonly deleteRetentionMs: number
  /** The wall time at which the log last got batches, also if that was before the start of the broker. */
  readonly writtenMs: number
  /** The producers with an open transaction, the oldest one first. */
  openTransactions(): readonly ProducerView[]
  /**
   * Appends batches that continue the log, and preserves their offsets. REQUEST_TIMED_OUT means that the disk does not keep up, POLICY_VIOLATION that this is not a
   * mirror topic, and OFFSET_OUT_OF_RANGE that the batches do not continue the log.
   */
  append(batches: readonly Uint8Array[]): ErrorCode
}

/** What a leader loads from a restore point. */
export interface LoadedLog {
  /** Meanwhile nothing else writes to the log. */
  readonly isLoading: boolean
  readonly closure: TopicClosure | null
  /** The high watermark, also of a closed topic. It is -1 while a new leader does not know it, and null on a follower. */
  readonly committedEnd: number | null
  /** Like `CopiedLog.append`, but the batches also keep their leader epochs. CORRUPT_MESSAGE: they are damaged, or do not continue the log. */
  load(batches: readonly Uint8Array[]): ErrorCode
  /** Whether the log has neither batches nor producer state. */
  readonly isBlank: boolean
  /** Gives a blank log and its followers the producer state below it. Returns false unless it leads and is loading. */
  inheritProducers(state: Uint8Array): boolean
  /** Whether that state is on disk, and all in-sync followers have acknowledged the sessions that brought it. */
  readonly isStateReplicated: boolean
}

/** The replicas of this broker. */
export interface Replicas {
  /** Returns the replica or an error code: 3 unknown partition, 6 not on this broker, 56 offline, 100 unknown topic id. */
  find(topic: string, partition: number): Replica | ErrorCode
  findById(topicId: Uuid, partition: number): Replica | ErrorCode
  /** Whether this broker leads a new partition and is about to serve it, so that a request should wait instead of failing. */
  isCreatingLeader(topicId: Uuid, partition: number): boolean
  all(): Iterable<Replica>
  directories(): readonly {
    readonly path: string
    readonly usableBytes: number
    readonly totalBytes: number
    readonly error: ErrorCode
    readonly isCordoned: boolean
    readonly replicas: readonly Replica[]
    /** The replicas that belong here and are out of service, for example while they are created or switch directories. */
    readonly inactive: readonly StoredReplica[]
  }[]
}

/** A replica as DescribeLogDirs lists it. */
export type StoredReplica = Pick<Replica, 'topic' | 'partition' | 'sizeBytes' | 'lag'>

/** The log directory in which this broker's replica of a partition should be. */
export interface LogDirTarget {
  readonly topic: string
  readonly partition: number
  readonly path: string
}

/** The copy of a replica in the directory to which it is moving. Its lag is estimated from the sizes. */
export type FutureReplica = StoredReplica & LogDirTarget

/** Moves of replicas between the log directories of this broker. */
export interface LogDirMoves {
  /** Calls `done`, possibly at once, with Kafka's error code for each target. Accepted moves survive a restart. */
  alter(targets: readonly LogDirTarget[], done: (errors: readonly ErrorCode[]) => void): void
  futureReplicas(): readonly FutureReplica[]
}

/** Requests to the active controller. */
export interface ControllerLink {
  /**
   * Sends the body of an admin request to the active controller, and calls `done` when this broker has applied the decision. The error is
   * NOT_CONTROLLER if the controller has not seen the request in time, and REQUEST_TIMED_OUT if it may have executed it.
   */
  forward(request: ForwardRequest, done: (error: ErrorCode, body: Uint8Array | null) => void): void
  /**
   * Requests `count` producer ids from `first` on, which no other broker gets. The error is COORDINATOR_LOAD_IN_PROGRESS if no controller
   * responds: the caller has to retry.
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

/** A request to the coordinator of a group. Either `completed` or `failed` is called once, possibly at once; neither after it was cancelled. */
export interface GroupCall<R> {
  readonly groupId: string
  /** Waits some seconds while the coordinator loads its groups, instead of failing at once. */
  readonly waitsForLoading?: boolean
  /** How many bytes of the request the coordinator retains. Clients get a retriable error while members use too much memory. */
  readonly retainedBytes?: number
  request(reply: Reply<R>): GroupRequest
  completed(response: R): void
  /** COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR or UNKNOWN_SERVER_ERROR. */
  failed(error: ErrorCode): void
}

export type ListedGroups = readonly {
  readonly groupId: string
  readonly protocolType: string
  readonly state: string
  readonly type: string
}[]

/** The groups that this broker coordinates, as the handlers of Kafka's protocol see them. */
export interface Groups {
  /** Sends a request to the coordinator, if that is this broker. The returned function cancels the request. */
  submit<R>(call: GroupCall<R>): () => void
  /**
   * The same for offsets in the transaction of a producer, once its coordinator has confirmed that the group's partition belongs to it. `failed` may also get
   * the error of that coordinator.
   */
  submitInTransaction<R>(call: GroupCall<R>, producer: ProducerIdentity, transaction: ProducedTransaction): () => void
  /** The number of the partition of `__consumer_offsets` that stores the group, which is known before the topic exists. */
  partitionOf(groupId: string): number
  /** The partition whose leader coordinates the group. Null if `__consumer_offsets` doesn't exist; then it is being created. */
  coordinatorPartition(groupId: string): PartitionImage | null
  /** Whether this broker is just beginning to coordinate the group, or any group for null. */
  isStarting(groupId: string | null): boolean
  /** Has `__share_group_state` created unless it exists, and returns whether it does. */
  prepareShareState(): boolean
  /** The groups of this broker with these states and types; COORDINATOR_LOAD_IN_PROGRESS while any partition is being loaded. */
  list(states: readonly string[], types: readonly string[]): ListedGroups | ErrorCode
  /**
   * The current state of a group. GROUP_ID_NOT_FOUND if it doesn't exist, NOT_COORDINATOR if another broker coordinates it,
   * COORDINATOR_LOAD_IN_PROGRESS or COORDINATOR_NOT_AVAILABLE while no broker can serve it.
   */
  view(groupId: string): GroupView | ErrorCode
  /** The live state of all groups, for metrics, without partitions that are being loaded. */
  views(): Iterable<GroupView>
}

/** The measurements of the event loop and the disks, which explain slow requests. */
export interface BrokerLoad {
  /** Estimates how much of a wait that ends now was caused by the lag of the event loop. */
  readonly lag: { shareOf(fromUs: number, nowUs: number): number }
  readonly counters: { readonly stalls: number; readonly stalledUs: number }
  readonly disks: readonly { readonly path: string; readonly fsyncs: Histogram }[]
}

/** The components of a broker that the handlers of Kafka's protocol use. */
export interface BrokerContext {
  readonly world: World
  readonly config: BrokerConfig
  readonly image: ClusterImage
  readonly replicas: Replicas
  readonly logDirMoves: LogDirMoves
  readonly controller: ControllerLink
  readonly groups: Groups
  readonly transactions: Transactions
  readonly shareStates: ShareStates
  readonly shareOffsets: ShareOffsets
  readonly sharePartitions: SharePartitions
  readonly producerIds: ProducerIdBlocks
  readonly failures: BrokerFailures
  readonly load: BrokerLoad
  /** Null unless the replica's topic is tiered. */
  remoteSizes(replica: Replica): RemoteSizes | null
}

export type { AppendCallback, AppendProgress, PartitionImage }
