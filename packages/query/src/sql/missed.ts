import type { Client } from '@millrace/client'
import { partitionNotes, type ResultNote, transactionNotes } from '../notes.ts'
import { checkSameTopic, type OffsetRange, offsetsIn } from '../reading/ranges.ts'
import type { TopicPlan } from './plan.ts'

/** The ranges that were read, in the order of those of the plan, and how many records they had. */
interface Read {
  readonly ranges: readonly OffsetRange[]
  readonly records: number
}

/** Says which records a query could not read of a topic. Throws if the topic is another one by now. */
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
    ...partitionNotes(
      'deleted',
      records < offsetsIn(ranges) ? shortened : [],
      'records were deleted while the query ran, so some may be missing.',
    ),
    // A transaction that has ended meanwhile counts as written while the query ran.
    ...transactionNotes(ranges, written, stables),
  ]
}
