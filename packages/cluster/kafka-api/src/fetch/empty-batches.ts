// Compaction leaves batches without records, which several clients can read only in some positions of a response.
import { batchBytes, recordCount } from '@millrace/records'

/** Returns a copy of the last batch if no batch has records, and otherwise null. */
export function lastEmptyBatch(parts: readonly Uint8Array[]): Uint8Array | null {
  let last: Uint8Array | null = null
  for (const part of parts)
    for (let at = 0; at < part.length; at += batchBytes(part, at)) {
      if (recordCount(part, at) > 0) return null
      last = part.subarray(at, at + batchBytes(part, at))
    }
  // Return a copy, because the read buffer is reused.
  return last === null ? null : new Uint8Array(last)
}

/**
 * Keeps only the last of consecutive empty batches, because kafka-go panics at two in a row. The last one is enough to
 * move a consumer past all of them. No bytes are copied.
 */
export function withoutAdjacentEmpty(parts: readonly Uint8Array[]): readonly Uint8Array[] {
  if (!parts.some(hasEmptyBatch)) return parts
  const kept: Uint8Array[] = []
  const filled = parts.filter(({ length }) => length > 0)
  for (const [index, part] of filled.entries()) {
    let from = 0
    for (let at = 0, end = 0; at < part.length; at = end) {
      end = at + batchBytes(part, at)
      if (!isEmpty(part, at) || !(end < part.length ? isEmpty(part, end) : isEmpty(filled[index + 1], 0))) continue
      if (from < at) kept.push(part.subarray(from, at))
      from = end
    }
    if (from < part.length) kept.push(part.subarray(from))
  }
  return kept
}

function hasEmptyBatch(part: Uint8Array): boolean {
  for (let at = 0; at < part.length; at += batchBytes(part, at)) if (isEmpty(part, at)) return true
  return false
}

function isEmpty(part: Uint8Array | undefined, at: number): boolean {
  return part !== undefined && recordCount(part, at) === 0
}
