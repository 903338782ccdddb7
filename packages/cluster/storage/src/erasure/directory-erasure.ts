import { type DirEntry, fromCallback, IoError, type Uuid } from '@millrace/base'
import { parseJournalName } from '../disk/file-names.ts'
import { Throttler } from '../disk/throttler.ts'
import type { SegmentedLog } from '../log/partition-log.ts'
import type { PartitionLog } from '../types.ts'
import { type AppliedErasures, readApplied, writeApplied } from './checkpoint.ts'
import type { Eraser } from './eraser.ts'
import { type LeftoverDeps, Leftovers } from './leftovers.ts'
import { LogErasure } from './log-erasure.ts'
import type { ErasedDirectory, ErasedTopic } from './types.ts'

const POLL_US = 50_000
const JOURNAL_POLLS = 40

/** See {@link ErasedDirectory}. */
export class DirectoryErasure implements ErasedDirectory<PartitionLog> {
  readonly #deps: LeftoverDeps
  readonly #throttler: Throttler
  #running: Promise<unknown> | null = null
  /** The log whose segments are being replaced. */
  #current: SegmentedLog | null = null

  constructor(deps: LeftoverDeps) {
    this.#deps = deps
    this.#throttler = new Throttler(deps.world, deps.background, Infinity)
  }

  logsOf(topicId: Uuid): readonly PartitionLog[] {
    return [...this.#deps.dirs.logs()].filter((log) => log.topicId === topicId)
  }

  isRewriting(log: object): boolean {
    return log === this.#current
  }

  eraseLog(open: PartitionLog, eraser: Eraser, checked: (bytes: number) => void): Promise<void> {
    const log = open as SegmentedLog
    const { compactor } = this.#deps
    return this.#run(async () => {
      const resumeCompaction = compactor.pause(log)
      try {
        while (compactor.isCompacting(log)) await this.#sleep()
        if (log.findings.isRepairing) throw new IoError('EAGAIN', log.dir, 'a damaged segment is being repaired')
        this.#current = log
        await new LogErasure(log, eraser, this.#throttler).run(checked)
      } finally {
        this.#current = null
        resumeCompaction()
      }
    })
  }

  eraseLeftovers(topic: ErasedTopic, isErased: (log: PartitionLog) => boolean): Promise<void> {
    return this.#run(() => new Leftovers(this.#deps, topic, this.#throttler).erase(isErased))
  }

  eraseJournal(): Promise<void> {
    const { journal, world, path } = this.#deps
    const listFiles = async (): Promise<ReadonlySet<string>> => {
      const entries = await fromCallback<readonly DirEntry[]>((done) => world.disk.list(path, done))
      return new Set(
        entries.flatMap(({ name, kind }) => (kind === 'file' && parseJournalName(name) !== null ? name : [])),
      )
    }
    return this.#run(async () => {
      if (journal !== null) await fromCallback<void>((done) => journal.flush(done))
      let old = await listFiles()
      if (journal !== null) await fromCallback<void>((done) => journal.eraseNow(done))
      for (let polls = 0; ; polls++) {
        old = old.intersection(await listFiles())
        const [left] = old
        if (left === undefined) return fromCallback<void>((done) => world.disk.syncDir(path, done))
        const problem =
          'the file is not removed yet; if that lasts, the journal does not know it, and you can delete it'
        if (polls === JOURNAL_POLLS) throw new IoError('EAGAIN', `${path}/${left}`, problem)
        await this.#sleep()
      }
    })
  }

  readApplied(): Promise<AppliedErasures> {
    return fromCallback((done) => readApplied(this.#deps.world.disk, this.#deps.path, done))
  }

  writeApplied(applied: AppliedErasures): Promise<void> {
    return this.#run(() => fromCallback(writeApplied(this.#deps.world.disk, this.#deps.path, applied)))
  }

  /** Cancels the running call. `done` is called once it has ended, synchronously if there is none. */
  end(done: () => void): void {
    this.#throttler.end()
    if (this.#running === null) done()
    else void this.#running.then(done)
  }

  async #run(work: () => Promise<void>): Promise<void> {
    this.#checkOpen()
    const running = work()
    this.#running = running.catch(() => undefined)
    await running.finally(() => (this.#running = null))
  }

  async #sleep(): Promise<void> {
    await fromCallback<void>((done) => this.#deps.world.timers.after(POLL_US, () => done(null)))
    this.#checkOpen()
  }

  #checkOpen(): void {
    const { failed, path } = this.#deps
    if (failed !== null || this.#throttler.ended)
      throw failed ?? new IoError('ECLOSED', path, 'the directory is closed')
  }
}
