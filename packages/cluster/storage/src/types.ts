import type { Disk, Done, Histogram, IoError, Steps, Uuid } from '@millrace/base'
import type { TimestampHit } from '@millrace/records'

export type { BatchVerdict, TimestampHit } from '@millrace/records'

/** Increases with every truncation. Results of operations that began in an older generation are ignored. */
export type Generation = number

/** The topic settings that a log uses. Bytes and milliseconds; `LONG_MAX` for no limit. */
export interface LogConfig {
  readonly segmentBytes: number
  readonly segmentMs: number
  readonly segmentJitterMs: number
  readonly indexIntervalBytes: number
  readonly segmentIndexBytes: number
  readonly maxMessageBytes: number
  /** -1: unlimited. */
  readonly retentionMs: number
  /** -1: unlimited; per partition. */
  readonly retentionBytes: number
  readonly cleanupPolicy: readonly ('delete' | 'compact')[]
  readonly fileDeleteDelayMs: number
  /** How long a tombstone stays after the first compaction that reads it. */
  readonly deleteRetentionMs: number
  /** Younger records are not compacted. */
  readonly minCompactionLagMs: number
  /** A log with older dirty records is compacted even if its dirty part is small. */
  readonly maxCompactionLagMs: number
  /** A log is compacted when a larger part of it is dirty. */
  readonly minCleanableDirtyRatio: number
  /** Segments with a pending compaction do not count toward `retentionBytes`. Default false, as in Kafka. */
  readonly compactsFirst?: boolean
  /** Only a tiered log has it. It replaces `retentionMs` and `retentionBytes`. */
  readonly local?: LocalRetention
}

/** Counts of the compactions in a directory since it was opened. Times are wall time in milliseconds. */
export interface CompactionCounts {
  /** Each pass compacts one log. */
  readonly passes: number
  readonly failures: number
  /** Bytes by which the logs became smaller. */
  readonly cleanedBytes: number
  /** Time of the last successful pass; null before the first one. */
  readonly lastPassMs: number | null
  /** Since when the longest-waiting log has needed compaction; null if none does. */
  readonly waitingSinceMs: number | null
}

export interface LogEvents {
  /** All records below `end` are on disk. Ignore the call if `generation` is not the log's current one. */
  durable(end: number, generation: Generation): void
  /** The disk failed, and the log rejects reads and appends from now on. */
  failed(error: IoError): void
  /**
   * Returns the last offset of the producer's last batch, or null if the producer is unknown. Compaction keeps the header of that
   * batch. Without this method it keeps the headers of all producers.
   */
  lastBatchOf?(producerId: number): number | null
  /** Compaction keeps the tombstones and transaction markers from this offset on, because a follower or a restore point is about to copy them. */
  purgeLimit?(): number
  /** A new compaction removes no record in favor of one at or above this offset, because a restore point ends there. */
  compactionLimit?(): number
  /** Deleted segments stay from this offset on for `readPinned`, unless the disk is full. A later `advanceLogStart` drops them. */
  pinnedStart?(): number
  /** Compaction has removed tombstones or transaction markers below `end`, within this call. Reads that are in progress may still have them. */
  purged?(end: number): void
  /** The log is damaged, and rejects reads and appends from now on. `PartitionLog.quarantined` has the reason. */
  quarantined?(reason: string): void
  /** Whether no other replica is in sync. Then a part that cannot be read fails its reads, but does not quarantine the log. */
  isLastCopy?(): boolean
}

/** Memory for the results of reads. Do not use it for anything else until the read completes. */
export interface ReadMemory {
  /** Returns `bytes` bytes that nothing else uses. */
  take(bytes: number): Uint8Array
  /** With this method, results may be memory of the tail cache. Do not change it, and call `release` once when it is no longer needed. */
  addLoan?(release: () => void): void
}

/**
 * State that the owner of a log derives from its batch headers. The log calls these methods for every change. Snapshots of the state are
 * stored beside the segments (Kafka's producer snapshots), so that startup need not read the log.
 */
