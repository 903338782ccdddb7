import { type Done, IoError, isResourceShortage, LIMITS } from '@millrace/base'
import type { CreateLog, PartitionLog } from '../types.ts'
import { deletedDirName, dirName, STRAY, strayDirName } from '../disk/file-names.ts'
import { tryIo, inOrder, coalesce, type Step } from '../disk/flow.ts'
import { LOGS_PER_PAUSE, producerPause } from '../disk/producer-pause.ts'
import type { SegmentedLog } from '../log/partition-log.ts'
import { hasMaxLag } from '../compaction/plan.ts'
import { PartitionDirClaims, randomHex } from './dir-claims.ts'
import { createLog, createLogs, type CreationDeps, NO_LOG, type ParentDir, type PendingLog } from './log-creation.ts'
import { type CopiedLog, installCopy } from './log-installation.ts'

/** The parent log directory. */
export interface PartitionDirDeps extends CreationDeps {
  /**
   * Returns a step that removes a deleted log of this name from the directory's metadata files, or null if nothing
   * needs to be removed.
   */
  forgetStep(name: string): Step | null
}

/**
 * Tracks the logs of a log directory and their partition directories. Deleting a log renames its directory, which frees
 * the name for reuse. The rename is immediate, unless a resource shortage delays it.
 */
export class PartitionDirs {
  private readonly directory: PartitionDirDeps
  /** Syncs the log directory, which makes all earlier creations and renames in it durable. */
  private readonly syncDirEntries: Step
  private readonly claims: PartitionDirClaims
  private readonly open = new Map<string, SegmentedLog>()
  /** The callbacks waiting for log creations to finish, with one list per creation in progress. */
  private readonly creating = new Set<(() => void)[]>()
  private readonly creationQueue: PendingLog[] = []
  /** Whether the queue waits for a group, or for the pause after it. */
  private isPaused = false
  /** The deleted logs whose directories could not be renamed yet, by name, with the error that prevented it. */
  private readonly pendingDeletes = new Map<string, IoError>()

  constructor(directory: PartitionDirDeps) {
    this.directory = directory
    this.claims = new PartitionDirClaims(directory.world, directory.path)
    this.syncDirEntries = coalesce((done) => directory.world.disk.syncDir(directory.path, done))
  }

  logs(): Iterable<SegmentedLog> {
    return this.open.values()
  }

  has(name: string): boolean {
    return this.open.has(name)
  }

  includes(log: SegmentedLog): boolean {
    return this.open.get(log.name) === log
  }

  adopt(log: SegmentedLog): void {
    this.open.set(log.name, log)
    this.claims.reserve(log.dir)
  }

  create(request: CreateLog, done: Done<PartitionLog>): void {
    const problem = this.rejection(dirName(request.topic, request.partition))
    if (problem !== null) return void this.directory.world.timers.after(0, () => done(problem, NO_LOG))
    this.creationQueue.push({ request, done })
    this.beginCreations()
  }

  /** Begins the queued creations. If there are many, they run in groups, one group at a time. */
  private beginCreations(): void {
    const queue = this.creationQueue
    while (queue.length > 0 && !this.isPaused && this.creating.size < LIMITS.parallelCreations) {
      const next = queue.splice(0, LOGS_PER_PAUSE).map((pending) => this.track(pending))
      if (next.length > 1) this.pauseAfterCreations()
      this.createNow(next)
    }
  }

  private pauseAfterCreations(): void {
    const pause = producerPause(this.directory)
    this.isPaused = true
    this.awaitCreations(() =>
      pause(() => {
        this.isPaused = false
        this.beginCreations()
      }),
    )
  }

  /** Tracks a log creation as in progress until its callback is called. */
  private track({ request, done }: PendingLog): PendingLog {
    const waiting: (() => void)[] = []
    this.creating.add(waiting)
    const ended: Done<SegmentedLog> = (error, log) => {
      const rejected = error ?? this.rejection(log.name)
      if (rejected === null) this.adopt(log)
      else if (error === null) log.release()
      this.creating.delete(waiting)
      this.beginCreations()
      done(rejected, rejected === null ? log : NO_LOG)
      for (const call of waiting) call()
    }
    return { request, done: ended }
  }

  /**
   * Calls `done` once all log creations in progress have succeeded or failed. A checkpoint must wait for this, because
   * only the journal holds the start offset of a log that is still being created. If the checkpoint dropped that entry,
   * a log that starts above offset 0 would appear to have lost records after a crash.
   */
  awaitCreations(done: Done<void>): void {
    let missing = this.creating.size
    if (missing === 0) return done(null)
    for (const ended of this.creating) ended.push(() => --missing === 0 && done(null))
  }

  private rejection(name: string): IoError | null {
    const { failed, path } = this.directory
    if (failed !== null) return failed
    if (this.open.has(name)) return new IoError('EEXIST', `${path}/${name}`, 'the log already exists')
    return this.pendingDeletes.get(name) ?? null
  }

  private createNow(group: readonly PendingLog[]): void {
    const { directory, claims, syncDirEntries } = this
    const parent: ParentDir = { claims, syncDirEntries }
    // The on-disk state of a deleted log with the same name must be removed first.
    for (const { request } of group) {
      const forget = directory.forgetStep(dirName(request.topic, request.partition))
      if (forget !== null) return forget((error) => this.createUnlessRejected(group, error))
    }
    if (group.length === 1) createLog(directory, parent, group[0] as PendingLog)
    else createLogs(directory, parent, group)
  }

