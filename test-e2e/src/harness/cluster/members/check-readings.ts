// Compares the records that were read with those that were written.
import type { Reading } from './readings.ts'

export interface Written {
  /** The numbers of the acknowledged records. */
  readonly acknowledged: readonly number[]
  /** The end offset of each partition. The start offset is always 0. */
  readonly ends: ReadonlyMap<number, number>
}

export interface ReadingsCheck {
  readonly written: number
  /** The number of different records that were read. */
  readonly read: number
  /** Records of the log that no member has read, as `partition:offset`. */
  readonly skipped: readonly string[]
  /** The values of acknowledged records that no member has read. */
  readonly missing: readonly number[]
  /** How often records were read again. */
  readonly repeated: number
  /**
   * The longest time between two reads of the same record. A large value indicates that the group started over from the
   * beginning.
   */
  readonly oldestRepeatMs: number
}

export function checkReadings(readings: Iterable<readonly Reading[]>, { acknowledged, ends }: Written): ReadingsCheck {
  const all = [...readings].flat().toSorted((a, b) => a.atMs - b.atMs)
  /** The time of the latest read of each record. */
  const lastMs = new Map<string, number>()
  const numbers = new Set<number>()
  let repeated = 0
  let oldestRepeatMs = 0
  for (const { atMs, partition, offset, value } of all) {
    const record = `${partition}:${offset}`
    const before = lastMs.get(record)
    if (before !== undefined) {
      repeated++
      oldestRepeatMs = Math.max(oldestRepeatMs, atMs - before)
    }
    lastMs.set(record, atMs)
    numbers.add(Number(value))
  }
  const skipped: string[] = []
  let written = 0
  for (const [partition, end] of ends) {
    written += end
    for (let offset = 0; offset < end; offset++)
      if (!lastMs.has(`${partition}:${offset}`)) skipped.push(`${partition}:${offset}`)
  }
  const missing = acknowledged.filter((number) => !numbers.has(number))
  return { written, read: lastMs.size, skipped, missing, repeated, oldestRepeatMs }
}
