import { emptyBroker, MoveProgress, type Mover, withMover } from '@millrace/operations'
import type { Client } from '@millrace/client'
import { afterwardsText, type ProposedPlan, type Purpose } from './plans.ts'

const POLL_INTERVAL_MS = 2_000

export interface JobOptions {
  readonly made: ProposedPlan
  /** The throttle, in bytes per second per broker; null if unlimited. */
  readonly bytesPerSecond: number | null
  /** The user who started the job, or null if login is disabled. */
  readonly by: string | null
}

/** Reassigns partitions in the background, in small batches like the CLI. */
export class MoveJob extends MoveProgress {
  readonly purpose: Purpose
  readonly by: string | null
  /** A sentence that says whether the drained broker can be stopped. */
  afterwards: string
  readonly startedMs = Date.now()
  /** When the job ended, or null while it is running. */
  endedMs: number | null = null
  /** The reason why the job stopped early, if it did. */
  problem: string | null = null
  /** The reasons why reassignments are stalled. */
  readonly warnings: string[] = []
  readonly ended: Promise<void>
  private readonly stopping = new AbortController()
  private mover: Mover | null = null

  constructor(client: Client, options: JobOptions) {
    super(POLL_INTERVAL_MS)
    this.purpose = options.made.purpose
    this.by = options.by
    this.afterwards = options.made.afterwards
    this.ended = this.run(client, options)
      .catch((error: Error) => void (this.problem = error.message))
      .then(() => void (this.endedMs = Date.now()))
  }

  get isStopping(): boolean {
    return this.stopping.signal.aborted
  }

  /** Stops after the current batch. */
  stop(): void {
    this.stopping.abort()
  }

  /** Cancels the job's moves that are in progress, and resolves with their number. */
  async cancelMoves(): Promise<number> {
    return (await this.mover?.cancelStarted()) ?? 0
  }

  private async run(client: Client, { made: { plan, purpose }, bytesPerSecond }: JobOptions): Promise<void> {
    const stop = this.stopping.signal
    const warn = (text: string): void => void this.warnings.push(text)
    await withMover({ client, bytesPerSecond, progress: this, stop, warn }, async (mover) => {
      this.mover = mover
      if (purpose.kind === 'balance') return mover.balance(plan.moves)
      await emptyBroker(client, { id: purpose.broker, mover, stop, approved: plan })
      // Check again whether the drained broker can be stopped, because a controller may have failed since the plan was
      // made.
      this.afterwards = await afterwardsText(client.admin, purpose.broker)
    })
  }
}
