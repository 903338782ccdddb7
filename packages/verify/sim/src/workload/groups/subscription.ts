import type { TopicPartition } from '@millrace/history-checker'
import { array, decode, encodeToBytes, int16, int32, message, nullableBytes, string, struct } from '@millrace/codec'

// The subscriptions and assignments in the classic protocol, in Kafka's format. Brokers do not read them.
const Subscription = message({
  name: 'Subscription',
  versions: [0, 0],
  fields: { version: int16, topics: array(string), userData: nullableBytes },
})
const Assignment = message({
  name: 'Assignment',
  versions: [0, 0],
  fields: {
    version: int16,
    topics: array(struct({ topic: string, partitions: array(int32) })),
    userData: nullableBytes,
  },
})

export function encodeSubscription(topics: readonly string[]): Uint8Array {
  return encodeToBytes(Subscription, 0, { version: 0, topics, userData: null })
}

export function decodeSubscription(bytes: Uint8Array): readonly string[] {
  return decode(Subscription, 0, bytes).topics
}

export function encodeAssignment(partitions: readonly TopicPartition[]): Uint8Array {
  const topics = [...new Set(partitions.map(({ topic }) => topic))].map((topic) => ({
    topic,
    partitions: partitions.filter((topicPartition) => topicPartition.topic === topic).map(({ partition }) => partition),
  }))
  return encodeToBytes(Assignment, 0, { version: 0, topics, userData: null })
}

/** Decodes a member's assignment. An empty buffer means no partitions. */
export function decodeAssignment(bytes: Uint8Array): readonly TopicPartition[] {
  if (bytes.length === 0) return []
  const { topics } = decode(Assignment, 0, bytes)
  return topics.flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition })))
}

export interface Subscriber {
  readonly memberId: string
  readonly topics: readonly string[]
}

/** Assigns the partitions to the members, with the strategy `roundrobin` or `range`. */
export function assign(
  how: string,
  subscribers: readonly Subscriber[],
  partitions: readonly TopicPartition[],
): Map<string, TopicPartition[]> {
  const members = subscribers.toSorted((a, b) => (a.memberId < b.memberId ? -1 : 1))
  const assigned = new Map<string, TopicPartition[]>(members.map(({ memberId }) => [memberId, []]))
  let turn = 0
  for (const topic of new Set(partitions.map((topicPartition) => topicPartition.topic))) {
    const wanting = members.filter(({ topics }) => topics.includes(topic))
    const all = partitions.filter((topicPartition) => topicPartition.topic === topic)
    if (wanting.length === 0) continue
    all.forEach((topicPartition, at) => {
      const next = how === 'range' ? Math.floor((at * wanting.length) / all.length) : turn++ % wanting.length
      assigned.get((wanting[next] as Subscriber).memberId)?.push(topicPartition)
    })
  }
  return assigned
}
