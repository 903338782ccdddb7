import type { ShareState, StateBatch } from '../types.ts'
import { rangeLength, type RecordState, Runs } from './runs.ts'

/** The persisted delivery state of a share partition. */
export type DeliverySnapshot = Omit<ShareState, 'stateEpoch'>

const MAX_INT32 = 2 ** 31 - 1

/**
 * Kafka's numeric codes for the record states. Locks are not persisted, so an acquired record is stored as available.
 */
const STORED: Readonly<Record<RecordState, number>> = {
  available: 0,
  acquired: 0,
  acknowledged: 2,
  rejected: 3,
  exhausted: 3,
  archived: 4,
}

/** Converts the in-memory delivery state to its stored form, omitting records that were never delivered. */
export function toSnapshot(runs: Runs): DeliverySnapshot {
  const batches: { -readonly [Key in keyof StateBatch]: number }[] = []
  for (const { firstOffset, lastOffset, state, deliveryCount: count } of runs.all) {
    const deliveryState = STORED[state]
    const deliveryCount = state === 'acquired' ? count - 1 : count
    if (deliveryState === STORED.available && deliveryCount === 0) continue
    const last = batches.at(-1)
    const canMerge = last?.deliveryState === deliveryState && last.deliveryCount === deliveryCount
    if (canMerge && last.lastOffset + 1 === firstOffset) last.lastOffset = lastOffset
    else batches.push({ firstOffset, lastOffset, deliveryState, deliveryCount })
  }
  return { startOffset: runs.startOffset, deliveryCompleteCount: Math.min(MAX_INT32, runs.counts.finished), batches }
}

/**
 * Rebuilds the runs from a snapshot. A snapshot stores rejected and exhausted records under the same state code, so the
 * delivery count is used to tell them apart.
 */
export function restoreRuns({ startOffset, batches }: DeliverySnapshot, deliveryCountLimit: number): Runs {
  const runs = new Runs(startOffset)
  for (const batch of batches)
    runs.update(batch, (run) => {
      run.state = toRecordState(batch, deliveryCountLimit)
      run.deliveryCount = batch.deliveryCount
      run.deliverySize = rangeLength(batch)
    })
  return runs
}

function toRecordState({ deliveryState, deliveryCount }: StateBatch, deliveryCountLimit: number): RecordState {
  if (deliveryState === STORED.acknowledged) return 'acknowledged'
  if (deliveryState === STORED.archived) return 'archived'
  if (deliveryState !== STORED.rejected) return 'available'
  return deliveryCount >= deliveryCountLimit ? 'exhausted' : 'rejected'
}

/**
 * Drops the state of offsets from `endOffset` on, after the log has lost those records. Returns the same `snapshot` if
 * there is nothing to drop.
 */
export function truncateSnapshot(snapshot: DeliverySnapshot, endOffset: number): DeliverySnapshot {
  const { startOffset, batches } = snapshot
  if (startOffset <= endOffset && batches.every(({ lastOffset }) => lastOffset < endOffset)) return snapshot
  const kept = batches
    .filter(({ firstOffset }) => firstOffset < endOffset)
    .map((batch) => ({ ...batch, lastOffset: Math.min(batch.lastOffset, endOffset - 1) }))
  return toSnapshot(
    restoreRuns({ ...snapshot, startOffset: Math.min(startOffset, endOffset), batches: kept }, Infinity),
  )
}
