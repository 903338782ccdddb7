import { CloseDeadline, closeOnAbort, closingSignal } from '../closing.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { FailedRecords } from '../records/failed-records.ts'
import { describeFailure, type Failure } from './membership/failure-reason.ts'

const CLOSE_MS = 30_000
/** The fraction of the close timeout after which `beforeTimeout` runs. */
const NEARLY = 0.9

/** The steps of a consumer's shutdown. */
export interface ShutdownSteps {
  /** Finishes in-progress work, and leaves the group. `timedOut` is aborted when the close timeout expires. */
  readonly finish: (timedOut: AbortSignal) => Promise<void>
  /**
   * Stops dispatching entirely. A graceful stop, in contrast, still dispatches the records that must finish before
   * later ones can be committed.
   */
  readonly stopDispatching: () => void
  /** Called shortly before the close timeout, while a last request can still be sent. */
  readonly beforeTimeout?: () => void
  /** Called when the close timeout expires. Records that are still being handled will be redelivered. */
  readonly abandon: () => void
  /** The final step of the shutdown. */
  readonly closed: () => void
}

/** The shutdown of a group consumer, triggered by the application, a signal or an error. */
export class Shutdown {
  /** Aborted when no more records are dispatched. The member stays in its group until its records are committed. */
  readonly stopped: AbortSignal
  /** The error that has stopped the consumer. */
  failure: { readonly error: unknown } | null = null
  /** What the group is told about the first error. */
  reported: Failure | null = null
  /** The records that the application was handling when it left its loop, if that began the shutdown. */
  leftAt: FailedRecords | null = null
  private readonly steps: ShutdownSteps
  private readonly stopping = new AbortController()
  private readonly timedOut = new AbortController()
  private readonly limit: CloseDeadline
  private readonly drainLimit: CloseDeadline
  private readonly nearLimit: CloseDeadline | undefined
  private readonly forgetSignals: (() => void)[] = []
  private closing: Promise<void> | null = null

  constructor({ world, signal }: Cluster, steps: ShutdownSteps) {
    this.steps = steps
    this.stopped = closingSignal(this.stopping, signal)
    this.drainLimit = new CloseDeadline(world, () => steps.stopDispatching())
    this.nearLimit = steps.beforeTimeout && new CloseDeadline(world, steps.beforeTimeout)
    this.limit = new CloseDeadline(world, () => {
      this.timedOut.abort()
      steps.abandon()
    })
  }

  /** Closes the consumer when the application aborts this signal. */
  follow(signal: AbortSignal | undefined): void {
    this.forgetSignals.push(closeOnAbort(signal, () => void this.close()))
  }

  /** Whether the application has passed an explicit close timeout. */
  get hasDeadline(): boolean {
    return this.limit.isExplicit
  }

  /**
   * Closes the consumer, and never rejects. If called repeatedly, the earliest deadline applies. The default timeout
   * applies only if no call gives one.
   */
  close(timeoutMs?: number): Promise<void> {
    this.closing ??= this.shutDown()
    if (timeoutMs === undefined) {
      this.drainLimit.addDefault(CLOSE_MS / 2)
      this.nearLimit?.addDefault(CLOSE_MS * NEARLY)
      this.limit.addDefault(CLOSE_MS)
    } else {
      this.drainLimit.add(timeoutMs / 2)
      this.nearLimit?.add(timeoutMs * NEARLY)
      this.limit.add(timeoutMs)
    }
    return this.closing
  }

  /** Records an error as the reason for leaving the group. */
  reportFailure(error: unknown, records?: FailedRecords | null): void {
    this.reported ??= describeFailure(error, records)
  }

  /** Records that the application has left its loop without handling these records. */
  reportLoopExit(records: FailedRecords | null): void {
    if (this.closing === null) this.leftAt = records
  }

  /** Closes the consumer because of an error. */
  fail(error: unknown, records?: FailedRecords | null): void {
    // A handler that fails because it was interrupted is not the reason for the shutdown.
    if (this.closing === null) this.reportFailure(error, records)
    this.failure ??= { error }
    this.steps.stopDispatching()
    void this.close()
  }

  /** Closes the consumer. Rejects with the error that stopped it, if there was one. */
  async closeAndRethrow(): Promise<void> {
    await this.close()
    if (this.failure !== null) throw this.failure.error
  }

  private async shutDown(): Promise<void> {
    this.stopping.abort()
    for (const forget of this.forgetSignals) forget()
    const inTime = new Promise<void>((resolve) =>
      this.timedOut.signal.addEventListener('abort', () => resolve(), { once: true }),
    )
    await Promise.race([this.steps.finish(this.timedOut.signal), inTime])
    this.drainLimit.end()
    this.nearLimit?.end()
    this.limit.end()
    this.steps.closed()
  }
}
