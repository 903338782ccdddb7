import type { ProducerTable } from './producer-table.ts'
import { TXN_START_OFFSET } from './producer-rows.ts'

/** The open transactions of a partition, with the producer and first offset of each. */
export class OpenTransactions {
  /** The first offset of each open transaction by producer ID, in offset order. */
  private readonly firstOffsets = new Map<number, number>()

  /** The first offset of the oldest open transaction, or Infinity if there is none. */
  get firstOffset(): number {
    for (const offset of this.firstOffsets.values()) return offset
    return Infinity
  }

  /** Returns the producers with an open transaction, oldest transaction first. */
  producerIds(): Iterable<number> {
    return this.firstOffsets.keys()
  }

  /** Adds an open transaction. `firstOffset` must increase from call to call. */
  begin(producerId: number, firstOffset: number): void {
    this.firstOffsets.set(producerId, firstOffset)
  }

  end(producerId: number): void {
    this.firstOffsets.delete(producerId)
  }

  /**
   * Rebuilds the list of open transactions after rows of the producer table were replaced. It rechecks the producers
   * already in the list, and those in `others`.
   */
  update(table: ProducerTable, others: Iterable<number>): void {
    const found = Array.from(new Set([...this.producerIds(), ...others]), (producerId) => {
      const row = table.rowOf(producerId)
      return { producerId, firstOffset: row < 0 ? -1 : table.double(row, TXN_START_OFFSET) }
    })
    found.sort((a, b) => a.firstOffset - b.firstOffset)
    this.clear()
    for (const { producerId, firstOffset } of found) if (firstOffset >= 0) this.begin(producerId, firstOffset)
  }

  clear(): void {
    this.firstOffsets.clear()
  }
}
