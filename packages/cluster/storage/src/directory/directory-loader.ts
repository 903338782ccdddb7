import {
  type DirEntry,
  type Done,
  LIMITS,
  parentPath,
  readSmallFile,
  replaceSmallFile,
  type Uuid,
} from '@millrace/base'
import type { DamagedLog, LogDirectoryOptions, OpenedLogs, TornLog } from '../types.ts'
import {
  CLEAN_SHUTDOWN,
  dirName,
  FUTURE_REPLICAS,
  LOG_SIZES,
  type TopicPartition,
  parseSuffixedDirName,
  SETTLED_LOGS,
} from '../disk/file-names.ts'
import { eachLimited, inOrder, coalesce, type Step } from '../disk/flow.ts'
import { reportForeign } from '../disk/foreign-files.ts'
import type { LogChanges } from '../journal/changes.ts'
import { type RecoveredJournal, logKey, readJournal } from '../journal/reader.ts'
import { encodeSettledLogs } from '../journal/settled-file.ts'
import { DEFAULT_LOG_CONFIG } from '../log/config.ts'
import { SegmentedLog } from '../log/partition-log.ts'
import type { LogDeps } from '../log/log-deps.ts'
import { type Checkpoints, type DirectoryCheckpoints } from './checkpoints.ts'
import type { ExpectedLog } from './expected-log.ts'
import { isCheckpointed, readTopicPartition, scanEntries } from './dir-scan.ts'
import { replayChanges, rescueChanges } from './journal-replay.ts'
import type { PartitionDirs } from './partition-dirs.ts'
import { type OpenedPartitionDir, openPartitionDir } from './log-loader.ts'
import type { RecoveryResult } from './log-recovery.ts'
import { RecoveryProgress } from './recovery-progress.ts'

/** The parts of a log directory that startup uses. */
export interface StartupDeps extends LogDeps {
  readonly path: string
  readonly dirs: PartitionDirs
  /** Retires the previous process's journal. In `fsync` mode, it also starts a new one. */
  beginJournal(done: Done<void>): void
  /** Writes the list of fully synced logs. If this process is killed, crash recovery can skip those logs. */
  writeSettled(done: Done<void>): void
}

type OpenedLog = OpenedPartitionDir & { readonly kind: 'log' }

/**
 * Opens all logs of a directory, recovers them after a crash, and removes the clean shutdown marker before anything is
 * appended.
 */
export class DirectoryLoader {
  private readonly directory: StartupDeps
  private readonly options: LogDirectoryOptions
  private readonly store: DirectoryCheckpoints
  private clean = false
  private found: Checkpoints = {
    recoveryPoints: new Map(),
    highWatermarks: new Map(),
    logStarts: null,
    cleanedEnds: new Map(),
    sizes: new Map(),
  }
  private journal: RecoveredJournal | null = null
  private readonly logs: SegmentedLog[] = []
  /**
   * Maps topic IDs to names for the logs opened in earlier rounds. Only logs listed in the checkpoints are included,
   * because an unlisted directory may be a stray copy.
   */
  private readonly topics = new Map<Uuid, string>()
  private readonly damaged: DamagedLog[] = []
  private readonly torn: TornLog[] = []
  private readonly unreadable: string[] = []
  private isSettledEmptied = false
  /**
   * Empties the on-disk list of fully synced logs, at most once per startup. The file is rewritten rather than deleted,
   * because it also records where journal replay starts.
   */
  private readonly emptySettled = coalesce((done) => {
    if (this.isSettledEmptied || this.journal === null) return done(null)
    const { world, path } = this.directory
    const content = encodeSettledLogs(this.journal.id, this.journal.firstNeeded, [])
    const write = replaceSmallFile(world.disk, path, SETTLED_LOGS, content)
    write((error) => {
      this.isSettledEmptied = error === null
      done(error)
    })
  })

  constructor(directory: StartupDeps, options: LogDirectoryOptions, store: DirectoryCheckpoints) {
    this.directory = directory
    this.options = options
    this.store = store
  }

