import { type Done, IoError, isShortage, LIMITS } from '@millrace/base'
import type { CreateLog, PartitionLog } from '../types.ts'
import { deletedDirName, dirName, STRAY, strayDirName } from '../disk/file-names.ts'
import { attempted, inOrder, shared, type Step } from '../disk/flow.ts'
import type { SegmentedLog } from '../log/partition-log.ts'
import { hasMaxLag } from '../compaction/choice.ts'
import { PartitionDirClaims, randomHex } from './dir-claims.ts'
import { createLog, type CreationServices, NO_LOG } from './log-creation.ts'
import { type CopiedLog, installCopy } from './log-installation.ts'

/** The parent log directory. */
export interface PartitionDirServices extends CreationServices {
  readonly closing: boolean
  /** Returns the step that removes an earlier log with this name from the log directory's files; null if they mention none. */
  forgetting(name: string): Step | null
}

/**
 * The logs of a log directory, and their partition directories. A deleted log releases its name at once, unless a shortage prevents that, and a
 * new log can then reuse it.
 */
export class PartitionDirs {
  private readonly directory: PartitionDirServices
  /** Syncs all earlier name changes. */
  private readonly syncNames: Step
  private readonly claims: PartitionDirClaims
  private readonly open = new Map<string, SegmentedLog>()
  /** The logs being created, each with the callbacks that wait for it. */
  private readonly creating = new Set<(() => void)[]>()
  private readonly creations: (() => void)[] = []
  /** The names of deleted logs whose directories could not be renamed yet, each with the shortage. */
  private readonly leaving = new Map<string, IoError>()

  constructor(directory: PartitionDirServices) {
    this.directory = directory
    this.claims = new PartitionDirClaims(directory.world, directory.path)
    this.syncNames = shared((done) => directory.world.disk.syncDir(directory.path, done))
  }

  logs(): Iterable<SegmentedLog> {
    return this.open.values()
  }

  has(name: string): boolean {
    return this.open.has(name)
  }

  adopt(log: SegmentedLog): void {
    this.open.set(log.name, log)
    this.claims.hold(log.dir)
  }

  create(request: CreateLog, done: Done<PartitionLog>): void {
    const problem = this.rejection(dirName(request.topic, request.partition))
    if (problem !== null) return void this.directory.world.timers.after(0, () => done(problem, NO_LOG))
    const begin = (): void => {
      const ended: (() => void)[] = []
      this.creating.add(ended)
      this.createNow(request, (error, log) => {
        this.creating.delete(ended)
        this.creations.shift()?.()
        done(error, log)
        for (const call of ended) call()
      })
    }
    if (this.creating.size < LIMITS.parallelLogs) begin()
    else this.creations.push(begin)
  }

  /**
   * Calls `done` when all logs that are being created now exist or have failed. The journal may have their start offsets, which a checkpoint would not
   * have: after a crash a log that begins above offset 0 would seem to have lost records.
   */
  untilCreated(done: Done<void>): void {
    let missing = this.creating.size
    if (missing === 0) return done(null)
    for (const ended of this.creating) ended.push(() => --missing === 0 && done(null))
  }

  private rejection(name: string): IoError | null {
    const { failed, path } = this.directory
    if (failed !== null) return failed
    if (this.open.has(name)) return new IoError('EEXIST', `${path}/${name}`, 'the log already exists')
    return this.leaving.get(name) ?? null
  }

  private createNow(request: CreateLog, done: Done<PartitionLog>): void {
    const name = dirName(request.topic, request.partition)
    // The on-disk state of a deleted log with the same name must be removed first.
    const forget = this.directory.forgetting(name)
    if (forget !== null)
      return forget((error) => {
        const rejected = error ?? this.rejection(name)
        if (rejected === null) this.createNow(request, done)
        else done(rejected, NO_LOG)
      })
    createLog(this.directory, { claims: this.claims, syncNames: this.syncNames }, request, (error, log) => {
      const rejected = error ?? this.rejection(name)
      if (rejected !== null) {
        if (error === null) log.release()
        return done(rejected, NO_LOG)
      }
      this.adopt(log)
      done(null, log)
    })
  }

  /** Makes a complete copy one of these logs. The checkpoints have it when `done` is called. */
  install(copy: CopiedLog, done: Done<PartitionLog>): void {
    const { directory, claims } = this
    const name = dirName(copy.topic, copy.partition)
    const rejection = (): IoError | null =>
      directory.closing ? new IoError('ECLOSED', directory.path, 'the log directory is closing') : this.rejection(name)
    if (rejection() !== null) return done(rejection(), NO_LOG)
    claims.claim(copy.topic, copy.partition, (unclaimed, dir) => {
      if (unclaimed !== null) return done(unclaimed, NO_LOG)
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
    // The entry changes nothing. Its group records that the entries of an earlier log of this partition are obsolete.
    journal?.changed(log, { op: 'trim', from: log.logStart })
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
    const own = this.retire(log)
    // If the log has moved, its compactions no longer erase what this journal has of it.
    if (hasMaxLag(own)) directory.journal?.eraseSoon()
    const target = `${path}/${deletedDirName(own.topic, own.partition, randomHex(world))}`
    const rename = (): IoError | null => {
      const rejected = attempted(() => space.withReserve(() => world.disk.renameNow(own.dir, target)))
      if (rejected === null) this.leaving.delete(own.name)
      else this.leaving.set(own.name, rejected)
      return rejected
    }
    const steps = [
      directory.untilRoom((ended) => ended(rename())),
      (ended: Done<void>) => {
        this.claims.release(own.dir)
        remover.removeLater([target], own.config.fileDeleteDelayMs)
        ended(null)
      },
      directory.untilRoom(this.syncNames),
    ]
    inOrder(steps, (error) => {
      // If the log directory is closed during a shortage, the next startup finds a log that belongs to no topic.
      if (error !== null && !(directory.closing && isShortage(error))) directory.fail(error)
    })
  }

  moveAside(log: PartitionLog, done: Done<void>): void {
    const { world, path } = this.directory
    const own = this.retire(log)
    // Nothing is moved yet if this fails, so the caller can retry.
    world.disk.mkdir(`${path}/${STRAY}`, (error) => {
      if (error !== null) return done(error)
      this.putAside(own, done)
    })
  }

  /** Moves the directory of a log into `stray/`, and syncs the names. */
  putAside({ dir, topic, partition }: Pick<SegmentedLog, 'dir' | 'topic' | 'partition'>, done: Done<void>): void {
    const { world, path } = this.directory
    const { disk, log } = world
    const stray = `${path}/${STRAY}`
    const target = `${stray}/${strayDirName(topic, partition, randomHex(world))}`
    const steps: readonly Step[] = [
      (ended) => disk.mkdir(stray, ended),
      (ended) => disk.rename(dir, target, ended),
      (ended) => disk.syncDir(stray, ended),
      this.syncNames,
    ]
    inOrder(
      // Retry each step separately: once the directory is moved, a retry would not find it.
      steps.map((step) => this.directory.untilRoom(step)),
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
    const { topic, topicId, partition, config, events } = log as SegmentedLog
    this.moveAside(log, (error) => {
      if (error !== null) return done(error, NO_LOG)
      this.create({ topic, topicId, partition, config, startOffset: offset, events }, done)
    })
  }

  /** Closes the log and removes it from the list, so that its name can be used again. */
  private retire(log: PartitionLog): SegmentedLog {
    const own = log as SegmentedLog
    own.release()
    this.open.delete(own.name)
    return own
  }
}
