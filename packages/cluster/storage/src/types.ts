import type { Disk, DiskDelay, Done, Histogram, IoError, ReadMemory, Steps, Uuid } from '@millrace/base'
import type { TimestampHit } from '@millrace/records'
import type { Donor, LogIdentity, LogIntegrity } from './integrity/types.ts'
import type { ErasedDirectory } from './erasure/types.ts'

export type { BatchVerdict, TimestampHit } from '@millrace/records'

/**
 * A counter that increases with every truncation. If the generation changes while an operation is in progress, the
 * operation's result is ignored.
 */
export type Generation = number

/** The topic settings that a log uses. Sizes are in bytes and times in milliseconds. `LONG_MAX` means no limit. */
export interface LogConfig {
  readonly segmentBytes: number
  readonly segmentMs: number
  readonly segmentJitterMs: number
  readonly indexIntervalBytes: number
  readonly segmentIndexBytes: number
  readonly maxMessageBytes: number
  /** How long records are kept, or -1 for no limit. */
  readonly retentionMs: number
  /** The size limit per partition, or -1 for no limit. */
  readonly retentionBytes: number
  readonly cleanupPolicy: readonly ('delete' | 'compact')[]
  readonly fileDeleteDelayMs: number
  /** How long a tombstone stays after the first compaction that reads it. */
  readonly deleteRetentionMs: number
  /** Records younger than this are not compacted. */
  readonly minCompactionLagMs: number
  /** A log with dirty records older than this is compacted even if its dirty part is small. */
  readonly maxCompactionLagMs: number
  /** A log is compacted once its dirty fraction exceeds this ratio. */
  readonly minCleanableDirtyRatio: number
  /** If true, segments that await compaction do not count toward `retentionBytes`. Defaults to false, as in Kafka. */
  readonly compactsFirst?: boolean
  /**
   * The local retention settings, which apply instead of `retentionMs` and `retentionBytes`. Set only for tiered logs.
   */
  readonly local?: LocalRetention
}

/** Counts of the compactions in a directory since it was opened. Times are wall time in milliseconds. */
export interface CompactionCounts {
  /** The number of compaction passes. Each pass compacts one log. */
  readonly passes: number
  readonly failures: number
  /** Bytes by which the logs became smaller. */
  readonly cleanedBytes: number
  /** Time of the last successful pass; null before the first one. */
  readonly lastPassMs: number | null
  /** The time at which the longest-waiting log became due for compaction, or null if none is waiting. */
  readonly waitingSinceMs: number | null
}

export interface LogEvents {
  /** Called when all records below `end` are on disk. Ignore the call if `generation` is not the log's current one. */
  durable(end: number, generation: Generation): void
  /** Called when the disk fails. The log rejects reads and appends from then on. */
  failed(error: IoError): void
  /**
   * Returns the last offset of the producer's last batch, or null if the producer is unknown. Compaction keeps the
   * header of that batch. Without this method it keeps the headers of all producers.
   */
  lastBatchOf?(producerId: number): number | null
  /**
   * Returns the offset from which compaction must keep tombstones and transaction markers, because they are about to be
   * copied to a follower or into a restore point.
   */
  purgeLimit?(): number
  /**
   * Returns the end offset of a restore point that is being taken. New compaction passes must preserve the log's state
   * as of that offset, so records at or above it do not supersede earlier records.
   */
  compactionLimit?(): number
  /**
   * Returns the lowest offset that `readPinned` still needs. Segments from that offset on are kept even below the log
   * start, unless the disk is full. Once they are no longer needed, a later `advanceLogStart` drops them.
   */
  pinnedStart?(): number
  /**
   * Called at the moment when compaction removes tombstones or transaction markers below `end`. Reads in progress may
   * still return them.
   */
  purged?(end: number): void
  /**
   * Called when the log is found to be damaged. It rejects reads and appends from then on. `PartitionLog.quarantined`
   * has the reason.
   */
  quarantined?(reason: string): void
  /**
   * Called when a segment may be damaged. The log stays in service, only reads of damaged batches fail, and the owner
   * must use `LogIntegrity` to repair them. Without this method, the log is quarantined instead.
   */
  damaged?(): void
}

