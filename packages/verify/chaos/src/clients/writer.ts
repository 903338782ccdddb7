import { type Producer, SendAllError, type SendError } from '@millrace/client'
import { logName, type Operation, type TopicPartition } from '@millrace/history-checker'
import { pause, type ClientContext, untilStopped } from './client-context.ts'
import { allPartitions } from './topics.ts'
import { encodeValue, LARGE_PADDING, MAX_PADDING } from './values.ts'

const MAX_RECORDS = 4
/** The mean pause between two batches for one partition. */
const PAUSE_MS = 150
/** The mean pause between large batches. At this rate, large batches add about 300 MB per node per hour. */
const LARGE_PAUSE_MS = 10_000
/** The producer's delivery timeout. A batch that times out may or may not have been written. */
const DELIVERY_MS = 15_000
const REQUEST_MS = 5_000
/**
 * An upper bound on how often retries can append the same non-idempotent batch. The delivery timeout expires before the
 * producer can retry this often.
 */
const MAX_COPIES = 1_000

export interface WriterOptions {
  readonly topic: string
  readonly acks: 'all' | 1
  /** Whether to write batches so large that nodes bypass the journal and sync the segment. */
  readonly isLarge?: boolean
}

/** Writes batches with a separate loop for each partition, so that a leaderless partition does not stall the others. */
export async function write(context: ClientContext, { topic, acks, isLarge = false }: WriterOptions): Promise<void> {
  await using client = context.connect()
  const producer = client.producer({ acks, lingerMs: 0, deliveryTimeoutMs: DELIVERY_MS, requestTimeoutMs: REQUEST_MS })
  await Promise.all(
    allPartitions(topic).map((topicPartition) =>
      untilStopped(context, async () => {
        await writeBatch(context, producer, { ...topicPartition, acks: acks === 'all' ? -1 : 1, isLarge })
        await pause(context, context.draw.around(isLarge ? LARGE_PAUSE_MS : PAUSE_MS))
      }),
    ),
  )
}

interface Batch extends TopicPartition {
  readonly acks: 1 | -1
  readonly isLarge: boolean
}

async function writeBatch(context: ClientContext, producer: Producer, batch: Batch): Promise<void> {
  const { recorder, names, draw, name } = context
  const { topic, partition, acks, isLarge } = batch
  const client = `${name}/${partition}`
  const values = recorder.values.next(`${name}/${logName(batch)}`, draw.between(1, MAX_RECORDS))
  const copies = acks === -1 ? {} : { copies: MAX_COPIES }
  const operation = recorder.begin({ client, kind: 'send', topic, partition, acks, ...copies, values })
  const records = values.map(({ value }, at) => ({
    topic: names.real(topic),
    partition,
    value: encodeValue(value, isLarge && at === 0 ? LARGE_PADDING : draw.rate(50, MAX_PADDING)),
  }))
  try {
    const sent = await producer.sendAll(records)
    values.forEach((value, at) => (value.offset = sent[at]?.offset ?? -1))
    // Record the outcome as unknown if the response has no offsets. That can happen if the broker recognizes a retry as
    // a duplicate, but no longer knows the original batch's offsets.
    recorder.end(operation, values.every(({ offset }) => offset >= 0) ? 'ok' : 'info')
  } catch (error) {
    recorder.end(operation, toOutcome(error))
    throw error
  }
}

/** A batch has failed only if the client is certain that none of its records was written. */
export function toOutcome(error: unknown): Operation['outcome'] {
  const errors = error instanceof SendAllError ? error.outcomes : [error]
  return errors.every((outcome) => (outcome as Partial<SendError>).maybeWritten === false) ? 'fail' : 'info'
}
