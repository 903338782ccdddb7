import { baseOffset, crcMatches, lastOffsetDelta, leaderEpoch, nextOffset, wholeBatchBytes } from '@millrace/records'

/** The state of the log that replicated batches are validated against. */
export interface ExpectedBatches {
  /** Where the log ends once everything staged is written. */
  readonly endOffset: number
  /** The leader epoch of the last batch. Epochs never go down. */
  readonly lastEpoch: number
  /** The replication session's leader epoch, which no batch may exceed. */
  readonly maxEpoch: number
  /**
   * Whether the log is empty. An empty log also accepts a batch that straddles its start offset, as happens after
   * records are deleted.
   */
  readonly empty: boolean
}

export interface CheckedBatches {
  /** What is wrong with the batches, or null. */
  readonly problem: string | null
  /** The individual batches, as views of the received bytes. */
  readonly batches: readonly Uint8Array[]
  readonly endOffset: number
  readonly lastEpoch: number
  readonly bytes: number
}

/**
 * Validates batches from the leader before they are written. They must be complete, match their CRC and continue the
 * log without a gap. Their leader epochs must not decrease or exceed the epoch of the replication session. If any batch
 * is invalid, the whole message is rejected.
 */
export function checkReplicatedBatches(parts: readonly Uint8Array[], expected: ExpectedBatches): CheckedBatches {
  const { maxEpoch, empty } = expected
  let { endOffset, lastEpoch } = expected
  const batches: Uint8Array[] = []
  let bytes = 0
  for (const part of parts) {
    for (let at = 0; at < part.length;) {
      const size = wholeBatchBytes(part, at)
      const problem =
        size <= 0
          ? `incomplete or invalid batch at byte ${at} of ${part.length}`
          : batchProblem(part, at, { endOffset, lastEpoch, maxEpoch, empty: empty && batches.length === 0 })
      if (problem !== null) return { problem, batches, endOffset, lastEpoch, bytes }
      batches.push(size === part.length ? part : part.subarray(at, at + size))
      endOffset = nextOffset(part, at)
      lastEpoch = leaderEpoch(part, at)
      at += size
    }
    bytes += part.length
  }
  return { problem: bytes === 0 ? 'the message has no batch' : null, batches, endOffset, lastEpoch, bytes }
}

function batchProblem(part: Uint8Array, at: number, expected: ExpectedBatches): string | null {
  const base = baseOffset(part, at)
  const epoch = leaderEpoch(part, at)
  if (!Number.isSafeInteger(base) || !continues(base, nextOffset(part, at), expected))
    return `the batch at offset ${base} does not continue the log, which ends at ${expected.endOffset}`
  if (lastOffsetDelta(part, at) < 0 || !Number.isSafeInteger(nextOffset(part, at)))
    return `the batch at offset ${base} has an invalid last offset`
  if (epoch < expected.lastEpoch)
    return `the batch at offset ${base} has leader epoch ${epoch}, which is lower than that of the batch before it (${expected.lastEpoch})`
  if (epoch > expected.maxEpoch)
    return `the batch at offset ${base} has leader epoch ${epoch}, which is higher than that of the session (${expected.maxEpoch})`
  return crcMatches(part, at) ? null : `the batch at offset ${base} does not match its CRC`
}

/** Whether a batch continues the log without a gap. Batches are contiguous even in compacted logs. */
function continues(base: number, next: number, { endOffset, empty }: ExpectedBatches): boolean {
  return base === endOffset || (base < endOffset && empty && next > endOffset)
}
