import {
  array,
  DecodeError,
  decodeFrom,
  encodeTo,
  int32,
  message,
  nullableBytes,
  nullableString,
  Reader,
  since,
  string,
  struct,
  Writer,
} from '@millrace/codec'
import type { Schema, TypeOf } from '@millrace/codec'

/** The protocol type of consumers. Assignments of all other types are opaque to the coordinator. */
export const CONSUMER_PROTOCOL = 'consumer'

/** The newest known version of both messages. Newer versions only append fields, so the known part can be read. */
const NEWEST = 3

const partitionsOfTopic = struct({ topic: string, partitions: array(int32) })

/** The fields that all versions start with. Most callers need only these. */
const SubscriptionTopics = message({
  name: 'ConsumerSubscription',
  versions: [0, 0],
  fields: { topics: array(string) },
})
const AssignmentTopics = message({
  name: 'ConsumerAssignment',
  versions: [0, 0],
  fields: { topics: array(partitionsOfTopic) },
})

const Subscription = message({
  name: 'ConsumerSubscription',
  versions: [0, NEWEST],
  fields: {
    topics: array(string),
    userData: nullableBytes,
    owned: since(1, array(partitionsOfTopic), []),
    generation: since(2, int32, -1),
    rackId: since(3, nullableString, null),
  },
})

const Assignment = message({
  name: 'ConsumerAssignment',
  versions: [0, NEWEST],
  fields: { topics: array(partitionsOfTopic), userData: nullableBytes },
})

/** What a consumer of the classic protocol sends when it joins. */
export type Subscription = TypeOf<typeof Subscription>
/** Partitions by topic name. */
export type PartitionsByName = readonly { readonly topic: string; readonly partitions: readonly number[] }[]

/** The topics that a member subscribes to; null when the bytes cannot be decoded. */
export function subscribedTopics(subscription: Uint8Array): readonly string[] | null {
  return decoded(SubscriptionTopics, subscription, 0)?.topics ?? null
}

/** The whole subscription of a member; null when the bytes cannot be decoded. */
export function readSubscription(subscription: Uint8Array): Subscription | null {
  return decoded(Subscription, subscription)
}

/** The partitions of a member; none for empty bytes, null when the bytes cannot be decoded. */
export function assignedPartitions(assignment: Uint8Array): PartitionsByName | null {
  return assignment.length === 0 ? [] : (decoded(AssignmentTopics, assignment, 0)?.topics ?? null)
}

/** Whether the assignor added user data to the assignment. */
export function hasUserData(assignment: Uint8Array): boolean {
  if (assignment.length === 0) return false
  return (decoded(Assignment, assignment)?.userData?.length ?? 0) > 0
}

/** Encodes an assignment in the version that the member used for its subscription. */
export function encodeAssignment(topics: PartitionsByName, subscription: Uint8Array): Uint8Array {
  const version = new Reader(subscription).int16()
  const writer = new Writer()
  writer.int16(version)
  encodeTo(Assignment, Math.min(version, NEWEST), { topics, userData: null }, writer)
  return writer.bytes()
}

function decoded<T>(schema: Schema<T>, bytes: Uint8Array, atMost = NEWEST): T | null {
  try {
    const reader = new Reader(bytes)
    const version = reader.int16()
    return version < 0 ? null : decodeFrom(schema, Math.min(version, atMost), reader)
  } catch (error) {
    if (error instanceof DecodeError) return null
    throw error
  }
}
