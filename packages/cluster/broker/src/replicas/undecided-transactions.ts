import { EndedTransactions } from '@millrace/transactions'

/** Transactions that ended above the last known high watermark. A truncation may remove their markers, and then they are open again. */
export class UndecidedTransactions {
  private readonly ended = new EndedTransactions()
  private lowest = Infinity

  /** The first offset of all of them; Infinity when there is none. Each fetch asks for it. */
  get firstOffset(): number {
    return this.lowest
  }

  add(firstOffset: number, markerOffset: number): void {
    this.ended.add({ producerId: -1, firstOffset, lastOffset: markerOffset, lastStableOffset: -1 })
    this.lowest = Math.min(this.lowest, firstOffset)
  }

  committedUpTo(highWatermark: number): void {
    if (this.ended.forgetBelow(highWatermark)) this.lowest = this.ended.lowestFirstOffset()
  }

  truncated(endOffset: number): void {
    this.ended.truncate(endOffset)
    this.lowest = this.ended.lowestFirstOffset()
  }

  clear(): void {
    this.committedUpTo(Infinity)
  }
}
