import type { Client, ConsumedRecord, TopicPartition } from '@millrace/client'
import { mergedRecords, rangesOf } from '@millrace/query'
import { UsageError } from '../failure.ts'

/** They are kept in memory until they are printed. */
const MAX_RECORDS = 100_000

interface Wanted {
  readonly topic: string
  /** Default: all. */
  readonly partition?: number
  readonly count: number
}

interface Last {
  /** In timestamp order; within a partition, in offset order. */
  readonly records: readonly ConsumedRecord[]
  /** Where the records that come later begin. */
  readonly next: readonly (TopicPartition & { readonly from: { readonly offset: number } })[]
}

/** Reads the last records of a topic, in all partitions together. */
export async function lastRecords(client: Client, { topic, partition, count }: Wanted): Promise<Last> {
  if (count > MAX_RECORDS)
    throw new UsageError(`--tail: ${count} is too many.`, `Use at most ${MAX_RECORDS}, or --from offset:N or a time.`)
  const ranges = await rangesOf(client, topic, partition === undefined ? {} : { partitions: [partition] })
  const { records } = await mergedRecords(client, ranges, { side: 'newest', count })
  return { records, next: ranges.map(({ partition, end }) => ({ topic, partition, from: { offset: end } })) }
}
