import type { PartitionLog } from '@millrace/storage'

/** Returns how many of the first batches the log admits now. See `PartitionLog.admit` for what follows a 0. */
export function admittedCount(log: PartitionLog, batches: readonly Uint8Array[], totalBytes: number): number {
  let bytes = log.admit(batches[0]?.length ?? 0, totalBytes)
  return bytes >= totalBytes ? batches.length : batches.findIndex((batch) => (bytes -= batch.length) < 0)
}
