import type { RebalanceEvent } from '@millrace/client'
import type { CommitLog, RecordCommit } from './commit-log.ts'
import type { ReadRanges } from './read-ranges.ts'
import { recordPolls, take } from './reader.ts'
import { CLOSE, type ClientContext, untilStopped } from './client-context.ts'
import { WRITES_TOPIC } from './topics.ts'

/** The mean time until a member leaves its group and joins again. */
const LIFETIME_MS = 60_000
const COMMIT_US = 500_000

export interface MemberOptions {
  readonly group: string
  readonly protocol: 'auto' | 'classic'
  readonly commits: CommitLog
}

/** Reads as a member of a group, and commits what it has read. */
export async function join(context: ClientContext, style: MemberOptions): Promise<void> {
  const ranges = recordPolls(context.recorder, context.name)
  await untilStopped(context, async () => {
    const client = context.connect()
    try {
      await style.commits.follow(context, style.group, (record) =>
        readAsMember(context, { ...style, ranges, client, record }),
      )
    } finally {
      await client.close(CLOSE)
    }
  })
  ranges.end()
}

interface Membership extends MemberOptions {
  readonly ranges: ReadRanges
  readonly client: ReturnType<ClientContext['connect']>
  readonly record: RecordCommit
}

async function readAsMember(
  context: ClientContext,
  { group, protocol, ranges, client, record }: Membership,
): Promise<void> {
  const { names, draw, recorder } = context
  const consumer = client.consumer({
    group: names.real(group),
    topics: [names.real(WRITES_TOPIC)],
    protocol,
    commit: 'manual',
    committedOnly: false,
    sessionTimeoutMs: 10_000,
    onRebalance: (event) => claim(context, { group, ranges, event }),
    signal: AbortSignal.any([context.signal, AbortSignal.timeout(draw.around(LIFETIME_MS))]),
  })
  let committedUs = recorder.nowUs()
  for await (const batch of consumer.batches()) {
    take(context, ranges, batch)
    if (recorder.nowUs() - committedUs < COMMIT_US) continue
    committedUs = recorder.nowUs()
    // A commit can fail because the member was removed from the group. Just record the error, since the member rejoins
    // automatically.
    await record(() => consumer.commit()).catch((error: unknown) => recorder.reportError(context.name, error))
  }
}

interface Rebalance {
  readonly group: string
  readonly ranges: ReadRanges
  readonly event: RebalanceEvent
}

/**
 * Records in the history that the member has been assigned these partitions, and so will read them from their committed
 * offsets.
 */
function claim({ recorder, names, name: client }: ClientContext, { group, ranges, event }: Rebalance): void {
  const nowUs = recorder.nowUs()
  for (const { topic, partition } of event.assigned) {
    const topicPartition = { topic: names.plain(topic), partition }
    ranges.moved(topicPartition)
    recorder.history.push({
      ...topicPartition,
      client,
      kind: 'claim',
      invokedUs: nowUs,
      endedUs: nowUs,
      outcome: 'ok',
      values: [],
      group,
      generation: event.generation,
      owner: event.memberId,
    })
  }
}
