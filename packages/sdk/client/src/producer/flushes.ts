/**
 * Tracks when flushes complete. A flush waits only for the records that were sent before it. To tell these apart from
 * later records, each flush starts a new flush epoch (unrelated to the producer epoch), and unfinished records are
 * counted per epoch.
 */
export class Flushes {
  private epochNow = 0
  /** The number of unfinished records by epoch. */
  private readonly outstanding = new Map<number, number>()
  private waiting: { readonly epoch: number; readonly resolve: () => void }[] = []

  /** The epoch of records that are sent now. */
  get epoch(): number {
    return this.epochNow
  }

  /**
   * The latest flush epoch that has been flushed. Batches of this or an earlier epoch are sent without waiting for
   * `lingerMs`.
   */
  get flushedEpoch(): number {
    return this.epochNow - 1
  }

  begin(epoch: number): void {
    this.outstanding.set(epoch, (this.outstanding.get(epoch) ?? 0) + 1)
  }

  end(epoch: number): void {
    const left = (this.outstanding.get(epoch) ?? 1) - 1
    if (left > 0) return void this.outstanding.set(epoch, left)
    this.outstanding.delete(epoch)
    if (this.waiting.length === 0) return
    const lowest = this.lowest()
    for (const { resolve } of this.waiting.filter((flush) => flush.epoch < lowest)) resolve()
    this.waiting = this.waiting.filter((flush) => flush.epoch >= lowest)
  }

  /** Resolves when all records sent before this call have completed. */
  all(): Promise<void> {
    if (this.outstanding.size === 0) return Promise.resolve()
    const epoch = this.epochNow++
    return new Promise((resolve) => this.waiting.push({ epoch, resolve }))
  }

  private lowest(): number {
    let lowest = Number.POSITIVE_INFINITY
    for (const epoch of this.outstanding.keys()) lowest = Math.min(lowest, epoch)
    return lowest
  }
}
