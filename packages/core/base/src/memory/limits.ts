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
 * The internal limits of a node: windows, caches, file sizes, work per event loop turn, and intervals. They are not
 * settings, and affect only performance.
 *
 * The simulator shrinks them, so that a short run crosses thresholds that only a large or long-running node would
 * otherwise reach.
 */
export const LIMIT_TABLE = {
  // Storage: caches and reads.
  /** The size of a log directory's cache of recent appends. */
  tailCacheBytes: limit(32 * MIB, 512),
  /**
   * How much of the end of a follower's log stays in the page cache. It covers what a truncation normally reads: the
   * replication window, and the batches since the last producer snapshot.
   */
  followerCachedBytes: limit(16 * MIB, 64),
  /** The size of a log directory's cache of segment indexes. */
  indexCacheBytes: limit(16 * MIB, 64),
  /**
   * How many segment files a log directory keeps open. `millrace server` raises this limit if the process has enough
   * file descriptors.
   */
  openFiles: limit(1024, 1),
  /** The maximum size of one log read, regardless of how much a client requests. */
  readBytes: limit(8 * MIB, 128),
  /** The minimum size of a disk read from a log, so that a small fetch size does not cause many tiny reads. */
  readAheadBytes: limit(16 * KIB, 64),
  /**
   * The maximum size of a read that only searches for an offset. With a large `index.interval.bytes`, the search takes
   * several reads.
   */
  offsetScanBytes: limit(MIB, 64),
  /**
   * A log read may end in a partial batch, which is discarded. If that would waste at least this many bytes, the index
   * is used to shorten the read.
   */
  wastedReadBytes: limit(64 * KIB, 1),
  /** The read size for checking, copying or salvaging a segment. */
  segmentChunkBytes: limit(MIB, 512),
  /** The read size for scrubbing and repairing a segment. A producer may have to wait for one such read. */
  scrubChunkBytes: limit(128 * KIB, 512),
  /** The initial size of the blocking reads that search for a batch. */
  headerChunkBytes: limit(64 * KIB, 512),
  /**
   * How many index entries are buffered before they are written. At the default index interval, they cover 4 MiB of
   * log.
   */
  indexSpillEntries: limit(1024, 1),
  /**
   * Syncing a log also writes its buffered index entries, if they cover more than this many bytes of the log. This
   * limits the unindexed part that crash recovery has to read.
   */
  unindexedBytes: limit(256 * KIB, 1),
  /** The largest segment that is fast enough to read without an index. */
  smallSegmentBytes: limit(2 * MIB, 1),

  // Storage: writes and the journal.
  /** How many appended bytes a log may buffer, in order to combine several appends into one segment write. */
  delayedBytesPerLog: limit(256 * KIB, 1),
  /**
   * How many appended bytes all logs of a directory may buffer in total. The bytes are held in the tail cache, so this
   * should be a small fraction of that cache's size.
   */
  delayedBytes: limit(4 * MIB, 1),
  /** The maximum time that an append is buffered before it is written to its segment. */
  delayedWriteUs: limit(SECOND_US, 1000),
  /**
   * The maximum step by which a journal file is extended in advance. A write that extends a file costs several times
   * more than a write into existing space.
   */
  journalGrowthBytes: limit(MIB, 4 * KIB),
  /** The maximum number of unused journal files that are kept for reuse. */
  journalFreeFiles: limit(6, 0),
  /** The journal backlog above which appends should wait. */
  journalBacklogBytes: limit(32 * MIB, 512),
  /** The maximum bytes of one write to the journal, so that no append waits for a very large one. */
  journalGroupBytes: limit(4 * MIB, 1),
  /** The maximum number of entries of one write to the journal. */
  journalGroupEntries: limit(1024, 1),
  /** A large append is split into journal entries of about this size, so that logs can take turns. */
  journalEntryBytes: limit(256 * KIB, 1),
  /**
   * If a log's pending appends reach this size, they bypass the journal and are synced directly in the segment, so that
   * they are written only once.
   *
   * With this value, a producer's five in-flight batches of the default size still go through the journal, but one
   * nearly full 128 KiB batch does not. A lower value does not pay off: syncing 70 KiB appends in the segment takes a
   * third more CPU time and is no faster.
   */
  largeAppendBytes: limit(96 * KIB, 1),
  /**
   * The minimum size of a disk's I/O window, which limits the bytes in flight. The window adapts to the disk's latency,
   * and can grow to 64 times this size.
   */
  ioWindowBytes: limit(512 * KIB, 4 * KIB),
  /**
   * A journal checkpoint begins once this many bytes have bypassed the journal (see `largeAppendBytes`). This limits
   * how many of those bytes crash recovery has to read.
   */
  largeAppendCheckpointBytes: limit(256 * MIB, KIB),
  /** The maximum time from a change to the next journal checkpoint, which keeps the replay at startup short. */
  journalCheckpointUs: limit(60 * SECOND_US, SECOND_US),
  /**
   * How often the journal checks whether it is idle. After a whole interval without changes it takes a checkpoint, so
   * that an idle node restarts with nothing to replay.
   */
  journalQuietUs: limit(5 * SECOND_US, SECOND_US / 4),
  /**
   * The maximum size of a log's producer state that is stored inline in the `settled-logs` file. Larger state goes into
   * a separate snapshot file.
   */
  settledStateBytes: limit(2048, 0),
  /**
   * The maximum size of the `settled-logs` file, which is loaded at startup and lists the logs that are completely on
   * disk. Logs that do not fit in the list must be checked after a crash.
   */
  settledFileBytes: limit(32 * MIB, 1),
  /** How many entries of the settled-logs file are built in one event loop turn. */
  settledLogsPerTurn: limit(1000, 1),

  // Storage: the state of producers.
  /**
   * The usual number of log bytes between producer snapshots. A startup or truncation rereads these bytes to rebuild
   * the producer state.
   */
  producerSnapshotIntervalBytes: limit(3 * MIB, 256),
  /** Producer state up to this size is always written in full. Above it, most snapshots are incremental. */
  wholeProducerStateBytes: limit(32 * KIB, 0),
  /** The maximum number of incremental producer snapshots after a full one. All of them are read at startup. */
  producerIncrements: limit(256, 1),
  /**
   * How many producers or aborted transactions are encoded, loaded or checked for expiry per event loop turn. This
   * takes a few milliseconds.
   */
  producerStepEntries: limit(8192, 1),
  /** How many bytes of a producer snapshot are written per event loop turn. A larger one is also read in parts. */
  producerSnapshotWriteBytes: limit(MIB, 1),
  /** How many of a log's obsolete producer snapshots are removed per event loop turn. */
  producerSnapshotRemovals: limit(128, 1),

  // Storage: background work.
  /** How many logs are opened or closed in parallel. */
  parallelLogs: limit(16, 1),
  /** How many new logs get their files at once. With more, journal writes wait behind their syncs. */
  parallelCreations: limit(4, 1),
  /**
   * How many segments are synced in parallel. Kept low, because reads and journal writes also need the disk and the
   * thread pool.
   */
  parallelSyncs: limit(2, 1),
  /**
   * How many steps of background work may run per event loop turn. A step handles a segment or a batch, for example.
   * Each turn also has a time limit, which is usually reached first.
   */
  backgroundSteps: limit(50_000, 1),
  /**
   * Background work decompresses batches up to this size synchronously, because handing a batch to another thread costs
   * an event loop turn.
   */
  backgroundInflateBytes: limit(MIB, 0),
  /** How many segments of a log are renamed for deletion per event loop turn. */
  removedSegments: limit(64, 1),
  /**
   * If a deleted log's directory has more files than this, the files are removed one by one instead of with a single
   * recursive call.
   */
  removedDirectoryFiles: limit(256, 0),
  /** The read size for scanning the records of a segment. */
  recordChunkBytes: limit(512 * KIB, 512),
  /** The size of compaction's write buffer. */
  compactionWriteBytes: limit(512 * KIB, 1),
  /**
   * The maximum number of segments that compaction merges into one. It is limited because all their files are renamed
   * in a single event loop turn.
   */
  mergedSegments: limit(64, 2),

  // Replication.
  /**
   * The maximum unacknowledged bytes in flight to a follower broker. Replicas that are catching up may use only half of
   * this window, which leaves room for the in-sync replicas.
   */
  replicationWindowBytes: limit(8 * MIB, 512),
  /** The limit on batch bytes in one frame to a follower. */
  replicationFrameBytes: limit(MIB, 256),
  /** A batch above this size is replicated in pieces, because the transport limits frames to 16 MiB. */
  replicationPieceBytes: limit(4 * MIB, 64),
  /**
   * The maximum number of messages of each kind in one frame from a follower to a leader. The limit matters when a
   * broker starts, and has messages for all its partitions at once.
   */
  followerFrameMessages: limit(20_000, 1),

  // The broker and its coordinators.
  /** The maximum number of partitions in one ISR change request. */
  isrChangesPerRequest: limit(500, 1),
  /** How many ISR changes may await the controller's response. Further changes are queued in the broker. */
  isrChangesInFlight: limit(1000, 1),
  /** The maximum number of damaged or empty replicas in one report to the controller. */
  replicasPerReport: limit(500, 1),
  /** How many replicas are processed per event loop turn, when applying a metadata change or checking retention. */
  replicasPerTurn: limit(200, 1),
  /**
   * The bytes in flight in each direction of a client connection that is proxied through another node. Must be the same
   * on all nodes.
   */
  nodeStreamWindowBytes: limit(MIB, 256),
  /** How often a broker writes its checkpoint files. */
  checkpointIntervalUs: limit(5 * SECOND_US, SECOND_US / 4),
  /** How often expired producers are removed, as in Kafka. */
  producerExpiryIntervalUs: limit(600 * SECOND_US, SECOND_US),
  /** How many appends a truncation can undo in the producer state without rereading the log. */
  undoAppends: limit(1024, 1),
  /** How many finished entries may accumulate at the front of an array-backed queue before the array is compacted. */
  queueCompactionEntries: limit(1024, 1),
  /** How many record bytes the coordinators load or write per event loop turn. This takes a few milliseconds. */
  coordinatorTurnBytes: limit(256 * KIB, 256),
  /**
   * How many recent topic changes the group coordinator remembers. If a group has missed more changes than this, all
   * its topics are looked up again.
   */
  recentTopicChanges: limit(10_000, 1),
  /** How many committed offsets or transactional IDs are checked for expiry per event loop turn. */
  offsetExpiryLooks: limit(20_000, 1),
  /**
   * How many offsets or transactional IDs are expired per event loop turn. It is limited because their deletions form a
   * single write, which delays client requests.
   */
  offsetExpiryChanges: limit(1000, 1),
  /** How many committed offsets have their lag computed per event loop turn. This takes well under a millisecond. */
  lagOffsetsPerTurn: limit(500, 1),
  /** How many disk reads one lag computation may use to find the records at committed offsets. */
  lagSearchReads: limit(1000, 1),
  /** The maximum size of a disk read for the lag computation. The first batch may exceed it. */
  lagSearchBytes: limit(256 * KIB, 1),
  /**
   * How many search results the lag computation caches. Each search finds the first record at or after a committed
   * offset.
   */
  lagSearches: limit(100_000, 1),
  /**
   * How long the lag computation caches the first record that it found at or after a committed offset. Entries expire
   * because compaction may remove that record.
   */
  lagSearchAgainUs: limit(600 * SECOND_US, SECOND_US),

  // Share groups.
  /**
   * How many bytes a share partition reads at once when it delivers records for the first time. One read serves many
   * fetches.
   */
  shareReadBytes: limit(MIB, 1),
  /** The read size for redelivered records, of which there are usually few. */
  shareRereadBytes: limit(64 * KIB, 1),
  /** The size of the read cache for all share partitions of a broker. */
  shareCacheBytes: limit(64 * MIB, 1),
  /**
   * The maximum number of share partition states in one request to a share coordinator. A state can have 20,000 batches
   * of 20 bytes each, and the request must fit in one frame.
   */
  shareStatesPerRequest: limit(16, 1),
  /** How many ranges of consecutive records a share partition writes to the dead letter topic concurrently. */
  deadLetterRuns: limit(32, 1),
  /** The maximum size of a batch of dead letters, unless a single dead letter is larger. */
  deadLetterBatchBytes: limit(MIB, 1),

  // Uploads to tiered storage.
  /**
   * The maximum number of segments listed directly in a tiered storage manifest. Beyond that, the oldest entries move
   * to separate pages, each with this many segments.
   */
  manifestSegments: limit(256, 1),
  /** The number of parallel segment uploads. Half as many retries may run in addition. */
  uploads: limit(4, 1),
  /** How many bytes an upload reads from the log at a time. */
  uploadPieceBytes: limit(MIB, 1),
  /** The size at which a pack (an object that holds log data for restore points) is full. */
  packBytes: limit(16 * MIB, 8 * KIB),
  /**
   * Once a restore point exceeds this size, a full copy is stored as a base, and later restore points store only their
   * differences from that base.
   */
  unbasedPointBytes: limit(64 * KIB, 0),

  // Reads from tiered storage.
  /** The size of a block: a group of batches that share an index entry and a checksum in a segment object. */
  remoteBlockBytes: limit(64 * KIB, 1),
  /** The size of a chunk: a group of blocks that are downloaded and cached together. */
  remoteChunkBytes: limit(4 * MIB, 512),
  /**
   * The memory limit for chunks of segments read from tiered storage, including chunks that are still downloading. One
   * chunk is always allowed, even if it exceeds the limit.
   */
  remoteChunkMemoryBytes: limit(64 * MIB, 1),
  /** The size of one write to the disk cache. Kept small, because a journal write may have to wait for it. */
  remoteCacheWriteBytes: limit(512 * KIB, 512),
  /** The memory limit for each of three caches: manifests, segment indexes and chunk descriptions. */
  remoteIndexBytes: limit(16 * MIB, 1),
  /**
   * The number of parallel chunk downloads from tiered storage. Offset lookups and searches in tiered storage each have
   * a separate limit of the same size.
   */
  remoteDownloads: limit(8, 1),
  /** The maximum length of each of the queues for downloads, offset lookups and searches. */
  remoteQueueEntries: limit(10_000, 16),
  /** How many chunks are downloaded ahead of a sequential reader. */
  remoteReadAheadChunks: limit(4, 0),
  /** How long a chunk from tiered storage is protected from cache eviction after a reader has requested it. */
  remotePinUs: limit(2 * SECOND_US, SECOND_US / 4),

  // The controller and Raft.
  /** The memory for the newest Raft entries. */
  raftTailBytes: limit(8 * MIB, 1),
  /** The size limit for the entries in one append message to a Raft follower. */
  raftAppendBytes: limit(256 * KIB, 1),
  /** The maximum number of append messages in flight to one Raft follower. */
  raftInflightAppends: limit(16, 1),
  /** How many bytes of entries are read from the Raft store at a time. */
  raftReadBytes: limit(MIB, 1),
  /**
   * The size of the Raft store's LevelDB write buffer. Changes stay in this buffer, and in LevelDB's log file, until
   * they are written to a sorted table.
   */
  raftStoreBufferBytes: limit(8 * MIB, 64 * KIB),
  /** The size of a snapshot chunk that is sent to a controller. */
  snapshotChunkBytes: limit(256 * KIB, 256),
  /**
   * The controller combines the metadata changes of one event loop turn into one Raft entry. It starts another entry if
   * this size would be exceeded.
   */
  metadataEntryBytes: limit(MIB, 1),
  /**
   * How many bytes of committed metadata entries a controller keeps in memory, so that brokers can catch up. A broker
   * that needs older entries gets a snapshot.
   */
  metadataHistoryBytes: limit(16 * MIB, 1),
  /**
   * Raises `metadataHistoryBytes` in large clusters, to this many bytes per partition. That is about the size of a
   * snapshot. A longer history would be useless, because sending a snapshot is then cheaper.
   */
  metadataHistoryPartitionBytes: limit(128, 0),
  /**
   * The size limit for one metadata message to a broker. It is small because heartbeats use the same connection, and
   * must not wait behind a large message.
   */
  metadataFrameBytes: limit(64 * KIB, 256),
  /** How many brokers receive a metadata snapshot at the same time. Limited because Raft messages share the network. */
  metadataTransfers: limit(8, 1),
  /** How many bytes of metadata are sent to all brokers per event loop turn. */
  metadataSendBytes: limit(2 * MIB, 1),
  /**
   * The limit on metadata that a broker has received but not applied. Above it, the broker applies each frame as it
   * arrives, which slows the sender down.
   */
  metadataBacklogBytes: limit(32 * MIB, 1),
  /** After this many partition changes, a node leaves further metadata entries for the next event loop turn. */
  metadataTurnChanges: limit(2000, 1),
  /** How many snapshot records are encoded or loaded per event loop turn. */
  snapshotTurnRecords: limit(2000, 1),
  /** How many bytes of a snapshot file are checked or written per event loop turn. */
  snapshotTurnBytes: limit(4 * MIB, 64),
  /**
   * If the last metadata snapshot was larger than this, the next snapshot is delayed until the log has grown by at
   * least that snapshot's size.
   */
  cheapSnapshotBytes: limit(16 * MIB, 1),
  /** How many bytes of metadata may be queued on the connection to a broker. */
  metadataQueuedBytes: limit(256 * KIB, 256),
  /**
   * How many partitions the active controller handles per event loop turn. A metadata change that affects more
   * partitions is split into parts of this size.
   */
  decisionPartitions: limit(1000, 1),
  /**
   * While this many Raft entries are uncommitted, the controller delays the next part of a large metadata change (see
   * `decisionPartitions`).
   */
  uncommittedParts: limit(16, 1),
  /**
   * The controller splits large metadata changes into parts (see `decisionPartitions`) only if the cluster has more
   * partitions than this.
   */
  undividedPartitions: limit(5000, 0),
  /** The total size of the client requests that may be queued in the active controller. */
  waitingDecisionBytes: limit(64 * MIB, 8 * KIB),
  /**
   * If a broker is the preferred leader of at least this many partitions that it does not lead, their leadership is
   * moved back without waiting for the periodic check.
   */
  displacedLeaders: limit(100, 1),
  /** How many partitions automatic balancing looks at in one step. */
  balancerPartitions: limit(1000, 1),

  // Streams between brokers.
  /**
   * How long a broker waits for a direct stream to another node to open, before it asks other brokers to relay the
   * stream.
   */
  relayAfterUs: limit(SECOND_US, 1),

  // The listener.
  /** How many bytes a connection may buffer even while the request budget is exhausted. */
  exemptRequestBytes: limit(32 * KIB, 64),
  /** The memory budget for the responses of all connections. */
  responseBudgetBytes: limit(512 * MIB, 1024),
  /** The maximum size of a response while the response budget is exhausted: enough to make progress. */
  reducedResponseBytes: limit(MIB, 256),
  /** The maximum number of requests in progress on one connection. */
  pendingRequests: limit(64, 1),
  /** The size limit for all requests in progress on one connection. */
  pendingRequestBytes: limit(16 * MIB, 1),
  /** A connection starts no new request while this many response bytes are waiting to be written. */
  unwrittenResponseBytes: limit(MIB, 1),
  /** How many partitions are added to a Metadata response per event loop turn. This takes a few milliseconds. */
  describedPartitionsPerTurn: limit(5000, 1),
  /**
   * A fetch reads a partition in pieces of this size, each into one pooled buffer. It matches the clients' default
   * fetch size.
   */
  fetchPieceBytes: limit(MIB, 512),
  /** The number of fetch buffers in a node's pool. */
  fetchBuffers: limit(32, 1),
  /** How many pooled buffers one fetch can borrow. A connection reads for only one fetch at a time. */
  buffersPerFetch: limit(8, 1),
  /**
   * The maximum total number of partitions in all fetch sessions. A limit is needed because each partition takes about
   * 400 bytes, and a client could list any number of them.
   */
  fetchSessionPartitions: limit(300_000, 1),
  /**
   * A gzip batch up to this size is validated synchronously, which is cheaper than using another thread. For faster
   * codecs, the limit is a multiple of this.
   */
  syncCompressedBytes: limit(32 * KIB, 0),
  /**
   * The size of the reusable buffer for synchronous decompression. A batch that does not fit is validated in a later
   * event loop turn.
   */
  syncDecompressedBytes: limit(4 * MIB, 64),
  /**
   * How many times a message struct is read or written before code is generated for it. Generating all code up front
   * would slow down startup.
   */
  interpretedStructUses: limit(32, 0),
  /**
   * How many clients have their traffic metered separately. Clients choose their own IDs, so the number must be capped.
   */
  trafficClients: limit(500, 1),
  /** How many (client, topic) pairs have their traffic metered. */
  trafficClientTopics: limit(1000, 1),
  /** How many (client, topic, error) combinations have their rejected batches counted. */
  trafficRejections: limit(200, 1),
} as const satisfies Record<string, Limit>

/** The name of an internal limit. */
export type LimitName = keyof typeof LIMIT_TABLE

/** Overrides for some of the limits. */
export type LimitValues = Readonly<Partial<Record<LimitName, number>>>

const current = Object.fromEntries(Object.entries(LIMIT_TABLE).map(([name, { value }]) => [name, value]))

/**
 * The current value of each limit. Limits can be overridden, so read them at the point of use instead of copying them
 * into module constants.
 */
export const LIMITS = current as { readonly [Name in keyof typeof LIMIT_TABLE]: number }

/**
 * Changes limits for the whole process until the returned object is disposed. It is meant for the simulator, tests and
 * `limitMemory`, and must be called before nodes are created. Throws for an unknown name, and for a value below the
 * minimum.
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
