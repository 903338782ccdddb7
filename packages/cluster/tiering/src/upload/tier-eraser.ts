import type { Uuid } from '@millrace/base'
import type { RemoteSegment } from '../format/types.ts'
import { committedManifest, committedPage } from './committed-manifest.ts'
import type { LeaderPartition, TierErasure } from './leader-partition.ts'
import type { Sweeper } from './sweeper.ts'
import { perform, type Task } from './task.ts'

/** A segment without its erased records, and the segment that it replaces. */
export interface Replacement {
  readonly old: RemoteSegment
  readonly fresh: RemoteSegment
}

/**
 * Walks the segments of a partition's remote tier, oldest first, and rewrites those with erased records. The publisher
 * runs it between uploads, and commits its replacements. A new leader begins again.
 */
export class TierEraser {
  /** The erasures whose records are in no committed segment. */
  readonly finished = new Set<Uuid>()
  /** Why the last step has failed, or null. */
  problem: string | null = null
  readonly #led: LeaderPartition
  readonly #sweeper: Sweeper
  /** The erasures of the current walk, and the offset below which it has finished. */
  #walk: { readonly erasure: TierErasure; cleanEnd: number; isPastEnd: boolean } | null = null

  constructor(led: LeaderPartition, sweeper: Sweeper) {
    this.#led = led
    this.#sweeper = sweeper
  }

  get isDue(): boolean {
    this.#walk ??= this.#nextWalk()
    return this.#walk !== null
  }

  /** Checks the next segment. If it has erased records, the result must be committed and passed to `advance`. */
  *step(name: string): Task<Replacement | null> {
    try {
      const replacement = yield* this.#rewriteNext(name)
      this.problem = null
      return replacement
    } catch (error) {
      this.problem = (error as Error).message
      throw error
    }
  }

  /** Moves past a segment that is clean in the committed manifest. */
  advance({ endOffset, lastEpoch }: RemoteSegment): void {
    const walk = this.#walk
    if (walk === null) return
    const { end } = walk.erasure
    walk.cleanEnd = endOffset
    walk.isPastEnd = lastEpoch > end.epoch || (lastEpoch === end.epoch && endOffset >= end.endOffset)
  }

  #nextWalk(): { erasure: TierErasure; cleanEnd: number; isPastEnd: boolean } | null {
    const erasure = this.#led.erasure?.(this.finished) ?? null
    return erasure && { erasure, cleanEnd: 0, isPastEnd: false }
  }

  *#rewriteNext(name: string): Task<Replacement | null> {
    const [walk, { id: partition }] = [this.#walk, this.#led]
    if (walk === null) return null
    const old = walk.isPastEnd ? undefined : yield* this.#segmentAfter(walk.cleanEnd)
    if (old === undefined) {
      yield* perform({ kind: 'checkHeld', partition })
      for (const id of walk.erasure.ids) this.finished.add(id)
      this.#walk = null
      // The leftovers of failed uploads may have erased records too.
      this.#sweeper.request()
      return null
    }
    const request = { kind: 'eraseSegment', partition, name, segment: old, erase: walk.erasure.erase } as const
    const fresh = yield* this.#sweeper.writing([name], perform(request))
    if (fresh === null) this.advance(old)
    return fresh && { old, fresh }
  }

  *#segmentAfter(offset: number): Task<RemoteSegment | undefined> {
    const { id } = this.#led
    const head = this.#led.head()
    const isNext = ({ endOffset }: { endOffset: number }): boolean => endOffset > Math.max(offset, head.startOffset)
    const { pages, segments } = yield* committedManifest(id, head)
    const page = pages.find(isNext)
    return (page === undefined ? segments : yield* committedPage(id, page)).find(isNext)
  }
}
