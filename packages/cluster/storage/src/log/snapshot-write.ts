import { type File, type IoError, LIMITS, type Steps, type Timer } from '@millrace/base'
import { snapshotFileName } from '../disk/file-names.ts'
import { tryIo } from '../disk/flow.ts'
import type { LogState } from './log-state.ts'
import type { SnapshotFile, SnapshotFiles } from './snapshot-files.ts'

export interface SnapshotJob {
  readonly file: SnapshotFile
  readonly content: Steps<Uint8Array[]>
  /**
   * The log's list of snapshots. The new file is added as soon as it has its final name. A small snapshot needs no
   * temporary name, so it is listed before its content is written.
   */
  readonly files: SnapshotFiles
  /** Called when the write ends, unless it was cancelled or the log was closed or quarantined. */
  ended(error: IoError | null): void
}

/**
 * Encodes and writes one snapshot. A small snapshot is finished when `start` returns. A large one is written under a
 * temporary name over many event loop turns, while the log keeps accepting appends.
 */
export class SnapshotWrite {
  private readonly waiting: (() => void)[] = []
  isFinished = false
  private readonly log: LogState
  private readonly job: SnapshotJob
  private readonly path: string
  private readonly steps = this.write()
  private timer: Timer | null = null

  constructor(log: LogState, job: SnapshotJob) {
    this.log = log
    this.job = job
    this.path = `${log.dir}/${snapshotFileName(job.file)}`
  }

  start(): void {
    const { closed, quarantined, deps } = this.log
    if (closed || quarantined !== null || deps.failed !== null) return this.cancel()
    let isDone = true
    const error = tryIo(() => (isDone = this.steps.next().done === true))
    if (!isDone) this.timer = deps.world.timers.after(0, () => this.start())
    else {
      this.end()
      this.job.ended(error)
    }
  }

  /** Calls `done` after completion, failure or cancellation. */
  whenFinished(done: () => void): void {
    this.waiting.push(done)
  }

  cancel(): void {
    if (this.isFinished) return
    this.timer?.cancel()
    this.steps.return()
    this.end()
  }

  private end(): void {
    this.isFinished = true
    for (const waiter of this.waiting) this.log.deps.world.timers.after(0, waiter)
  }

  private *write(): Steps {
    const { job, path } = this
    const parts = yield* job.content
    const bytes = parts.reduce((sum, { length }) => sum + length, 0)
    if (bytes > LIMITS.producerSnapshotWriteBytes) yield* this.writeLarge(parts)
    else {
      const file = this.create(path)
      job.files.add(job.file)
      try {
        file.appendBlocking(parts)
      } finally {
        file.close(() => undefined)
      }
    }
    job.files.setSize(job.file, bytes)
  }

  private *writeLarge(parts: Uint8Array[]): Steps {
    const { log, path } = this
    const { world, remover, space } = log.deps
    const file = this.create(`${path}.tmp`)
    let isNamed = false
    try {
      let bytes = 0
      for (let part = parts.shift(); part !== undefined; part = parts.shift()) {
        file.appendBlocking([part])
        space.wrote(part.length)
        bytes += part.length
        if (bytes < LIMITS.producerSnapshotWriteBytes) continue
        bytes = 0
        yield
      }
      world.disk.renameBlocking(file.path, path)
      isNamed = true
      this.job.files.add(this.job.file)
    } finally {
      file.close(() => undefined)
      // Leave the file if the log is closed, because its directory may belong to another log by now. Startup removes
      // leftovers.
      if (!isNamed && !log.closed) tryIo(() => remover.removeFile(file.path))
    }
  }

  private create(path: string): File {
    return this.log.deps.world.disk.openBlocking(path, 'create')
  }
}
