import type { StartPosition } from '../cluster/list-offsets.ts'
import type { OwnedPartition } from '../consumer/cursor.ts'
import type { FetchLoop } from '../consumer/fetch-loop.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import type { ClientWorld } from '../world.ts'
import type { Callbacks } from './callbacks.ts'

/** How long a partition that returns waits for the aborted handler calls of its previous ownership. */
const ABORTED_CALLS_MS = 30_000

/** Keeps handler calls that still run for a lost partition from disturbing its next ownership. */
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

  add(partitions: readonly OwnedPartition[]): void {
    this.lost = [...this.lost, ...partitions].filter(({ running }) => running > 0)
  }

  /** The last lost ownership of a partition whose records the application is still handling. */
  find({ topic, partition }: TopicPartition): OwnedPartition | undefined {
    return this.lost.findLast((lost) => lost.running > 0 && lost.topic === topic && lost.partition === partition)
  }

  /** Holds back the records of a new ownership until the aborted calls have ended. A loop cannot overlap itself. */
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
   * Returns the offset to report if a seek comes from a call for a lost partition, and otherwise null. Such a seek must
   * be ignored, because it would undo the commits of other members. If the partition has returned, the seek is
   * recognized by its offset, until the first new record is dispatched. A seek from `onRebalance` always applies.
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

/** Whether an offset is that of an unfinished record, or the one after them. */
function isInProgress({ cursor, reached }: OwnedPartition, offset: number): boolean {
  return offset >= cursor.queue.handled && offset <= reached
}
