import {
  assert,
  type DiskWatchdog,
  type Done,
  type IoError,
  LIMITS,
  runInTurns,
  type Steps,
  type Uuid,
  type World,
} from '@millrace/base'
import type { Applier } from './applier.ts'
import { snapshotCall } from './metadata-disk.ts'
import type { SnapshotFiles, SnapshotId } from './snapshot-files.ts'
import type { QuorumConfig, QuorumListener } from './types.ts'

export interface SnapshotWriterDeps {
  readonly world: World
  readonly config: QuorumConfig
  readonly listener: QuorumListener
  readonly clusterId: Uuid
  readonly files: SnapshotFiles
  readonly applier: Applier
  readonly disk: DiskWatchdog
  /** Called when a snapshot is on disk. The entries up to `trimTo` are no longer needed. */
  saved(point: SnapshotId & { readonly trimTo: number }): void
}

/**
 * Writes snapshots of the applied state, one at a time. Each is spread over many event loop turns, while entries
 * continue to be applied.
 */
export class SnapshotWriter {
  readonly #deps: SnapshotWriterDeps
  #isBusy = false
  #stopped = false
  #next: (() => void) | null = null

  constructor(deps: SnapshotWriterDeps) {
    this.#deps = deps
  }

  /**
   * Takes a snapshot if `snapshotMaxBytes` of entries have been applied since the last one. After a large snapshot, the
   * new entries must also add up to that snapshot's size, so that the snapshot cost per entry does not grow with the
   * cluster.
   */
  takeIfDue(): void {
    const { applier, config } = this.#deps
    const costBytes = applier.snapshotBytes > LIMITS.cheapSnapshotBytes ? applier.snapshotBytes : 0
    if (this.#mayTake && applier.bytesSinceSnapshot >= Math.max(config.snapshotMaxBytes, costBytes)) this.#take()
  }

  /**
   * Writes a new snapshot now if the newest one is damaged. Lagging controllers are offered only the newest snapshot,
   * so on a quiet cluster they could otherwise be stuck for months.
   */
  replace(point: SnapshotId, reason: string): void {
    const { files, world } = this.#deps
    if (!this.#mayTake || files.newest?.index !== point.index) return
    const fields = { snapshot: files.pathOf(point), reason }
    world.log.warn(fields, 'a metadata snapshot that another controller needs is damaged: a new one is written')
    this.#take()
  }

  /** Calls `run` now, or once the snapshot in progress finishes. Only the latest waiting call is kept. */
  whenIdle(run: () => void): void {
    if (this.#isBusy) this.#next = run
    else run()
  }

  stop(): void {
    this.#stopped = true
  }

  get #mayTake(): boolean {
    return !this.#stopped && !this.#isBusy && !this.#deps.applier.isLoading
  }

  /** Takes a snapshot. The log keeps all entries since the previous snapshot; see `SnapshotFiles`. */
  #take(): void {
    const { listener, files, clusterId, world, applier, disk, config } = this.#deps
    const { index, term, voterSet } = applier
    const point = { index, term, trimTo: files.newest?.index ?? 0 }
    this.#isBusy = true
    applier.bytesSinceSnapshot = 0
    runInTurns(world.timers, this.#collect(listener.takeSnapshot()), (content) => {
      if (this.#stopped) return
      applier.snapshotBytes = content.reduce((sum, { length }) => sum + length, 0)
      const save = (done: Done<void>): void => files.save({ index, term, ...voterSet, clusterId }, content, done)
      disk.run(snapshotCall(config.directory, applier.snapshotBytes, save), (error) => {
        const fields = { index, bytes: applier.snapshotBytes, parts: content.length }
        if (error === null) world.log.info(fields, 'metadata snapshot written')
        this.#written(point, error)
      })
    })
  }

  /** Collects all parts in memory first, because the file header needs the total length. */
  *#collect(parts: Iterable<Uint8Array>): Steps<readonly Uint8Array[]> {
    const content: Uint8Array[] = []
    for (const part of parts) {
      content.push(part)
      yield
      if (this.#stopped) break
    }
    return content
  }

  #written(point: SnapshotId & { readonly trimTo: number }, error: IoError | null): void {
    this.#isBusy = false
    if (this.#stopped) return
    assert(error !== null || this.#deps.files.has(point), 'the log is trimmed only after its snapshot is on disk')
    // A failed write, as on a full disk, is not fatal. The log just grows until a later snapshot succeeds.
    if (error !== null)
      this.#deps.world.log.warn(
        { index: point.index, error: error.message },
        'cannot write a snapshot of the metadata: the log is kept until the next one',
      )
    else this.#deps.saved(point)
    const next = this.#next
    this.#next = null
    next?.()
    // If entries were applied during the write, another snapshot may already be due. Check now, because the next entry
    // that would trigger a check may be a long time away.
    if (error === null && this.#deps.applier.index > point.index) this.takeIfDue()
  }
}
