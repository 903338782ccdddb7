import type { Client } from '@millrace/client'
import { COPIES_TOPIC, type FinalLog, logName, type TopicPartition, TRANSFERS_TOPIC } from '@millrace/history-checker'
import { readCommittedOffsets } from './committed-offsets.ts'
import { COPIERS } from './copier.ts'
import { ReadRanges } from './read-ranges.ts'
import { type FollowOptions, recordPolls, resumeOptions, take } from './reader.ts'
import { pause, type ClientContext } from './client-context.ts'
import { allPartitions } from './topics.ts'
import type { NamedValue } from './values.ts'

const RETRY_MS = 250
const LEDGER_TOPICS: readonly string[] = [TRANSFERS_TOPIC, COPIES_TOPIC]
const OPEN_STATES = ['Ongoing', 'PrepareCommit', 'PrepareAbort']

/** How long a partition may look shorter than it was, or seem not to exist, before that is believed. */
const STALE_US = 10_000_000

/** What the final read covers. */
export interface Coverage {
  readonly topics: readonly string[]
  readonly groups: readonly string[]
  /** Whether to skip aborted records. In the topics of the ledger they are always skipped. */
  readonly committedOnly: boolean
}

export interface FinalRead {
  /** The partitions that were not read to their end. */
  readonly unread: ReadonlySet<string>
  /** The first thing that could not be read, or null if the read is complete. */
  readonly problem: string | null
}

/**
 * Signals that a transaction is still open. This is normal for a moment, because markers are written after the
 * coordinator responds.
 */
class StillOpen extends Error {}

/** Reads from the start, and retries until the context's signal is aborted. Partial results stay in the history. */
export async function readEverything(context: ClientContext, coverage: Coverage): Promise<FinalRead> {
  const { topics, groups, committedOnly } = coverage
  await using client = context.connect()
  const ranges = recordPolls(context.recorder, context.name, { final: true })
  const partitions = allPartitions(...topics.filter((topic) => !LEDGER_TOPICS.includes(topic)))
  const readOffsets = (group: string): Promise<void> => readCommittedOffsets(context, { client, group, final: true })
  const results = await Promise.allSettled([
    ...partitions.map((partition) =>
      readPartition(context, client, { partitions: [partition], ranges, committedOnly }),
    ),
    ...(topics.includes(TRANSFERS_TOPIC) ? [readLedger(context, client)] : []),
    ...groups.map((group) => retry(context, `the offsets of group ${group}`, () => readOffsets(group))),
  ])
  ranges.end()
  return {
    unread: new Set(partitions.filter((_, at) => results[at]?.status === 'rejected').map(logName)),
    problem: (results.find((result) => result.status === 'rejected')?.reason as Error | undefined)?.message ?? null,
  }
}

/** Retries a step until it succeeds. */
async function retry<T>(context: ClientContext, what: string, step: () => Promise<T>): Promise<T> {
  let last: Error | null = null
  while (!context.signal.aborted)
    try {
      return await step()
    } catch (error) {
      // On timeout, keep the previous error as the cause.
      if (context.signal.aborted) break
      last = error as Error
      if (!(error instanceof StillOpen)) context.recorder.reportError(context.name, error)
      await pause(context, RETRY_MS)
    }
  const why = last === null ? '' : `: ${last.message}`
  throw new Error(`${what} could not be read in time${why}`, { cause: last })
}

