import { crc32 } from 'node:zlib'
import { LIMITS, type Logger, type Steps, type Timer, TurnBudget, type World } from '@millrace/base'
import {
  applyCost,
  type FollowedImage,
  latestTermId,
  MetadataDecodeError,
  type SnapshotLoader,
} from '@millrace/metadata'
import { type ControllerFrame, decompressMetadata, type Register, RpcDecodeError } from '@millrace/rpc'
import { MetadataDelta } from './metadata-delta.ts'

type RecordsFrame = Extract<ControllerFrame, { kind: 'records' }>
type SnapshotFrame = Extract<ControllerFrame, { kind: 'snapshot' }>
type MetadataFrame = RecordsFrame | SnapshotFrame

/** The size limit for a snapshot. No valid snapshot is this large. */
const MAX_SNAPSHOT_BYTES = 2 ** 30
/** The estimated memory overhead of a queued frame or entry, in addition to its payload. */
const OVERHEAD_BYTES = 128
/**
 * The work per event loop turn is measured in partition changes. Loading this many snapshot bytes counts as one change.
 */
const SNAPSHOT_CHANGE_BYTES = 128
/** How long a reaction runs in one event loop turn, and how long it then pauses unless it is urgent. */
const SLICE_US = 1_500
const PAUSE_US = 4_000
/** A reaction stops pausing after about three seconds, because the client that asked for the change is waiting. */
const MAX_PAUSES = 500

/** Receives notifications about changes to the metadata image. */
export interface MetadataListener {
  /**
   * Processes a metadata change in short steps, which may be spread over several event loop turns. The first step runs
   * immediately, and the image does not change again until the last step has run. `changes` is null if the applied
   * entries changed nothing.
   */
  react(changes: MetadataDelta | null): Steps
  /** Called when `react` has finished and the loader's `index` has caught up with the image. */
  followed(): void
  /**
   * Reports the brokers that the controller has lost contact with. Called after all earlier entries have been applied.
   */
  lostBrokers(brokers: readonly number[]): void
  /** Called if the metadata cannot be applied. Reconnecting will fetch a snapshot. */
  unreadable(): void
}

interface Reaction {
  readonly steps: Steps
  readonly isUrgent: boolean
  /** The number of steps that have run. */
  count: number
  slices: number
  /** When the previous slice ended. */
  endedUs: number
}

interface SnapshotLoad {
  readonly index: number
  readonly loader: SnapshotLoader
  bytes: number
  /** The size of the last chunk, decompressed. */
  chunkBytes: number
  steps: number
}

/**
 * Applies the controller's metadata to the image: either committed entries, in order, or a chunked snapshot that
 * replaces the whole image. The work per event loop turn is limited, and remaining frames are queued.
 */
export class MetadataLoader {
  /** The index of the last entry that is in the image and that the listener has processed. */
  index = 0
  private readonly image: FollowedImage
  private readonly log: Logger
  private readonly world: Pick<World, 'clock' | 'timers'>
  private readonly listener: MetadataListener
  private readonly budget: TurnBudget
  private frames: MetadataFrame[] = []
  private backlogBytes = 0
  /**
   * Progress within the first queued frame: the number of entries applied, or 1 once a snapshot chunk has been handed
   * to the snapshot loader.
   */
  private used = 0
  private loading: SnapshotLoad | null = null
  private reaction: Reaction | null = null
  private pause: Timer | null = null
  /** The term of the last entry in the image. */
  private term: number | null = null
  private checksum: number | null = null
  /** Whether an entry failed to apply, so that the image must be reloaded from a snapshot. */
  private broken = false
  private ended = false

  constructor(image: FollowedImage, world: Pick<World, 'clock' | 'timers' | 'log'>, listener: MetadataListener) {
    this.image = image
    this.world = world
    this.log = world.log
    this.listener = listener
    this.budget = new TurnBudget(world.timers, LIMITS.metadataTurnChanges, () => this.work())
  }

