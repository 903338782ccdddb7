import {
  diskErrorAdvice,
  type Done,
  type IoError,
  HEALTH,
  isResourceShortage,
  LONG_MAX,
  type Uuid,
  type World,
} from '@millrace/base'
import { brokerConfigValue, CORDONED_LOG_DIRS, cordonsPath, parseInteger } from '@millrace/settings'
import type { PartitionImage } from '@millrace/metadata'
import {
  type BatchObserver,
  type CompactionSettings,
  type CreateLog,
  type DamagedLog,
  DEFAULT_LOG_CONFIG,
  eachLimited,
  type LogConfig,
  type LogEvents,
  openLogDirectory,
  type PartitionLog,
} from '@millrace/storage'
import type { BrokerEnv } from '../env.ts'
import type { PartitionLogger } from '../partition-logger.ts'
import { DirectoryQueues } from './directory-queues.ts'
import { type FoundLog, LogDirectory } from './log-directory.ts'
import { UnclaimedLogs } from './unclaimed-logs.ts'

/** No-op event handlers for logs that have no replica yet. */
const NO_EVENTS: LogEvents = { durable: () => {}, failed: () => {} }

const RETRY_US = 1_000_000

/** An operation on a partition directory, which is retried while the disk is full or the process lacks resources. */
interface DirectoryTask {
  readonly directory: LogDirectory
  readonly name: string
  /** Whether the task is still needed. The retries stop when it returns false. */
  readonly wanted: () => boolean
  readonly isRetry?: boolean
}

export interface LogDirectoriesEvents {
  /** Called when a directory fails while in use. */
  failed(directory: LogDirectory): void
  /** Called when a directory becomes full or stalled, or becomes writable again. */
  capacityChanged(): void
  /** Called when an overloaded disk has caught up. */
  caughtUp(): void
}

/**
 * Manages this broker's log directories: opens their existing logs at startup, and chooses where to create new logs.
 */
export class LogDirectories {
  readonly list: readonly LogDirectory[]
  readonly damaged: DamagedLog[] = []
  private readonly world: World
  private readonly partitionLogger: PartitionLogger
  private readonly unclaimed = new UnclaimedLogs()
  /** Maps each unreadable partition directory (`<topic>-<partition>`) to the log directory that contains it. */
  private readonly unreadable = new Map<string, string>()
  private readonly queues = new DirectoryQueues()
  private events: LogDirectoriesEvents | null = null
  private stopped = false
  private closing = false

  /** `observe` creates the observer that each log gets. */
  constructor({ world, config, counters, partitionLogger }: BrokerEnv, observe: () => BatchObserver) {
    this.world = world
    this.partitionLogger = partitionLogger
    const { flushMode, properties } = config
    const availabilityChanged = (): void => {
      for (const directory of this.list) if (directory.stalled) directory.failPendingCalls()
      this.events?.capacityChanged()
    }
    this.list = config.logDirs.map(({ path, directoryId, failure = null }) => {
      const logs = openLogDirectory(world, {
        path,
        directoryId,
        flushMode,
        reserveBytes: parseInteger(brokerConfigValue(properties, 'log.dir.min.free.bytes')),
        stallTimeoutMs: config.sessionTimeoutMs * HEALTH.logDiskStallSessions,
        observe,
        availabilityChanged,
        roundEnded: () => void counters.syncRounds++,
        caughtUp: () => this.events?.caughtUp(),
        ...flushInterval(properties),
        ...journalSize(properties),
      })
      return new LogDirectory(logs, failure, world.timers)
    })
    const cordons = brokerConfigValue(properties, CORDONED_LOG_DIRS)
    for (const directory of this.list) directory.isCordonedInFile = cordonsPath(cordons, directory.path)
  }

  /** Injects the listener, which is built after this object. Call it once, before `open`. */
  connect(events: LogDirectoriesEvents): void {
    this.events = events
  }

