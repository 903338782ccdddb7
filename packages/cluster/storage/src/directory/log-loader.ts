import { type DirEntry, type Done, IoError, readSmallFile, type Uuid, type World } from '@millrace/base'
import type { BackgroundWork } from '../disk/background-work.ts'
import type { FlushMode } from '../types.ts'
import { DELETED_SUFFIX, LEADER_EPOCHS, PARTITION_METADATA, QUARANTINED, segmentFileName } from '../disk/file-names.ts'
import type { FileRemover } from '../disk/file-remover.ts'
import { reportForeign } from '../disk/foreign-files.ts'
import type { OpenFiles } from '../disk/open-files.ts'
import { type DirListing, hasNoData, readListingInSteps, readListing, createSegments } from '../segment/dir-listing.ts'
import { indexAt, Segment } from '../segment/segment.ts'
import type { LogChanges } from '../journal/changes.ts'
import type { SettledLog } from '../journal/settled-file.ts'
import { LeaderEpochCache } from '../log/leader-epoch-cache.ts'
import type { InitialState } from '../log/log-state.ts'
import { readMarks } from '../log/compaction-marks.ts'
import { markQuarantined, parseReason, REPAIRED } from '../log/quarantine.ts'
import { completeSwaps } from '../compaction/swap.ts'
import { parseEpochs, parseIncarnation, parsePartitionMetadata } from './checkpoint-text.ts'
import type { Checkpoints } from './checkpoints.ts'
import { ExpectedLog } from './expected-log.ts'
import { isCheckpointed } from './dir-scan.ts'
import { type RecoveryResult, recoverLog } from './log-recovery.ts'
import { isUnchanged } from './settled-logs.ts'

export interface LoadRequest {
  readonly world: World
  readonly files: OpenFiles
  readonly remover: FileRemover
  readonly background: BackgroundWork
  readonly flushMode: FlushMode
  /** Whether the previous process had synced everything below the high watermark. */
  readonly wasSynced: boolean
  readonly dir: string
  /** `<topic>-<partition>`, the log's name in the checkpoints. */
  readonly name: string
  readonly topic: string
  readonly partition: number
  readonly checkpoints: Checkpoints
  /**
   * Whether the last shutdown was clean. If so, segments are read only if the directory contradicts the checkpoints.
   */
  readonly clean: boolean
  readonly known: (topicId: Uuid, partition: number) => boolean
  /** Looks up the name for a topic ID among the checkpointed logs that are already open. */
  readonly topicOf: (topicId: Uuid) => string | undefined
  /** The log's state when it was last fully synced; null if that is unknown, or after a clean shutdown. */
  readonly settled: SettledLog | null
  /** Runs before a recovery changes any file. */
  readonly beforeRecovery: (done: Done<void>) => void
  /** Returns the journaled changes to a log, or null if there are none. */
  readonly changes: (topicId: Uuid, partition: number) => LogChanges | null
}

/** The result of opening one partition directory. */
export type OpenedPartitionDir =
  | {
      readonly kind: 'log'
      readonly state: InitialState
      readonly recovered: RecoveryResult | null
      /** Changes in the journal that are still to be replayed. */
      readonly changes: LogChanges | null
      readonly expected: ExpectedLog
      /** The log's entry in the list of fully synced logs. Null if the log has no entry, or no longer matches it. */
      readonly settled: SettledLog | null
      readonly listing: DirListing
    }
  /** The creation of the log was not finished, and nothing was appended. */
  | { readonly kind: 'unfinished' }
  /** The directory holds a log that cannot be used. */
  | { readonly kind: 'stray'; readonly reason: string }
  /** Nothing proves that this node created the directory. */
  | { readonly kind: 'foreign'; readonly reason: string; readonly isUnreadable?: true }

/** Opens the log in one directory. Fails only on disk errors. */
export function openPartitionDir(request: LoadRequest, done: Done<OpenedPartitionDir>): void {
  new LogLoader(request, done).start()
}

class LogLoader {
  private readonly request: LoadRequest
  private readonly done: Done<OpenedPartitionDir>
  private readonly dir: string
  private topicId: Uuid = ''
  private incarnation = 0
  private expected: ExpectedLog
  private listing: DirListing = readListing('', [])
  private settled: SettledLog | null = null
  private repaired = false

  constructor(request: LoadRequest, done: Done<OpenedPartitionDir>) {
    this.request = request
    this.done = done
    this.dir = request.dir
    this.expected = new ExpectedLog(request.name, request.checkpoints, null)
  }

