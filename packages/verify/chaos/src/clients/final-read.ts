import type { Client } from '@millrace/client'
import { COPIES_TOPIC, type FinalLog, logName, type TopicPartition, TRANSFERS_TOPIC } from '@millrace/history-checker'
import { readCommittedOffsets } from './committed-offsets.ts'
import { COPIERS } from './copier.ts'
import { ReadRanges } from './read-ranges.ts'
import { type FollowOptions, recordPolls, resumeOptions, take } from './reader.ts'
import { CLOSE, pause, type ClientContext } from './client-context.ts'
import { allPartitions, QUICK_TOPIC, WRITES_TOPIC } from './topics.ts'
import type { NamedValue } from './values.ts'

const RETRY_MS = 250
const OPEN_STATES = ['Ongoing', 'PrepareCommit', 'PrepareAbort']

/** Thrown if the final read times out although all faults were healed. */
export class UnreadableError extends Error {}

/**
 * Signals that a transaction is still open. This is normal for a moment, because markers are written after the
 * coordinator responds.
 */
class StillOpen extends Error {}

/**
 * Reads all topics from the log start with new clients. Retries until the context's signal is aborted, and then rejects
 * with {@link UnreadableError}. Partial results stay in the history.
 */
export async function readEverything(context: ClientContext, groups: readonly string[]): Promise<void> {
  const client = context.connect()
  try {
    await Promise.all([
      readWrites(context, client),
      readLedger(context, client),
      ...groups.map((group) =>
        retry(context, `the offsets of group ${group}`, () =>
          readCommittedOffsets(context, { client, group, final: true }),
        ),
      ),
    ])
  } finally {
    await client.close(CLOSE)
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
  throw new UnreadableError(`${what} could not be read in time${why}`, { cause: last })
}

async function readWrites(context: ClientContext, client: Client): Promise<void> {
  const { recorder, name } = context
  const partitions = allPartitions(WRITES_TOPIC, QUICK_TOPIC)
  await retry(context, 'the log starts', async () => {
    const invokedUs = recorder.nowUs()
    const starts = await client.admin.partitionOffsets(
      partitions.map((topicPartition) => withPrefix(context, topicPartition)),
      'earliest',
    )
    partitions.forEach((topicPartition, at) => {
      const answer = starts[at] ?? null
      if (answer === null) throw new Error(`${logName(topicPartition)} has no leader`)
      const times = { invokedUs, endedUs: recorder.nowUs() }
      recorder.add({
        ...topicPartition,
        ...times,
        client: name,
        kind: 'lookup',
        asked: 'earliest',
        answer,
        values: [],
        final: true,
      })
    })
  })
  const ends = acknowledgedEnds(context)
  const ranges = recordPolls(recorder, name, { final: true })
  try {
    await Promise.all(
      partitions.map((topicPartition) =>
        retry(context, logName(topicPartition), async () => {
          const read = await readToEnd(context, client, { partitions: [topicPartition], ranges, committedOnly: false })
          const end = ends.get(logName(topicPartition)) ?? 0
          if (read < end) throw new Error(`it ends at offset ${read}, but records up to ${end} were acknowledged`)
        }),
      ),
    )
  } finally {
    ranges.end()
  }
}

/** Returns, for each partition, the offset after the last record that was acknowledged with acks=all. */
function acknowledgedEnds({ recorder }: ClientContext): ReadonlyMap<string, number> {
  const ends = new Map<string, number>()
  for (const operation of recorder.history) {
    const { kind, acks, outcome, values } = operation
    if (kind !== 'send' || acks !== -1 || outcome !== 'ok') continue
    const name = logName(operation)
    ends.set(name, Math.max(ends.get(name) ?? 0, (values.at(-1)?.offset ?? -1) + 1))
  }
  return ends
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
  const partitions = allPartitions(TRANSFERS_TOPIC, COPIES_TOPIC)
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
  const lastStableOffset = await readToEnd(context, client, {
    partitions: [topicPartition],
    ranges,
    committedOnly: true,
  })
  ranges.end()
  const [highWatermark = null] = await client.admin.partitionOffsets([withPrefix(context, topicPartition)], 'latest')
  if (highWatermark === null) throw new Error('it has no leader')
  if (lastStableOffset < highWatermark)
    throw new Error(`its last stable offset is ${lastStableOffset}, but its high watermark is ${highWatermark}`)
  return { ...topicPartition, values, lastStableOffset, highWatermark }
}

/** Reads one partition up to its current end, and returns the offset there. */
async function readToEnd(context: ClientContext, client: Client, following: FollowOptions): Promise<number> {
  const { signal } = context
  const consumer = client.consumer({ ...resumeOptions(context, following), until: 'end', signal })
  for await (const batch of consumer.batches()) take(context, following.ranges, batch)
  signal.throwIfAborted()
  return consumer.position[0]?.offset ?? 0
}

function withPrefix({ names }: ClientContext, { topic, partition }: TopicPartition): TopicPartition {
  return { topic: names.real(topic), partition }
}
