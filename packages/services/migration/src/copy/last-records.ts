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

/** Fetches the source's batches from an offset, or returns null if there are none. */
type Read = (offset: number) => Promise<Pick<StoredBatches, 'bytes'> | null>

/** The search starts this many offsets before the end, where compaction has usually left some records. */
const FIRST_STEP = 64

/**
 * Finds the source's last remaining records in a range, and compares them with the mirror. Returns their offset if they
 * differ, or null otherwise.
 *
 * Checking the last records is enough. If the source's log was truncated and then written again, it differs from the
 * mirror at every offset from the truncation on.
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

/** Fetches until a response has records in the range, and returns that response's last non-empty batch. */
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
