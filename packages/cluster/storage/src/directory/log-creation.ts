import { type Disk, type Done, type File, type IoError, LIMITS, replaceSmallFile } from '@millrace/base'
import type { BatchObserver, CreateLog } from '../types.ts'
import { dirName, PARTITION_METADATA, parseSuffixedDirName, TOPIC_NAME } from '../disk/file-names.ts'
import { tryIo, eachLimited, inOrder, type Step } from '../disk/flow.ts'
import { Segment } from '../segment/segment.ts'
import { journalKey } from '../journal/format.ts'
import { LeaderEpochCache } from '../log/leader-epoch-cache.ts'
import { SegmentedLog } from '../log/partition-log.ts'
import type { LogDeps } from '../log/log-deps.ts'
import { encodePartitionMetadata } from './checkpoint-text.ts'
import type { PartitionDirClaims } from './dir-claims.ts'

/** A placeholder result to pass with an error. Callers check the error first, so they never use it. */
export const NO_LOG = null as unknown as SegmentedLog

/** The log directory in which a log is created. */
export interface CreationDeps extends LogDeps {
  readonly path: string
  /** Set when the log directory has failed or is closed. */
  readonly stopped: IoError | null
  /** Creates the batch observer for a new log. Null if logs have no observers. */
  readonly observe: (() => BatchObserver) | null
}

/** The state that a new log shares with the other partitions in its log directory. */
export interface ParentDir {
  readonly claims: PartitionDirClaims
  /** Syncs the log directory. */
  readonly syncDirEntries: Step
}

/** A request to create a log, with its callback. */
export interface PendingLog {
  readonly request: CreateLog
  readonly done: Done<SegmentedLog>
}

/** Creates a log's directory, first segment and metadata. All of it is on disk when `done` is called. */
export function createLog(deps: CreationDeps, parent: ParentDir, pending: PendingLog): void {
  const creation = new LogCreation(deps, parent.claims, pending)
  creation.record(() => creation.writeFiles([parent.syncDirEntries], () => creation.finish(null)))
}

/**
 * Creates several logs with one journal write and one sync of the log directory. All are reported in the same turn, so
 * their replicas can share network messages too. One log's failure does not affect the others.
 */
export function createLogs(deps: CreationDeps, parent: ParentDir, group: readonly PendingLog[]): void {
  const creations = group.map((pending) => new LogCreation(deps, parent.claims, pending))
  const steps: Step[] = [
    (ended) => eachLimited(creations, Infinity, (creation, next) => creation.record(() => next(null)), ended),
    (ended) =>
      eachLimited(
        creations,
        LIMITS.parallelCreations,
        (creation, next) => creation.writeFiles([], () => next(null)),
        ended,
      ),
    parent.syncDirEntries,
  ]
  inOrder(steps, (error) => {
    for (const creation of creations) creation.finish(error)
  })
}

/** The steps that create one log. After an error, the remaining steps are skipped and `finish` reports the error. */
class LogCreation {
  private readonly deps: CreationDeps
  private readonly claims: PartitionDirClaims
  private readonly pending: PendingLog
  private error: IoError | null = null
  /** The first segment, or null until the log has a directory. */
  private segment: Segment | null = null

  constructor(deps: CreationDeps, claims: PartitionDirClaims, pending: PendingLog) {
    this.deps = deps
    this.claims = claims
    this.pending = pending
  }

  /**
   * Records the log's creation in the journal. This must happen before any file is created, or crash recovery could
   * replay records of a deleted log of the same partition into the new log.
   */
  record(next: () => void): void {
    const { topicId, partition, startOffset } = this.pending.request
    const { journal, stopped } = this.deps
    if (journal === null || stopped !== null) next()
    else journal.addCreation(journalKey(topicId, partition), startOffset, this.keepingError(next))
  }

