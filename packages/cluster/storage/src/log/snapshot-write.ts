import { type File, type IoError, LIMITS, type Steps, type Timer } from '@millrace/base'
import { snapshotFileName } from '../disk/file-names.ts'
import { attempted } from '../disk/flow.ts'
import type { SegmentedLog } from './partition-log.ts'
import type { SnapshotFile } from './snapshot-files.ts'

export interface SnapshotJob {
  readonly file: SnapshotFile
  readonly content: Steps<Uint8Array[]>
  /** The file has its name now. Called before its content is written if that takes only one turn. */
  named(): void
  /** Not called after `cancel`, nor if the log was closed or quarantined meanwhile. */
  ended(error: IoError | null): void
}

/**
 * Encodes and writes one snapshot. A small one is done within `start`. A large one takes many turns, in which the log accepts appends, and has a temporary
 * name until it is complete.
 */
export class SnapshotWrite {
  /** Called on completion, failure or cancellation. */
  readonly waiting: (() => void)[] = []
  isOver = false
  private readonly log: SegmentedLog
  private readonly job: SnapshotJob
  private readonly path: string
  private readonly steps = this.write()
  private timer: Timer | null = null

  constructor(log: SegmentedLog, job: SnapshotJob) {
    this.log = log
    this.job = job
    this.path = `${log.dir}/${snapshotFileName(job.file)}`
  }

  start(): void {
    const { closed, quarantined, services } = this.log
    if (closed || quarantined !== null || services.failed !== null) return this.cancel()
    let isDone = true
    const error = attempted(() => (isDone = this.steps.next().done === true))
    if (!isDone) this.timer = services.world.timers.after(0, () => this.start())
    else {
      this.end()
      this.job.ended(error)
    }
  }

  cancel(): void {
    if (this.isOver) return
    this.timer?.cancel()
    this.steps.return()
    this.end()
  }

  private end(): void {
    this.isOver = true
    for (const waiter of this.waiting) this.log.services.world.timers.after(0, waiter)
  }

  private *write(): Steps {
    const { job, path } = this
    const parts = yield* job.content
    const bytes = parts.reduce((sum, { length }) => sum + length, 0)
    if (bytes > LIMITS.producerSnapshotWriteBytes) yield* this.writeLarge(parts)
    else {
      const file = this.create(path)
      job.named()
      try {
        file.appendNow(parts)
      } finally {
        file.close(() => undefined)
      }
    }
    job.file.bytes = bytes
  }

  private *writeLarge(parts: Uint8Array[]): Steps {
    const { log, path } = this
    const { world, remover, space } = log.services
    const file = this.create(`${path}.tmp`)
    let isNamed = false
    try {
      let bytes = 0
      for (let part = parts.shift(); part !== undefined; part = parts.shift()) {
        file.appendNow([part])
        space.wrote(part.length)
        bytes += part.length
        if (bytes < LIMITS.producerSnapshotWriteBytes) continue
        bytes = 0
        yield
      }
      world.disk.renameNow(file.path, path)
      isNamed = true
      this.job.named()
    } finally {
      file.close(() => undefined)
      // The directory of a closed log may belong to another log by now. Startup removes what is left.
      if (!isNamed && !log.closed) attempted(() => remover.removeFile(file.path))
    }
  }

  private create(path: string): File {
    return this.log.services.world.disk.openNow(path, 'create')
  }
}
