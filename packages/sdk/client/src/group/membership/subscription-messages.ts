import {
  array,
  decodeFrom,
  encodeVersioned,
  int32,
  message,
  nullableBytes,
  Reader,
  since,
  string,
  struct,
} from '@millrace/codec'
import { flattenPartitions, groupPartitions, type TopicPartition } from '../../records/topic-partition.ts'

/** The protocol type of consumers. */
export const CONSUMER_PROTOCOL = 'consumer'

const ofTopic = struct({ topic: string, partitions: array(int32) })

/**
 * The subscription that a classic member sends to its group leader. Version 1 adds the owned partitions, and version 2
 * their generation.
 */
const SubscriptionMessage = message({
  name: 'ConsumerProtocolSubscription',
  versions: [0, 2],
  fields: {
    topics: array(string),
    userData: nullableBytes,
    owned: since(1, array(ofTopic), []),
    generation: since(2, int32, -1),
  },
})

const AssignmentMessage = message({
  name: 'ConsumerProtocolAssignment',
  versions: [0, 0],
  fields: { topics: array(ofTopic), userData: nullableBytes },
})

export interface Subscription {
  readonly topics: readonly string[]
  readonly owned: readonly TopicPartition[]
  /** The generation in which the partitions were assigned; -1 when unknown. */
  readonly generation: number
  /** User data for the leader. */
  readonly userData?: Uint8Array | null
}

export function encodeSubscription({ topics, owned, generation, userData = null }: Subscription): Uint8Array {
  return encodeVersioned(SubscriptionMessage, 2, {
    topics: [...topics],
    userData,
    owned: groupPartitions(owned),
    generation,
  })
}

export function decodeSubscription(bytes: Uint8Array, maxVersion = 2): Subscription {
  const reader = new Reader(bytes)
  const { topics, owned, ...rest } = decodeFrom(SubscriptionMessage, Math.min(reader.int16(), maxVersion), reader)
  return { topics, owned: flattenPartitions(owned), ...rest }
}

export interface Assignment {
  readonly partitions: readonly TopicPartition[]
  /** User data from the leader. */
  readonly userData: Uint8Array | null
}

export function encodeAssignment({ partitions, userData }: Assignment): Uint8Array {
  return encodeVersioned(AssignmentMessage, 0, { topics: groupPartitions(partitions), userData })
}

/** Decodes a member's assignment. Empty bytes mean no partitions. */
export function decodeAssignment(bytes: Uint8Array): Assignment {
  if (bytes.length === 0) return { partitions: [], userData: null }
  const reader = new Reader(bytes)
  reader.int16()
  const { topics, userData } = decodeFrom(AssignmentMessage, 0, reader)
  return { partitions: flattenPartitions(topics), userData }
}
