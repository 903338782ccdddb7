import type { ConsumedRecord } from '@millrace/client'
import { COPIES_TOPIC, type Operation, type TopicPartition, TRANSFERS_TOPIC } from '@millrace/history-checker'
import { ReadRanges } from './read-ranges.ts'
import type { Recorder } from './recorder.ts'
import { type ClientContext, withNewClients } from './client-context.ts'
import { allPartitions, QUICK_TOPIC, WRITES_TOPIC } from './topics.ts'

/** Continuously reads the non-transactional topics. */
export async function followWrites(context: ClientContext): Promise<void> {
  const ranges = recordPolls(context.recorder, context.name)
  await follow(context, { ranges, partitions: allPartitions(WRITES_TOPIC, QUICK_TOPIC), committedOnly: false })
}

/** Follows the transfers and their copies with `read_committed`. */
export async function followLedger(context: ClientContext): Promise<void> {
  const { recorder, name: client } = context
  const ranges = new ReadRanges(recorder.nowUs, ({ topic, partition, from, next, values }) => {
    recorder.ledger.reads.push({ client, topic, partition, from: from ?? 0, next, values })
  })
  await follow(context, { ranges, partitions: allPartitions(TRANSFERS_TOPIC, COPIES_TOPIC), committedOnly: true })
}

export interface FollowOptions {
  readonly partitions: readonly TopicPartition[]
  readonly ranges: ReadRanges
  readonly committedOnly: boolean
}

/** Reads new records. Periodically restarts as a new client from its last position. */
async function follow(context: ClientContext, following: FollowOptions): Promise<void> {
  await withNewClients(context, async (client, signal) => {
    const consumer = client.consumer({ ...resumeOptions(context, following), signal })
    for await (const batch of consumer.batches()) take(context, following.ranges, batch)
  })
  following.ranges.end()
}

/** Returns consumer options that resume at the client's last position, or else start at the first record. */
export function resumeOptions({ names }: ClientContext, { partitions, ranges, committedOnly }: FollowOptions) {
  const assign = partitions.map((topicPartition) => {
    const offset = ranges.position(topicPartition)
    const { topic, partition } = topicPartition
    return { topic: names.real(topic), partition, from: offset === null ? 'earliest' : { offset } } as const
  })
  return { assign, committedOnly }
}

/** Adds a batch to what the client has read. */
export function take(
  { names, recorder, decode }: ClientContext,
  ranges: ReadRanges,
  batch: readonly ConsumedRecord[],
): void {
  const { topic, partition } = batch[0] as ConsumedRecord
  const values = batch.map(({ value, offset }) => recorder.values.found(decode(value), offset))
  ranges.add({ topic: names.plain(topic), partition }, values)
}

/** Returns a `ReadRanges` that records a client's reads in the history. */
export function recordPolls(recorder: Recorder, client: string, more: Partial<Operation> = {}): ReadRanges {
  return new ReadRanges(recorder.nowUs, ({ topic, partition, values, from, invokedUs, endedUs }) => {
    const position = from === null ? { moved: true } : { from }
    recorder.add({ client, kind: 'poll', topic, partition, values, invokedUs, endedUs, ...position, ...more })
  })
}
