import type { RebalanceEvent } from '@millrace/client'
import { type ClientContext, withNewClients } from './client-context.ts'
import type { CommitLog } from './commit-log.ts'
import { recordPolls, take } from './reader.ts'
import { WRITES_TOPIC } from './topics.ts'

const COMMIT_US = 500_000

export interface MemberOptions {
  readonly group: string
  readonly protocol: 'auto' | 'classic'
  readonly commits: CommitLog
}

/** Reads as a member of a group, and commits what it has read. */
export async function join(context: ClientContext, { group, protocol, commits }: MemberOptions): Promise<void> {
  const { names, recorder, name } = context
  const ranges = recordPolls(recorder, name)
  // The history has the partitions that the member is assigned, because it will read them from their committed offsets.
  const onRebalance = ({ assigned, generation, memberId: owner }: RebalanceEvent): void => {
    const nowUs = recorder.nowUs()
    const claim = { client: name, kind: 'claim', outcome: 'ok', invokedUs: nowUs, endedUs: nowUs } as const
    for (const { topic, partition } of assigned) {
      const topicPartition = { topic: names.plain(topic), partition }
      ranges.forget(topicPartition)
      recorder.history.push({ ...topicPartition, ...claim, values: [], group, generation, owner })
    }
  }
  await withNewClients(context, (client, signal) =>
    commits.follow(context, group, async (record) => {
      const consumer = client.consumer({
        group: names.real(group),
        topics: [names.real(WRITES_TOPIC)],
        protocol,
        commit: 'manual',
        committedOnly: false,
        sessionTimeoutMs: 10_000,
        onRebalance,
        signal,
      })
      let committedUs = recorder.nowUs()
      for await (const batch of consumer.batches()) {
        take(context, ranges, batch)
        if (recorder.nowUs() - committedUs < COMMIT_US) continue
        committedUs = recorder.nowUs()
        // A commit can fail because the member was removed from the group. Just record the error, since the member
        // rejoins automatically.
        await record(() => consumer.commit()).catch((error: unknown) => recorder.reportError(name, error))
      }
    }),
  )
  ranges.end()
}