/** Reads one partition. A final `latest` lookup in the history shows that the read was complete. */
function readPartition(context: ClientContext, client: Client, following: FollowOptions): Promise<void> {
  const { recorder, names, name, signal } = context
  const topicPartition = following.partitions[0] as TopicPartition
  const acknowledged = acknowledgedEnd(context, topicPartition)
  const staleUntilUs = recorder.nowUs() + STALE_US
  const note = (asked: string, answer: number, invokedUs = recorder.nowUs()): void => {
    const times = { invokedUs, endedUs: recorder.nowUs() }
    recorder.add({ ...topicPartition, ...times, client: name, kind: 'lookup', asked, answer, values: [], final: true })
  }
  return retry(context, logName(topicPartition), async () => {
    const invokedUs = recorder.nowUs()
    const topic = (await client.admin.listTopics({ signal })).find(
      (found) => found.name === names.real(topicPartition.topic),
    )
    if (topic?.partitions[topicPartition.partition] === undefined) {
      if (invokedUs < staleUntilUs) throw new Error('it does not exist')
      return note('latest', -1)
    }
    note('earliest', await lookUp(context, client, { ...topicPartition, at: 'earliest' }), invokedUs)
    const end = await readToEnd(context, client, following)
    if (end < acknowledged && invokedUs < staleUntilUs)
      throw new Error(`it ends at offset ${end}, but records up to ${acknowledged} were acknowledged`)
    note('latest', end)
  })
}

/** Returns the offset after the last record that was acknowledged with acks=all. */
function acknowledgedEnd({ recorder }: ClientContext, { topic, partition }: TopicPartition): number {
  return recorder.history
    .filter((send) => send.acks === -1 && send.outcome === 'ok' && send.topic === topic && send.partition === partition)
    .reduce((end, { values }) => Math.max(end, (values.at(-1)?.offset ?? -1) + 1), 0)
}

/**
 * Waits until no transaction is open, then reads the committed transfers, their copies and the copiers' final offsets.
 */
async function readLedger(context: ClientContext, client: Client): Promise<void> {
  const { names, recorder } = context
  const { ledger } = recorder
  await retry(context, 'the outcome of all transactions', async () => {
    const open = await client.admin.transactions.list({ states: OPEN_STATES })
    const own = open.find(({ transactionalId }) => transactionalId.startsWith(names.prefix))
    if (own !== undefined) throw new StillOpen(`${own.transactionalId} is in state ${own.state}`)
  })
  const partitions = allPartitions(...LEDGER_TOPICS)
  const logs = await Promise.all(
    partitions.map((topicPartition) =>
      retry(context, logName(topicPartition), () => readCommittedLog(context, client, topicPartition)),
    ),
  )
  const offsets = await retry(context, 'the offsets of the copiers', () =>
    client.admin.groups.offsets(names.real(COPIERS)),
  )
  const copiedUpTo = allPartitions(TRANSFERS_TOPIC).map(
    ({ partition }) => offsets.find((entry) => entry.partition === partition)?.offset ?? -1,
  )
  Object.assign(ledger, { finalLogs: logs, copiedUpTo })
}

async function readCommittedLog(
  context: ClientContext,
  client: Client,
  topicPartition: TopicPartition,
): Promise<FinalLog> {
  const values: NamedValue[] = []
  const ranges = new ReadRanges(context.recorder.nowUs, (range) => values.push(...range.values))
  const end = await readToEnd(context, client, { partitions: [topicPartition], ranges, committedOnly: true })
  ranges.end()
  return { ...topicPartition, values, lastStableOffset: end, highWatermark: end }
}

/** Reads one partition up to its high watermark, and returns that offset. An open transaction prevents this. */
async function readToEnd(context: ClientContext, client: Client, following: FollowOptions): Promise<number> {
  const { signal } = context
  const consumer = client.consumer({ ...resumeOptions(context, following), until: 'end', signal })
  for await (const batch of consumer.batches()) take(context, following.ranges, batch)
  signal.throwIfAborted()
  const end = consumer.position[0]?.offset ?? 0
  const highWatermark = await lookUp(context, client, { ...(following.partitions[0] as TopicPartition), at: 'latest' })
  if (end < highWatermark)
    throw new Error(`it can be read up to offset ${end}, but its high watermark is ${highWatermark}`)
  return end
}

async function lookUp(
  { names, signal }: ClientContext,
  { admin }: Client,
  { topic, partition, at }: TopicPartition & { readonly at: 'earliest' | 'latest' },
): Promise<number> {
  const [offset = null] = await admin.partitionOffsets([{ topic: names.real(topic), partition }], at, { signal })
  if (offset === null) throw new Error('it has no leader')
  return offset
}
