import { type Clock, LIMITS, type Steps, type World } from '@millrace/base'
import { createImage } from '@millrace/metadata'
import type { ClusterImage, FollowedImage, ImageChanges } from '@millrace/metadata'
import { ControllerFrame } from '@millrace/rpc'
import { FeedScheduler } from './feed-scheduler.ts'
import { History } from './history.ts'
import { SharedSnapshot } from './shared-snapshot.ts'

/** How many frames of entries are kept for the next broker that needs the same. */
const KEPT_FRAMES = 8
/** Brokers that start together are registered one by one. A snapshot of this many partitions is kept for the next one, for this long. */
const KEPT_SNAPSHOT = { partitions: 2000, us: 10_000_000 }

/** A `records` frame, which must not be modified. */
interface EntriesFrame {
  readonly bytes: Uint8Array
  readonly lastIndex: number
}

/** The committed metadata: the image, the last entries for brokers that are behind, and what the feeds of all brokers share. */
export class CommittedMetadata {
  readonly history = new History(LIMITS.metadataHistoryBytes)
  readonly turns: FeedScheduler
  term = 0
  private readonly state: FollowedImage = createImage()
  private shared: SharedSnapshot | null = null
  private sharedUntilUs = 0
  private readonly clock: Clock
  /** By the index before their first entry. */
  private readonly frames = new Map<number, EntriesFrame>()

  constructor(world: Pick<World, 'timers' | 'clock'>) {
    this.clock = world.clock
    this.turns = new FeedScheduler(world)
  }

  get image(): ClusterImage {
    return this.state
  }

  get index(): number {
    return this.state.index
  }

  apply(index: number, term: number, payload: Uint8Array): ImageChanges {
    const changes = this.state.apply(index, payload)
    this.term = term
    this.frames.clear()
    if (this.shared !== null) this.shared.laterChanges += changes.partitions.length
    this.dropUnusedSnapshot()
    this.history.push({ index, term, payload }, this.historyBytes)
    return changes
  }

  *restore(snapshot: Uint8Array, index: number, term: number): Steps {
    const loader = this.state.loader()
    loader.push(snapshot)
    while (loader.step(LIMITS.snapshotTurnRecords)) yield
    loader.finish(index)
    this.term = term
    this.frames.clear()
    this.history.reset(index)
  }

  /** The state at this call. */
  snapshotParts(): IterableIterator<Uint8Array> {
    return this.state.snapshotParts(LIMITS.snapshotTurnRecords)
  }

  /**
   * The snapshot that other brokers are getting, as long as the history has the entries after it. Otherwise a new one. Only a starting broker
   * gets one that was kept: another may have a newer image that it must replace, and would reject the kept one again and again.
   */
  joinSnapshot({ isStarting }: { readonly isStarting: boolean }): SharedSnapshot {
    if (!isStarting) this.sharedUntilUs = -Infinity
    this.dropUnusedSnapshot()
    if (this.shared === null || !this.history.continues(this.shared.index))
      this.shared = new SharedSnapshot(this.index, this.term, this.snapshotParts())
    this.shared.readers++
    return this.shared
  }

  leaveSnapshot(snapshot: SharedSnapshot): void {
    if (--snapshot.readers > 0 || snapshot !== this.shared) return
    if (this.state.partitionCount < KEPT_SNAPSHOT.partitions) this.shared = null
    else this.sharedUntilUs = this.clock.monotonicUs() + KEPT_SNAPSHOT.us
  }

  /** The next entries for a broker that has those up to `index`. */
  frameAfter(index: number): EntriesFrame {
    const known = this.frames.get(index)
    if (known !== undefined) return known
    const entries = this.history.after(index, LIMITS.metadataFrameBytes).map((one) => this.history.toWire(one))
    const bytes = ControllerFrame.encode({ kind: 'records', entries, committedIndex: this.index, lost: null })
    const frame = { bytes, lastIndex: entries.at(-1)?.index ?? this.index }
    if (this.frames.size >= KEPT_FRAMES) this.frames.clear()
    this.frames.set(index, frame)
    return frame
  }

  /** A new snapshot is worth its encoding once the entries after the old one are more work for a broker than the snapshot itself. */
  private dropUnusedSnapshot(): void {
    if (this.shared === null || this.shared.readers > 0) return
    const isOutdated = this.shared.laterChanges > this.state.partitionCount
    if (isOutdated || this.clock.monotonicUs() > this.sharedUntilUs) this.shared = null
  }

  /** Twice as much while brokers get a snapshot, so that they do not need another one after it. */
  private get historyBytes(): number {
    const usual = Math.max(
      LIMITS.metadataHistoryBytes,
      this.state.partitionCount * LIMITS.metadataHistoryPartitionBytes,
    )
    return this.shared === null ? usual : 2 * usual
  }
}
