import { isRetriable } from '@millrace/base'
import type { Cluster } from '../cluster/cluster.ts'
import type { RecordDecoder } from '../records/decoder.ts'
import type { ConsumedRecord } from '../records/record.ts'
import { backoff } from '../retry.ts'
import { isAccessError } from '../security/authorization-error.ts'
import type { Cursor, OwnedPartition } from './cursor.ts'

/**
 * How long records stay in memory while the schemas (or other data) needed to decode them cannot be loaded. After that,
 * the records are dropped and later fetched again.
 */
const KEEP_MS = 1_000
const READ_AGAIN = { backoffMs: 100, backoffMaxMs: 5_000 }

interface PreparationDeps {
  readonly cluster: Cluster
  readonly decoder: Pick<RecordDecoder<unknown, unknown>, 'prepare' | 'hasLoaded'>
  readonly signal: AbortSignal
  readonly fail: (error: unknown) => void
  readonly changed: () => void
}

interface Wait {
  /** The first record to read again. The application may have called `seek` meanwhile. */
  readonly offset: number
  readonly sinceMs: number
  tries: number
}

/**
 * Lets the key and value formats load what they need to decode a batch, such as schemas. Only the batch's partition is
 * blocked. While loading fails, the records are dropped from memory and refetched periodically.
 */
export class RecordPreparation {
  private readonly deps: PreparationDeps
  private readonly giveUpAfterMs: number
  private readonly waits = new WeakMap<OwnedPartition, Wait>()
  /** Whether a warning was emitted, and no partition has resumed since. */
  private hasWarned = false

  constructor(deps: PreparationDeps, giveUpAfterMs: number) {
    this.deps = deps
    this.giveUpAfterMs = giveUpAfterMs
  }

  /** Keeps `cursor.isLoading` set until the records can be decoded. `records` must not be empty. */
  begin(cursor: Cursor, records: readonly ConsumedRecord[]): void {
    const { cluster, decoder, signal, fail, changed } = this.deps
    const { retryTimeoutMs } = cluster.options
    const loading = decoder.prepare(records, decoder.hasLoaded ? Math.min(KEEP_MS, retryTimeoutMs) : retryTimeoutMs)
    if (loading === undefined) return this.ready(cursor, records)
    cursor.isLoading = true
    const ended = (error: Error | null): void => {
      if (signal.aborted || !cursor.isLive) return
      if (error === null) this.ready(cursor, records)
      else if (!this.retryLater(cursor, (records[0] as ConsumedRecord).offset, error)) return fail(error)
      cursor.isLoading = false
      changed()
    }
    loading.then(() => ended(null), ended)
  }

  private ready({ owner }: Cursor, records: readonly ConsumedRecord[]): void {
    this.deps.cluster.options.telemetry.counts.recordsRead += records.length
    this.deps.cluster.options.tracing?.received(owner, records.length)
    if (!this.waits.delete(owner)) return
    this.hasWarned = false
    this.notify(owner, (records[0] as ConsumedRecord).offset, null)
  }

  /**
   * Schedules another attempt to load what a format needs, such as a schema. Returns false, without scheduling one, if
   * the error is not retriable, access was denied, no load has ever succeeded, or loading has been failing for
   * `giveUpAfterMs`.
   */
  private retryLater(cursor: Cursor, offset: number, error: Error): boolean {
    const { cluster, decoder } = this.deps
    const { world } = cluster
    const { owner, topic, partition } = cursor
    const known = this.waits.get(owner)
    const wait = known?.offset === offset ? known : { offset, sinceMs: world.now(), tries: 0 }
    if (isAccessError(error)) return false
    if (!decoder.hasLoaded || !isRetriable(error) || world.now() - wait.sinceMs > this.giveUpAfterMs) return false
    this.waits.set(owner, wait)
    // Report the underlying cause rather than the retry timeout that wraps it.
    const reason = error.cause instanceof Error ? error.cause : error
    if (!this.hasWarned)
      world.warn(
        'MILLRACE_FORMAT_WAITS',
        `topic ${topic} partition ${partition} is blocked at offset ${offset}, because its format cannot load what it needs: ${reason.message}. It resumes as soon as loading succeeds, for example when the schema registry is available again.`,
      )
    this.hasWarned = true
    this.notify(owner, offset, reason)
    cursor.lastError = reason
    cursor.queue.trim()
    cursor.notBefore = world.now() + backoff({ world, ...READ_AGAIN }, wait.tries++)
    return true
  }

  private notify({ topic, partition }: OwnedPartition, offset: number, error: Error | null): void {
    this.deps.cluster.options.telemetry.formatWaits({ topic, partition, offset, error })
  }
}
