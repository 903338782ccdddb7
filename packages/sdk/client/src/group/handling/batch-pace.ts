import type { Cursor, OwnedPartition } from '../../consumer/cursor.ts'
import type { Task } from '../../consumer/scheduler.ts'
import type { ClientWorld } from '../../world.ts'

/** A batch should take about this long at most, which is well within the default timeout of `close`. */
const TARGET_MS = 5_000
/** A few quick records say little about the next ones, so a batch grows by this factor at most. */
const MAX_GROWTH = 16

/**
 * Limits the batches of a group's `batches()` loop to what it handles in a few seconds. A loop can neither stop early
 * nor mark a part of its batch, so one that outlasts a rebalance or a close would never be committed.
 */
export class BatchPace {
  private readonly world: ClientWorld
  private readonly targetMs: number
  private readonly sizes = new WeakMap<OwnedPartition, number>()

  constructor(world: ClientWorld, rebalanceTimeoutMs: number) {
    this.world = world
    this.targetMs = Math.min(TARGET_MS, rebalanceTimeoutMs / 4)
  }

  readonly targetRecords = ({ owner }: Cursor): number => this.sizes.get(owner) ?? 1

  readonly onHandled = ({ cursor, entry: { count }, startedMs }: Task): void => {
    const inTime = (count * this.targetMs) / Math.max(1, this.world.now() - startedMs)
    this.sizes.set(cursor.owner, Math.min(inTime, Math.max(MAX_GROWTH * count, this.targetRecords(cursor))))
  }
}
