import { crc32 } from 'node:zlib'
import { LIMITS, type Logger, type Steps, TurnBudget, type World } from '@millrace/base'
import { applyCost, type FollowedImage, MetadataDecodeError, type SnapshotLoader } from '@millrace/metadata'
import { type ControllerFrame, decompressMetadata, type Register, RpcDecodeError } from '@millrace/rpc'
import { MetadataDelta } from './metadata-delta.ts'

type RecordsFrame = Extract<ControllerFrame, { kind: 'records' }>
type SnapshotFrame = Extract<ControllerFrame, { kind: 'snapshot' }>
type MetadataFrame = RecordsFrame | SnapshotFrame

/** No valid snapshot is this large. */
const MAX_SNAPSHOT_BYTES = 2 ** 30
/** What a waiting frame or entry takes besides its bytes. */
const OVERHEAD_BYTES = 128
/** Loading this much of a snapshot is about as much work as changing a partition. */
const SNAPSHOT_CHANGE_BYTES = 128

/** The user of the image. */
export interface MetadataListener {
  /** Reacts to changes; null if the frames had none. The first step runs at once. The image does not change before the last one. */
  react(changes: MetadataDelta | null): Steps
  /** The reaction has ended, and `index` is that of the image. */
  followed(): void
  /** The brokers that the controller has lost. Called after the entries that were sent before. */
  lostBrokers(brokers: readonly number[]): void
  /** The metadata cannot be applied. A new connection gets a snapshot. */
  unreadable(): void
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
 * Applies to the image what the controller sends: committed entries in order, or a snapshot in chunks that replaces the whole image. It does only
 * so much in one turn, and the other frames wait.
 */
export class MetadataLoader {
  /** The last entry that is in the image, and to which the follower has reacted. */
  index = 0
  private readonly image: FollowedImage
  private readonly log: Logger
  private readonly listener: MetadataListener
  private readonly budget: TurnBudget
  private frames: MetadataFrame[] = []
  private backlogBytes = 0
  /** How much of the first frame is used: its entries so far, or 1 for a chunk that the loader has. */
  private used = 0
  private loading: SnapshotLoad | null = null
  private reaction: Steps | null = null
  private reactionSteps = 0
  /** The term of the last entry in the image. */
  private term: number | null = null
  private checksum: number | null = null
  /** An entry could not be applied: the image needs a snapshot. */
  private broken = false
  private ended = false

  constructor(image: FollowedImage, { timers, log }: Pick<World, 'timers' | 'log'>, listener: MetadataListener) {
    this.image = image
    this.log = log
    this.listener = listener
    this.budget = new TurnBudget(timers, LIMITS.metadataTurnChanges, () => this.work())
  }

  /** Where the controller should resume, and what it needs to verify that its log has the same entry there. */
  get position(): Pick<Register, 'appliedIndex' | 'appliedTerm' | 'appliedChecksum'> {
    if (this.broken || this.image.index === 0) return { appliedIndex: -1, appliedTerm: null, appliedChecksum: null }
    return { appliedIndex: this.image.index, appliedTerm: this.term, appliedChecksum: this.checksum }
  }

  /** Drops what is not in the image yet, because a new stream continues from `position`. A reaction in progress goes on. */
  restart(): void {
    this.frames = []
    this.backlogBytes = 0
    this.used = 0
    this.loading = null
  }

  end(): void {
    this.ended = true
    this.budget.end()
    this.restart()
  }

  enqueue(frame: MetadataFrame): void {
    if (this.ended) return
    this.frames.push(frame)
    this.backlogBytes += frameBytes(frame)
    // A stream cannot be paused. It slows down when each of its frames costs the work for one.
    if (this.budget.isSpent && this.backlogBytes > LIMITS.metadataBacklogBytes / 2) this.step()
    this.work()
  }

  private work(): void {
    while ((!this.budget.isSpent || this.backlogBytes > LIMITS.metadataBacklogBytes) && this.step());
  }

  /** Returns false if there was nothing to do. */
  private step(): boolean {
    const [frame] = this.frames
    if (this.ended) return false
    if (this.reaction !== null) this.continueReaction(this.reaction)
    else if (frame === undefined) return false
    else if (frame.kind === 'snapshot') this.load(frame)
    else this.applyEntries()
    return true
  }

  private react(changes: MetadataDelta | null): void {
    this.reaction = this.listener.react(changes)
    this.reactionSteps = 0
    this.continueReaction(this.reaction)
  }

  private continueReaction(reaction: Steps): void {
    const steps = ++this.reactionSteps
    if (reaction.next().done !== true) return this.budget.spend()
    this.reaction = null
    this.index = this.image.index
    if (steps > 1) this.log.info({ index: this.index, steps }, 'a change of many replicas is applied')
    this.listener.followed()
  }

  /** Applies the waiting entries, up to the work of one turn. The follower reacts to all of them at once. */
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

  /** Returns the work that it took. */
  private applyNext(frame: RecordsFrame, changes: MetadataDelta): number {
    if (frame.lost !== null && this.used === 0) this.listener.lostBrokers(frame.lost.brokers)
    const entry = frame.entries[this.used++]
    if (this.used >= frame.entries.length) this.remove(frame)
    // After a reconnect the controller may resend entries.
    if (entry === undefined || entry.index <= this.image.index) return 0
    const payload = decompressMetadata(entry.payload, entry)
    const applied = this.image.apply(entry.index, payload)
    changes.add(applied)
    this.term = entry.term
    this.checksum = crc32(payload)
    return applyCost(payload, applied)
  }

  private load(frame: SnapshotFrame): void {
    // A controller that is behind may send an older snapshot. The image never goes back.
    if (frame.index < this.image.index && !this.broken) return this.remove(frame)
    let changes: MetadataDelta | null = null
    if (!this.tryDecode(() => void (changes = this.loadChunk(frame)))) this.listener.unreadable()
    else if (changes !== null) this.react(changes)
  }

  /** Returns the changes once the snapshot is complete. */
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
