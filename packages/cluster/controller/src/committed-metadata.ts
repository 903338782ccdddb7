import { type Clock, LIMITS, type Steps, type World } from '@millrace/base'
import { createImage } from '@millrace/metadata'
import type { ClusterImage, FollowedImage, ImageChanges } from '@millrace/metadata'
import { ControllerFrame } from '@millrace/rpc'
import { FeedScheduler } from './feed-scheduler.ts'
import { History } from './history.ts'
import { SharedSnapshot } from './shared-snapshot.ts'

/** How many encoded frames are cached for other brokers that need the same entries. */
const KEPT_FRAMES = 8
/**
 * A large snapshot (at least `partitions` partitions) stays cached for `us` microseconds, so that brokers that start
 * together can share it.
 */
const KEPT_SNAPSHOT = { partitions: 2000, us: 10_000_000 }

/** A `records` frame, which must not be modified. */
interface EntriesFrame {
  readonly bytes: Uint8Array
  readonly lastIndex: number
}

/**
 * The committed metadata: the image, the recent entries for lagging brokers, and the state shared by all brokers'
 * metadata feeds.
 */
export class CommittedMetadata {
  readonly history = new History(LIMITS.metadataHistoryBytes)
  readonly turns: FeedScheduler
  term = 0
  private readonly state: FollowedImage = createImage()
  private shared: SharedSnapshot | null = null
  private sharedUntilUs = 0
  private readonly clock: Clock
  /** The cached frames, keyed by the index that precedes their first entry. */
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

  /** Returns a snapshot of the current state, in parts. */
  snapshotParts(): IterableIterator<Uint8Array> {
    return this.state.snapshotParts(LIMITS.snapshotTurnRecords)
  }

  /**
   * Returns a snapshot to send to a broker. Brokers share a cached snapshot as long as the history has all entries
   * after it.
   *
   * If no broker is currently receiving the cached snapshot, it is reused only for a broker that is starting. A running
   * broker may already have newer metadata and would keep rejecting it, so that broker gets a fresh snapshot.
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

  /** Returns the next frame for a broker that has all entries up to `index`. */
  frameAfter(index: number): EntriesFrame {
    const known = this.frames.get(index)
    if (known !== undefined) return known
    const entries = this.history.after(index, LIMITS.metadataFrameBytes).map((entry) => this.history.toWire(entry))
    const bytes = ControllerFrame.encode({ kind: 'records', entries, committedIndex: this.index, lost: null })
    const frame = { bytes, lastIndex: entries.at(-1)?.index ?? this.index }
    if (this.frames.size >= KEPT_FRAMES) this.frames.clear()
    this.frames.set(index, frame)
    return frame
  }

  /**
   * Drops an unused snapshot once it expires, or once replaying the later entries would cost a broker more than loading
   * a new snapshot.
   */
  private dropUnusedSnapshot(): void {
    if (this.shared === null || this.shared.readers > 0) return
    const isOutdated = this.shared.laterChanges > this.state.partitionCount
    if (isOutdated || this.clock.monotonicUs() > this.sharedUntilUs) this.shared = null
  }

  /**
   * The size limit of the entry history. The limit doubles while a snapshot is being sent, so that the history still
   * has the entries after the snapshot when the transfer ends. Otherwise the broker would need another snapshot.
   */
  private get historyBytes(): number {
    const usual = Math.max(
      LIMITS.metadataHistoryBytes,
      this.state.partitionCount * LIMITS.metadataHistoryPartitionBytes,
    )
    return this.shared === null ? usual : 2 * usual
  }
}