export interface BatchObserver {
  /**
   * Sets the state at `endOffset` from a snapshot, or to empty for null. Returns false if the snapshot is damaged; then `load` is called
   * again.
   */
  load(snapshot: Uint8Array | null, endOffset: number): boolean
  /** Adds a batch that is already in the log. Its header is at `at`. The records are there only if the batch has at most 512 bytes. */
  replay(bytes: Uint8Array, at: number): void
  /** Adds a batch that was appended now. */
  appended(bytes: Uint8Array, at: number): void
  /** The log was truncated to `endOffset`. Returns false if the state cannot be reverted; then `load` and `replay` are called. */
  truncated(endOffset: number): boolean
  snapshot(): Uint8Array
  /** The part of the state that comes from batches below `offset`, for `load`. A tiered log keeps it when it deletes them. */
  snapshotBelow?(offset: number): Uint8Array
  /** If it is there, the log uses it for the snapshot files instead of `load` and `snapshot`. */
  readonly large?: LargeState
  /** The first offset of the oldest open transaction; Infinity when there is none. Compaction stops there. */
  readonly firstOpenOffset?: number
  /**
   * The same, but a transaction whose marker is at or above the high watermark counts as open: a truncation may remove the marker. Compaction
   * prefers this to `firstOpenOffset`.
   */
  firstUndecidedOffset?(highWatermark: number): number
  /** Whether the producer's batch at `offset` belongs to an aborted transaction. Without this method compaction keeps all records of transactions. */
  isAborted?(producerId: number, offset: number): boolean
}

/** The result of a read: complete batches in order. The parts must not be changed. */
export interface LogSlice {
  readonly parts: readonly Uint8Array[]
  readonly bytes: number
  /** The offset that follows the last batch. */
  readonly nextOffset: number
}

/** A leader epoch, and the first offset that its leader wrote. */
export interface EpochStart {
  readonly epoch: number
  readonly startOffset: number
}

export interface EpochEnd {
  readonly epoch: number
  readonly endOffset: number
}

/**
 * One partition's log in Kafka's segment files. Batches are stored exactly as they are given. All changes except deletes are done within
 * the call, and are in memory at first; `LogEvents.durable` reports when they are on disk.
 */
export interface PartitionLog extends CompactedLog {
  readonly topic: string
  readonly topicId: Uuid
  /** Tells the log of an undeleted topic from those that had its ID before the deletion. It is 0 for other topics. */
  readonly incarnation: number
  readonly partition: number
  /** The first offset that may be read. */
  readonly logStart: number
  /** While the journal lacks the last `advanceLogStart`, the log start that a crash brings back; else null. A durable report accompanies each change. */
  readonly formerStart?: number | null
  /** The offset after the last batch. */
  readonly endOffset: number
  /** All records below this offset are on disk. */
  readonly durableEnd: number
  readonly generation: Generation
  /** The leader epoch of the last batch or of the last `beginEpoch`; -1 for an empty log. */
  readonly lastEpoch: number
  readonly sizeBytes: number
  /** The high watermark from the checkpoint, or the last one from `checkpointHighWatermark`. */
  readonly highWatermark: number
  /** The reason if the log is damaged; else null. A quarantined log must not be served or treated as a replica. */
  readonly quarantined: string | null
  /**
   * A repair has replaced damaged parts of the log by gaps. The log must not be used while another replica may have the records. If it is
   * used, call `acceptRepair` before.
   */
  readonly repaired: boolean
  /** The observer that `LogDirectoryOptions.observe` created for this log; null if there is none. */
  readonly observer: BatchObserver | null
  /** `inherit` gives an empty log the `snapshotBelow` of its leader. Append nothing until `done` is called, which may be within the call. */
  readonly snapshots?: { inherit(state: Uint8Array, done: () => void): void } | null
  /**
   * The last truncation is not on disk yet. Until it is, a crash of the process loses all records that were appended since, also those that
   * were appended with `writeThrough`. `LogDirectoryOptions.caughtUp` is called afterwards.
   */
  readonly truncating: boolean
  readonly inspection: LogInspection
  readonly retention: RetentionQuery

