import type { StartPosition } from '../cluster/list-offsets.ts'
import type { OwnedPartition } from '../consumer/cursor.ts'
import type { FetchLoop } from '../consumer/fetch-loop.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import type { ClientWorld } from '../world.ts'
import type { Callbacks } from './callbacks.ts'

/**
 * If a lost partition is assigned to this member again, the handler calls from before the loss may still be running.
 * New records wait at most this long for those calls to end.
 */
const ABORTED_CALLS_MS = 30_000

/**
 * Tracks handler calls that still run for lost partitions, so that they do not interfere if a partition is regained.
 */
export class LostPartitions {
  private readonly world: ClientWorld
  private readonly fetchLoop: FetchLoop
  private lost: readonly OwnedPartition[] = []

  constructor(world: ClientWorld, fetchLoop: FetchLoop) {
    this.world = world
    this.fetchLoop = fetchLoop
  }

  get hasCalls(): boolean {
    return this.lost.some(({ running }) => running > 0)
  }

  /** The lost partitions whose handler calls have not ended. */
  get running(): readonly OwnedPartition[] {
    return this.lost.filter(({ running }) => running > 0)
  }

  add(partitions: readonly OwnedPartition[]): void {
    this.lost = [...this.lost, ...partitions].filter(({ running }) => running > 0)
  }

  /**
   * Returns the state of a lost partition, if handler calls are still running for it. If the partition was lost several
   * times, returns the latest such state.
   */
  find({ topic, partition }: TopicPartition): OwnedPartition | undefined {
    return this.lost.findLast((lost) => lost.running > 0 && lost.topic === topic && lost.partition === partition)
  }

  /**
   * Delays the records of a partition that was lost and reassigned to this member, until the handler calls from before
   * the loss have ended. A `for await` loop needs no such wait, because it is sequential.
   */
  async awaitCalls(owner: OwnedPartition): Promise<void> {
    const { fetchLoop } = this
    const isFree = (): boolean => !owner.isHeld || this.find(owner) === undefined
    if (isFree() || fetchLoop.scheduler.mode.order === 'loop') return
    owner.awaitsAbortedCalls = true
    await fetchLoop.until(isFree, ABORTED_CALLS_MS)
    owner.awaitsAbortedCalls = false
    fetchLoop.changed()
    if (isFree() || fetchLoop.isStopped) return
    this.world.warn(
      'MILLRACE_HANDLER_OVERLAPS',
      `topic ${owner.topic} partition ${owner.partition} was lost and assigned again, and an aborted handler call has not ended within ${ABORTED_CALLS_MS / 1_000} s. New calls now run beside it. Pass the handler's signal to its slow operations.`,
    )
  }

  /**
   * Detects a seek by a handler whose partition was lost. Such a seek must be ignored, because it would undo other
   * members' commits. Returns the offset to report to the handler, or null if the seek is valid.
   *
   * If this member has regained the partition, a seek is ignored only if all of the following hold:
   *
   * - No record has been dispatched since the partition was regained.
   * - The seek targets the records that were in progress when the partition was lost.
   * - The seek does not come from a callback such as `onRebalance`.
   */
  staleSeek(topicPartition: TopicPartition, to: StartPosition, callbacks: Pick<Callbacks, 'isRunning'>): number | null {
    const lost = this.find(topicPartition)
    if (lost === undefined) return null
    const offset = typeof to === 'object' && 'offset' in to ? to.offset : null
    const current = this.fetchLoop.find(topicPartition)
    if (current === undefined) return offset ?? lost.cursor.queue.handled
    const hasBegun = current.running > 0 || current.cursor.queue.begun > 0
    return !hasBegun && !callbacks.isRunning && offset !== null && isInProgress(lost, offset) ? offset : null
  }
}

/** Whether an offset lies among the unfinished records or directly after them. */
function isInProgress({ cursor, reached }: OwnedPartition, offset: number): boolean {
  return offset >= cursor.queue.handled && offset <= reached
}
