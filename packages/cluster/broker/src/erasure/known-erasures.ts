import { sum, type Uuid } from '@millrace/base'
import { type ClusterImage, type Erasure, erasureProgress, type ErasureStage } from '@millrace/metadata'
import { splitBatches } from '@millrace/records'
import { type Donor, Eraser, type PartitionLog } from '@millrace/storage'
import type { TierErasure } from '@millrace/tiering'

export interface KnownErasure extends Erasure {
  readonly id: Uuid
  readonly stage: ErasureStage
}

/** The erasures of one topic. The object is replaced when one is added or changes its stage. */
export interface TopicErasures {
  readonly all: readonly KnownErasure[]
  readonly eraser: Eraser
  /** Whether the topic's tiered segments may still have erased records. */
  readonly hasUncleanTier: boolean
  /** A metadata index at which all brokers had erased their logs, or Infinity if some have not. */
  readonly logsCleanIndex: number
}

/** Indexes the erasures of the metadata image by topic. */
export class KnownErasures {
  readonly #image: ClusterImage
  #tables: readonly unknown[] = []
  #topics: ReadonlyMap<Uuid, TopicErasures> = new Map()
  #unfinished: readonly KnownErasure[] = []

  constructor(image: ClusterImage) {
    this.#image = image
  }

  /** The erasures by topic ID. Each change replaces the map. */
  get topics(): ReadonlyMap<Uuid, TopicErasures> {
    this.#update()
    return this.#topics
  }

  /** The erasures that have no receipt yet. */
  get unfinished(): readonly KnownErasure[] {
    this.#update()
    return this.#unfinished
  }

  /** Returns the batch without its erased records, or null if it may have some but cannot be read. */
  erase({ topicId, partition }: { topicId: Uuid; partition: number }, batch: Uint8Array): Uint8Array | null {
    const eraser = this.topics.get(topicId)?.eraser
    return eraser === undefined ? batch : eraser.tryErase(partition, batch)
  }

  /** Returns the erasures that wait for a partition's remote tier, except `finished`. */
  forTier(
    { topicId, partition }: { topicId: Uuid; partition: number },
    finished: ReadonlySet<Uuid>,
  ): TierErasure | null {
    const waits = ({ id }: KnownErasure): boolean => !erasureProgress(this.#image, id).tiers.includes(partition)
    const due = this.unfinished.filter(
      (erasure) =>
        erasure.stage === 'tiers' && erasure.topicId === topicId && !finished.has(erasure.id) && waits(erasure),
    )
    const eraser = this.topics.get(topicId)?.eraser
    if (eraser === undefined || due.length === 0) return null
    const ids = due.map(({ id }) => id)
    return { ids, end: new Eraser(due).endOf(partition), erase: (batch) => eraser.tryErase(partition, batch) }
  }

  /** Wraps the donor of a repair, which may be a stale replica or an earlier restore point. */
  erasing(donor: Donor, log: PartitionLog): Donor {
    return (wanted, done) =>
      donor(wanted, (donation) => {
        if (donation === null || !this.topics.has(log.topicId)) return done(donation)
        // A repair takes missing records for a loss, unless compaction explains them.
        const erasedEnd = Math.min(this.endIn(log), log.highWatermark)
        const batches = splitBatches(donation.batches)
        const invalid = donation.batches.subarray(sum(batches.map(({ length }) => length)))
        const erased = batches.map((batch) => this.erase(log, batch))
        // The donor has no usable copy of a batch that cannot be read. The repair asks again from there.
        const unreadable = erased.indexOf(null)
        if (unreadable === 0) return done(null)
        done({
          ...donation,
          batches: Buffer.concat((unreadable < 0 ? [...erased, invalid] : erased.slice(0, unreadable)) as Uint8Array[]),
          compactedEnd: Math.max(donation.compactedEnd, erasedEnd),
        })
      })
  }

  /** The offset below which the log's batches may have been rewritten. */
  endIn(log: PartitionLog): number {
    const end = this.topics.get(log.topicId)?.eraser.endOf(log.partition)
    const epochEnd = end && log.epochEnd(end.epoch)
    if (end === undefined || !epochEnd) return 0
    return epochEnd.epoch === end.epoch ? Math.min(epochEnd.endOffset, end.endOffset) : epochEnd.endOffset
  }

  #update(): void {
    const image = this.#image
    const erasures = image.table('erasure')
    const progress = image.table('erasureProgress')
    if (erasures === this.#tables[0] && progress === this.#tables[1]) return
    this.#tables = [erasures, progress]
    const all = Array.from(erasures, ([id, erasure]) => ({ ...erasure, id, stage: erasureProgress(image, id).stage }))
    const groups = Map.groupBy(all, ({ topicId }) => topicId)
    this.#unfinished = all.filter(({ stage }) => stage !== 'done' && stage !== 'expired')
    this.#topics = new Map(
      Array.from(groups, ([topicId, own]) => [topicId, this.#index(own, this.#topics.get(topicId))]),
    )
  }

  #index(all: readonly KnownErasure[], before: TopicErasures | undefined): TopicErasures {
    const hasSameIds = before?.all.length === all.length && before.all.every(({ id }, at) => id === all[at]?.id)
    if (hasSameIds && before.all.every(({ stage }, at) => stage === all[at]?.stage)) return before
    const hasUncleanLogs = all.some(({ stage }) => stage === 'logs')
    const cleanIndex = Math.min(hasSameIds ? before.logsCleanIndex : Infinity, this.#image.index)
    return {
      all,
      eraser: hasSameIds ? before.eraser : new Eraser(all),
      hasUncleanTier: hasUncleanLogs || all.some(({ stage }) => stage === 'tiers'),
      logsCleanIndex: hasUncleanLogs ? Infinity : cleanIndex,
    }
  }
}
