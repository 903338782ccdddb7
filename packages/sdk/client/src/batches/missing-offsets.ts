import { MillraceError } from '@millrace/base'
import { baseOffset, isControl, nextOffset, recordCount, wholeBatchBytes } from '@millrace/records'
import type { Client } from '../client.ts'
import type { BatchPosition } from './batch-reader.ts'

/** How many reads in a row may be empty, as while a broker downloads a segment. Each waits for half a second. */
const MAX_EMPTY_READS = 120

/**
 * Whether compaction has removed a record between a position and `end`. A consumer cannot tell, because it skips the
 * offsets of transaction markers too. Errors are not retried.
 */
export async function hasMissingOffset(client: Client, position: BatchPosition, end: number): Promise<boolean> {
  const reader = client.batchReader()
  try {
    for (let { offset } = position, emptyReads = 0; offset < end;) {
      const { bytes } = await reader.read({ ...position, offset })
      const before = offset
      for (let at = 0; wholeBatchBytes(bytes, at) > 0; at += wholeBatchBytes(bytes, at)) {
        const [first, next] = [baseOffset(bytes, at), nextOffset(bytes, at)]
        if (first > offset || (!isControl(bytes, at) && recordCount(bytes, at) < next - first)) return true
        offset = next
      }
      emptyReads = offset > before ? 0 : emptyReads + 1
      if (emptyReads > MAX_EMPTY_READS)
        throw new MillraceError(
          'REQUEST_REFUSED',
          `The broker does not return offset ${offset} of ${position.topic}.`,
          {
            retriable: true,
            fix: 'If the topic uses tiered storage, check that the broker can reach it.',
          },
        )
    }
    return false
  } finally {
    reader.close()
  }
}
