import { crc32 } from 'node:zlib'
import { gathered, type Logger } from '@millrace/base'
import { type FollowedImage, MetadataDecodeError } from '@millrace/metadata'
import type { ControllerFrame, Register } from '@millrace/rpc'
import { CollectedChanges } from './image-changes.ts'

type MetadataFrame = Extract<ControllerFrame, { kind: 'records' | 'snapshot' }>

/** No valid snapshot is this large. */
const MAX_SNAPSHOT_BYTES = 2 ** 30

/** Applies to the image what the controller sends: committed entries in order, or a snapshot in chunks that replaces the whole image. */
export class ImageFeed {
  private readonly image: FollowedImage
  private readonly log: Logger
  private chunks: Uint8Array[] = []
  private chunkBytes = 0
  private chunkIndex = -1
  /** The term of the last entry in the image. */
  private term: number | null = null
  private checksum: number | null = null
  /** An entry could not be applied: the image needs a snapshot. */
  broken = false

  constructor(image: FollowedImage, log: Logger) {
    this.image = image
    this.log = log
  }

  /** Where the controller should resume, and what it needs to verify that its log has the same entry there. */
  get position(): Pick<Register, 'appliedIndex' | 'appliedTerm' | 'appliedChecksum'> {
    if (this.broken || this.image.index === 0) return { appliedIndex: -1, appliedTerm: null, appliedChecksum: null }
    return { appliedIndex: this.image.index, appliedTerm: this.term, appliedChecksum: this.checksum }
  }

  /** Drops the chunks of an incomplete snapshot, because the stream they came on has ended. */
  restart(): void {
    this.chunks = []
    this.chunkBytes = 0
    this.chunkIndex = -1
  }

  /** Returns what changed, or null if the frame had nothing new, or a part of a snapshot. */
  take(frame: MetadataFrame): CollectedChanges | 'unreadable' | null {
    try {
      return frame.kind === 'records' ? this.records(frame) : this.snapshot(frame)
    } catch (error) {
      if (!(error instanceof MetadataDecodeError)) throw error
      this.log.error(
        { index: this.image.index, error },
        'cannot decode metadata: requesting a snapshot from the controller',
      )
      this.broken = true
      return 'unreadable'
    }
  }

  private records(frame: Extract<MetadataFrame, { kind: 'records' }>): CollectedChanges | null {
    let changes: CollectedChanges | null = null
    for (const { index, term, payload } of frame.entries) {
      // After a reconnect the controller may resend entries.
      if (index <= this.image.index) continue
      changes ??= new CollectedChanges()
      changes.add(this.image.apply(index, payload))
      this.term = term
      this.checksum = crc32(payload)
    }
    return changes
  }

  private snapshot({ index, term, data, last }: Extract<MetadataFrame, { kind: 'snapshot' }>): CollectedChanges | null {
    if (index !== this.chunkIndex) this.restart()
    this.chunkIndex = index
    this.chunkBytes += data.length
    if (this.chunkBytes > MAX_SNAPSHOT_BYTES)
      throw new MetadataDecodeError(`snapshot is larger than ${MAX_SNAPSHOT_BYTES} bytes`)
    this.chunks.push(data)
    if (!last) return null
    const whole = gathered(this.chunks)
    this.restart()
    // A controller that is behind may send an older snapshot. The image never goes back.
    if (index < this.image.index && !this.broken) return null
    const changes = new CollectedChanges()
    changes.add(this.image.load(index, whole))
    this.term = term
    this.checksum = null
    this.broken = false
    this.log.info({ index, bytes: whole.length }, 'metadata snapshot loaded')
    return changes
  }
}
