import {
  cordon,
  drainOf,
  emptyBroker,
  Mover,
  MoveThrottle,
  type MoveWatcher,
  type Plan,
  refuseHidden,
  viewCluster,
} from '@millrace/operations'
import type { Client } from '@millrace/client'
import type { MadePlan, Purpose } from './plans.ts'

const LOOK_MS = 2_000

export interface JobOptions {
  readonly made: MadePlan
  /** Most bytes that each broker copies in a second; null without a limit. */
  readonly bytesPerSecond: number | null
  /** Who has started it; null if people do not log in. */
  readonly by: string | null
}

/** Moves partitions in the background, in small groups as the commands do. */
export class MoveJob implements MoveWatcher {
  readonly purpose: Purpose
  readonly by: string | null
  /** Whether a drained broker can be stopped. */
  readonly afterwards: string
  readonly startedMs = Date.now()
  /** Null while it runs. */
  endedMs: number | null = null
  /** Why it has ended early; null if it has not. */
  problem: string | null = null
  /** What keeps the moves waiting. */
  readonly warnings: string[] = []
  totalPartitions = 0
  totalBytes = 0
  readonly ended: Promise<void>
  private movedPartitions = 0
  private movedBytes = 0
  /** Of the present group. */
  private now = { partitions: 0, bytes: 0 }
  private readonly stopping = new AbortController()
  private shownMs = 0

  constructor(client: Client, options: JobOptions) {
    this.purpose = options.made.purpose
    this.by = options.by
    this.afterwards = options.made.afterwards
    this.ended = this.run(client, options)
      .catch((error: Error) => void (this.problem = error.message))
      .then(() => void (this.endedMs = Date.now()))
  }

  get partitions(): number {
    return this.movedPartitions + this.now.partitions
  }

  get bytes(): number {
    return Math.min(this.totalBytes, this.movedBytes + this.now.bytes)
  }

  get isStopping(): boolean {
    return this.stopping.signal.aborted
  }

  /** How long the rest takes if it goes on as it did; null if that is not known yet. */
  leftMs(nowMs: number): number | null {
    return this.bytes === 0 ? null : ((nowMs - this.startedMs) * (this.totalBytes - this.bytes)) / this.bytes
  }

  /** Ends after the group that is being moved. */
  stop(): void {
    this.stopping.abort()
  }

  get isDue(): boolean {
    return Date.now() - this.shownMs >= LOOK_MS
  }

  expect(partitions: number, bytes: number): void {
    this.totalPartitions += partitions
    this.totalBytes += bytes
  }

  moved(partitions: number, bytes: number): void {
    this.movedPartitions += partitions
    this.movedBytes += bytes
    this.now = { partitions: 0, bytes: 0 }
  }

  show(done: { readonly partitions: number; readonly bytes: number }): void {
    this.shownMs = Date.now()
    this.now = done
  }

  private async run(client: Client, { made: { plan, purpose }, bytesPerSecond }: JobOptions): Promise<void> {
    const throttle = new MoveThrottle(client.admin, bytesPerSecond)
    const stop = this.stopping.signal
    const warn = (text: string): void => void this.warnings.push(text)
    const mover = new Mover({ client, throttle, progress: this, stop, warn })
    try {
      await throttle.start()
      if (purpose.kind === 'drain') {
        await cordon(client, purpose.broker)
        const first = plan.moves.length > 0 ? plan : await presentDrain(client, purpose.broker)
        await emptyBroker(client, first, { id: purpose.broker, mover, stop })
      } else {
        await mover.run(plan.moves)
        if (!stop.aborted) await mover.elect()
      }
    } finally {
      await throttle.remove()
    }
  }
}

/** A broker that was empty when the plan was made can have got partitions until it was cordoned. */
async function presentDrain(client: Client, broker: number): Promise<Plan> {
  const view = await viewCluster(client.admin)
  await refuseHidden(client, view, broker)
  return drainOf(view, broker)
}