  run(done: Done<OpenedLogs>): void {
    const { directory } = this
    inOrder(
      [
        directory.retryOnExhaustion((ended) => directory.world.disk.mkdir(this.options.path, ended)),
        // Sync the parent directory, in case the log directory was just created. Errors can be ignored, because a
        // process without access to the parent cannot have created the log directory.
        (ended) => directory.world.disk.syncDir(parentPath(this.options.path), () => ended(null)),
        directory.retryOnExhaustion((ended) => this.readCheckpoints(ended)),
        directory.retryOnExhaustion((ended) => this.readJournal(ended)),
        (ended) => this.openDirs(ended),
        (ended) => inOrder(this.finalSteps(), ended),
      ],
      (error) => {
        for (const log of this.logs) log.offsets.markReleased(log.endOffset)
        done(error, {
          logs: this.logs,
          clean: this.clean,
          damaged: this.damaged,
          torn: this.torn,
          unreadable: this.unreadable,
        })
      },
    )
  }

  /** The last steps of startup. Their order depends on whether the last shutdown was clean. */
  private finalSteps(): ((done: Done<void>) => void)[] {
    const { directory } = this
    const checkpoint = directory.retryOnExhaustion((ended) => this.store.write(ended))
    const beginJournal = directory.retryOnExhaustion((ended) => directory.beginJournal(ended))
    const writeSettled = directory.retryOnExhaustion((ended) => directory.writeSettled(ended))
    // After a crash, replace the old journal only once the segments and the checkpoints are on disk.
    if (!this.clean) return [(ended) => this.syncReplayed(ended), checkpoint, beginJournal, writeSettled]
    // The order matters if the process crashes between these steps. Replace the journal before removing the clean
    // shutdown marker, or the next startup would replay the old journal.
    //
    // Write the checkpoints after removing the marker. The new recovery points may be below the log end offsets, but a
    // startup that finds the marker assumes that each log ends at its recovery point.
    return [
      beginJournal,
      directory.retryOnExhaustion((ended) => this.removeCleanShutdownMarker(ended)),
      checkpoint,
      writeSettled,
    ]
  }

  private readJournal(done: Done<void>): void {
    if (this.clean) return done(null)
    const { world, path } = this.directory
    readJournal(world.disk, path, (error, found) => {
      this.journal = found
      if (error !== null) return done(error)
      if (found !== null && found.groups > 0) {
        const { files, groups, bytes, mixedLogs } = found
        world.log.info({ path, files, groups, bytes, mixedLogs }, 'journal replayed')
      }
      done(null)
    })
  }

  /** Syncs everything that was replayed. */
  private syncReplayed(done: Done<void>): void {
    this.directory.scheduler.drain((error) => {
      if (error === null) for (const log of this.logs) if (log.quarantined === null) log.markDurable(log.endOffset)
      done(error)
    })
  }

  private readCheckpoints(done: Done<void>): void {
    const { disk } = this.directory.world
    readSmallFile(disk, `${this.options.path}/${CLEAN_SHUTDOWN}`, (error, marker) => {
      this.clean = marker !== null
      if (error !== null) return done(error)
      this.store.read(this.clean, (failed, found) => {
        this.found = found
        done(failed)
      })
    })
  }

  private openDirs(done: Done<void>): void {
    const { disk } = this.directory.world
    const { path } = this.options
    let found: readonly DirEntry[] = []
    const list: Step = (ended) =>
      disk.list(path, (error, entries) => {
        if (error === null) found = entries
        ended(error)
      })
    const removeCopies: Step = (ended) =>
      found.some(({ name }) => name === FUTURE_REPLICAS)
        ? disk.remove(`${path}/${FUTURE_REPLICAS}`, ended)
        : ended(null)
    this.directory.retryOnExhaustion((ended) => inOrder([list, removeCopies], ended))((error) => {
      if (error !== null) return done(error)
      const { rounds, deleted, foreign } = scanEntries(found, this.found)
      reportForeign(this.directory.world.log, path, foreign)
      this.directory.remover.removeLater(
        deleted.map((name) => `${path}/${name}`),
        0,
      )
      const partitions = rounds.flat()
      const progress = new RecoveryProgress(this.directory.world, path, partitions.length)
      if (!this.clean && partitions.length > 0) progress.begin()
      const open = (name: string, ended: Done<void>): void =>
        this.openOne(name, (failed) => {
          progress.onChecked()
          ended(failed)
        })
      const openRound = (names: readonly string[], ended: Done<void>): void => {
        for (const { topicId, topic, name } of this.logs)
          if (isCheckpointed(this.found, name)) this.topics.set(topicId, topic)
        eachLimited(names, LIMITS.parallelLogs, open, ended)
      }
      eachLimited(rounds, 1, openRound, (failed) => {
        progress.end(failed)
        done(failed)
      })
    })
  }