  /** Sets the topic's settings. Call it before the first append, and when they change. */
  configure(config: LogConfig): void
  /** Sets the receiver of the log's events. A log that `open` found has none before. */
  attach(events: LogEvents): void
  /**
   * Returns how many bytes a writer should append now, if it has batches of `totalBytes` and the first one has
   * `firstBytes`. The result is at least `firstBytes`, or 0 if the disk does not keep up with this log. After 0,
   * `LogDirectoryOptions.caughtUp` is called when it is worth asking again. `append` accepts more, at the cost of
   * memory and of the latency of other logs.
   */
  admit(firstBytes: number, totalBytes: number): number
  /**
   * Appends batches whose base offsets and leader epochs are set and continue the log. Begins a new segment if necessary. The first batch
   * of an empty log may begin below the log start, if it contains it. Either appends all batches, or throws `IoError` and leaves the log
   * unchanged. `nowMs` is wall time. In `fsync` mode the batches may be only in memory until they are durable. With `writeThrough` they are in
   * the page cache when this returns, and survive a crash of the process. The log keeps no view of the batches, so the caller may
   * reuse their memory.
   */
  append(batches: readonly Uint8Array[], nowMs: number, writeThrough?: boolean): void
  /** Writes all earlier appends to the page cache, as `writeThrough` does. Throws `IoError`. */
  writeBuffered(): void
  /** Begins a leader epoch at the log's end. A new leader calls this before its first append. */
  beginEpoch(epoch: number): void
  /**
   * Reads complete batches, beginning with the one that contains `from` (of a gap only the rest from `from` on) and none that begins at or
   * above `below`. Reads at most `maxBytes`, but always the first batch. Returns the result if the tail cache has it; otherwise returns
   * null and calls `done` later. May return fewer batches than there are (a read from disk ends with its segment, and after 8 MiB), and
   * none only at `below` or the log's end. The result is in memory from `memory`, and valid as long as that; without it new memory is
   * allocated. Fails with ENOENT below the log start.
   */
  read(from: number, maxBytes: number, below: number, done: Done<LogSlice>, memory?: ReadMemory): LogSlice | null
  /**
   * The same for a reader that stores the batches, such as a follower. Checks the CRC of batches from disk. If one is wrong, the log is
   * quarantined and the read fails.
   */
  readVerified(from: number, maxBytes: number, below: number, done: Done<LogSlice>): LogSlice | null
  /** Like `readVerified`, but also below the log start, as long as the log has those segments. */
  readPinned(from: number, maxBytes: number, below: number, done: Done<LogSlice>, memory: ReadMemory): LogSlice | null
  /**
   * Reads only from the tail cache, without a copy. The parts are valid until the next append to any log of the directory. Returns null if
   * the cache does not have `from`, or the log cannot be read.
   */
  peek(from: number, maxBytes: number, below: number): LogSlice | null
  /**
   * Removes everything at and above `offset`, and the whole batch that contains it (of a gap only the part from `offset` on). Increases the
   * generation. The truncation is on disk before the next durable report. Throws `IoError`.
   */
  truncate(offset: number): void
  /** Removes all records and continues at `offset`. A follower does this if its leader's log start is above its own end. */
  truncateFullyAt(offset: number): void
  /** Moves `logStart` up (DeleteRecords, or the leader's log start). Removes whole segments below it; if they are many, most of them in the background. */
  advanceLogStart(offset: number): void
  /** The largest known epoch at or below `epoch`, and its end offset; null if there is none. */
  epochEnd(epoch: number): EpochEnd | null
  /** Finds the first record at or after `timestamp`, or null. The caller handles the special timestamps of ListOffsets. */
  offsetForTimestamp(timestamp: number, done: Done<TimestampHit | null>): void
  /** The record with the max timestamp, or null for an empty log. */
  maxTimestamp(done: Done<TimestampHit | null>): void
  /** The log is used from now on, although it was repaired. That is on disk when `done` is called. */
  acceptRepair(done: Done<void>): void
  checkpointHighWatermark(offset: number): void
  /**
   * Deletes old segments by the retention settings, but only below `highWatermark`. Returns the new log start.
   */
  applyRetention(highWatermark: number, nowMs: number, options?: RetentionOptions): number
  close(done: Done<void>): void
}

