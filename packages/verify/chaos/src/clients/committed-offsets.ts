import type { Client } from '@millrace/client'
import { pause, type ClientContext, untilStopped } from './client-context.ts'
import { allPartitions, WRITES_TOPIC } from './topics.ts'

const PAUSE_MS = 1_000

/** Polls the committed offsets of a group, which must never decrease. */
export async function watchCommitted(context: ClientContext, group: string): Promise<void> {
  await using client = context.connect()
  await untilStopped(context, async () => {
    await readCommittedOffsets(context, { client, group, final: false })
    await pause(context, PAUSE_MS)
  })
}

/** Adds the committed offset of each partition to the history; -1 if there is none. `final` marks the final read. */
export async function readCommittedOffsets(
  { recorder, names, name }: ClientContext,
  { client, group, final }: { readonly client: Client; readonly group: string; readonly final: boolean },
): Promise<void> {
  const invokedUs = recorder.nowUs()
  const found = await client.admin.groups.offsets(names.real(group))
  const times = { invokedUs, endedUs: recorder.nowUs() }
  const answers = new Map(found.map(({ topic, partition, offset }) => [`${names.plain(topic)} ${partition}`, offset]))
  for (const topicPartition of allPartitions(WRITES_TOPIC)) {
    const answer = answers.get(`${topicPartition.topic} ${topicPartition.partition}`) ?? -1
    recorder.add({ ...topicPartition, ...times, client: name, kind: 'committed', values: [], group, answer, final })
  }
}
