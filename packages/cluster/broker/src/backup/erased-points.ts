import type { Uuid } from '@millrace/base'
import { type ClusterImage, erasureProgress, erasuresIn, formerClusterIds } from '@millrace/metadata'
import { type Bucket, listPoints, type PointWriter, SavedErasures } from '@millrace/tiering'
import type { ErasureUpdates } from '../erasure/erasure-updates.ts'

const LAST_COPY =
  'restore points still need an earlier object for records that a log cannot supply; see "millrace backup status"'

export interface ErasedPointsDeps {
  readonly image: ClusterImage
  readonly bucket: Bucket
  readonly writer: PointWriter
  readonly updates: ErasureUpdates
}

/**
 * The taker's part in erasures. It saves them in the bucket, where the restore of an earlier point finds them, and
 * makes the next restore point independent of the packs that may have erased records.
 */
export class ErasedPoints {
  /** Why the last restore point was not clean, or null. */
  problem: string | null = null
  readonly #deps: ErasedPointsDeps
  readonly #saved: SavedErasures
  /** The erasures that share the next clean restore point. Later ones wait, so that they cannot undo its uploads. */
  #batch: readonly Uuid[] = []

  constructor(deps: ErasedPointsDeps) {
    this.#deps = deps
    this.#saved = new SavedErasures(deps.bucket)
  }

  /** The time before which a restore point may have erased records. */
  get cleanSinceMs(): number {
    const times = Array.from(this.#deps.image.table('erasureProgress').values(), ({ finishedMs }) => finishedMs)
    return times.reduce((a, b) => Math.max(a, b), 0)
  }

  /** Call this before a cut. Returns whether an erasure waits for the restore point. */
  async prepare(): Promise<boolean> {
    const { image, writer } = this.#deps
    const due = erasuresIn(image, 'backup')
    this.#batch = this.#batch.filter((id) => erasureProgress(image, id).stage === 'backup')
    if (this.#batch.length === 0) {
      this.problem = null
      for (const [id, erasure] of due) await this.#saved.put(id, erasure)
      await writer.avoidPacksOf(new Set(due.map(([, { topicId }]) => topicId)))
      this.#batch = due.map(([id]) => id)
    }
    if (due.length > 0) await writer.dropAvoidedPacks()
    return due.length > 0
  }

  /** Call this after a restore point has been written. */
  async conclude(point: string): Promise<void> {
    const { writer, updates } = this.#deps
    if (this.#batch.length === 0) return
    this.problem = (await writer.dropAvoidedPacks()) ? LAST_COPY : null
    if (this.problem === null) await updates.report({ saved: this.#batch, point })
  }

  /** Removes the saved erasures that no restore needs any more, and brings back those that a recovery has lost. */
  async collectGarbage(): Promise<void> {
    const { image, bucket, writer, updates } = this.#deps
    const done = erasuresIn(image, 'done')
    if (formerClusterIds(image).length > 0)
      for (const id of (await this.#saved.list()).filter((saved) => !image.table('erasure').has(saved)))
        await updates.begin(id, await this.#saved.get(id), { isFromBucket: true })
    if (done.length === 0) return
    const { token, counter } = writer.owner
    const oldest = (await listPoints(bucket)).find(({ owner }) => owner.token === token || owner.counter < counter)
    const expired = done
      .map(([id]) => id)
      .filter((id) => (erasureProgress(image, id).point ?? '') <= (oldest?.key ?? ''))
    for (const id of expired) await this.#saved.remove(id)
    if (expired.length > 0) await updates.report({ expired })
  }
}
