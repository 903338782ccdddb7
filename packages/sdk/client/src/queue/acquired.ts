import type { ShareFetchResponse } from '@millrace/protocol'
import { BatchReader, measureBatches } from '../records/batch-reader.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import { Job } from './job.ts'

type PartitionData = ShareFetchResponse['responses'][number]['partitions'][number]

/** The acknowledgement types of the protocol. */
export const TYPES = { gap: 0, accept: 1, release: 2, reject: 3, renew: 4 } as const

/** Consecutive offsets with the same acknowledgement type. */
export interface OffsetRange {
  readonly firstOffset: number
  lastOffset: number
  readonly acknowledgeTypes: [number]
}

/** The offsets of a partition that a response has locked for this worker. */
export interface Acquired {
  readonly jobs: readonly Job[]
  /** The offsets without a record, which must be acknowledged too: those of transaction markers and of compacted records. */
  readonly gaps: readonly OffsetRange[]
}

/** Picks the acquired records out of the batches, which also hold those of other workers. Throws `ProtocolError` for a corrupt batch. */
export function readAcquired(
  { topic, partition }: TopicPartition,
  data: Pick<PartitionData, 'records' | 'acquiredRecords'>,
): Acquired {
  const ranges = data.acquiredRecords.toSorted((a, b) => a.firstOffset - b.firstOffset)
  const bytes = data.records ?? new Uint8Array()
  const extent = measureBatches(bytes)
  const range = { from: ranges[0]?.firstOffset ?? 0, below: (ranges.at(-1)?.lastOffset ?? -1) + 1 }
  const reader = new BatchReader(bytes.subarray(0, extent.bytes), { topic, partition, ...range, aborted: [] })
  const jobs: Job[] = []
  let at = 0
  while (!reader.done)
    for (const record of reader.read()) {
      while ((ranges[at]?.lastOffset ?? record.offset) < record.offset) at++
      const own = ranges[at]
      if (own !== undefined && own.firstOffset <= record.offset) jobs.push(new Job(record, own.deliveryCount))
    }
  return { jobs, gaps: findGaps(ranges, jobs, extent.next) }
}

/** An offset from `end` on is beyond the batches of the response. It may have a record, so it is released. */
function findGaps(ranges: PartitionData['acquiredRecords'], jobs: readonly Job[], end: number): OffsetRange[] {
  const gaps: OffsetRange[] = []
  const add = (firstOffset: number, lastOffset: number, type: number): void => {
    if (firstOffset <= lastOffset) gaps.push({ firstOffset, lastOffset, acknowledgeTypes: [type] })
  }
  let at = 0
  for (const { firstOffset, lastOffset } of ranges) {
    let next = firstOffset
    for (let job = jobs[at]; job !== undefined && job.record.offset <= lastOffset; job = jobs[++at]) {
      add(next, job.record.offset - 1, TYPES.gap)
      next = job.record.offset + 1
    }
    add(next, Math.min(lastOffset, end - 1), TYPES.gap)
    add(Math.max(next, end), lastOffset, TYPES.release)
  }
  return gaps
}