  private createUnlessRejected(group: readonly PendingLog[], error: IoError | null): void {
    const accepted: PendingLog[] = []
    for (const pending of group) {
      const rejected = error ?? this.rejection(dirName(pending.request.topic, pending.request.partition))
      if (rejected === null) accepted.push(pending)
      else pending.done(rejected, NO_LOG)
    }
    if (accepted.length > 0) this.createNow(accepted)
  }

  /** Installs a finished copy as a log of this directory. The log is in the checkpoints when `done` is called. */
  install(copy: CopiedLog, done: Done<PartitionLog>): void {
    const { directory, claims } = this
    const name = dirName(copy.topic, copy.partition)
    const rejection = (): IoError | null =>
      directory.closing ? new IoError('ECLOSED', directory.path, 'the log directory is closing') : this.rejection(name)
    if (rejection() !== null) return done(rejection(), NO_LOG)
    claims.claim(copy.topic, copy.partition, (claimError, dir) => {
      if (claimError !== null) return done(claimError, NO_LOG)
      installCopy(directory, copy, dir, (error, log) => {
        const rejected = error ?? rejection()
        if (rejected === null) return this.adoptCopy(log, done)
        if (error === null) log.release()
        claims.abandon(name, dir, () => done(rejected, NO_LOG))
      })
    })
  }

  private adoptCopy(log: SegmentedLog, done: Done<PartitionLog>): void {
    const { directory } = this
    const { journal } = directory
    this.adopt(log)
    // Add a no-op entry to force a journal write, because a checkpoint takes effect only once a journal write records
    // it. Recovery then ignores the entries of any earlier log of this partition.
    journal?.addChange(log, { op: 'trim', from: log.logStart })
    inOrder(
      [(ended) => directory.checkpoint(ended), (ended) => (journal === null ? ended(null) : journal.flush(ended))],
      (error) => {
        if (error !== null && directory.failed === null) this.delete(log)
        done(error, log)
      },
    )
  }

  delete(log: PartitionLog): void {
    const { directory } = this
    const { world, space, remover, path } = directory
    const own = this.unregister(log)
    // Erase the journal's copy of the records, which could otherwise outlive `max.compaction.lag.ms`. Compaction
    // normally triggers the erasure. But if the log has moved to another disk, compacting it there does not erase this
    // disk's journal.
    if (hasMaxLag(own)) directory.journal?.eraseSoon()
    const target = `${path}/${deletedDirName(own.topic, own.partition, randomHex(world))}`
    const rename = (): IoError | null => {
      const rejected = tryIo(() => space.withReserve(() => world.disk.renameBlocking(own.dir, target)))
      if (rejected === null) this.pendingDeletes.delete(own.name)
      else this.pendingDeletes.set(own.name, rejected)
      return rejected
    }
    const steps = [
      directory.retryOnExhaustion((ended) => ended(rename())),
      (ended: Done<void>) => {
        this.claims.release(own.dir)
        remover.removeLater([target], own.config.fileDeleteDelayMs, { erases: hasMaxLag(own) })
        ended(null)
      },
      directory.retryOnExhaustion(this.syncDirEntries),
    ]
    inOrder(steps, (error) => {
      // Ignore a resource shortage during shutdown. The next startup then finds the log and sees that it belongs to no
      // topic.
      if (error !== null && !(directory.closing && isResourceShortage(error))) directory.fail(error)
    })
  }

  moveAside(log: PartitionLog, done: Done<void>): void {
    const { world, path } = this.directory
    const own = this.unregister(log)
    // If creating `stray/` fails, nothing has moved yet, so the caller can retry.
    world.disk.mkdir(`${path}/${STRAY}`, (error) => {
      if (error !== null) return done(error)
      this.moveToStray(own, done)
    })
  }

  /** Moves a log's directory into `stray/`, and makes the rename durable. */
  moveToStray({ dir, topic, partition }: Pick<SegmentedLog, 'dir' | 'topic' | 'partition'>, done: Done<void>): void {
    const { world, path } = this.directory
    const { disk, log } = world
    const stray = `${path}/${STRAY}`
    const target = `${stray}/${strayDirName(topic, partition, randomHex(world))}`
    const steps: readonly Step[] = [
      (ended) => disk.mkdir(stray, ended),
      (ended) => disk.rename(dir, target, ended),
      (ended) => disk.syncDir(stray, ended),
      this.syncDirEntries,
    ]
    inOrder(
      // Retry individual steps, not the whole sequence, because a rename that has succeeded cannot be repeated.
      steps.map((step) => this.directory.retryOnExhaustion(step)),
      (error) => {
        const fields = { path: dir, to: target }
        if (error === null) this.claims.release(dir)
        if (error !== null) log.error({ ...fields, error }, `cannot move ${dir} to ${stray}`)
        else log.warn(fields, 'partition directory moved to stray/; delete it when you no longer need its records')
        done(error)
      },
    )
  }

  replace(log: PartitionLog, offset: number, done: Done<PartitionLog>): void {
    const { topic, topicId, incarnation, partition, config, events } = log as SegmentedLog
    this.moveAside(log, (error) => {
      if (error !== null) return done(error, NO_LOG)
      this.create({ topic, topicId, incarnation, partition, config, startOffset: offset, events }, done)
    })
  }

  /** Closes the log and removes it from the list, so that its name can be used again. */
  private unregister(log: PartitionLog): SegmentedLog {
    const own = log as SegmentedLog
    own.release()
    this.open.delete(own.name)
    return own
  }
}
