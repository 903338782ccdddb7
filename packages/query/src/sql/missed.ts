import type { Client } from '@millrace/client'
import type { ResultNote } from '../notes.ts'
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
  // A transaction that has ended meanwhile counts as written while the query ran.
  const held = ranges.filter(({ end }, at) => {
    const stable = stables[at] ?? Number.POSITIVE_INFINITY
    return stable <= end && stable < (written[at] ?? 0)
  })
  const note = (kind: ResultNote['kind'], own: readonly OffsetRange[], what: string): readonly ResultNote[] => {
    const where = `partition${own.length === 1 ? '' : 's'} ${own.map(({ partition }) => partition).join(', ')}`
    return own.length === 0 ? [] : [{ kind, message: `In ${where} of ${topic} ${what}`, topic, count: own.length }]
  }
  return [
    ...note(
      'deleted',
      records < offsetsIn(ranges) ? shortened : [],
      'records were deleted while the query ran, so some may be missing.',
    ),
    ...note('open-transaction', held, 'a transaction is open. No record from its first one on was read.'),
  ]
}