/** The current internal state of a log, for checks in tests and the simulator. */
export interface LogInspection {
  /**
   * Oldest first, at least one. `size` counts bytes of complete batches. The file may be longer for a moment, and the last one lacks the
   * bytes of `delayed`. `createdMs` of a file that was found is when it was last written before that.
   */
  readonly segments: readonly Readonly<{
    baseOffset: number
    size: number
    logPath: string
    createdMs: number
    modifiedMs: number
  }>[]
  readonly delayed: readonly Uint8Array[]
  /** Below this offset the log is compacted. */
  readonly cleanedEnd: number
  readonly epochs: {
    /** The start offset of each leader epoch, in increasing order. */
    readonly entries: readonly EpochStart[]
  }
  /** Throws `BrokenInvariant` if the offsets and segments of a log in service contradict each other. */
  checkInvariants(): void
}

/** The result of opening a log directory. */
export interface OpenedLogs {
  readonly logs: readonly PartitionLog[]
  /** Whether the last shutdown was clean. */
  readonly clean: boolean
  /** Partitions that are quarantined, or that lost records below the high watermark. */
  readonly damaged: readonly DamagedLog[]
  /** Partitions that lost an incomplete write at their end. No acknowledged record is missing. */
  readonly torn: readonly TornLog[]
  /** `<topic>-<partition>` of unknown partition directories that cannot be read. They may have been moved here from another log directory. */
  readonly unreadable?: readonly string[]
}

export interface DamagedLog {
  readonly topicId: Uuid
  readonly partition: number
  readonly reason: string
}

export interface TornLog {
  readonly topicId: Uuid
  readonly partition: number
  /** The offset at which the log ends now. */
  readonly endOffset: number
  readonly lostBytes: number
}

/** One of `log.dirs`. All its logs share one journal. */
export interface LogDirectory {
  readonly path: string
  readonly directoryId: Uuid
  /** Opens all logs, and recovers them after a crash. A partition whose topic id `known` rejects is moved to `stray/`. */
  open(done: Done<OpenedLogs>): void
  /** Signals shutdown. An `open` that waits for free disk space fails with ENOSPC, and a disk that stays stalled is abandoned. */
  stopWaiting(): void
  /** Creates a log. Its directory and `partition.metadata` are on disk when `done` is called. */
  create(request: CreateLog, done: Done<PartitionLog>): void
  /**
   * Renames the directory to `<topic>-<partition>.<uuid>-delete`, then removes it after the `fileDeleteDelayMs` that the log was configured
   * with.
   */
  delete(log: PartitionLog): void
  /** Begins to copy a log of another directory into this one. */
  copy(log: PartitionLog, options: CopyOptions): LogCopy<PartitionLog>
  /** Closes a log and moves its directory to `stray/`. */
  moveAside(log: PartitionLog, done: Done<void>): void
  /** Moves the directory of a quarantined or diverged log to `stray/`, and creates an empty log at `offset`. */
  replace(log: PartitionLog, offset: number, done: Done<PartitionLog>): void
  /**
   * Compacts the logs that need it, one after another in the background, the dirtiest first. Does nothing while a
   * compaction runs. Compacts only below the high watermark, in synced segments that get no more appends. Offsets do not change. A gap
   * (`isGap`) replaces removed batches, so that the batches of a log are always contiguous.
   */
  compact(settings: CompactionSettings): void
  readonly compaction: CompactionCounts
  /** The writes of the journal since the directory was opened; null without a journal. */
  readonly journalWrites: number | null
  /** The durations of the journal's writes, and of the syncs of large appends. */
  readonly fsyncs: Histogram
  /** Writes the checkpoints: recovery points, high watermarks, log starts and compacted ends. */
  checkpoint(done: Done<void>): void
  /** Syncs, checkpoints, and writes the clean-shutdown marker. */
  close(done: Done<void>): void
  /** The space that the disk has left, and its size. */
  readonly usableBytes: number
  readonly totalBytes: number
  /** The free space at which a full directory accepts records again. */
  readonly neededBytes: number
  /** The disk has less free space than the reserve, or a write failed for lack of space. Appends are rejected until space is free again. */
  readonly full: boolean
  /**
   * A disk call has not completed within `stallTimeoutMs`. Until it has, anything that needs a synchronous call fails with EAGAIN, and `open` and `close`
   * eventually time out.
   */
  readonly stalled: boolean
  /** The disk for other files in this directory. Its calls affect `stalled`, and fail when `open` or `close` times out. */
  readonly disk: Disk
  /**
   * The disk cannot keep up: too many appends wait in memory for the journal, or a sync of appends takes very long.
   * More are accepted, but a writer that does not use `PartitionLog.admit` should wait.
   */
  readonly overloaded: boolean
}

