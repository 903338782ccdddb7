import type { PartitionLog } from '@millrace/storage'

/**
 * Returns how many batches from the start of `batches` the log can accept now. 0 means that the disk cannot keep up,
 * and the caller must wait (see `PartitionLog.admit`).
 */
export function admittedCount(log: PartitionLog, batches: readonly Uint8Array[], totalBytes: number): number {
  let bytes = log.admit(batches[0]?.length ?? 0, totalBytes)
  return bytes >= totalBytes ? batches.length : batches.findIndex((batch) => (bytes -= batch.length) < 0)
}