  /**
   * Recovers all directories in parallel. A directory that fails to open goes offline. `done` receives an error only if
   * all of them fail.
   */
  open(done: Done<void>): void {
    const { usable } = this
    const damaged: DamagedLog[] = []
    let left = usable.length
    if (left === 0) return void this.world.timers.after(0, () => done(this.list[0]?.failure ?? null))
    for (const directory of usable)
      directory.logs.open((error, opened) => {
        if (error !== null) {
          directory.failure = error
          this.logOffline(directory, error)
        } else {
          directory.clean = opened.clean
          directory.wasEmpty = opened.logs.length === 0
          damaged.push(...opened.damaged)
          for (const log of opened.logs) this.unclaimed.add({ directory, log })
          for (const name of opened.unreadable ?? []) this.unreadable.set(name, directory.path)
          this.logOpened(directory, opened.logs.length)
        }
        if (--left > 0) return
        // If a partition has both a damaged and an intact log, do not report the damage yet. Only the metadata can tell
        // us which of the two is in use.
        const isDecided = (log: DamagedLog): boolean => !this.unclaimed.isQuarantinedBesideAnother(log)
        this.damaged.push(...damaged.filter(isDecided))
        done(this.usable.length > 0 ? null : (this.list[0]?.failure ?? null))
      })
  }

  /** Aborts the opening of directories that wait for free disk space. */
  stopWaiting(): void {
    for (const { logs } of this.list) logs.stopWaiting()
  }

  /** The directories that are online. */
  get usable(): readonly LogDirectory[] {
    return this.list.filter(({ failure }) => failure === null)
  }

  get offline(): readonly LogDirectory[] {
    return this.list.filter(({ failure }) => failure !== null)
  }

  /** Whether all directories are online. If not, a log that seems to be missing may be in an offline directory. */
  get areAllOnline(): boolean {
    return this.offline.length === 0
  }

  /** Whether this broker can use the directory with this id. */
  has(directoryId: Uuid): boolean {
    return this.usable.some((directory) => directory.directoryId === directoryId)
  }

  /**
   * Takes a directory offline until the next restart, because a failed disk cannot be trusted. Stops the node if no
   * online directory remains.
   */
  fail(directory: LogDirectory, error: IoError): void {
    if (directory.failure !== null || this.stopped) return
    directory.failure = error
    if (this.usable.length === 0) this.world.fatal('disk-failed', error)
    this.logOffline(directory, error)
    this.events?.failed(directory)
  }

  /**
   * Claims the log that was found for a partition at startup. If there are several, prefers the one in the assigned
   * directory.
   */
  claim(image: PartitionImage, assigned: Uuid | null): FoundLog | null {
    const found = this.unclaimed.claim(image, assigned)
    if (found === null) return null
    const { claimed, others } = found
    if (others.length > 0) {
      const { topic, partition } = image
      const unused = others.map(({ directory }) => directory.path).join(', ')
      const event = `partition has several logs: using the one in ${claimed.directory.path}, not the one in ${unused}`
      this.partitionLogger.warn({ topic, partition }, event)
    }
    return claimed
  }

  /** The log directory in which this partition's directory was unreadable at startup; null if there is none. */
  findUnreadable(image: PartitionImage): string | null {
    return this.unreadable.get(logDirectoryName(image)) ?? null
  }

  /**
   * Chooses the directory for a new log. Uses the `assigned` directory if it is online. Otherwise picks the directory
   * with the fewest replicas, avoiding full and stalled directories if possible. Returns null if all directories are
   * offline.
   */
  choose(assigned: Uuid | null): LogDirectory | null {
    const { usable } = this
    const fewest = (best: LogDirectory | null, each: LogDirectory): LogDirectory =>
      best === null || each.replicas < best.replicas ? each : best
    const writable = usable.filter(({ unwritableReason }) => unwritableReason === null)
    return (
      usable.find(({ directoryId }) => directoryId === assigned) ??
      (writable.length > 0 ? writable : usable).reduce(fewest, null)
    )
  }

  /**
   * Creates a partition's log, after any pending operations on the same path. If the disk is full, retries while
   * `wanted` returns true. `done` receives null if the directory fails or the log is no longer wanted.
   */
  create(
    directory: LogDirectory,
    request: Omit<CreateLog, 'events'>,
    wanted: () => boolean,
    done: (found: FoundLog | null) => void,
  ): void {
    // Move aside any existing log with this name. It belongs to a deleted topic or has a corrupt topic ID.
    this.moveAsideIf(
      ({ log, directory: at }) =>
        log.partition === request.partition && log.topic === request.topic && at === directory,
    )
    this.queues.run(logPath(directory, request), (ended) =>
      this.attempt(
        { directory, name: logDirectoryName(request), wanted },
        (callback: Done<PartitionLog>) => directory.logs.create({ ...request, events: NO_EVENTS }, callback),
        (log) => {
          // Call `done` first, because it may delete this log. `ended` starts the next task, which may need the same
          // path.
          done(log === null ? null : { directory, log })
          ended()
        },
      ),
    )
  }

