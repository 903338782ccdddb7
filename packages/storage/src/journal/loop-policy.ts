import { doubled } from '@millrace/base'

/** So many writes are judged together. */
export const RUN_WRITES = 64
/** So many writes of a run must keep the limit. On a busy machine the others wait for a processor, so only the fastest show the disk. */
const FAST_WRITES = 8
/** The average of a run may be this many times the limit. */
const AVERAGE_FACTOR = 4
/** A single write may take this many times the limit. */
const SLOW_FACTOR = 25
/** After so long without a write the earlier ones say nothing about the disk. A journal that is so quiet has nothing to save either. */
const STALE_AFTER_US = 1_000_000
/** How long the journal stays on the thread pool after it has left the loop. Each time it is twice as long. */
const PAUSE_US = { first: 1_000_000, longest: 300_000_000 }
/** So long on the loop without a slow write halves the next pause. */
const FORGIVEN_AFTER_US = 10_000_000
/** Writes may block the loop for this share of the time. */
const LOOP_SHARE = 0.5
/** The most time for blocking that a quiet journal saves up. */
const MOST_CREDIT_US = 50_000

/**
 * Decides whether the next write of a journal may block the event loop, by the times of earlier writes. A write on the loop saves two
 * changes of threads, but nothing else happens meanwhile, and it cannot be interrupted.
 *
 * | state | changes when |
 * |---|---|
 * | thread pool | a run of writes was fast, and the pause is over |
 * | event loop | a write or a run is slow; a pause begins |
 * | either | nothing was written for a second, or a write on the thread pool was slow; a new run begins on the thread pool |
 *
 * On the loop, writes still go to the thread pool while they have used up their share of its time.
 */
export class LoopPolicy {
  private onLoop = false
  private readonly limitUs: number
  private lastWriteUs = 0
  private runWrites = 0
  private runFastWrites = 0
  private runUs = 0
  /** How often the next pause is doubled. */
  private setbacks = 0
  private pauseEndUs = Number.NEGATIVE_INFINITY
  private forgivenAtUs = 0
  private creditUs = 0
  private creditedAtUs = 0

  /** `limitUs` is the time in which the disk must be able to write. With 0 no write blocks. */
  constructor(limitUs: number) {
    this.limitUs = limitUs
  }

  /** Call it before each write. */
  mayBlock(nowUs: number): boolean {
    if (nowUs - this.lastWriteUs > STALE_AFTER_US) this.returnToPool()
    return this.onLoop && this.creditAt(nowUs) > 0
  }

  /** Whether the disk has been fast enough of late. */
  isOnLoop(nowUs: number): boolean {
    return this.onLoop && nowUs - this.lastWriteUs <= STALE_AFTER_US
  }

  /** A write on the thread pool has ended. Its time includes the wait for the loop, so a slow one costs a new run, but no pause. */
  wroteOnPool(nowUs: number, tookUs: number): void {
    this.lastWriteUs = nowUs
    if (this.onLoop && tookUs > SLOW_FACTOR * this.limitUs) return this.returnToPool()
    if (this.onLoop || this.limitUs === 0) return
    if (this.judge(tookUs) !== 'fast' || nowUs < this.pauseEndUs) return
    this.onLoop = true
    this.forgivenAtUs = nowUs + FORGIVEN_AFTER_US
    this.creditUs = MOST_CREDIT_US
    this.creditedAtUs = nowUs
  }

  /** A write has blocked the loop until now. */
  wroteOnLoop(nowUs: number, tookUs: number): void {
    this.lastWriteUs = nowUs
    this.creditUs = this.creditAt(nowUs) - tookUs
    this.creditedAtUs = nowUs
    if (this.judge(tookUs) === 'slow') return this.leave(nowUs)
    if (nowUs < this.forgivenAtUs) return
    this.setbacks = Math.max(0, this.setbacks - 1)
    this.forgivenAtUs = nowUs + FORGIVEN_AFTER_US
  }

  /** Goes to the thread pool for a pause. Also for a file that cannot be written on the loop. */
  leave(nowUs: number): void {
    const pauseUs = doubled(PAUSE_US, this.setbacks)
    if (pauseUs < PAUSE_US.longest) this.setbacks++
    this.pauseEndUs = nowUs + pauseUs
    this.returnToPool()
  }

  /** The disk must show again that it is fast. */
  private returnToPool(): void {
    this.onLoop = false
    this.beginRun()
  }

  private creditAt(nowUs: number): number {
    return Math.min(MOST_CREDIT_US, this.creditUs + (nowUs - this.creditedAtUs) * LOOP_SHARE)
  }

  /** Adds a write to the run. A run is slow as soon as its average is certain to be too long. */
  private judge(tookUs: number): 'fast' | 'slow' | 'open' {
    this.runWrites++
    this.runUs += tookUs
    if (tookUs <= this.limitUs) this.runFastWrites++
    const tooLong = tookUs > SLOW_FACTOR * this.limitUs || this.runUs > RUN_WRITES * AVERAGE_FACTOR * this.limitUs
    if (!tooLong && this.runWrites < RUN_WRITES) return 'open'
    const fast = !tooLong && this.runFastWrites >= FAST_WRITES
    this.beginRun()
    return fast ? 'fast' : 'slow'
  }

  private beginRun(): void {
    this.runWrites = 0
    this.runFastWrites = 0
    this.runUs = 0
  }
}