  start(): void {
    const { disk } = this.request.world
    disk.list(this.dir, (error, entries) => {
      // After a clean shutdown every log is in the checkpoints, so an unreadable directory that is not listed is not
      // ours.
      if (error?.code === 'EACCES' && this.request.clean && !this.isCheckpointed)
        return this.done(null, { kind: 'foreign', reason: 'it cannot be read', isUnreadable: true })
      if (error !== null) return this.fail(error)
      this.request.background.run(readListingInSteps(this.dir, entries), (listing) => {
        this.listing = listing
        if (this.isSettled()) return this.openSettled()
        readSmallFile(disk, `${this.dir}/${PARTITION_METADATA}`, (readError, bytes) =>
          readError === null ? this.identify(bytes, entries) : this.fail(readError),
        )
      })
    })
  }

  private get isCheckpointed(): boolean {
    return isCheckpointed(this.request.checkpoints, this.request.name)
  }

  private skipForeign(reason: string): void {
    this.done(null, { kind: 'foreign', reason })
  }

  /** Whether nothing has changed since the log was last fully synced. */
  private isSettled(): boolean {
    const { settled, checkpoints, partition, known, changes } = this.request
    if (settled === null || !isUnchanged(settled, this.listing)) return false
    const { name, topicId, endOffset } = settled
    const matchesCheckpoints =
      (checkpoints.recoveryPoints.get(name) ?? 0) === endOffset &&
      (checkpoints.highWatermarks.get(name) ?? 0) <= endOffset
    return matchesCheckpoints && known(topicId, partition) && changes(topicId, partition) === null
  }

  private openSettled(): void {
    this.settled = this.request.settled as SettledLog
    this.topicId = this.settled.topicId
    this.incarnation = this.settled.incarnation ?? 0
    this.open(new LeaderEpochCache(this.settled.epochs))
  }

  /** Finishes the segment replacements of an interrupted compaction, and lists the directory again. */
  private completeSwaps(): void {
    const { world, remover } = this.request
    completeSwaps({ disk: world.disk, remover, dir: this.dir, listing: this.listing }, (error) =>
      error === null ? this.start() : this.fail(error),
    )
  }

  private identify(metadata: Uint8Array | null, entries: readonly DirEntry[]): void {
    const topicId = metadata === null ? null : parsePartitionMetadata(metadata)
    if (metadata === null || topicId === null) return this.withoutTopicId(entries)
    this.topicId = topicId
    this.incarnation = parseIncarnation(metadata)
    const { checkpoints, name, topic, partition, known, changes, topicOf } = this.request
    const original = topicOf(topicId) ?? topic
    if (original !== topic && !this.isCheckpointed)
      return this.skipForeign(`it is a copy of a log of the topic ${original}`)
    if (!known(topicId, partition))
      return this.done(null, { kind: 'stray', reason: `topic id ${topicId} does not belong to this cluster` })
    if (this.listing.swaps.length > 0 && !this.listing.quarantined) return this.completeSwaps()
    this.expected = new ExpectedLog(name, checkpoints, changes(topicId, partition))
    readSmallFile(this.request.world.disk, `${this.dir}/${LEADER_EPOCHS}`, (error, bytes) => {
      if (error !== null) return this.fail(error)
      const starts = bytes === null ? null : parseEpochs(bytes)
      this.open(starts === null ? null : new LeaderEpochCache(starts))
    })
  }

  private withoutTopicId(entries: readonly DirEntry[]): void {
    // Leave an empty directory named `<topic>-<partition>` alone, because this node may not have created it. A new log
    // with that name will reuse it.
    const isOwn = entries.length > 0 || !this.dir.endsWith(`/${this.request.name}`)
    if (isOwn && hasNoData(entries)) this.done(null, { kind: 'unfinished' })
    else if (this.isCheckpointed || this.listing.hasMetadata)
      this.done(null, { kind: 'stray', reason: 'partition.metadata is missing or damaged' })
    else this.skipForeign('it has no partition.metadata')
  }

  private open(epochs: LeaderEpochCache | null): void {
    try {
      this.removeLeftovers()
    } catch (error) {
      return this.fail(error as IoError)
    }
    if (this.listing.quarantined) this.openQuarantined(epochs)
    else this.openSegments(epochs)
  }

  private openSegments(epochs: LeaderEpochCache | null): void {
    const { changes } = this.expected
    this.dropBelow(this.expected.logStart, (segments) => {
      if (changes?.restarted === true) this.openEmptied(segments, changes)
      else this.openFound(segments, epochs)
    })
  }

