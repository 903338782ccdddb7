/** The first moments say little about the rate, so an estimate waits for this share of the bytes, or for this long. */
const ESTIMATE_AFTER = { share: 0.1, ms: 10_000 }

/** Counts what a `Mover` has moved, and estimates how long the rest takes. */
export class MoveProgress {
  totalPartitions = 0
  totalBytes = 0
  /** Whether all moves in progress are blocked. */
  isBlocked = false
  private readonly intervalMs: number
  private readonly createdMs = performance.now()
  private timestampMs = this.createdMs
  private readonly done = { partitions: 0, bytes: 0 }
  /** The progress of the current group of moves. */
  private running = { partitions: 0, bytes: 0 }

  /** `intervalMs` is how often the brokers are polled for progress. */
  constructor(intervalMs: number) {
    this.intervalMs = intervalMs
  }

  get partitions(): number {
    return this.done.partitions + this.running.partitions
  }

  get bytes(): number {
    return Math.min(this.totalBytes, this.done.bytes + this.running.bytes)
  }

  get bytesPerSecond(): number {
    return Math.round((1_000 * this.bytes) / Math.max(1, performance.now() - this.createdMs))
  }

  /** The estimated remaining time at the average rate so far, or null if it cannot be estimated. */
  get secondsLeft(): number | null {
    const { bytes, totalBytes } = this
    const tookMs = performance.now() - this.createdMs
    const isEarly = bytes < ESTIMATE_AFTER.share * totalBytes && tookMs < ESTIMATE_AFTER.ms
    return bytes === 0 || isEarly || this.isBlocked ? null : Math.ceil((tookMs * (totalBytes - bytes)) / bytes / 1_000)
  }

  /** Whether it is time to call `show`. */
  get isDue(): boolean {
    return performance.now() - this.timestampMs >= this.intervalMs
  }

  /** Adds planned work to the totals. */
  expect(partitions: number, bytes: number): void {
    this.totalPartitions += partitions
    this.totalBytes += bytes
  }

  /** Counts moves that have completed. */
  moved(partitions: number, bytes: number): void {
    this.done.partitions += partitions
    this.done.bytes += bytes
    this.running = { partitions: 0, bytes: 0 }
  }

  /** Records the progress of the current group of moves. */
  show(running: { readonly partitions: number; readonly bytes: number }): void {
    this.timestampMs = performance.now()
    this.running = running
  }
}
