import { ErrorCode } from '@millrace/base'
import { DescribeTopicPartitionsApi, type DescribeTopicPartitionsResponse } from '@millrace/protocol'
import { toMetadata, type TopicMetadata } from '../cluster/metadata-cache.ts'
import { isUnsupported } from '../errors.ts'
import type { AdminCall } from './calls.ts'

type DescribedTopic = DescribeTopicPartitionsResponse['topics'][number]

/** Where the next page begins. */
export interface TopicCursor {
  readonly nextCursor: DescribeTopicPartitionsResponse['nextCursor']
  /** The first partitions of the topic that continues on the next page. */
  readonly partialTopic: DescribedTopic | null
}

export interface TopicPage {
  readonly topics: readonly TopicMetadata[]
  /** The cursor for the next page, or null after the last page. */
  readonly next: TopicCursor | null
}

export const FIRST_PAGE: TopicCursor = { nextCursor: null, partialTopic: null }
/** The page size, which is the most partitions that Apache Kafka returns in one response. */
const PAGE_PARTITIONS = 2_000

/** The topics of a page, each with all its partitions. */
export async function topicPage(
  call: AdminCall,
  { nextCursor: cursor, partialTopic }: TopicCursor,
): Promise<TopicPage> {
  try {
    return await call.retry('topics', async () => {
      const request = { topics: [], responsePartitionLimit: PAGE_PARTITIONS, cursor }
      const { topics, nextCursor } = await call.sendToAny(DescribeTopicPartitionsApi, request)
      const found = topics.filter(({ errorCode }) => errorCode === ErrorCode.NONE).flatMap(joinedTo(partialTopic))
      const continues = nextCursor !== null && nextCursor.partitionIndex > 0
      const open = continues && found.at(-1)?.name === nextCursor.topicName ? (found.pop() ?? null) : null
      const now = call.cluster.world.now()
      return {
        topics: found.map((topic) => toMetadata(topic, now)),
        next: nextCursor === null ? null : { nextCursor, partialTopic: open },
      }
    })
  } catch (error) {
    if (cursor !== null || !isUnsupported(error)) throw error
    const all = await call.cluster.allTopics(call.retryPolicy)
    return { topics: all.toSorted((a, b) => (a.name < b.name ? -1 : 1)), next: null }
  }
}

/**
 * A topic's partitions can be split across pages. Returns a function that merges such a topic with its partitions from
 * the previous page (`partialTopic`). If the topic was recreated between the two pages, it is omitted, because the new
 * topic's first partitions were never listed.
 */
function joinedTo(partialTopic: DescribedTopic | null): (topic: DescribedTopic) => readonly DescribedTopic[] {
  return (topic) => {
    const isBegun = topic.name === partialTopic?.name || (topic.partitions[0]?.partitionIndex ?? 0) > 0
    if (!isBegun) return [topic]
    return partialTopic !== null && topic.topicId === partialTopic.topicId
      ? [{ ...topic, partitions: [...partialTopic.partitions, ...topic.partitions] }]
      : []
  }
}
