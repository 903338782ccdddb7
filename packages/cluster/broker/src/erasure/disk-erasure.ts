import { exponentialBackoff, fromCallback, getOrInsert, IoError, sum, type Uuid, type World } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import { type ErasedTopic, Eraser, type PartitionLog, REMOTE_CACHE } from '@millrace/storage'
import type { LogDirectories } from '../directories/log-directories.ts'
import type { FoundLog, LogDirectory } from '../directories/log-directory.ts'
import type { KnownErasures } from './known-erasures.ts'

const RETRY_US = { first: 200_000, max: 10_000_000 }
const OFFLINE = 'the log directory is offline; bring it back, or wipe it and remove it from log.dirs'

export interface DiskErasureDeps {
  readonly image: ClusterImage
  readonly known: KnownErasures
  readonly directories: LogDirectories
  /** The cache of tiered segments, or null without a bucket. */
  readonly cache: { readonly directory: string | null; dropErased(): Promise<void> } | null
  /** Called when replicas of the topic that `mayServe` has held back may be able to start. */
  released(topicId: Uuid): void
}

/** How far this broker is with the erasures of a topic. */
export interface DiskProgress {
  checkedBytes: number
  totalBytes: number
  problem: string | null
}

/** The erasures of one topic that a round applies together. */
interface Job extends ErasedTopic {
  readonly ids: readonly Uuid[]
  readonly progress: DiskProgress
}

/**
 * Applies erasures to this broker's disks, in rounds. A round erases each topic's logs and its other files, replaces
 * the journals, and notes the erasures in every directory. The broker stores no record of an erasure that it knows, so
 * what is clean stays clean.
 */
export class DiskErasure {
  readonly #world: World
  readonly #deps: DiskErasureDeps
  /** The erasures that each directory has noted. A directory is missing until its file has been read. */
  readonly #applied = new Map<LogDirectory, Map<Uuid, string>>()
  /** The erasures that this process has applied to each log. */
  readonly #erased = new WeakMap<PartitionLog, Set<Uuid>>()
  readonly #progress = new Map<Uuid, DiskProgress>()
  /** The version of the known erasures that needs no more rounds. */
  #finished: unknown = null
  #isRunning = false
  #hasForgotten = false
  #failures = 0
  #dueUs = 0

  constructor(world: World, deps: DiskErasureDeps) {
    this.#world = world
    this.#deps = deps
  }

