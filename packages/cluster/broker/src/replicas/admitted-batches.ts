import type { PartitionLog } from '@millrace/storage'

/**
 * Returns how many of the leading batches the log can accept now. See `PartitionLog.admit` for what happens if that is
 * 0.
 */
export function admittedCount(log: PartitionLog, batches: readonly Uint8Array[], totalBytes: number): number {
  let bytes = log.admit(batches[0]?.length ?? 0, totalBytes)
  return bytes >= totalBytes ? batches.length : batches.findIndex((batch) => (bytes -= batch.length) < 0)
}
