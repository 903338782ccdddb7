import { CloseLimit, closeOnAbort, closingSignal } from '../closing.ts'
import type { Cluster } from '../cluster/cluster.ts'

const CLOSE_MS = 30_000

/** What a consumer does at its end. */
export interface EndingSteps {
  /** Finishes what is under way, and leaves the group. `late` is aborted when the time for that is over. */
  readonly finish: (late: AbortSignal) => Promise<void>
  /** No record may begin any more, not even one that others have overtaken. */
  readonly halt: () => void
  /** The time is over: what is still being handled comes again. */
  readonly abandon: () => void
  /** Called last. */
  readonly closed: () => void
}

/** The end of a group's consumer. The program begins it, or a signal, or an error. */
export class Ending {
  /** Aborted when no more records are handed out. The member stays in its group until its records are committed. */
  readonly stopped: AbortSignal
  private readonly steps: EndingSteps
  private readonly stopping = new AbortController()
  private readonly late = new AbortController()
  private readonly limit: CloseLimit
  private readonly drainLimit: CloseLimit
  private readonly forgetSignals: (() => void)[] = []
  private closing: Promise<void> | null = null
  private failure: { readonly error: unknown } | null = null

  constructor({ world, signal }: Cluster, steps: EndingSteps) {
    this.steps = steps
    this.stopped = closingSignal(this.stopping, signal)
    this.drainLimit = new CloseLimit(world, () => steps.halt())
    this.limit = new CloseLimit(world, () => {
      this.late.abort()
      steps.abandon()
    })
  }

  /** Closes the consumer when the program aborts this signal. */
  follow(signal: AbortSignal | undefined): void {
    this.forgetSignals.push(closeOnAbort(signal, () => void this.close()))
  }

  /** Never rejects. The shortest time of all calls counts. */
  close(timeoutMs: number = CLOSE_MS): Promise<void> {
    this.closing ??= this.shutDown()
    this.drainLimit.add(timeoutMs / 2)
    this.limit.add(timeoutMs)
    return this.closing
  }

  /** Closes the consumer because of an error. */
  fail(error: unknown): void {
    this.failure ??= { error }
    this.steps.halt()
    void this.close()
  }

  /** Closes the consumer. Rejects with the error that ended it, if there was one. */
  async closeAndRethrow(): Promise<void> {
    await this.close()
    if (this.failure !== null) throw this.failure.error
  }

  private async shutDown(): Promise<void> {
    this.stopping.abort()
    for (const forget of this.forgetSignals) forget()
    const inTime = new Promise<void>((resolve) =>
      this.late.signal.addEventListener('abort', () => resolve(), { once: true }),
    )
    await Promise.race([this.steps.finish(this.late.signal), inTime])
    this.drainLimit.end()
    this.limit.end()
    this.steps.closed()
  }
}