  /**
   * The position in the metadata log from which the controller should resume sending. The term and checksum let the
   * controller verify that the entries we have applied match its own log.
   */
  get position(): Pick<Register, 'appliedIndex' | 'appliedTerm' | 'appliedChecksum' | 'appliedTermId'> {
    if (this.broken || this.image.index === 0)
      return { appliedIndex: -1, appliedTerm: null, appliedChecksum: null, appliedTermId: null }
    return {
      appliedIndex: this.image.index,
      appliedTerm: this.term,
      appliedChecksum: this.checksum,
      appliedTermId: latestTermId(this.image),
    }
  }

  /**
   * Drops the frames that have not been applied, because a new stream resumes from `position`. A `react` call in
   * progress continues.
   */
  restart(): void {
    this.frames = []
    this.backlogBytes = 0
    this.used = 0
    this.loading = null
  }

  end(): void {
    this.ended = true
    this.budget.end()
    this.endPause()
    this.restart()
  }

  enqueue(frame: MetadataFrame): void {
    if (this.ended) return
    this.frames.push(frame)
    this.backlogBytes += frameBytes(frame)
    this.endPause()
    // If the backlog is large, do one step per incoming frame even after this turn's budget is spent. We cannot pause
    // the controller's stream, so this extra work is how we slow down reading.
    if (this.budget.isSpent && this.backlogBytes > LIMITS.metadataBacklogBytes / 2) this.step()
    this.work()
  }

  private work(): void {
    while ((!this.budget.isSpent || this.backlogBytes > LIMITS.metadataBacklogBytes) && this.step());
  }

  /** Does one unit of work. Returns false if there was nothing to do. */
  private step(): boolean {
    const [frame] = this.frames
    if (this.ended || this.pause !== null) return false
    if (this.reaction !== null) this.continueReaction(this.reaction)
    else if (frame === undefined) return false
    else if (frame.kind === 'snapshot') this.load(frame)
    else this.applyEntries()
    return true
  }

  private react(changes: MetadataDelta | null): void {
    const steps = this.listener.react(changes)
    this.reaction = {
      steps,
      isUrgent: changes?.isUrgent ?? true,
      count: 0,
      slices: 0,
      endedUs: this.world.clock.monotonicUs(),
    }
    this.continueReaction(this.reaction)
  }

  /**
   * Runs a slice of the reaction. If it is urgent or holds up later metadata, it gets at least half of the time, so
   * that clients do not delay a failover. Otherwise it pauses, so that it does not delay the clients.
   */
  private continueReaction(reaction: Reaction): void {
    const { clock, timers } = this.world
    const isUrgent = reaction.isUrgent || this.frames.length > 0 || reaction.slices >= MAX_PAUSES
    const nowUs = clock.monotonicUs()
    const endUs = nowUs + Math.max(SLICE_US, isUrgent ? nowUs - reaction.endedUs : 0)
    reaction.slices++
    for (let left = LIMITS.replicasPerTurn; left > 0; left--) {
      if (reaction.steps.next().done === true) return this.endReaction(reaction)
      reaction.count++
      if (clock.monotonicUs() >= endUs) break
    }
    reaction.endedUs = clock.monotonicUs()
    if (isUrgent) return this.budget.spend()
    this.pause = timers.after(PAUSE_US, () => {
      this.endPause()
      this.work()
    })
  }

  private endPause(): void {
    this.pause?.cancel()
    this.pause = null
  }

  private endReaction({ count, slices }: Reaction): void {
    this.reaction = null
    this.index = this.image.index
    if (count >= LIMITS.replicasPerTurn)
      this.log.info({ index: this.index, steps: slices }, 'a change of many replicas is applied')
    this.listener.followed()
  }