  private openFound(segments: Segment[], epochs: LeaderEpochCache | null): void {
    const { expected, listing } = this
    const [first] = segments
    if (first === undefined) return this.openWithoutSegments()
    const headProblem = expected.checkFirstSegment(first.baseOffset)
    if (headProblem !== null) {
      const { journaledFrom } = expected
      return journaledFrom === null
        ? this.openDamaged(segments, epochs, headProblem)
        : this.openRestarted(journaledFrom)
    }
    const empty = segments.every(({ size }) => size === 0)
    const last = segments.at(-1) as Segment
    const { clean } = this.request
    // Recovery can be skipped only if the log has a checkpointed recovery point, and either has a leader epoch file or
    // is empty. A log that was copied into the directory has no recovery point, so it is recovered.
    const isCleanlyClosed =
      clean && expected.recoveryPoint >= last.baseOffset && (epochs !== null || empty) && expected.hasRecoveryPoint
    const isChanged = clean && !expected.hasSameSize(listing.segments)
    if ((isCleanlyClosed && !isChanged) || this.settled !== null)
      return this.finish(
        segments,
        { epochs: epochs ?? new LeaderEpochCache(), endOffset: expected.recoveryPoint },
        null,
      )
    // If the files were modified while the node was down, any part may be missing, so read the whole log.
    this.recover(segments, isChanged ? null : epochs)
  }

  private removeLeftovers(): void {
    const { remover } = this.request
    const { leftovers, provisional } = this.listing
    const renamed = provisional.map((name) => remover.renameForDeletion(`${this.dir}/${name}`, DELETED_SUFFIX))
    const paths = [...leftovers.map((name) => `${this.dir}/${name}`), ...renamed]
    remover.removeLater(
      paths.filter((path) => path !== null),
      0,
    )
  }

  /**
   * Deletes leftover segments below the log start, and passes the remaining segments to `next`. Some files may already
   * be gone. The directory is synced first, so that a power loss cannot keep the deletions but lose the directory
   * entries of the remaining segments.
   */
  private dropBelow(logStart: number, next: (segments: Segment[]) => void): void {
    const { world, remover, background } = this.request
    background.run(createSegments(this.listing), (all) => {
      const first = indexAt(all, logStart)
      if (first === 0) return next(all)
      world.disk.syncDir(this.dir, (error) => {
        if (error !== null) return this.fail(error)
        background.run(remover.removeInSteps(all.splice(0, first).flatMap(({ paths }) => paths)), () => next(all))
      })
    })
  }

  /** Opens a damaged log as quarantined, without changing its files. */
  private openDamaged(segments: Segment[], epochs: LeaderEpochCache | null, quarantined: string): void {
    const endOffset = Math.max(this.expected.highWatermark, (segments.at(-1) as Segment).baseOffset)
    this.opened(segments, {
      epochs: epochs ?? new LeaderEpochCache(),
      endOffset,
      quarantined,
      lostBytes: 0,
      detail: '',
    })
  }

  /**
   * Opens a log that an earlier process quarantined. If the log has been repaired since, it is validated in full.
   * Otherwise it is not checked again, and stays quarantined until it is replaced.
   */
  private openQuarantined(epochs: LeaderEpochCache | null): void {
    readSmallFile(this.request.world.disk, `${this.dir}/${QUARANTINED}`, (error, bytes) => {
      if (error !== null) return this.fail(error)
      const reason = parseReason(bytes)
      this.repaired = reason === REPAIRED && this.listing.rescued === null
      if (this.repaired) return this.openSegments(null)
      const found = this.listing.segments.map((files) => new Segment(files))
      const segments = found.length > 0 ? found : [Segment.empty(this.dir, this.expected.logStart, 0)]
      this.openDamaged(segments, epochs, reason)
    })
  }

  /**
   * Opens a partition directory that has no segment files. If the log should contain records, it is quarantined. If the
   * log was empty, its first segment is recreated.
   */
  private openWithoutSegments(): void {
    const { syncedEnd, highWatermark, logStart, changes, journaledFrom } = this.expected
    // If the journal has entries for this log, the replay restores the records above `syncedEnd`, so they do not count
    // as lost.
    const offset = changes === null ? Math.max(syncedEnd, highWatermark) : syncedEnd
    this.openEmpty(
      journaledFrom ?? logStart,
      offset > logStart ? `all segments are missing, but the log had been synced up to offset ${offset}` : null,
    )
  }

  /**
   * Opens a log that, according to the journal, was emptied and continues at `initialOffset`. The segments are normally
   * discarded, because the journal can rebuild the log.
   *
   * However, segments that were written after the log was emptied must be kept: they may hold `writeThrough` appends
   * that never reached the journal. Two conditions identify such segments. The first one begins between `initialOffset`
   * and the log start, and the last record has a leader epoch above `removedEpoch`.
   */
  private openEmptied(segments: Segment[], { initialOffset, removedEpoch }: LogChanges): void {
    const restart = (): void => this.openRestarted(initialOffset ?? 0)
    const first = segments[0]?.baseOffset ?? -1
    if (first < (initialOffset ?? 0) || first > this.expected.logStart) return restart()
    this.recover(segments, null, ({ quarantined, epochs, endOffset }) => {
      if (quarantined === null && epochs.epochAt(endOffset - 1) > removedEpoch) return true
      for (const segment of segments) this.request.files.close(segment)
      restart()
      return false
    })
  }

