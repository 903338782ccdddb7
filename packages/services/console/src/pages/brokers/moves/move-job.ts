import {
  cordon,
  drainOf,
  emptyBroker,
  MoveProgress,
  type Plan,
  rejectHidden,
  viewCluster,
  withMover,
} from '@millrace/operations'
import type { Client } from '@millrace/client'
import type { MadePlan, Purpose } from './plans.ts'

const LOOK_MS = 2_000

export interface JobOptions {
  readonly made: MadePlan
  /** The throttle, in bytes per second per broker; null if unlimited. */
  readonly bytesPerSecond: number | null
  /** Who has started it; null if users do not log in. */
  readonly by: string | null
}

/** Reassigns partitions in the background, in small batches as the commands do. */
export class MoveJob extends MoveProgress {
  readonly purpose: Purpose
  readonly by: string | null
  /** Whether a drained broker can be stopped. */
  readonly afterwards: string
  readonly startedMs = Date.now()
  /** Null while it runs. */
  endedMs: number | null = null
  /** Why it stopped early; null if it did not. */
  problem: string | null = null
  /** What keeps the moves waiting. */
  readonly warnings: string[] = []
  readonly ended: Promise<void>
  private readonly stopping = new AbortController()

  constructor(client: Client, options: JobOptions) {
    super(LOOK_MS)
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

  private async run(client: Client, { made: { plan, purpose }, bytesPerSecond }: JobOptions): Promise<void> {
    const stop = this.stopping.signal
    const warn = (text: string): void => void this.warnings.push(text)
    await withMover({ client, bytesPerSecond, progress: this, stop, warn }, async (mover) => {
      if (purpose.kind === 'drain') {
        await cordon(client, purpose.broker)
        const first = plan.moves.length > 0 ? plan : await presentDrain(client, purpose.broker)
        await emptyBroker(client, first, { id: purpose.broker, mover, stop })
      } else {
        await mover.run(plan.moves)
        if (!stop.aborted) await mover.elect()
      }
    })
  }
}

/** A broker that was empty at planning time may have received partitions before it was cordoned. */
async function presentDrain(client: Client, broker: number): Promise<Plan> {
  const view = await viewCluster(client.admin)
  await rejectHidden(client, view, broker)
  return drainOf(view, broker)
}