/**
 * State that the owner of a log derives from its batch headers. The log calls these methods for every change. Snapshots
 * of the state are stored beside the segments (Kafka's producer snapshots), so that startup need not read the log.
 */
export interface BatchObserver {
  /**
   * Loads the state at `endOffset` from a snapshot, or resets it to empty if `snapshot` is null. Returns false if the
   * snapshot is damaged, in which case `load` is called again.
   */
  load(snapshot: Uint8Array | null, endOffset: number): boolean
  /**
   * Applies a batch that is already in the log. Its header is at `at`. `bytes` includes the records only if the batch
   * is at most 512 bytes long.
   */
  replay(bytes: Uint8Array, at: number): void
  /** Applies a batch that has just been appended. */
  appended(bytes: Uint8Array, at: number): void
  /**
   * Called when the log is truncated to `endOffset`. Return false if the state cannot be reverted, and the log will
   * rebuild it with `load` and `replay`.
   */
  truncated(endOffset: number): boolean
  /** Called when the log is closed. */
  closed?(): void
  snapshot(): Uint8Array
  /**
   * Encodes the state as derived from the batches below `offset`, in the format that `load` accepts. A tiered log saves
   * this state before it deletes those batches locally.
   */
  snapshotBelow?(offset: number): Uint8Array
  /** Support for large states. If present, the log uses it for snapshot files instead of `load` and `snapshot`. */
  readonly large?: LargeState
  /** The first offset of the oldest open transaction; Infinity when there is none. Compaction stops there. */
  readonly firstOpenOffset?: number
  /**
   * Like `firstOpenOffset`, but a transaction counts as open until its marker is below the high watermark, because a
   * truncation could remove the marker. Compaction uses this method if it exists.
   */
  firstUndecidedOffset?(highWatermark: number): number
  /**
   * Whether the producer's batch at `offset` belongs to an aborted transaction. Without this method compaction keeps
   * all records of transactions.
   */
  isAborted?(producerId: number, offset: number): boolean
  /** The offset of the oldest abort marker for which `isAborted` keeps state; Infinity when there is none. */
  readonly firstAbortOffset?: number
  /** Called when compaction has removed all aborted records below `offset`, so that no read or crash returns them. */
  abortedRemoved?(offset: number): void
  /** Whether the producer has state. Without this method, a compaction pass tracks every producer. */
  isKnown?(producerId: number): boolean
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
 * One partition's log in Kafka's segment files. Batches are stored exactly as given. All changes except deletions take
 * effect synchronously, in memory at first. `LogEvents.durable` reports when they are on disk.
 */
export interface PartitionLog extends CompactedLog {
  readonly topic: string
  readonly topicId: Uuid
  /**
   * If a topic is deleted and then restored under the same topic ID, this number distinguishes its new logs from the
   * old ones. It is 0 for other topics.
   */
  readonly incarnation: number
  readonly partition: number
  /** The first offset that may be read. */
  readonly logStart: number
  /**
   * The previous log start offset, which a crash would restore because the latest `advanceLogStart` is not journaled
   * yet. Null if no such change is pending. `LogEvents.durable` is called whenever this value changes.
   */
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
   * Whether a repair has replaced damaged parts of the log with gaps. Such a log cannot be used until `acceptRepair` is
   * called. Do not accept the repair if another replica may still have the lost records.
   */
  readonly repaired: boolean
  /** The observer that `LogDirectoryOptions.observe` created for this log; null if there is none. */
  readonly observer: BatchObserver | null
  /**
   * `inherit` initializes an empty log's observer from the leader's `snapshotBelow`. Do not append until `done` is
   * called, which may happen synchronously.
   */
  readonly snapshots?: { inherit(state: Uint8Array, done: () => void): void } | null
  /**
   * Whether the last truncation has yet to reach the disk. Until it does, a process crash loses all records appended
   * since, even with `writeThrough`. `LogDirectoryOptions.caughtUp` is called once it is on disk.
   */
  readonly truncating: boolean
  readonly inspection: LogInspection
  readonly retention: RetentionQuery

