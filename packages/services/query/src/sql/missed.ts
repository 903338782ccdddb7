import { estimateRecords } from '@millrace/base'
import type { Client, ConsumedRecord } from '@millrace/client'
import { partitionNotes, type ResultNote, transactionNotes } from '../notes.ts'
import { checkSameTopic, type OffsetRange } from '../reading/ranges.ts'
import type { TopicPlan } from './plan.ts'

const DELETED = 'records were deleted while the query ran, so some may be missing.'

/** The ranges that were read, in plan order, and the number of records found. */
interface Read {
  readonly ranges: readonly OffsetRange[]
  readonly records: number
}

/** Reports which records of a topic a query could not read. Throws if the topic has been recreated. */
export async function missedNotes(
  client: Client,
  { topic, topicId, written }: TopicPlan,
  { ranges, records }: Read,
): Promise<readonly ResultNote[]> {
  const [firsts, stables] = await Promise.all([
    client.admin.partitionOffsets(ranges, 'earliest'),
    client.admin.partitionOffsets(ranges, 'last-stable'),
  ])
  await checkSameTopic(client, topic, topicId)
  const shortened = ranges.filter(
    ({ start, end }, at) => end > start && ((firsts[at] ?? start) > start || (stables[at] ?? end) < end),
  )
  return [
    ...partitionNotes('deleted', records < estimateRecords(ranges) ? shortened : [], DELETED),
    // Report only the transactions that are still open. If a transaction completed during the query, its records are
    // treated as having been written after the query began.
    ...transactionNotes(ranges, written, stables),
  ]
}

/** Detects records that were deleted before a query in follow mode could read them. */
export class Skips {
  private readonly client: Client
  /** The offset after the last record, by partition. */
  private readonly ends = new Map<number, number>()

  constructor(client: Client) {
    this.client = client
  }

  /**
   * Checks whether records were deleted between the partition's previous batch and this batch. Compaction and
   * transactions also leave offset gaps, so a gap counts only if the log start offset has moved past its beginning.
   */
  async before(records: readonly ConsumedRecord[]): Promise<readonly ResultNote[]> {
    const [first, last] = [records[0], records.at(-1)]
    if (first === undefined || last === undefined) return []
    const { topic, partition, offset: end } = first
    const start = this.ends.get(partition) ?? end
    this.ends.set(partition, last.offset + 1)
    if (end <= start) return []
    const gap = { topic, partition, start, end }
    const [earliest] = await this.client.admin.partitionOffsets([gap], 'earliest').catch(() => [])
    return partitionNotes('deleted', (earliest ?? start) > start ? [gap] : [], DELETED)
  }
}