  /** Applies queued entries until this turn's budget is spent, and passes their combined changes to the listener. */
  private applyEntries(): void {
    const before = this.image.index
    const changes = new MetadataDelta()
    let work = 0
    const isReadable = this.tryDecode(() => {
      for (let [frame] = this.frames; frame?.kind === 'records'; [frame] = this.frames) {
        if (work >= LIMITS.metadataTurnChanges || (frame.lost !== null && work > 0)) return
        work += this.applyNext(frame, changes)
      }
    })
    this.budget.spend(work)
    this.react(this.image.index === before ? null : changes)
    if (!isReadable) this.listener.unreadable()
  }

  /** Applies the frame's next entry, and returns its cost for the work budget. */
  private applyNext(frame: RecordsFrame, changes: MetadataDelta): number {
    if (frame.lost !== null && this.used === 0) this.listener.lostBrokers(frame.lost.brokers)
    const entry = frame.entries[this.used++]
    if (this.used >= frame.entries.length) this.remove(frame)
    // Skip entries that are already applied, which the controller may resend after a reconnect.
    if (entry === undefined || entry.index <= this.image.index) return 0
    const payload = decompressMetadata(entry.payload, entry)
    const applied = this.image.apply(entry.index, payload)
    changes.add(applied)
    this.term = entry.term
    this.checksum = crc32(payload)
    return applyCost(payload, applied)
  }

  private load(frame: SnapshotFrame): void {
    // Ignore an older snapshot from a lagging controller, because the image must never go backwards.
    if (frame.index < this.image.index && !this.broken) return this.remove(frame)
    let changes: MetadataDelta | null = null
    if (!this.tryDecode(() => void (changes = this.loadChunk(frame)))) this.listener.unreadable()
    else if (changes !== null) this.react(changes)
  }

  /** Loads one snapshot chunk. Returns the changes once the snapshot is complete, and null until then. */
  private loadChunk(frame: SnapshotFrame): MetadataDelta | null {
    const { index, term, last } = frame
    if (index < this.image.index) throw new MetadataDecodeError(`snapshot ${index} is older than the image`)
    if (this.loading?.index !== index)
      this.loading = { index, loader: this.image.loader(), bytes: 0, chunkBytes: 0, steps: 0 }
    const { loading } = this
    if (this.used++ === 0) {
      const data = decompressMetadata(frame.data, frame)
      loading.chunkBytes = data.length
      loading.bytes += data.length
      if (loading.bytes > MAX_SNAPSHOT_BYTES)
        throw new MetadataDecodeError(`snapshot is larger than ${MAX_SNAPSHOT_BYTES} bytes`)
      loading.loader.push(data)
    }
    loading.steps++
    if (loading.loader.step(LIMITS.snapshotTurnRecords)) {
      this.budget.spend()
      return null
    }
    this.budget.spend(loading.chunkBytes / SNAPSHOT_CHANGE_BYTES)
    this.remove(frame)
    if (!last) return null
    this.loading = null
    const changes = new MetadataDelta()
    changes.add(loading.loader.finish(index))
    this.term = term
    this.checksum = null
    this.broken = false
    this.log.info({ index, bytes: loading.bytes, steps: loading.steps }, 'metadata snapshot loaded')
    return changes
  }

  private remove(first: MetadataFrame): void {
    this.frames.shift()
    this.backlogBytes -= frameBytes(first)
    this.used = 0
  }

  /** Returns false if `change` failed because the bytes are invalid. */
  private tryDecode(change: () => void): boolean {
    try {
      change()
      return true
    } catch (error) {
      if (!(error instanceof MetadataDecodeError || error instanceof RpcDecodeError)) throw error
      const { index } = this.image
      this.log.error({ index, error }, 'cannot decode metadata: requesting a snapshot from the controller')
      this.broken = true
      this.restart()
      return false
    }
  }
}

function frameBytes(frame: MetadataFrame): number {
  if (frame.kind === 'snapshot') return OVERHEAD_BYTES + frame.data.length
  return frame.entries.reduce((sum, { payload }) => sum + OVERHEAD_BYTES + payload.length, OVERHEAD_BYTES)
}
