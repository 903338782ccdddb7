import type { AppendedBatch, ProducerBatch } from './batch.ts'
import { COORDINATOR_EPOCH, LAST_TIMESTAMP, type ProducerRows, TXN_START_OFFSET } from './producer-rows.ts'
import { lastSequence } from './sequence.ts'
import { NOT_APPENDED } from './producer-checks.ts'

/** Applies an accepted batch to a row, updating only what later checks need. */
export function stage(rows: ProducerRows, row: number, batch: ProducerBatch): void {
  rows.setEpoch(row, batch.producerEpoch)
  if (batch.control) rows.setDouble(row, TXN_START_OFFSET, -1)
  else {
    const last = lastSequence(batch.baseSequence, batch.lastOffsetDelta)
    rows.push(row, last, batch.lastOffsetDelta, NOT_APPENDED, -1)
    if (batch.transactional) rows.setDouble(row, TXN_START_OFFSET, 0)
  }
}

/** Applies a batch that is in the log. */
export function append(rows: ProducerRows, row: number, batch: AppendedBatch): void {
  const { baseOffset, lastOffsetDelta } = batch
  // Use -1 for a timestamp that a snapshot cannot store, so that the state is the same after a restart.
  const timestamp = Number.isSafeInteger(batch.maxTimestamp) ? batch.maxTimestamp : -1
  rows.setEpoch(row, batch.producerEpoch)
  rows.setDouble(row, LAST_TIMESTAMP, timestamp)
  if (batch.control) {
    rows.setDouble(row, TXN_START_OFFSET, -1)
    rows.setInteger(row, COORDINATOR_EPOCH, batch.coordinatorEpoch)
    return
  }
  const last = lastSequence(batch.baseSequence, lastOffsetDelta)
  rows.push(row, last, lastOffsetDelta, baseOffset + lastOffsetDelta, timestamp)
  if (batch.transactional && rows.double(row, TXN_START_OFFSET) < 0) rows.setDouble(row, TXN_START_OFFSET, baseOffset)
}