  /** Sets the topic's settings. Call it before the first append, and when they change. */
  configure(config: LogConfig): void
  /** Sets the receiver of the log's events. A log returned by `open` has no receiver until this is called. */
  attach(events: LogEvents): void
  /**
   * Applies backpressure by returning how many bytes a writer should append now. `firstBytes` is the size of the
   * writer's first batch, and `totalBytes` is the size of all its batches.
   *
   * The result is at least `firstBytes`, or 0 if the disk cannot keep up with this log. If it is 0, wait for
   * `LogDirectoryOptions.caughtUp` and try again. `append` does not enforce the limit, but exceeding it costs memory
   * and slows other logs.
   */
  admit(firstBytes: number, totalBytes: number): number
  /**
   * Appends batches, rolling to a new segment if necessary. Their base offsets and leader epochs must be set and must
   * continue the log. In an empty log, the first batch may begin below the log start if it contains that offset.
   *
   * The append is atomic: if it throws `IoError`, the log is unchanged. The caller may reuse the memory of the batches
   * afterwards. `nowMs` is wall time.
   *
   * In `fsync` mode, batches may be only in memory until they are durable. With `writeThrough`, they are in the page
   * cache on return, and survive a process crash.
   */
  append(batches: readonly Uint8Array[], nowMs: number, writeThrough?: boolean): void
  /** Writes all earlier appends to the page cache, as `writeThrough` does. Throws `IoError`. */
  writeBuffered(): void
  /**
   * Drops older appends from the page cache, which leaves it to logs that are read. Call this after each append to a
   * log that no consumer reads. It does nothing if the log is compacted, because compaction reads all appends.
   */
  evictOldPages(): void
  /** Begins a leader epoch at the log's end. A new leader calls this before its first append. */
  beginEpoch(epoch: number): void
  /**
   * Reads whole batches, starting with the batch that contains offset `from`. Batches that begin at or after offset
   * `below` are excluded. A gap batch is trimmed to start at `from`. The first batch is returned even if it exceeds
   * `maxBytes`. Fails with ENOENT if `from` is below the log start.
   *
   * If the data is in the tail cache, it is returned directly. Otherwise the method returns null and calls `done`
   * later. A disk read stops at the end of its segment or after 8 MiB. The result is empty only if `from` has reached
   * `below` or the log end.
   *
   * Batches from the disk are checked. The result ends before a damaged batch, and a read that begins at one fails.
   *
   * The result is allocated from `memory`, and stays valid until that memory is reused. By default, new memory is
   * allocated.
   */
  read(from: number, maxBytes: number, below: number, done: Done<LogSlice>, memory?: ReadMemory): LogSlice | null
  /** Like `read`, but in the I/O class of followers and uploads. */
  readForCopy(from: number, maxBytes: number, below: number, done: Done<LogSlice>): LogSlice | null
  /** Like `readForCopy`, but can also read below the log start offset, as long as those segments still exist. */
  readPinned(from: number, maxBytes: number, below: number, done: Done<LogSlice>, memory: ReadMemory): LogSlice | null
  /**
   * Reads only from the tail cache, without a copy. The parts are valid until the next append to any log of the
   * directory. Returns null if the cache does not have `from`, or the log cannot be read.
   */
  peek(from: number, maxBytes: number, below: number): LogSlice | null
  /**
   * Removes everything at and above `offset`, including the whole batch that contains it. A gap batch is shortened
   * instead. Increments the generation. The truncation is on disk before the next `LogEvents.durable` call. Throws
   * `IoError`.
   */
  truncate(offset: number): void
  /**
   * Empties the log and restarts it at `offset`. A follower does this if its log ends below the leader's log start
   * offset.
   */
  truncateFullyAt(offset: number): void
  /**
   * Raises `logStart`, for DeleteRecords or to follow the leader. Segments entirely below it are removed, mostly in the
   * background if there are many.
   */
  advanceLogStart(offset: number): void
  /** The largest known epoch at or below `epoch`, and its end offset; null if there is none. */
  epochEnd(epoch: number): EpochEnd | null
  /**
   * Finds the first record at or after `timestamp`, or null. The caller handles the special timestamps of ListOffsets.
   */
  offsetForTimestamp(timestamp: number, done: Done<TimestampHit | null>): void
  /** The record with the max timestamp, or null for an empty log. */
  maxTimestamp(done: Done<TimestampHit | null>): void
  /** Puts a repaired log back into service. The decision is on disk when `done` is called. */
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
   * The segments, oldest first. There is at least one. `size` counts the bytes of complete batches: the file may
   * briefly be longer, and the last file lacks any buffered appends. For a file found at startup, `createdMs` is its
   * modification time.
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
  /** The partitions from which recovery removed a torn write at the log end. No acknowledged record is missing. */
  readonly torn: readonly TornLog[]
  /**
   * The names (`<topic>-<partition>`) of partition directories that are both unknown and unreadable. They may have been
   * moved here from another log directory.
   */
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
  /**
   * Opens all logs, and recovers them after a crash. A partition is moved to `stray/` if the `known` option rejects its
   * topic id.
   */
  open(done: Done<OpenedLogs>): void
  /**
   * Signals shutdown. An `open` that waits for free disk space fails with ENOSPC, and a disk that stays stalled is
   * abandoned.
   */
  stopWaiting(): void
  /** Creates a log. Its directory and `partition.metadata` are on disk when `done` is called. */
  create(request: CreateLog, done: Done<PartitionLog>): void
  /**
   * Renames the log's directory to `<topic>-<partition>.<uuid>-delete`, and removes it after the log's
   * `fileDeleteDelayMs`.
   */
  delete(log: PartitionLog): void
  /** Begins to copy a log of another directory into this one. */
  copy(log: PartitionLog, options: CopyOptions): LogCopy<PartitionLog>
  /** Returns the operations that scrub and repair one of this directory's logs. */
  integrity(log: PartitionLog): LogIntegrity
  /** Provides donors that read a log's former copies in `stray/`. */
  readonly strays: { donor(log: LogIdentity): Donor }
  /** Removes erased records from the directory's files. */
  readonly erasure: ErasedDirectory<PartitionLog>
  /** Closes a log and moves its directory to `stray/`. */
  moveAside(log: PartitionLog, done: Done<void>): void
  /** Moves the directory of a quarantined or diverged log to `stray/`, and creates an empty log at `offset`. */
  replace(log: PartitionLog, offset: number, done: Done<PartitionLog>): void
  /**
   * Starts compacting the logs that need it, one at a time in the background, dirtiest first. If compaction is already
   * running, it continues with the new rate limit. Only sealed, synced segments below the high watermark are compacted.
   * Offsets do not change. Removed batches are replaced by gap batches (`isGap`), so that a log's batches stay
   * contiguous.
   */
  compact(settings: CompactionSettings): void
  readonly compaction: CompactionCounts
  /** The number of journal writes since the directory was opened, or null without a journal. */
  readonly journalWrites: number | null
  /** The durations of the journal's writes, and of the syncs of large appends. */
  readonly fsyncs: Histogram
  /** Writes the checkpoints: each log's recovery point, high watermark, log start offset and compaction progress. */
  checkpoint(done: Done<void>): void
  /** Syncs, checkpoints, and writes the clean-shutdown marker. */
  close(done: Done<void>): void
  /** The space that the disk has left, and its size. */
  readonly usableBytes: number
  readonly totalBytes: number
  /** The free space at which a full directory accepts records again. */
  readonly neededBytes: number
  /**
   * The disk has less free space than the reserve, or a write failed for lack of space. Appends are rejected until
   * space is free again.
   */
  readonly full: boolean
  /**
   * Whether a disk call has exceeded `stallTimeoutMs`. Until it completes, anything that needs a synchronous call fails
   * with EAGAIN, and `open` and `close` eventually time out.
   */
  readonly stalled: boolean
  /** How long the disk keeps its callers waiting. Its commits are the writes of the journal. */
  readonly delay: DiskDelay
  /**
   * Makes one small synced write that changes nothing, so that `delay` also describes an idle disk. Without a journal,
   * it syncs the directory. It does nothing while the previous probe is pending.
   */
  probe(): void
  /**
   * The `Disk` to use for non-log files in this directory. It is covered by stall detection: a hanging call sets
   * `stalled`, and all calls fail once `open` or `close` has timed out.
   */
  readonly disk: Disk
  /**
   * Whether the disk cannot keep up: too many appends are queued for the journal, or a sync of appends is very slow.
   * Appends are still accepted, but a writer that does not use `PartitionLog.admit` should wait.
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
 * How records reach the disk.
 *
 * - `fsync`: records are durable after a synchronous write to the directory's journal. Large appends are synced in
 *   their segment first.
 * - `pagecache`: a segment is synced in the background once it is sealed, and all segments are synced at a clean
 *   shutdown.
 */
export type FlushMode = 'fsync' | 'pagecache'

export interface LogDirectoryOptions {
  readonly path: string
  readonly directoryId: Uuid
  readonly flushMode: FlushMode
  /**
   * The minimum free space, below which appends are rejected. Part of it is held in a reserve file, in case other
   * processes fill the disk.
   */
  readonly reserveBytes: number
  /** How long a foreground disk call may take before the disk counts as stalled. There is no limit by default. */
  readonly stallTimeoutMs?: number
  /** Called when `full` or `stalled` has changed. */
  readonly availabilityChanged?: () => void
  /** Called when a log may `admit` appends again, or is no longer `truncating`. */
  readonly caughtUp?: () => void
  /** The size of the cache that serves reads of recent appends. Defaults to 32 MiB. */
  readonly tailCacheBytes?: number
  /** The size of the cache for the indexes of older segments. Defaults to 16 MiB. */
  readonly indexCacheBytes?: number
  /** The maximum number of open segment files. Defaults to 1,024. */
  readonly maxOpenFiles?: number
  /** In `pagecache` mode, the maximum time before data is synced. There is no limit by default. */
  readonly backgroundFlushMs?: number
  /**
   * In `fsync` mode, how many journaled bytes a log may buffer before writing them to its segment. Defaults to 256 KiB,
   * and 0 disables buffering.
   */
  readonly delayedBytes?: number
  /** The size of a journal file. Defaults to 32 MiB. */
  readonly journalFileBytes?: number
  /**
   * Called after all `LogEvents.durable` calls for one write or sync, in the same turn, so that one acknowledgement can
   * cover them all.
   */
  readonly roundEnded?: () => void
  /** Creates the observer of a log's batches. Called once for each log. */
  readonly observe?: () => BatchObserver
  /** Returns false for a topic that the cluster does not know. Its directory is moved to `stray/`. */
  readonly known?: (topicId: Uuid, partition: number) => boolean
}

/** Marks a prefix of a log: the records below `endOffset` whose leader epoch is at most `epoch`. */
export interface Mark {
  readonly epoch: number
  readonly endOffset: number
}

/** The content of `purge-checkpoint`. Older releases write no compaction mark. */
export interface StoredMarks {
  readonly purge: Mark
  readonly compaction: Mark | null
}

/**
 * Tells replication what compaction has removed from a log. This includes what the leader removed before this replica
 * copied the log.
 */
export interface CompactedLog {
  /**
   * The offset below which compaction may have removed tombstones and transaction markers, or 0 if it has removed none.
   */
  readonly purgedEnd: number
  /**
   * How far the log has been compacted. Every removed record was superseded by a newer record below this mark. If the
   * log is truncated below the mark, a key may therefore lose both its old and its new value.
   */
  readonly compactionMark: Mark
  /**
   * Makes a follower adopt its leader's `purgedEnd`, with the leader's epoch. Do not append until `done` is called,
   * which may happen synchronously.
   */
  adoptPurge(mark: Mark, done: Done<void>): void
  /** Replaces a follower's `compactionMark`. Do not append until `done` is called, which is always asynchronous. */
  adoptCompaction(mark: Mark, done: Done<void>): void
}

/**
 * Snapshot support for an observer state that is too large to encode in one event loop turn, or to write in full each
 * time.
 */
export interface LargeState {
  /** A lower bound for the size of a full snapshot, accurate within a small factor. */
  readonly minSnapshotBytes: number
  /** Whether the snapshot taken at `offset` can be the base of an incremental snapshot. */
  knowsChangesSince(offset: number): boolean
  /**
   * Encodes the state in steps, either in full or as the changes since the snapshot at offset `since`. The result must
   * reflect the state at the first step, even if batches are appended between steps. Before a truncation, the log
   * aborts the generator by calling `return`.
   */
  snapshotInSteps(since: number | null): Steps<Uint8Array[]>
  /** Like `load`, but works in steps. An incremental snapshot is applied on top of the previously loaded snapshots. */
  loadInSteps(snapshot: { bytes: SnapshotBytes; endOffset: number; isIncrement: boolean }): Steps<boolean>
}

/** The content of a snapshot file. A large one is read from disk part by part, so `subarray` can throw `IoError`. */
export interface SnapshotBytes {
  readonly length: number
  subarray(from: number, below: number): Uint8Array
}

/** How much of a log is kept; -1 is unlimited. */
export interface RetentionLimits {
  readonly retentionMs: number
  readonly retentionBytes: number
}

/** The local retention of a log whose older records are in a remote tier. */
export interface LocalRetention extends RetentionLimits {
  /**
   * The age at which a leader rolls the active segment even if it is idle, because only sealed segments are uploaded.
   */
  readonly rollMs: number
  /**
   * The minimum age at which a replica rolls a segment in order to delete its records. It prevents a flood of tiny
   * segments.
   */
  readonly minRollMs: number
}

export interface RetentionOptions {
  /** Corrects a timestamp that was taken while the wall clock was wrong. */
  readonly correctTimestamp?: ((timestampMs: number) => number) | undefined
  /**
   * Whether this replica is the leader, which is the default. A follower deletes only records that its leader has
   * deleted.
   */
  readonly isLeader?: boolean
  /** The offset from which a tiered log must keep all local records. Defaults to 0. */
  readonly deletableEnd?: number
  /**
   * If set, the retention check returns quickly. When work remains, `again` is called in a later turn and should repeat
   * the check. If unset, the check reads the ages of all expired segments synchronously.
   */
  readonly again?: () => void
}

/** Evaluates retention without deleting anything. */
export interface RetentionQuery {
  /** Where the oldest segment file begins. A crash can lower the log start, but not below this offset. */
  readonly storedStart: number
  /**
   * Returns where the log would start if these limits applied to its sealed segments. It does only a bounded amount of
   * work, so a later call may return a higher offset.
   */
  expiredEnd(
    limits: RetentionLimits & Pick<RetentionOptions, 'correctTimestamp'>,
    highWatermark: number,
    nowMs: number,
  ): number
}

/** Limits for the compaction of a directory's logs. */
export interface CompactionSettings {
  /** The rate limit for reads and writes combined, or Infinity for no limit. */
  readonly bytesPerSecond: number
  /** Memory for the keys of the log that is being compacted. */
  readonly keyMapBytes: number
  /** The clock that decides whether records and tombstones are old enough. Defaults to the wall clock. */
  readonly nowMs?: () => number
  /**
   * Returns information on whether `nowMs` is reliable. If this option is omitted, `nowMs` is assumed to be correct.
   */
  readonly tombstoneClock?: () => TombstoneClock
}

/** Keeps a wrong clock from shortening `delete.retention.ms`. */
export interface TombstoneClock {
  /**
   * Whether the current time is known to be correct. Compaction sets delete horizons only while this is true, because a
   * wrong horizon cannot be changed later.
   */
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
  /**
   * Copies and syncs the source's current content. It may be called again after success, or after any resource shortage
   * except ENOSPC.
   */
  catchUp(done: Done<void>): void
  /**
   * Copies the remaining data after a successful `catchUp`. The source log must not change any more. The result is an
   * identical, fully synced log in the target directory.
   */
  finish(highWatermark: number, done: Done<Log>): void
  /** Stops copying. Removes the copied files, unless `finish` has turned them into a log. */
  close(): void
}