export interface CreateLog {
  readonly topic: string
  readonly topicId: Uuid
  readonly incarnation?: number
  readonly partition: number
  readonly config: LogConfig
  /** Where an empty log starts; 0 for a new partition. */
  readonly startOffset: number
  readonly events: LogEvents
}

/**
 * `fsync`: records are durable after a synchronous write to the directory's journal, for large appends with a sync of their segment before it. `pagecache`: a segment is synced in the background
 * once it gets no more appends, and all segments at a clean shutdown.
 */
export type FlushMode = 'fsync' | 'pagecache'

export interface LogDirectoryOptions {
  readonly path: string
  readonly directoryId: Uuid
  readonly flushMode: FlushMode
  /** Appends are rejected while less than this is free. A part of it is reserved in a file, in case other processes fill the disk. */
  readonly reserveBytes: number
  /** How long the disk may take for a call that clients wait for, before it is considered stalled. No limit unless given. */
  readonly stallTimeoutMs?: number
  /** Called when `full` or `stalled` has changed. */
  readonly availabilityChanged?: () => void
  /** Called when a log may `admit` appends again, or is no longer `truncating`. */
  readonly caughtUp?: () => void
  /** Memory for copies of recent appends, from which the tail is read. 32 MiB unless given. */
  readonly tailCacheBytes?: number
  /** Memory for the indexes of older segments that reads need. 16 MiB unless given. */
  readonly indexCacheBytes?: number
  /** Segment files held open at once. 1,024 unless given. */
  readonly maxOpenFiles?: number
  /** In `pagecache` mode, the max time before data is synced. No limit unless given. */
  readonly backgroundFlushMs?: number
  /**
   * In `fsync` mode, the max bytes of one log that only the journal has before they are written to the segment. 256 KiB unless given; 0
   * writes at once.
   */
  readonly delayedBytes?: number
  /** Size of a journal file. 32 MiB unless given. */
  readonly journalFileBytes?: number
  /** Called after all durable reports of one write or sync, in the same turn, so that one acknowledgement can cover all of them. */
  readonly roundEnded?: () => void
  /** Creates the observer of a log's batches. Called once for each log. */
  readonly observe?: () => BatchObserver
  /** Returns false for a topic that the cluster does not know. Its directory is moved to `stray/`. */
  readonly known?: (topicId: Uuid, partition: number) => boolean
}

/** An offset in the log of the leader of `epoch`. It covers no records of later epochs. */
export interface Mark {
  readonly epoch: number
  readonly endOffset: number
}

/** The content of `purge-checkpoint`. Older releases write no compaction mark. */
export interface StoredMarks {
  readonly purge: Mark
  readonly compaction: Mark | null
}

/** What replication must know about the records that compaction has removed, here or in the log that this one was copied from. */
export interface CompactedLog {
  /** Below this offset the log may lack tombstones and transaction markers; 0 if it lacks none. */
  readonly purgedEnd: number
  /** Records were removed only in favor of later ones below this mark. Without all of those, the log may lack the latest value of a key. */
  readonly compactionMark: Mark
  /**
   * A follower adopts the `purgedEnd` of its leader, with the leader's epoch. Append nothing until `done` is called, which may be within
   * the call.
   */
  adoptPurge(mark: Mark, done: Done<void>): void
  /** Replaces the `compactionMark` of a follower. Append nothing until `done` is called, which is never within the call. */
  adoptCompaction(mark: Mark, done: Done<void>): void
}

