import type { ProducerTable } from './producer-table.ts'
import { TXN_START_OFFSET } from './producer-rows.ts'

/** The open transactions of a partition: their producers, and where the first records are. */
export class OpenTransactions {
  /** In the order of the offsets. */
  private readonly firstOffsets = new Map<number, number>()

  /** The first offset of the oldest one; Infinity when there is none. */
  get firstOffset(): number {
    for (const offset of this.firstOffsets.values()) return offset
    return Infinity
  }

  /** The producer of the oldest one comes first. */
  producerIds(): Iterable<number> {
    return this.firstOffsets.keys()
  }

  /** Offsets must increase from call to call. */
  begin(producerId: number, firstOffset: number): void {
    this.firstOffsets.set(producerId, firstOffset)
  }

  end(producerId: number): void {
    this.firstOffsets.delete(producerId)
  }

  /** Rows were replaced. `others` has the producers that may have got an open transaction by that. */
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
