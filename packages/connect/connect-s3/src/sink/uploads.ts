import { exponentialBackoff } from '@millrace/base'
import type { S3Client } from '@aws-sdk/client-s3'
import { pause } from '@millrace/connect'
import { isRetriable } from '@millrace/s3'
import { requestError } from '../connection.ts'

const MAX_REQUESTS = 8
const BACKOFF_MS = { first: 100, max: 10_000 }

/** The signals that limit how long a request may take. */
export interface AbortSignals {
  /** When this signal is aborted, failed requests are no longer retried. */
  readonly retries: AbortSignal
  /** Aborts in-flight requests. */
  readonly requests: AbortSignal
}

export interface UploadsDeps {
  readonly client: S3Client
  readonly failed: (reason: string) => void
  readonly recovered: () => void
  /** Resolves once the task is known to still own its partitions. See `SinkContext.certainty`. */
  readonly certainty: () => Promise<void>
}

/**
 * Runs a task's S3 requests with limited concurrency, and retries them while S3 is unreachable. It also tracks the
 * memory used by data that is not uploaded yet.
 */
export class Uploads {
  /** The bytes buffered in open objects, excluding uploads in flight. */
  heldBytes = 0
  sendingBytes = 0
  /** Why requests are currently being retried. */
  retriableError: Error | null = null
  /** A non-retriable error. */
  failure: Error | null = null
  private readonly deps: UploadsDeps
  private running = 0
  private waiting: (() => void)[] = []
  private watching: (() => void)[] = []

  constructor(deps: UploadsDeps) {
    this.deps = deps
  }

  get bytes(): number {
    return this.heldBytes + this.sendingBytes
  }

  /** Resolves when a request completes or starts failing. */
  waitForChange(): Promise<void> {
    return new Promise((resolve) => this.watching.push(resolve))
  }

  /** Sends bytes. They count toward the memory limit until the request completes. */
  async send<T>(
    bytes: number,
    request: (client: S3Client, signal: { readonly abortSignal: AbortSignal }) => Promise<T>,
    signals: AbortSignals,
  ): Promise<T> {
    this.sendingBytes += bytes
    if (this.running >= MAX_REQUESTS) await new Promise<void>((resolve) => this.waiting.push(resolve))
    else this.running++
    try {
      return await this.withRetries(() => request(this.deps.client, { abortSignal: signals.requests }), signals)
    } finally {
      this.sendingBytes -= bytes
      const next = this.waiting.shift()
      if (next === undefined) this.running--
      else next()
      this.notifyChange()
    }
  }

  private async withRetries<T>(request: () => Promise<T>, { retries }: AbortSignals): Promise<T> {
    for (let failures = 0; ; failures++)
      try {
        await this.deps.certainty()
        const result = await request()
        if (this.retriableError !== null) this.deps.recovered()
        this.retriableError = null
        return result
      } catch (error) {
        // This request is no longer retried, so clear the shared error. If another request is still failing, its next
        // retry sets the error again.
        if (retries.aborted) this.retriableError = null
        if (retries.aborted) throw error
        if (!isRetriable(error)) {
          this.failure ??= requestError(error)
          throw error
        }
        this.retriableError = requestError(error)
        this.deps.failed(this.retriableError.message)
        this.notifyChange()
        await pause(exponentialBackoff(BACKOFF_MS, failures), { signal: retries })
      }
  }

  private notifyChange(): void {
    for (const resolve of this.watching.splice(0)) resolve()
  }
}
