import { assert } from '../errors/assert.ts'

const KIB = 1024
const MIB = 1024 * KIB
const SECOND_US = 1_000_000

/** One internal limit of a node. */
export interface Limit {
  /** The value in production. */
  readonly value: number
  /** The minimum value at which a node still works, however slowly. */
  readonly min: number
}

const limit = (value: number, min: number): Limit => ({ value, min })

/**
 * The internal limits of a node: windows, caches, sizes of files, work per turn and intervals. They are not settings, and clients notice them
 * only as speed. The simulator shrinks them, so that a short run crosses the thresholds that a node meets only when it is large or old.
 */
export const LIMIT_TABLE = {
  // Storage: caches and reads.
  /** The recent appends that a log directory keeps in memory. */
  tailCacheBytes: limit(32 * MIB, 512),
  /** The indexes that a log directory keeps in memory. */
  indexCacheBytes: limit(16 * MIB, 64),
  /** The segment files that a log directory keeps open. `millrace server` raises it if the process has enough descriptors. */
  openFiles: limit(1024, 1),
  /** The maximum bytes of one read of a log, whatever a client asks for. */
  readBytes: limit(8 * MIB, 128),
  /** The minimum bytes read at once, so that small limits do not cause many small reads. */
  readAheadBytes: limit(16 * KIB, 64),
  /** The maximum bytes that are read at once only to find an offset. With a large `index.interval.bytes` that takes several reads. */
  offsetScanBytes: limit(MIB, 64),
  /** Scanning this many bytes costs more than an index lookup. */
  wastedReadBytes: limit(64 * KIB, 1),
  /** Bytes that are read at once to check, copy or salvage a segment. */
  segmentChunkBytes: limit(MIB, 512),
  /** Bytes that are read at once on the event loop to find a batch. */
  headerChunkBytes: limit(64 * KIB, 512),
  /** Index entries in memory before they are written: those of 4 MiB of log at the default interval. */
  indexSpillEntries: limit(1024, 1),
  /** A sync writes the index entries in memory if they cover more of the log than this, because a start after a crash reads that part. */
  unindexedBytes: limit(256 * KIB, 1),
  /** Reads in a segment of up to this size are fast without an index. */
  smallSegmentBytes: limit(2 * MIB, 1),

  // Storage: writes and the journal.
  /** The appends that one log may delay, to write them to its segment together. */
  delayedBytesPerLog: limit(256 * KIB, 1),
  /** The same for all logs of a directory. They stay in the tail cache, and should be a small part of it. */
  delayedBytes: limit(4 * MIB, 1),
  /** The maximum time that such a write is delayed. */
  delayedWriteUs: limit(SECOND_US, 1000),
  /** A journal file grows in steps of up to this size, because a write that extends a file costs several times more than one that does not. */
  journalGrowthBytes: limit(MIB, 4 * KIB),
  /** The maximum number of unused journal files that are kept for reuse. */
  journalFreeFiles: limit(6, 0),
  /** Appends should wait while the journal has more than this to write. */
  journalBacklogBytes: limit(32 * MIB, 512),
  /** The maximum bytes of one write to the journal, so that no append waits for a very large one. */
  journalGroupBytes: limit(4 * MIB, 1),
  /** The maximum number of entries of one write to the journal. */
  journalGroupEntries: limit(1024, 1),
  /** A large append is split into journal entries of about this size, so that logs can take turns. */
  journalEntryBytes: limit(256 * KIB, 1),
  /**
   * A log that has this much for one write of the journal syncs it in its segment instead, so that it is written only once. It is more than
   * the five default batches that a producer has in flight, and less than one nearly full batch of 128 KiB.
   * A lower threshold does not pay off: syncing appends of 70 KiB takes a third more CPU time and is no faster.
   */
  largeAppendBytes: limit(96 * KIB, 1),
  /** The bytes that a disk may have in flight at least. The window grows up to 64 times as much. */
  ioWindowBytes: limit(512 * KIB, 4 * KIB),
  /** The journal's next checkpoint begins after this many bytes of large appends, because a start after a crash reads them. */
  largeAppendCheckpointBytes: limit(256 * MIB, KIB),
  /** The maximum time between a change and the journal's next checkpoint, so that a start replays little. */
  journalCheckpointUs: limit(60 * SECOND_US, SECOND_US),
  /** Without further changes the checkpoint comes after one or two of these intervals, so that a start of an idle node replays nothing. */
  journalQuietUs: limit(5 * SECOND_US, SECOND_US / 4),
  /** A larger state of a log's producers goes to a snapshot file of its own, not into the file of settled logs. */
  settledStateBytes: limit(2048, 0),
  /** The file of settled logs, which a start reads into memory. Logs for which it has no space are checked after a crash. */
  settledFileBytes: limit(32 * MIB, 1),
  /** The logs whose entries for that file are made in one turn. */
  settledLogsPerTurn: limit(1000, 1),

  // Storage: the state of producers.
  /** A log usually takes a snapshot after this many bytes, which a start or a truncation reads to restore its producers. */
  producerSnapshotIntervalBytes: limit(3 * MIB, 256),
  /** A state up to this size is always written whole. Of a larger one most snapshots have only the changes. */
  wholeProducerStateBytes: limit(32 * KIB, 0),
  /** The maximum number of such increments after one whole snapshot. A start reads them all. */
  producerIncrements: limit(256, 1),
  /** The producers or aborted transactions that one turn encodes, loads or examines for expiry: some milliseconds. */
  producerStepEntries: limit(8192, 1),
  /** The bytes of a snapshot that one turn writes. */
  producerSnapshotWriteBytes: limit(MIB, 1),
  /** The obsolete snapshots of a log that one turn removes. */
  producerSnapshotRemovals: limit(128, 1),

  // Storage: background work.
  /** Logs that are created or opened in parallel. */
  parallelLogs: limit(16, 1),
  /** Parallel syncs of segments. Reads and the journal's writes need the disk and the thread pool, too. */
  parallelSyncs: limit(2, 1),
  /** The steps of background work in one turn of the event loop, such as segments or batches. Its time usually ends a turn earlier. */
  backgroundSteps: limit(50_000, 1),
  /** Background work decompresses a batch of up to this size within its turn. Another thread would cost a turn for each batch. */
  backgroundInflateBytes: limit(MIB, 0),
  /** The segments of a log whose files are renamed in one turn, to remove them. */
  removedSegments: limit(64, 1),
  /** The directory of a deleted log is removed file by file if it has more than this many. */
  removedDirectoryFiles: limit(256, 0),
  /** Bytes that are read at once to look at the records of a segment. */
  recordChunkBytes: limit(512 * KIB, 512),
  /** Bytes that compaction collects before it writes them. */
  compactionWriteBytes: limit(512 * KIB, 1),
  /** The maximum number of segments that compaction merges. Their files are renamed in one turn, which must be short. */
  mergedSegments: limit(64, 2),

  // Replication.
  /** Bytes that may be sent to a follower and not acknowledged. Replicas that catch up use at most half, so that the others stay in sync. */
  replicationWindowBytes: limit(8 * MIB, 512),
  /** Bytes of batches in one frame to a follower. */
  replicationFrameBytes: limit(MIB, 256),
  /** The transport rejects frames of more than 16 MiB, so a batch larger than this is sent in pieces. */
  replicationPieceBytes: limit(4 * MIB, 64),
  /** Messages of each kind in one frame to a leader. A broker that starts follows all of its partitions at once. */
  followerFrameMessages: limit(20_000, 1),

  // The broker and its coordinators.
  /** Partitions in one request that changes ISRs. */
  isrChangesPerRequest: limit(500, 1),
  /** Partitions whose ISR change waits for the controller's response. Further changes wait in the broker. */
  isrChangesInFlight: limit(1000, 1),
  /** Damaged or empty replicas in one report to the controller. */
  replicasPerReport: limit(500, 1),
  /** The replicas that one turn creates, updates or removes after a change of the metadata, or checks for retention. */
  replicasPerTurn: limit(200, 1),
  /** The bytes in flight in each direction of a client connection that is proxied through another node. Must be the same on all nodes. */
  nodeStreamWindowBytes: limit(MIB, 256),
  /** How often a broker writes its checkpoint files. */
  checkpointIntervalUs: limit(5 * SECOND_US, SECOND_US / 4),
  /** How often expired producers are removed, as in Kafka. */
  producerExpiryIntervalUs: limit(600 * SECOND_US, SECOND_US),
  /** How many appends a truncation can undo in the state of the producers without reading the log again. */
  undoAppends: limit(1024, 1),
  /** Finished entries are removed from the front of a queue in groups of this size. */
  queueCompactionEntries: limit(1024, 1),
  /** The bytes of records that coordinators load or write in one turn of the event loop: some milliseconds. */
  coordinatorTurnBytes: limit(256 * KIB, 256),
  /** The last changes of topics that the group coordinator remembers. A group that has missed more looks up all its topics again. */
  recentTopicChanges: limit(10_000, 1),
  /** The committed offsets or transactional ids that one turn examines for expiry. */
  offsetExpiryLooks: limit(20_000, 1),
  /** The offsets or ids that one turn expires. They are one write, and requests wait for it. */
  offsetExpiryChanges: limit(1000, 1),
  /** The committed offsets whose lag is computed in one turn. They take much less than a millisecond. */
  lagOffsetsPerTurn: limit(500, 1),
  /** The disk reads per lag computation for finding the records at committed offsets. */
  lagSearchReads: limit(1000, 1),
  /** The maximum size of each such read, except for its first batch. */
  lagSearchBytes: limit(256 * KIB, 1),
  /** The committed offsets for which the first record is cached. */
  lagSearches: limit(100_000, 1),
  /** The expiry of that cache, because compaction may have removed the record. */
  lagSearchAgainUs: limit(600 * SECOND_US, SECOND_US),

  // Share groups.
  /** One read of records that were never delivered. It serves many fetches. */
  shareReadBytes: limit(MIB, 1),
  /** One read of records that are delivered again, which are usually few. */
  shareRereadBytes: limit(64 * KIB, 1),
  /** The results of such reads, for all share partitions of a broker. */
  shareCacheBytes: limit(64 * MIB, 1),
  /** The states in one request to a share coordinator. Each can have 20,000 batches of 20 bytes, and all must fit into one frame. */
  shareStatesPerRequest: limit(16, 1),
  /** The runs of records whose dead letters a share partition writes at the same time. */
  deadLetterRuns: limit(32, 1),
  /** One batch of dead letters. Only a single dead letter makes a larger one. */
  deadLetterBatchBytes: limit(MIB, 1),

  // Uploads to tiered storage.
  /** The segments of a page, and the most that a manifest lists itself. */
  manifestSegments: limit(256, 1),
  /** Parallel uploads of segments. Half as many retries run beside them. */
  uploads: limit(4, 1),
  /** What an upload reads from the log at a time. */
  uploadPieceBytes: limit(MIB, 1),
  /** The size at which a pack of a restore point is full. */
  packBytes: limit(16 * MIB, 8 * KIB),
  /** Larger restore points are stored as differences from a base. */
  unbasedPointBytes: limit(64 * KIB, 0),

  // Reads from tiered storage.
  /** The batches that share an index entry and a checksum in a segment object. */
  remoteBlockBytes: limit(64 * KIB, 1),
  /** The blocks that are downloaded and cached together. */
  remoteChunkBytes: limit(4 * MIB, 512),
  /** The chunks in memory, including those that are being downloaded. One chunk is always allowed. */
  remoteChunkMemoryBytes: limit(64 * MIB, 1),
  /** One write to the disk cache. A write of the journal may have to wait for it. */
  remoteCacheWriteBytes: limit(512 * KIB, 512),
  /** The memory for each of three kinds: manifests, indexes of segments, and the descriptions of cached chunks. */
  remoteIndexBytes: limit(16 * MIB, 1),
  /** Parallel downloads of chunks. As many lookups of offsets, and as many searches, run beside them. */
  remoteDownloads: limit(8, 1),
  /** How many of each of these may wait. */
  remoteQueueEntries: limit(10_000, 16),
  /** The chunks that are downloaded ahead of a sequential reader. */
  remoteReadAheadChunks: limit(4, 0),
  /** A chunk is not evicted for this long after a reader has asked for it. */
  remotePinUs: limit(2 * SECOND_US, SECOND_US / 4),

  // The controller and Raft.
  /** The memory for the newest Raft entries. */
  raftTailBytes: limit(8 * MIB, 1),
  /** The entries in one message to a Raft follower. */
  raftAppendBytes: limit(256 * KIB, 1),
  /** The maximum number of such messages in flight to one follower. */
  raftInflightAppends: limit(16, 1),
  /** The entries that are read from the Raft store at once. */
  raftReadBytes: limit(MIB, 1),
  /** The changes that the Raft store keeps in memory and in its log file, before it sorts them into a table. */
  raftStoreBufferBytes: limit(8 * MIB, 64 * KIB),
  /** The part of a snapshot in one message to a controller. */
  snapshotChunkBytes: limit(256 * KIB, 256),
  /** The decisions of one turn are split into several Raft entries above this size. */
  metadataEntryBytes: limit(MIB, 1),
  /** The memory for the committed entries that a controller keeps for brokers. A broker that is further behind gets a snapshot. */
  metadataHistoryBytes: limit(16 * MIB, 1),
  /** In a large cluster it keeps this much for each partition instead: about the size of a snapshot, which is cheaper from there on. */
  metadataHistoryPartitionBytes: limit(128, 0),
  /** The metadata in one message to a broker. Heartbeats use the same connection and must not wait long. */
  metadataFrameBytes: limit(64 * KIB, 256),
  /** The brokers that get a snapshot of the metadata at the same time. Raft's messages use the same network. */
  metadataTransfers: limit(8, 1),
  /** The metadata that one turn sends to all brokers. */
  metadataSendBytes: limit(2 * MIB, 1),
  /** The metadata that a broker has received and not applied. Beyond that it applies as much as it receives, which slows the sender down. */
  metadataBacklogBytes: limit(32 * MIB, 1),
  /** The changed partitions after which a node applies no further entry in the same turn. */
  metadataTurnChanges: limit(2000, 1),
  /** The records of a snapshot that one turn encodes or loads. */
  snapshotTurnRecords: limit(2000, 1),
  /** The bytes of a snapshot file that one turn checks or writes. */
  snapshotTurnBytes: limit(4 * MIB, 64),
  /** After a larger snapshot than this, the log must grow by the size of that snapshot before the next one is taken. */
  cheapSnapshotBytes: limit(16 * MIB, 1),
  /** The metadata that may wait in the connection to a broker. */
  metadataQueuedBytes: limit(256 * KIB, 256),
  /** The partitions that the active controller decides on in one turn, and so in one part of a split decision. */
  decisionPartitions: limit(1000, 1),
  /** The next part of a split decision waits while this many entries are not committed. */
  uncommittedParts: limit(16, 1),
  /** A cluster with more partitions divides its decisions from then on, which excludes nodes of older releases. */
  undividedPartitions: limit(5000, 0),
  /** The requests of clients that may wait for their turn in the active controller. */
  waitingDecisionBytes: limit(64 * MIB, 8 * KIB),
  /** A broker that should lead this many more partitions gets them without waiting for the next periodic check. */
  displacedLeaders: limit(100, 1),
  /** How many partitions automatic balancing looks at in one step. */
  balancerPartitions: limit(1000, 1),

  // Streams between brokers.
  /** How long a stream may take to open before other brokers are asked to relay it. */
  relayAfterUs: limit(SECOND_US, 1),

  // The listener.
  /** A connection that buffers no more than this continues reading while the request budget is exhausted. */
  exemptRequestBytes: limit(32 * KIB, 64),
  /** The responses of all connections. */
  responseBudgetBytes: limit(512 * MIB, 1024),
  /** The maximum size of a response while the response budget is exhausted: enough to make progress. */
  reducedResponseBytes: limit(MIB, 256),
  /** The requests of one connection that are in progress. */
  pendingRequests: limit(64, 1),
  /** The bytes of these requests. */
  pendingRequestBytes: limit(16 * MIB, 1),
  /** A connection begins no request while this much of its responses is not written. */
  unwrittenResponseBytes: limit(MIB, 1),
  /** The partitions that one turn adds to a Metadata response: some milliseconds. */
  describedPartitionsPerTurn: limit(5000, 1),
  /** A partition is read in pieces of this size, each into one buffer of the pool. Clients request as much by default. */
  fetchPieceBytes: limit(MIB, 512),
  /** The buffers in the pool of a node. */
  fetchBuffers: limit(32, 1),
  /** The buffers that one fetch can borrow. A connection reads for one fetch at a time. */
  buffersPerFetch: limit(8, 1),
  /** The partitions of all fetch sessions, because a client can name any number of them. Each takes about 400 bytes. */
  fetchSessionPartitions: limit(300_000, 1),
  /** A gzip batch up to this size is validated at once, because another thread costs more than the work. Faster codecs get a multiple. */
  syncCompressedBytes: limit(32 * KIB, 0),
  /** The reused memory into which such batches are decompressed. A batch that needs more is validated in a later turn. */
  syncDecompressedBytes: limit(4 * MIB, 64),
  /** How often a struct of a message is read or written before functions are generated for it. Generating them would slow down a start. */
  interpretedStructUses: limit(32, 0),
  /** The clients whose traffic is metered separately. They choose their ids, so there can be any number of them. */
  trafficClients: limit(500, 1),
  /** The pairs of a client and a topic whose traffic is metered. */
  trafficClientTopics: limit(1000, 1),
  /** The combinations of client, topic and error whose rejected batches are counted. */
  trafficRejections: limit(200, 1),
} as const satisfies Record<string, Limit>

/** The name of an internal limit. */
export type LimitName = keyof typeof LIMIT_TABLE

/** Other values for some limits. */
export type LimitValues = Readonly<Partial<Record<LimitName, number>>>

const current = Object.fromEntries(Object.entries(LIMIT_TABLE).map(([name, { value }]) => [name, value]))

/** The current value of each limit. Read it where it is used, and do not copy it into a constant of a module. */
export const LIMITS = current as { readonly [Name in keyof typeof LIMIT_TABLE]: number }

/**
 * Changes limits for the whole process until the result is disposed. For the simulator, tests and `limitMemory`: call it before
 * nodes are created. Throws for an unknown name, and for a value below the minimum.
 */
export function overrideLimits(values: LimitValues): Disposable {
  for (const [name, value] of Object.entries(values)) {
    assert(Object.hasOwn(LIMIT_TABLE, name), `there is no limit ${name}`)
    const { min } = LIMIT_TABLE[name as LimitName]
    assert(value >= min, `the limit ${name} must be at least ${min}, not ${value}`)
  }
  const before = Object.fromEntries(Object.keys(values).map((name) => [name, current[name]]))
  Object.assign(current, values)
  return { [Symbol.dispose]: () => void Object.assign(current, before) }
}
