import type { PartitionState, TopicState } from '@millrace/diagnostics'
import { type ChangeRequest, PageError, type PageRequest } from '../page.ts'
import { lookUpTopic } from './topic-frame.ts'

/** How long a preview waits for offsets. Those of a partition without a leader stay unknown. */
const OFFSETS_MS = 3_000

/**
 * Reads the topic that the URL names from the cluster, for the preview of a change. Its partitions, offsets and
 * settings are those of this moment. Only its rates, sizes and groups come from the snapshot.
 */
export async function liveTopic(request: PageRequest): Promise<TopicState> {
  const topic = await lookUpTopic(request)
  const { name, id } = topic
  const { admin } = request.visitor.client
  const places = topic.partitions.map(({ partition }) => ({ topic: name, partition }))
  const readOffsets = (at: 'earliest' | 'latest'): Promise<readonly (number | null)[]> =>
    admin.partitionOffsets(places, at, { timeoutMs: OFFSETS_MS }).catch(() => [])
  const [starts, ends, [entries]] = await Promise.all([
    readOffsets('earliest'),
    readOffsets('latest'),
    // A user may be allowed to change a topic without being allowed to see its settings.
    admin.configs.describe([{ type: 'topic', name }]).catch(() => []),
  ])
  const seen = request.snapshot.topics.get(name)
  const earlier = seen?.id === id ? seen : topic
  const partitions = topic.partitions.map((partition, at): PartitionState => ({
    ...earlier.partitions[at],
    ...partition,
    bytes: earlier.partitions[at]?.bytes ?? null,
    startOffset: starts[at] ?? null,
    endOffset: ends[at] ?? null,
  }))
  const settings =
    entries === undefined ? earlier.settings : new Map(entries.map((each) => [each.name, each.value ?? '']))
  return { ...earlier, partitions, settings }
}

/** Returns the topic that a form was filled in for, as it is now. Rejects if the topic has been recreated since. */
export async function sameTopic(request: ChangeRequest): Promise<TopicState> {
  const topic = await liveTopic(request)
  if (topic.id === request.form['id']) return topic
  throw new PageError(
    409,
    `Topic ${topic.name} was recreated since you opened the page.`,
    'Nothing was changed. Look at the new topic first.',
  )
}
