import type { Timer, World } from '@millrace/base'

/** A delay is far below the clients' request timeouts, so that they get an error that names the cause. */
const MAX_DELAY_US = 2_000_000
const POLL_US = 250_000
const MAX_BYTES = 4 * 2 ** 20
/** A batch is charged this much for its request and callbacks, which also limits the work of one poll. */
const ENTRY_BYTES = 4096

/** A transaction marker that was written to the partition with this producer state. */
export interface WrittenMarker {
  readonly producers: object
  readonly producerId: number
  readonly producerEpoch: number
}

/** A batch that waits for admission. */
export interface DelayedBatch {
  readonly producerId: number
  readonly bytes: number
  /** Appends the batch if it is admitted now, or fails it if it is obsolete. Returns false if it must wait. */
  tryAppend(): boolean
  /** Called at the deadline, or at once if too many batches are waiting. */
  expire(): void
  /** Called for each marker of the batch's producer. */
  markerWritten(marker: WrittenMarker): void
}

/** Holds batches in arrival order for a limited time. A batch never waits for those of another producer. */
export class DelayedBatches {
  private readonly world: Pick<World, 'clock' | 'timers'>
  private readonly deadlinesUs = new Map<DelayedBatch, number>()
  private producers = new Set<number>()
  private bytes = 0
  private timer: Timer | null = null

  constructor(world: Pick<World, 'clock' | 'timers'>) {
    this.world = world
  }

  has(producerId: number): boolean {
    return this.producers.has(producerId)
  }

  add(batch: DelayedBatch): void {
    if (this.bytes + batch.bytes > MAX_BYTES) return batch.expire()
    this.bytes += batch.bytes + ENTRY_BYTES
    this.deadlinesUs.set(batch, this.world.clock.monotonicUs() + MAX_DELAY_US)
    this.producers.add(batch.producerId)
    this.schedule()
  }

  markerWritten(marker: WrittenMarker): void {
    if (!this.has(marker.producerId)) return
    for (const batch of this.deadlinesUs.keys()) if (batch.producerId === marker.producerId) batch.markerWritten(marker)
  }

  /** Appends the batches that are admitted now, oldest first, and expires the overdue ones. */
  poll(): void {
    const nowUs = this.world.clock.monotonicUs()
    const waiting = new Set<number>()
    for (const [batch, deadlineUs] of this.deadlinesUs) {
      const isAppended = !waiting.has(batch.producerId) && batch.tryAppend()
      if (!isAppended && nowUs < deadlineUs) {
        waiting.add(batch.producerId)
        continue
      }
      this.deadlinesUs.delete(batch)
      this.bytes -= batch.bytes + ENTRY_BYTES
      if (!isAppended) batch.expire()
    }
    this.producers = waiting
  }

  private schedule(): void {
    this.timer ??= this.world.timers.after(POLL_US, () => {
      this.timer = null
      this.poll()
      if (this.deadlinesUs.size > 0) this.schedule()
    })
  }
}