  /**
   * Whether everything below the high watermark is known to be on disk. That is the case if the previous process shut
   * down cleanly or used a journal. The current `flush.mode` is not consulted, because the previous process may have
   * used another mode.
   */
  private get wasSynced(): boolean {
    return this.clean || this.journal !== null
  }

  private openOne(entry: string, done: Done<void>): void {
    const { world, path, dirs } = this.directory
    let named = { topic: '', partition: 0 }
    const read: Step = (ended) =>
      readTopicPartition(world.disk, `${path}/${entry}`, (error, found) => {
        named = found ?? named
        ended(error)
      })
    this.directory.retryOnExhaustion(read)((error) => {
      if (error !== null) return done(error)
      if (!dirs.has(dirName(named.topic, named.partition))) return this.openAs(entry, named, done)
      // This duplicate may be a deleted log's directory that reappeared after a power loss. Move it aside, so that a
      // later startup cannot open it instead of the current log.
      if (parseSuffixedDirName(entry) !== null) return dirs.moveToStray({ ...named, dir: `${path}/${entry}` }, done)
      reportForeign(world.log, path, [entry], 'another directory has the log of this partition')
      done(null)
    })
  }

  private openAs(entry: string, { topic, partition }: TopicPartition, done: Done<void>): void {
    const { directory, options } = this
    const dir = `${options.path}/${entry}`
    const name = dirName(topic, partition)
    const { world, files, remover, background } = directory
    const known = options.known ?? ((): boolean => true)
    const changes = (topicId: Uuid, of: number): LogChanges | null =>
      this.journal?.changes.get(logKey(topicId, of)) ?? null
    const modes = { flushMode: directory.flushMode, wasSynced: this.wasSynced }
    const topicOf = (topicId: Uuid): string | undefined => this.topics.get(topicId)
    const request = { world, files, remover, ...modes, dir, name, topic, partition, known, topicOf, changes }
    let settled = this.journal?.settled.get(name) ?? null
    // Empty the list of fully synced logs before recovering a listed log. Recovery can shrink the log's files back to
    // the sizes in the list. If the process then crashed before syncing them, the next startup would see matching sizes
    // and wrongly skip recovery.
    const beforeRecovery: Step = (ended) => {
      if (settled === null || changes(settled.topicId, partition) !== null) return ended(null)
      this.emptySettled((error) => {
        if (error === null) settled = null
        ended(error)
      })
    }
    let opened: OpenedPartitionDir = { kind: 'unfinished' }
    const open: Step = (ended) =>
      openPartitionDir(
        { ...request, background, checkpoints: this.found, settled, beforeRecovery, clean: this.clean },
        (error, found) => {
          opened = found
          ended(error)
        },
      )
    directory.retryOnExhaustion(open)((error) => {
      if (error !== null) return done(error)
      if (opened.kind === 'log') return this.adopt(opened, done)
      if (opened.kind === 'unfinished') return world.disk.remove(dir, done)
      if (opened.kind === 'foreign') {
        if (opened.isUnreadable === true) this.unreadable.push(name)
        reportForeign(world.log, options.path, [entry], opened.reason)
        return done(null)
      }
      world.log.warn(
        { path: dir, reason: opened.reason },
        'directory does not belong to a partition of this cluster; moving it to stray/',
      )
      directory.dirs.moveToStray({ dir, topic, partition }, done)
    })
  }

  private adopt(opened: OpenedLog, done: Done<void>): void {
    const log = new SegmentedLog(this.directory, opened.state, DEFAULT_LOG_CONFIG)
    // A quarantined log was read only in part, so its epoch cache may be incomplete. Mark the cache as checkpointed, so
    // that it does not overwrite the epoch file, which a repair needs.
    if (log.quarantined !== null) log.epochs.markCheckpointed(log.epochs.withRecords(log.endOffset))
    this.directory.dirs.adopt(log)
    this.logs.push(log)
    const { changes, expected, recovered, settled } = opened
    if (settled !== null && log.active.size > 0) log.reader.requireEndCheck()
    const finish = (lostBytes: number): void =>
      this.observe(log, opened, (error) => {
        if (error !== null) return done(error)
        const { detail } = recovered ?? { detail: '' }
        if (recovered !== null || log.quarantined !== null) this.report(log, detail, { lostBytes, expected })
        this.rescue(log, expected, done)
      })
    if (changes === null) return finish(recovered?.lostBytes ?? 0)
    replayChanges(log, changes, expected.recoveryPoint, (error, { appended, dropped }) => {
      if (error !== null) return done(error)
      this.checkCompleteness(log, expected)
      finish(Math.max(0, (recovered as RecoveryResult).lostBytes - appended) + dropped)
    })
  }