  /**
   * Removes all segments and begins an empty log at `offset`. This is safe because the journal has every record that
   * was appended since the log was emptied.
   */
  private openRestarted(offset: number): void {
    const { remover, files } = this.request
    try {
      for (const found of this.listing.segments) {
        const segment = new Segment(found)
        remover.discard(segment.paths)
        files.close(segment)
      }
    } catch (error) {
      return this.fail(error as IoError)
    }
    this.openEmpty(offset, null)
  }

  private openEmpty(offset: number, quarantined: string | null): void {
    const { world, files } = this.request
    const segment = Segment.empty(this.dir, offset, world.clock.wallMs())
    files.disk.open(`${this.dir}/${segmentFileName(segment.baseOffset, 'log')}`, 'append', (error, file) => {
      if (error !== null) return this.fail(error)
      segment.activate()
      files.add(segment, file)
      const { baseOffset: endOffset } = segment
      const recovered = { epochs: new LeaderEpochCache(), endOffset, quarantined, lostBytes: 0, detail: '' }
      world.disk.syncDir(this.dir, (syncError) => {
        if (syncError !== null) {
          files.close(segment)
          return this.fail(syncError)
        }
        this.opened([segment], recovered)
      })
    })
  }

  /**
   * Runs crash recovery on the segments. If the `accepts` callback returns false, that callback is responsible for
   * opening the log.
   */
  private recover(
    segments: Segment[],
    epochs: LeaderEpochCache | null,
    accepts: (recovered: RecoveryResult) => boolean = () => true,
  ): void {
    const { world, files, remover, flushMode, wasSynced } = this.request
    const { recoveryPoint, syncedEnd, highWatermark, unsyncedFrom, changes } = this.expected
    const offsets = { recoveryPoint, syncedEnd, highWatermark, unsyncedFrom }
    const journal = { journaled: changes !== null, truncated: changes?.truncated ?? false }
    const log = { dir: this.dir, segments, epochs, ...offsets, ...journal }
    const request = { disk: world.disk, files, remover, flushMode, wasSynced, ...log }
    const ended: Done<RecoveryResult> = (error, recovered) => {
      if (error !== null) {
        // Close the files, because a retry creates new segment objects.
        for (const segment of segments) files.close(segment)
        return this.fail(error)
      }
      if (accepts(recovered)) this.opened(segments, recovered)
    }
    this.request.beforeRecovery((error) => (error === null ? recoverLog(request, ended) : this.fail(error)))
  }

  private opened(segments: Segment[], recovered: RecoveryResult): void {
    this.finish(segments, recovered, recovered)
  }

  /** Finishes opening the log. `recovered` is null if the segments were not read. */
  private finish(
    segments: Segment[],
    { epochs, endOffset }: Pick<RecoveryResult, 'epochs' | 'endOffset'>,
    recovered: RecoveryResult | null,
  ): void {
    const { expected, listing, dir, topicId } = this
    const { topic, partition, world } = this.request
    const { baseOffset } = segments[0] as Segment
    const quarantined = recovered?.quarantined ?? null
    const isUnmarked = quarantined !== null && (this.repaired || !listing.quarantined)
    // If a journal replay follows, use provisional bounds. They are recomputed after the replay.
    const changes = quarantined === null ? expected.changes : null
    const { logStart, highWatermark } =
      changes === null
        ? expected.boundsWithin(baseOffset, endOffset)
        : { logStart: baseOffset, highWatermark: baseOffset }
    const state: InitialState = {
      topic,
      topicId,
      incarnation: this.incarnation,
      partition,
      dir,
      segments,
      epochs,
      // A quarantined log keeps its checkpointed offsets, so that a repair knows which offsets were in use.
      logStart: quarantined !== null && expected.isStartKnown ? expected.logStart : logStart,
      endOffset,
      durableEnd: endOffset,
      highWatermark: quarantined === null ? highWatermark : expected.highWatermark,
      cleanedEnd: expected.cleanedEnd,
      quarantined,
      quarantineMark: isUnmarked ? markQuarantined(world, dir, quarantined) : null,
      repaired: this.repaired && quarantined === null,
    }
    const settled = recovered === null ? this.settled : null
    reportForeign(world.log, dir, listing.foreign)
    const opened = { kind: 'log', state, recovered, changes, expected, settled, listing } as const
    if (!listing.hasPurgeMark) return this.done(null, opened)
    const committed = { epoch: Math.max(epochs.lastEpoch, 0), endOffset: expected.highWatermark }
    readMarks(world, dir, (error, marks) =>
      this.done(error, { ...opened, state: { ...state, marks: marks ?? { purge: committed, compaction: committed } } }),
    )
  }

  private fail(error: IoError): void {
    this.done(error, { kind: 'unfinished' })
  }
}
