import { CHANGED_AT, COORDINATOR_EPOCH, EPOCH, ID, LAST_TIMESTAMP } from './producer-rows.ts'
import { ProducerTable } from './producer-table.ts'

/**
 * The approximate number of producers to keep, which limits the snapshot to a few megabytes. The most recent writers
 * are kept.
 */
const KEPT_PRODUCERS = 10_000
const SAMPLES = 10_000

/**
 * Returns the producer state that a log starting at `offset` cannot rebuild from its own batches: each producer's epoch
 * and last batches below that offset.
 *
 * Batches older than a producer's last five are omitted, because they will not be retried. Transactions are omitted
 * too, because only completed ones move to remote storage.
 */
export function producersBelow(table: ProducerTable, offset: number): ProducerTable {
  const earlier = new ProducerTable()
  const cutoff = computeCutoff(table, offset)
  for (let from = table.size - 1; from >= 0 && earlier.size < 1.5 * KEPT_PRODUCERS; from--) {
    if (lastWriteBelow(table, from, offset) <= cutoff) continue
    const row = earlier.addBlank(table.double(from, ID))
    earlier.setEpoch(row, table.integer(from, EPOCH))
    earlier.setInteger(row, COORDINATOR_EPOCH, table.integer(from, COORDINATOR_EPOCH))
    earlier.setDouble(row, LAST_TIMESTAMP, table.double(from, LAST_TIMESTAMP))
    for (const { lastSequence, baseOffset, lastOffset, timestampMs } of table.view(from).batches)
      if (lastOffset < offset) earlier.push(row, lastSequence, lastOffset - baseOffset, lastOffset, timestampMs)
  }
  return earlier
}

/**
 * Returns a cutoff offset: only producers that wrote above it are kept. It is estimated from a sample, because sorting
 * a million producers would take too long.
 */
function computeCutoff(table: ProducerTable, offset: number): number {
  if (table.size <= KEPT_PRODUCERS) return -Infinity
  const step = table.size / SAMPLES
  const sample = new Float64Array(SAMPLES).map((_, at) => lastWriteBelow(table, Math.floor(at * step), offset))
  return sample.sort().at(-1 - Math.floor(KEPT_PRODUCERS / step)) as number
}

/** The offset of the producer's last known batch or marker below `offset`; -1 if there is none. */
function lastWriteBelow(table: ProducerTable, row: number, offset: number): number {
  for (let age = 0; age < table.count(row); age++) {
    const lastOffset = table.offsetAt(row, table.slot(row, age))
    if (lastOffset < offset) return lastOffset
  }
  const changedAt = table.double(row, CHANGED_AT)
  return changedAt < offset ? changedAt : -1
}