  get isIdle(): boolean {
    const { topics } = this.#deps.known
    return topics.size === 0 || (this.#finished === topics && !this.#isRunning)
  }

  /** Whether all directories are known to be clean. */
  isClean(id: Uuid): boolean {
    return this.#deps.directories.list.every((directory) => this.#applied.get(directory)?.has(id) === true)
  }

  progressOf(topicId: Uuid): Readonly<DiskProgress> | undefined {
    return this.#progress.get(topicId)
  }

  /** False if the log may have records that all other brokers have erased, as on a disk from a backup. */
  mayServe({ directory, log }: FoundLog): boolean {
    const erasures = log.sizeBytes === 0 ? [] : (this.#deps.known.topics.get(log.topicId)?.all ?? [])
    const [applied, erased] = [this.#applied.get(directory), this.#erased.get(log)]
    return erasures.every(({ id, stage }) => stage === 'logs' || applied?.has(id) === true || erased?.has(id) === true)
  }

  /** Withdraws the claim that a log is clean, because it has received a batch that cannot be read. */
  forget(log: PartitionLog): void {
    this.#erased.delete(log)
    for (const { id, topicId, stage } of this.#deps.known.unfinished)
      if (topicId === log.topicId && stage === 'logs') for (const applied of this.#applied.values()) applied.delete(id)
    this.#hasForgotten = true
    this.#finished = null
  }

  /** Begins a round if one is due. */
  check(): void {
    const { clock } = this.#world
    if (this.isIdle || this.#isRunning || clock.monotonicUs() < this.#dueUs) return
    this.#isRunning = true
    this.#finished = this.#deps.known.topics
    void this.#round().then((isComplete) => {
      this.#isRunning = false
      this.#failures = isComplete ? 0 : this.#failures + 1
      if (isComplete) return
      this.#finished = null
      this.#dueUs = clock.monotonicUs() + exponentialBackoff(RETRY_US, this.#failures - 1)
    })
  }

  async #round(): Promise<boolean> {
    const { usable } = this.#deps.directories
    const unread = usable.filter((directory) => !this.#applied.has(directory))
    // A file that cannot be read only costs the work of erasing again.
    await inEach(unread, async (directory) => {
      this.#applied.set(directory, new Map(await directory.logs.erasure.readApplied().catch(() => [])))
    })
    if (unread.length > 0) for (const topicId of this.#deps.known.topics.keys()) this.#deps.released(topicId)
    const jobs = this.#plan()
    if (this.#hasForgotten && !(await this.#attempt(jobs, () => this.#note([])))) return false
    const ready: Job[] = []
    for (const job of jobs) if (await this.#attempt([job], () => this.#eraseTopic(job))) ready.push(job)
    if (ready.length > 0 && !(await this.#attempt(ready, () => this.#finish(ready)))) return false
    for (const { id } of ready) this.#progress.delete(id)
    return ready.length === jobs.length
  }

  #plan(): readonly Job[] {
    return [...this.#deps.known.topics].flatMap(([id, { all }]) => {
      const pending = all.filter((erasure) => !this.isClean(erasure.id))
      if (pending[0] === undefined) return []
      const progress = getOrInsert(this.#progress, id, () => ({ checkedBytes: 0, totalBytes: 0, problem: null }))
      const ids = pending.map((erasure) => erasure.id)
      const exists = (topicId: Uuid): boolean => this.#deps.image.topics.has(topicId)
      return [{ id, name: pending[0].topic, ids, eraser: new Eraser(pending), exists, progress }]
    })
  }

  async #attempt(jobs: readonly Job[], work: () => Promise<void>): Promise<boolean> {
    try {
      await work()
      for (const { progress } of jobs) progress.problem = null
      return true
    } catch (error) {
      if (!(error instanceof IoError)) throw error
      for (const { name: topic, progress } of jobs) {
        if (progress.problem !== error.message && error.code !== 'ECLOSED')
          this.#world.log.info({ topic, reason: error.message }, 'an erasure waits')
        progress.problem = error.message
      }
      return false
    }
  }

  async #eraseTopic(job: Job): Promise<void> {
    const { usable } = this.#deps.directories
    const logs = usable.flatMap(({ logs: { erasure } }) => erasure.logsOf(job.id))
    job.progress.totalBytes = sum(logs.map(({ sizeBytes }) => sizeBytes))
    job.progress.checkedBytes = sum(logs.map((log) => (this.#isErased(job, log) ? log.sizeBytes : 0)))
    await inEach(usable, (directory) => this.#eraseLogs(job, directory))
    this.#checkLogs(job)
    await inEach(usable, ({ logs: { erasure } }) => erasure.eraseLeftovers(job, (log) => this.#isErased(job, log)))
    this.#checkLogs(job)
  }

  /** One log that must wait does not hold up the others, because their replicas may be waiting to start. */
  async #eraseLogs(job: Job, { logs: { erasure } }: LogDirectory): Promise<void> {
    const failures: unknown[] = []
    for (const log of erasure.logsOf(job.id).filter((each) => !this.#isErased(job, each))) {
      const erased = getOrInsert(this.#erased, log, () => new Set())
      const before = job.progress.checkedBytes
      await erasure
        .eraseLog(log, job.eraser, (bytes) => (job.progress.checkedBytes += bytes))
        .then(() => job.ids.forEach((id) => erased.add(id)))
        .catch((error: unknown) => failures.push(error))
      if (failures.length === 0) job.progress.checkedBytes = Math.max(job.progress.checkedBytes, before + log.sizeBytes)
      this.#deps.released(job.id)
    }
    if (failures.length > 0) throw failures.find((error) => !(error instanceof IoError)) ?? failures[0]
  }

  #isErased({ ids }: Job, log: PartitionLog): boolean {
    const erased = this.#erased.get(log)
    return erased !== undefined && ids.every((id) => erased.has(id))
  }

  /** Throws unless all logs are erased at this instant. A disk move may have made a new log of an old one. */
  #checkLogs(job: Job): void {
    for (const { path, failure, logs } of this.#deps.directories.list) {
      if (failure !== null) throw new IoError('EIO', path, OFFLINE)
      if (!logs.erasure.logsOf(job.id).every((log) => this.#isErased(job, log)))
        throw new IoError('EAGAIN', path, 'a log has arrived meanwhile')
    }
  }

  async #finish(jobs: readonly Job[]): Promise<void> {
    const { cache, directories } = this.#deps
    await cache?.dropErased()
    await inEach(directories.usable, async ({ path, logs: { erasure, disk } }) => {
      await erasure.eraseJournal()
      // The cache was in this directory while another one was offline, or before the settings changed.
      const former = `${path}/${REMOTE_CACHE}`
      if (former !== cache?.directory)
        await fromCallback<void>((done) =>
          disk.remove(former, (error) => done(error?.code === 'ENOENT' ? null : error)),
        )
    })
    await this.#note(jobs)
    for (const { name: topic, ids } of jobs) this.#world.log.info({ topic, ids }, 'erasures are applied to all disks')
  }

  /** Writes each directory's applied erasures, without those that the cluster has forgotten. */
  async #note(jobs: readonly Job[]): Promise<void> {
    const { known, directories } = this.#deps
    const remembered = new Set([...known.topics.values()].flatMap(({ all }) => all.map(({ id }) => id)))
    const added = jobs.flatMap(({ ids, name }) => ids.map((id) => [id, name] as const))
    if (jobs.length > 0 && this.#hasForgotten) throw new IoError('EAGAIN', '', 'a log must be checked again')
    this.#hasForgotten = false
    await inEach(directories.usable, async (directory) => {
      const applied = new Map([...(this.#applied.get(directory) ?? []), ...added].filter(([id]) => remembered.has(id)))
      await directory.logs.erasure.writeApplied(applied)
      if (!this.#hasForgotten) this.#applied.set(directory, applied)
    }).catch((error: unknown) => {
      this.#hasForgotten = true
      throw error
    })
  }
}

/** Works on all directories at once, and waits for all of them before it rejects. */
async function inEach(
  directories: readonly LogDirectory[],
  work: (directory: LogDirectory) => Promise<void>,
): Promise<void> {
  for (const result of await Promise.allSettled(directories.map(work)))
    if (result.status === 'rejected') throw result.reason
}