  /**
   * Moves a damaged log aside and creates an empty one. If `wanted` returns false before the move, just deletes the
   * damaged log.
   */
  // oxlint-disable-next-line max-params -- the log, its settings, and the two callbacks of `create`.
  replace(
    { directory, log }: FoundLog,
    empty: { readonly config: LogConfig; readonly startOffset: number },
    wanted: () => boolean,
    done: (found: FoundLog | null) => void,
  ): void {
    const { topic, topicId, incarnation, partition } = log
    this.moveAside({ directory, log }, wanted, (moved) => {
      if (!moved) {
        if (!wanted() && !this.closing && directory.failure === null) directory.logs.delete(log)
        return done(null)
      }
      this.create(directory, { topic, topicId, incarnation, partition, ...empty }, wanted, done)
    })
  }

  delete({ directory, log }: FoundLog): void {
    directory.replicas--
    if (directory.failure === null) directory.logs.delete(log)
  }

  /**
   * Deletes the duplicate log left by a disk move. If the log that we keep is not intact, moves the duplicate to stray/
   * instead.
   */
  dropDuplicate(duplicate: FoundLog, kept: FoundLog): void {
    if (kept.directory.failure === null && kept.log.quarantined === null) return this.delete(duplicate)
    this.setAside(duplicate)
  }

  /** Moves a log that no replica uses any more to stray/. */
  setAside(found: FoundLog): void {
    found.directory.replicas--
    this.moveAside(
      found,
      () => true,
      () => {},
    )
  }

  /** Deletes the unclaimed logs for which `isLeftOver` is true. */
  deleteIf(isLeftOver: (found: FoundLog) => boolean): void {
    for (const { directory, log } of this.unclaimed.take(isLeftOver)) {
      if (directory.failure !== null) continue
      // Delete the files immediately: the log has no readers, and the disk move may need the space.
      log.configure({ ...DEFAULT_LOG_CONFIG, fileDeleteDelayMs: 0 })
      directory.logs.delete(log)
    }
  }

  /** Runs a task with exclusive use of this log's path in the directory. */
  withName(directory: LogDirectory, log: PartitionLog, task: (ended: () => void) => void): void {
    this.queues.run(logPath(directory, log), task)
  }

  /** Puts a repaired log into use. Creating a new log at the same path waits until this finishes. */
  acceptRepair({ directory, log }: FoundLog, done: () => void): void {
    this.queues.run(logPath(directory, log), (ended) =>
      log.acceptRepair((error) => {
        if (error !== null) this.fail(directory, error)
        done()
        ended()
      }),
    )
  }

  /** Moves aside the unclaimed logs that match `isStray`, meaning that this broker has no replica for them. */
  moveAsideIf(isStray: (found: FoundLog) => boolean): void {
    for (const stray of this.unclaimed.take(isStray)) {
      const { topic, partition, topicId } = stray.log
      const fields = { topic, partition, topicId, directory: stray.directory.path }
      this.partitionLogger.warn(fields, 'log belongs to no replica of this broker: moving it to stray/')
      this.moveAside(
        stray,
        () => true,
        () => {},
      )
    }
  }

  private moveAside({ directory, log }: FoundLog, wanted: () => boolean, done: (moved: boolean) => void): void {
    this.queues.run(logPath(directory, log), (ended) =>
      this.attempt(
        { directory, name: logDirectoryName(log), wanted },
        (callback: Done<boolean>) => directory.logs.moveAside(log, (error) => callback(error, true)),
        (moved) => {
          done(moved !== null)
          ended()
        },
      ),
    )
  }