  /**
   * Copies a quarantined log's journal entries to its partition directory. They would otherwise be lost when the
   * journal is replaced at the end of startup.
   */
  private rescue({ quarantined, dir }: SegmentedLog, { changes }: ExpectedLog, done: Done<void>): void {
    if (quarantined === null || changes === null) return done(null)
    const { directory } = this
    directory.retryOnExhaustion((ended) => rescueChanges(directory.world.disk, dir, changes, ended))(done)
  }

  /** Restores the log's producer state, which its `BatchObserver` holds. Call it after recovery and journal replay. */
  private observe(log: SegmentedLog, { changes, expected, settled, listing }: OpenedLog, done: Done<void>): void {
    const { observe } = this.options
    if (observe === undefined) return done(null)
    const { snapshots } = listing
    const restored = log.observe(observe(), listing)
    if (log.quarantined !== null) return done(null)
    const state = settled?.state ?? null
    if (state !== null && restored.restore(snapshots, Buffer.from(state, 'base64'))) return done(null)
    const trusted = changes?.restarted === true ? -1 : Math.min(expected.recoveryPoint, log.endOffset)
    this.directory.retryOnExhaustion((ended) => restored.open(snapshots, trusted, ended))(done)
  }

  /** Checks, after the replay, that the log has everything that the checkpoints record. */
  private checkCompleteness(log: SegmentedLog, expected: ExpectedLog): void {
    const { endOffset, logStart: first } = log
    const due = this.wasSynced ? expected.highWatermark : expected.recoveryPoint
    const { logStart, highWatermark } = expected.boundsWithin(first, endOffset)
    log.offsets.restoreStart(logStart)
    if (endOffset < Math.max(due, expected.recoveryPoint))
      log.quarantine(`the log and the journal end at offset ${endOffset}, but had been synced up to offset ${due}`)
    // A quarantined log keeps its checkpointed high watermark, so that a repair knows which offsets were in use.
    log.offsets.setHighWatermark(log.quarantined === null ? highWatermark : expected.highWatermark)
  }

  private report(log: SegmentedLog, detail: string, found: { lostBytes: number; expected: ExpectedLog }): void {
    const { topicId, partition, endOffset, quarantined } = log
    const { lostBytes } = found
    const highWatermark = found.expected.highWatermark
    const fields = { path: log.dir, endOffset, lostBytes, detail }
    if (quarantined !== null) {
      this.directory.world.log.error(fields, `log quarantined: ${quarantined}`)
      this.damaged.push({ topicId, partition, reason: quarantined })
    } else if (endOffset < highWatermark) {
      const reason = `the log ends at offset ${endOffset}, below the high watermark ${highWatermark}`
      this.directory.world.log.error(
        { ...fields, promised: highWatermark },
        'log lost acknowledged records; they are copied from another replica if there is one',
      )
      this.damaged.push({ topicId, partition, reason })
    }
    if (quarantined !== null || lostBytes === 0) return
    this.directory.world.log.warn(
      fields,
      `torn tail truncated: removed ${lostBytes} bytes at the end of the log that were not completely written before the crash`,
    )
    this.torn.push({ topicId, partition, endOffset, lostBytes })
  }

  private removeCleanShutdownMarker(done: Done<void>): void {
    if (!this.clean) return done(null)
    const { disk } = this.directory.world
    const remove =
      (name: string): Step =>
      (ended) =>
        // Ignore a missing file, because an earlier attempt may have removed it.
        disk.remove(`${this.options.path}/${name}`, (error) => ended(error?.code === 'ENOENT' ? null : error))
    // The log sizes describe only the shutdown that wrote them.
    inOrder([remove(CLEAN_SHUTDOWN), remove(LOG_SIZES), (ended) => disk.syncDir(this.options.path, ended)], done)
  }
}
