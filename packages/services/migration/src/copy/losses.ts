import { baseOffset, nextOffset, recordCount } from '@millrace/records'

const TOMBSTONES =
  'the copy was behind for longer than delete.retention.ms while the source was compacted, so it may still have keys that were deleted there: run "millrace migrate verify"'

/**
 * Warns about records that the source removed before they could be copied. Copying continues, because they cannot be
 * recovered.
 */
export class Losses {
  private readonly warn: (warning: string) => void
  /**
   * Only records from this offset on can count as lost, because earlier records were deleted before mirroring began.
   * Null until the source has reported its log start offset.
   */
  private countsFrom: number | null
  private deleted: { readonly from: number; readonly to: number; readonly count: number } | null = null
  private mayLackTombstones = false
  /**
   * The first offset of a transaction that has ended at the source, but stays open in the mirror because no offset is
   * free for its marker. Null if there is none.
   */
  withoutMarker: number | null = null

  constructor(endOffset: number, warn: (warning: string) => void) {
    this.countsFrom = endOffset > 0 ? 0 : null
    this.warn = warn
  }

  get warning(): string | null {
    const { deleted, mayLackTombstones, withoutMarker } = this
    const all = [...(deleted === null ? [] : [deletedText(deleted)]), ...(mayLackTombstones ? [TOMBSTONES] : [])]
    if (withoutMarker !== null) all.push(markerText(withoutMarker))
    return all.length === 0 ? null : all.join('; ')
  }

  setSourceStart(offset: number): void {
    this.countsFrom ??= offset
  }

  /** Notes that the mirror skipped the offsets [first, to), because the source had already deleted them. */
  recordDeleted(first: number, to: number): void {
    const from = Math.max(first, this.countsFrom ?? to)
    if (from >= to) return
    const count = to - from
    this.deleted = { from: this.deleted?.from ?? from, to, count: (this.deleted?.count ?? 0) + count }
    this.warn(deletedText({ from, to, count }))
  }

  /**
   * Called for batches that are copied while the mirror is more than `delete.retention.ms` behind. Warns if they have
   * been compacted, because the source may then have removed tombstones too. The mirror would keep the deleted keys.
   */
  recordLateBatches(batches: readonly Uint8Array[]): void {
    const isCompacted = (batch: Uint8Array): boolean =>
      recordCount(batch, 0) < nextOffset(batch, 0) - baseOffset(batch, 0)
    if (this.mayLackTombstones || !batches.some(isCompacted)) return
    this.mayLackTombstones = true
    this.warn(TOMBSTONES)
  }
}

function markerText(offset: number): string {
  return `the source has removed the marker of the transaction at offset ${offset}, so read_committed consumers here stop there until the promotion: to read past it sooner, delete the copy and start again`
}

function deletedText({ from, to, count }: NonNullable<Losses['deleted']>): string {
  return count === 1
    ? `the source deleted offset ${from} before it was copied`
    : `the source deleted ${count} offsets between ${from} and ${to - 1} before they were copied`
}
