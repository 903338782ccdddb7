import { setTimeout as sleep } from 'node:timers/promises'
import type { DeadLetterOptions, DeadLetterProgress } from '@millrace/client'
import type { Job } from '../jobs/visitor-jobs.ts'

/** A request waits this long for a job, so that a short one needs no second request. */
const WAIT_MS = 1_000

/** A call to `client.deadLetters` that accepts the job's abort signal and progress callback. */
export type Call<T> = (options: Pick<DeadLetterOptions, 'signal' | 'onProgress'>) => Promise<T>

/** Runs a call in the background, and keeps its progress and its outcome. */
export class DeadLetterJob<T> implements Job {
  readonly startedMs = Date.now()
  /** When the job ended, or null while it is running. */
  endedMs: number | null = null
  progress: DeadLetterProgress = { read: 0, total: 0, sent: 0 }
  result: T | null = null
  /** The error with which the job failed, or null. Being stopped is not a failure. */
  error: unknown = null
  readonly ended: Promise<void>
  /** Durations use the monotonic clock, because the wall clock can jump. */
  private readonly startedAt = performance.now()
  private endedAt: number | null = null
  private readonly stopping = new AbortController()

  constructor(call: Call<T>) {
    this.ended = this.run(call)
  }

  get isRunning(): boolean {
    return this.endedMs === null
  }

  get tookMs(): number {
    return (this.endedAt ?? performance.now()) - this.startedAt
  }

  /** The time since the job ended, or 0 while it is running. */
  get ageMs(): number {
    return this.endedAt === null ? 0 : performance.now() - this.endedAt
  }

  stop(): void {
    this.stopping.abort()
  }

  /** Waits until the job ends or has been running for `WAIT_MS`. */
  async awaitBriefly(): Promise<void> {
    const leftMs = WAIT_MS - this.tookMs
    if (leftMs > 0) await Promise.race([this.ended, sleep(leftMs, undefined, { ref: false })])
  }

  private async run(call: Call<T>): Promise<void> {
    const { signal } = this.stopping
    try {
      this.result = await call({ signal, onProgress: (progress) => void (this.progress = progress) })
    } catch (error) {
      if (!signal.aborted) this.error = error
    }
    this.endedMs = Date.now()
    this.endedAt = performance.now()
  }
}
