import type { StoredBatches } from '@millrace/client'
import { baseOffset, nextOffset, recordCount } from '@millrace/records'
import type { CopiedPartition } from './copied-partition.ts'
import { isFiller } from './lost-markers.ts'
import { hasSameRecords, wholeBatches } from './same-records.ts'

/** The offsets from `from` to `to`, exclusive. */
interface Range {
  readonly from: number
  readonly to: number
}

/** What the source has from an offset on; null if nothing. */
type Read = (offset: number) => Promise<Pick<StoredBatches, 'bytes'> | null>

/** The search begins near the end, because compaction has usually left something there. */
const FIRST_STEP = 64

/**
 * Compares a copy with the last records that its source has left in a range. A source that has lost records differs from there on, so if any record that is left
 * shows the loss, the last one does. Returns their offset if they differ, and otherwise null.
 */
export async function differingOffset(
  local: Pick<CopiedPartition, 'batchAt'>,
  range: Range,
  read: Read,
): Promise<number | null> {
  const last = await lastRecords(range, read)
  if (last === null) return null
  const offset = Math.max(baseOffset(last, 0), range.from)
  const copied = await local.batchAt(offset)
  if (copied === null) throw new Error(`the copy cannot be read at offset ${offset}`)
  return isFiller(copied) || hasSameRecords(copied, last) ? null : offset
}

async function lastRecords({ from, to }: Range, read: Read): Promise<Uint8Array | null> {
  let last: Uint8Array | null = null
  for (let low = from, high = to, step = FIRST_STEP; low < high; step *= 4) {
    const offset = Math.max(Math.floor((low + high) / 2), high - step)
    const found = await someRecords({ from: offset, to: high }, read)
    if (found === null) high = offset
    else [last, low] = [found, nextOffset(found, 0)]
  }
  return last
}

/** The last batch with records of the first response that has any in the range. */
async function someRecords({ from, to }: Range, read: Read): Promise<Uint8Array | null> {
  for (let offset = from; offset < to;) {
    const response = await read(offset)
    const batches = response === null ? [] : wholeBatches(response.bytes)
    const found = batches.findLast((batch) => baseOffset(batch, 0) < to && recordCount(batch, 0) > 0)
    if (found !== undefined) return found
    const last = batches.at(-1)
    if (last === undefined) break
    offset = nextOffset(last, 0)
  }
  return null
}
