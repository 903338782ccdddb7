import { LIMITS } from '@millrace/base'
import { createImage } from '@millrace/metadata'
import type { ClusterImage, FollowedImage } from '@millrace/metadata'
import { History } from './history.ts'

/** The committed metadata: the image, and the last entries for brokers that were disconnected for a short time. */
export class Committed {
  readonly history = new History(LIMITS.metadataHistoryBytes)
  term = 0
  private readonly state: FollowedImage = createImage()
  private kept: Uint8Array | null = null

  get image(): ClusterImage {
    return this.state
  }

  get index(): number {
    return this.state.index
  }

  apply(index: number, term: number, payload: Uint8Array): void {
    this.state.apply(index, payload)
    this.kept = null
    this.term = term
    this.history.push({ index, term, payload })
  }

  restore(snapshot: Uint8Array, index: number, term: number): void {
    this.state.load(index, snapshot)
    this.kept = null
    this.term = term
    this.history.reset(index)
  }

  /** The state at `index`. Several brokers may share the bytes, so they must not be modified. */
  snapshot(): Uint8Array {
    this.kept ??= this.state.snapshot()
    return this.kept
  }
}
