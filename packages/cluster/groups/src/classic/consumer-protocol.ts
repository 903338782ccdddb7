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

/**
 * The newest known version of the subscription and assignment formats. Later versions only append fields, so they can
 * still be read.
 */
const LATEST_VERSION = 3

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
  versions: [0, LATEST_VERSION],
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
  versions: [0, LATEST_VERSION],
  fields: { topics: array(partitionsOfTopic), userData: nullableBytes },
})

/** What a consumer of the classic protocol sends when it joins. */
export type Subscription = TypeOf<typeof Subscription>
/** Partitions by topic name. */
export type PartitionsByName = readonly { readonly topic: string; readonly partitions: readonly number[] }[]

/** The topics that a member subscribes to; null when the bytes cannot be decoded. */
export function subscribedTopics(subscription: Uint8Array): readonly string[] | null {
  return tryDecode(SubscriptionTopics, subscription, 0)?.topics ?? null
}

/** The whole subscription of a member; null when the bytes cannot be decoded. */
export function readSubscription(subscription: Uint8Array): Subscription | null {
  return tryDecode(Subscription, subscription)
}

/** Decodes a member's assigned partitions. Empty bytes mean no partitions, and invalid bytes return null. */
export function assignedPartitions(assignment: Uint8Array): PartitionsByName | null {
  return assignment.length === 0 ? [] : (tryDecode(AssignmentTopics, assignment, 0)?.topics ?? null)
}

/** Whether the assignor added user data to the assignment. */
export function hasUserData(assignment: Uint8Array): boolean {
  if (assignment.length === 0) return false
  return (tryDecode(Assignment, assignment)?.userData?.length ?? 0) > 0
}

/**
 * Encodes an assignment in the same format version as the member's subscription. Uses version 0 if the subscription
 * cannot be decoded.
 */
export function encodeAssignment(topics: PartitionsByName, subscription: Uint8Array): Uint8Array {
  const version = subscribedTopics(subscription) === null ? 0 : new Reader(subscription).int16()
  const writer = new Writer()
  writer.int16(version)
  encodeTo(Assignment, Math.min(version, LATEST_VERSION), { topics, userData: null }, writer)
  return writer.bytes()
}

/** A classic member's encoded subscription (`metadata`) and assignment. Either may be empty. */
interface MemberBytes {
  readonly metadata: Uint8Array
  readonly assignment: Uint8Array
}

/**
 * Whether the consumer must revoke partitions. That is the case if a partition that it owned when it joined is missing
 * from its new assignment.
 */
export function mustRevoke({ metadata, assignment }: MemberBytes): boolean {
  const names = (topics: PartitionsByName): string[] =>
    topics.flatMap(({ topic, partitions }) => partitions.map((partition) => `${topic}-${partition}`))
  const kept = new Set(names(assignedPartitions(assignment) ?? []))
  return names(readSubscription(metadata)?.owned ?? []).some((name) => !kept.has(name))
}

/**
 * Returns the topics that appear in a consumer's subscription, owned partitions or assignment. Parts that cannot be
 * decoded are skipped.
 */
export function topicsOfMember({ metadata, assignment }: MemberBytes): readonly string[] {
  const { topics, owned } = lenientSubscription(metadata) ?? { topics: [], owned: [] }
  return [...topics, ...[...owned, ...(assignedPartitions(assignment) ?? [])].map(({ topic }) => topic)]
}

/**
 * Removes the topics in `hidden` from a member's subscription and assignment. The assignor's user data is dropped if it
 * mentions one of them, as can happen with sticky assignors.
 */
export function withoutTopics({ metadata, assignment }: MemberBytes, hidden: ReadonlySet<string>): MemberBytes {
  const isVisible = ({ topic }: { readonly topic: string }): boolean => !hidden.has(topic)
  const shown = (userData: Uint8Array | null): Uint8Array | null => {
    // Topic names are ASCII, so decoding byte by byte is enough to find them.
    const text = Array.from(userData ?? [], (byte) => String.fromCharCode(byte)).join('')
    return [...hidden].some((name) => text.includes(name)) ? null : userData
  }
  const subscription = lenientSubscription(metadata)
  const assigned = tryDecode(AssignmentTopics, assignment, 0)
  return {
    metadata:
      subscription === null
        ? metadata
        : encodeWithSameVersion(metadata, Subscription, {
            ...subscription,
            topics: subscription.topics.filter((topic) => !hidden.has(topic)),
            owned: subscription.owned.filter(isVisible),
            userData: shown(subscription.userData),
          }),
    assignment:
      assigned === null
        ? assignment
        : encodeWithSameVersion(assignment, Assignment, {
            topics: assigned.topics.filter(isVisible),
            userData: shown(tryDecode(Assignment, assignment)?.userData ?? null),
          }),
  }
}

/**
 * Decodes a subscription leniently. Some clients declare a higher version than they write, or stop after the topics.
 */
function lenientSubscription(bytes: Uint8Array): Subscription | null {
  const topics = subscribedTopics(bytes)
  if (topics === null) return null
  const unknown = { topics, userData: null, owned: [], generation: -1, rackId: null }
  return readSubscription(bytes) ?? tryDecode(Subscription, bytes, 0) ?? unknown
}

/** Encodes a value with the same version as `other`, capped at the newest known version. */
function encodeWithSameVersion<T>(other: Uint8Array, schema: Schema<T>, value: T): Uint8Array {
  const version = Math.min(new Reader(other).int16(), LATEST_VERSION)
  const writer = new Writer()
  writer.int16(version)
  encodeTo(schema, version, value, writer)
  return writer.bytes()
}

function tryDecode<T>(schema: Schema<T>, bytes: Uint8Array, maxVersion = LATEST_VERSION): T | null {
  try {
    const reader = new Reader(bytes)
    const version = reader.int16()
    return version < 0 ? null : decodeFrom(schema, Math.min(version, maxVersion), reader)
  } catch (error) {
    if (error instanceof DecodeError) return null
    throw error
  }
}