/** How a log stores the state of an observer that can be too large for one turn of the event loop, or to be written whole each time. */
export interface LargeState {
  /** A full snapshot has at least this size, and not many times more. */
  readonly minSnapshotBytes: number
  /** Whether an increment can follow the snapshot that was taken at `offset`. */
  knowsChangesSince(offset: number): boolean
  /**
   * Encodes the state as it is at the first step: all of it, or an increment with the changes since the snapshot at `since`. The log appends between
   * the steps, and aborts them with `return` before a truncation.
   */
  snapshotInSteps(since: number | null): Steps<Uint8Array[]>
  /** Like `load`. An increment is added to the snapshots that were loaded before it. */
  loadInSteps(snapshot: { bytes: Uint8Array; endOffset: number; isIncrement: boolean }): Steps<boolean>
}

/** How much of a log is kept; -1 is unlimited. */
export interface RetentionLimits {
  readonly retentionMs: number
  readonly retentionBytes: number
}

/** The local retention of a log whose older records are in a remote tier. */
export interface LocalRetention extends RetentionLimits {
  /** Only sealed segments are uploaded, so a leader rolls the active one at this age, also if it is idle. */
  readonly rollMs: number
  /** Every replica rolls a segment that has records to delete, but not below this age, which prevents a flood of tiny segments. */
  readonly minRollMs: number
}

export interface RetentionOptions {
  /** Corrects a timestamp that was taken while the wall clock was wrong. */
  readonly correctTimestamp?: ((timestampMs: number) => number) | undefined
  /** Whether the replica leads. Others keep what their leader has. Default true. */
  readonly isLeader?: boolean
  /** A tiered log keeps all records from this offset on. Default 0. */
  readonly deletableEnd?: number
  /**
   * With this function the call returns quickly. If it leaves work, `again` is called in a later turn, and should repeat the call. Without
   * it the call reads the age of all expired segments itself.
   */
  readonly again?: () => void
}

/** Evaluates retention without deleting anything. */
export interface RetentionQuery {
  /** Where the oldest segment file begins. A crash can lower the log start, but not below this offset. */
  readonly storedStart: number
  /** Where the log would start if these limits applied to its sealed segments. It returns quickly, so a later call may find more. */
  expiredEnd(
    limits: RetentionLimits & Pick<RetentionOptions, 'correctTimestamp'>,
    highWatermark: number,
    nowMs: number,
  ): number
}

/** Limits for the compaction of a directory's logs. */
export interface CompactionSettings {
  /** Reads and writes together; infinity for no limit. */
  readonly bytesPerSecond: number
  /** Memory for the keys of the log that is being compacted. */
  readonly keyMapBytes: number
  /** The time that decides whether records and tombstones are old enough; without it the wall clock does. */
  readonly nowMs?: () => number
  /** What is known about the error of `nowMs`; without it there is none. */
  readonly tombstoneClock?: () => TombstoneClock
}

/** Keeps a wrong clock from shortening `delete.retention.ms`. */
export interface TombstoneClock {
  /** A delete horizon is permanent, so it is set only while the time is certain. */
  readonly isCertain: boolean
  /** Corrects a timestamp that was taken while the wall clock was wrong. */
  readonly correctTimestamp: (timestampMs: number) => number
}

/** How a {@link LogCopy} is throttled. */
export interface CopyOptions {
  /** Calls `granted` in a later turn, with the number of bytes that may be copied now: from 1 to `wantedBytes`. */
  acquire(wantedBytes: number, granted: (bytes: number) => void): void
}

/** The copy of a log in another log directory. Only one of `catchUp` and `finish` may run at a time. */
export interface LogCopy<Log> {
  /** The bytes of records that are still to be copied. */
  readonly missingBytes: number
  /** Copies and syncs what the source has now. It may be called again after success, and after a shortage other than ENOSPC. */
  catchUp(done: Done<void>): void
  /**
   * Copies the rest after a successful `catchUp`; the source must get no more changes. The result is a log of the target directory that
   * equals the source and survives a power failure.
   */
  finish(highWatermark: number, done: Done<Log>): void
  /** Stops copying, and removes the files unless they have become a log. */
  close(): void
}