  /** Writes the log's files. `otherSyncs` run in parallel with the sync of the partition directory. */
  writeFiles(otherSyncs: readonly Step[], next: () => void): void {
    // Check for shutdown before writing. The directory may have been closed while this creation was queued, and another
    // node may own it by now.
    this.error ??= this.deps.stopped
    if (this.error !== null) return next()
    const { topic, partition } = this.pending.request
    const ended = this.keepingError(next)
    this.claims.claim(topic, partition, (error, dir) =>
      error === null ? this.fillDir(dir, otherSyncs, ended) : ended(error),
    )
  }

  private fillDir(dir: string, otherSyncs: readonly Step[], done: Done<void>): void {
    const { topic, topicId, incarnation, startOffset } = this.pending.request
    const { files, world, path } = this.deps
    const isShortened = parseSuffixedDirName(dir.slice(path.length + 1))?.isShortened === true
    const segment = Segment.empty(dir, startOffset, world.clock.wallMs())
    this.segment = segment
    segment.activate()
    const makeSegment = (): void => {
      files.create(segment)
      segment.index.flush(world.disk)
    }
    const syncDir: Step = (ended) => world.disk.syncDir(dir, ended)
    const steps: Step[] = [
      ...(isShortened ? [replaceSmallFile(world.disk, dir, TOPIC_NAME, new TextEncoder().encode(topic))] : []),
      (ended) => ended(tryIo(makeSegment)),
      (ended) => writeMetadata(world.disk, dir, encodePartitionMetadata(topicId, incarnation), ended),
      (ended) => eachLimited([syncDir, ...otherSyncs], Infinity, (sync, synced) => sync(synced), ended),
    ]
    inOrder(steps, done)
  }

  finish(groupError: IoError | null): void {
    const { deps, segment } = this
    const { request, done } = this.pending
    const error = this.error ?? groupError
    if (segment === null) return done(error, NO_LOG)
    if (error === null) return done(null, newLog(deps, request, segment))
    deps.files.close(segment)
    // Remove the incomplete directory now, because the caller may never retry. If removal fails, the next startup moves
    // it aside.
    this.claims.abandon(dirName(request.topic, request.partition), segment.dir, () => done(error, NO_LOG))
  }

  private keepingError(next: () => void): Done<void> {
    return (error) => {
      this.error = error
      next()
    }
  }
}

/**
 * Writes `partition.metadata` like `replaceSmallFile`, but uses blocking calls for everything except the sync. Each
 * asynchronous call costs an event loop turn, and only a few run concurrently. With asynchronous calls, a busy node
 * would need minutes to create a hundred logs.
 */
function writeMetadata(disk: Disk, dir: string, content: Uint8Array, done: Done<void>): void {
  const path = `${dir}/${PARTITION_METADATA}`
  let file: File
  try {
    file = disk.openBlocking(`${path}.tmp`, 'create')
  } catch (error) {
    return done(error as IoError)
  }
  const end: Done<void> = (error) => {
    // Close errors can be ignored, because the sync has already reported any write error.
    if (error === null && file.closeBlocking !== undefined) file.closeBlocking()
    else file.close(() => undefined)
    done(error ?? tryIo(() => disk.renameBlocking(file.path, path)))
  }
  const rejected = tryIo(() => file.appendBlocking([content]))
  if (rejected === null) file.sync(end)
  else end(rejected)
}

function newLog(deps: CreationDeps, request: CreateLog, segment: Segment): SegmentedLog {
  const { topic, topicId, partition, startOffset, config, events } = request
  const state = {
    topic,
    topicId,
    incarnation: request.incarnation ?? 0,
    partition,
    dir: segment.dir,
    segments: [segment],
    epochs: new LeaderEpochCache(),
    logStart: startOffset,
    endOffset: startOffset,
    durableEnd: startOffset,
    highWatermark: startOffset,
    quarantined: null,
  }
  const log = new SegmentedLog(deps, state, config)
  log.attach(events)
  if (deps.observe !== null) log.observe(deps.observe())
  return log
}