  /** Writes the checkpoints of all usable directories, and calls `done` with the first error. */
  checkpoint(done: Done<void> = () => {}): void {
    const write = (directory: LogDirectory, ended: Done<void>): void =>
      directory.logs.checkpoint((error) => {
        if (error !== null && !isResourceShortage(error)) this.fail(directory, error)
        ended(error)
      })
    eachLimited(this.usable, Infinity, write, done)
  }

  /** Starts a compaction in every directory that has none running. */
  compact(settings: CompactionSettings): void {
    for (const directory of this.usable) directory.logs.compact(settings)
  }

  /** Called at shutdown. From now on, only `close` reports failures. */
  stop(): void {
    this.stopped = true
  }

  /** Syncs and closes all logs. `clean` is true if no directory needs recovery at the next start. */
  close(done: (clean: boolean) => void): void {
    this.closing = true
    let left = this.list.length
    let clean = true
    const closed = ({ path, failure }: LogDirectory, error: IoError | null): void => {
      if (error !== null) clean = false
      const event = `log directory ${path} was not closed cleanly: its logs are recovered at the next start`
      // Log the error, unless an earlier failure of this directory was already logged.
      if (error !== null && failure === null) this.world.log.error({ directory: path, error }, event)
      if (--left === 0) done(clean)
    }
    for (const directory of this.list) {
      if (directory.failure === null) directory.logs.close((error) => closed(directory, error))
      else closed(directory, directory.failure)
    }
  }

  /** Retries `call` after transient failures. Any other failure takes the directory offline. */
  private attempt<T>(task: DirectoryTask, call: (callback: Done<T>) => void, done: (value: T | null) => void): void {
    const { directory, name, wanted, isRetry = false } = task
    const { world } = this
    if (this.closing || directory.failure !== null || !wanted()) return done(null)
    call((error, value) => {
      if (error === null) return done(value)
      const retries = isResourceShortage(error)
      const fields = { directory: directory.path, folder: name, reason: error.message }
      const event = `cannot create or move directory ${name}${retries ? ': retrying every second' : ''}`
      // Do not log EBUSY, which is expected on Windows: a deleted log's name stays reserved for a moment. If the error
      // persists, the storage layer reports it.
      if (!isRetry && error.code !== 'EBUSY') world.log.error(fields, event)
      if (retries) return void world.timers.after(RETRY_US, () => this.attempt({ ...task, isRetry: true }, call, done))
      if (error.code !== 'EEXIST') this.fail(directory, error)
      done(null)
    })
  }

  private logOffline({ path }: LogDirectory, error: IoError): void {
    this.world.log.error({ directory: path, error }, `log directory ${path} is offline: ${diskErrorAdvice(error)}`)
  }

  private logOpened({ path, clean }: LogDirectory, logs: number): void {
    const recovered = `after a crash: ${logs} ${logs === 1 ? 'log' : 'logs'} recovered`
    const how = clean ? 'after a clean shutdown' : logs === 0 ? 'for the first time' : recovered
    this.world.log.info({ directory: path, logs, clean }, `log directory opened ${how}`)
  }
}

/** The longest time that records may stay unsynced in `pagecache` mode, if the operator has set one. */
function flushInterval(properties: ReadonlyMap<string, string>): { backgroundFlushMs?: number } {
  const name = ['log.flush.interval.ms', 'log.flush.scheduler.interval.ms'].find((key) => properties.has(key))
  const backgroundFlushMs = name === undefined ? LONG_MAX : parseInteger(properties.get(name) ?? '')
  return backgroundFlushMs > 0 && backgroundFlushMs < LONG_MAX ? { backgroundFlushMs } : {}
}

function journalSize(properties: ReadonlyMap<string, string>): { journalFileBytes?: number } {
  const set = properties.get('journal.file.bytes')
  return set === undefined ? {} : { journalFileBytes: parseInteger(set) }
}

function logDirectoryName({ topic, partition }: Pick<CreateLog, 'topic' | 'partition'>): string {
  return `${topic}-${partition}`
}

/**
 * Returns the key that serializes tasks on a log. It includes the log directory, so that a hung disk cannot block tasks
 * on other disks.
 */
function logPath({ path }: LogDirectory, log: Pick<CreateLog, 'topic' | 'partition'>): string {
  return `${path}/${logDirectoryName(log)}`
}
