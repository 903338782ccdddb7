import { argument, MillraceError } from '@millrace/base'
import { callback, nonEmpty } from '../../options.ts'
import type { TopicPartition } from '../../records/topic-partition.ts'
import { sortMembers } from './assignors.ts'
import { encodeAssignment } from './subscription-messages.ts'

const { objectOf, optional } = argument

/** What the leader of a classic group knows when it assigns the partitions. */
export interface AssignorInput {
  readonly members: readonly {
    readonly memberId: string
    readonly instanceId: string | null
    /** The subscribed topics. Empty if `metadata` is not in the format of Kafka's consumer protocol. */
    readonly topics: readonly string[]
    /** The protocol metadata from the member's JoinGroup request. */
    readonly metadata: Uint8Array
  }[]
  /**
   * The partitions of each topic that any member subscribes to. `client.cachedMetadata` has their leaders and replicas.
   */
  readonly partitions: ReadonlyMap<string, readonly number[]>
}

/**
 * Maps each member ID to its partitions, or to an assignment encoded in Kafka's consumer protocol. Omitted members get
 * no partitions.
 */
export type AssignorResult = ReadonlyMap<string, readonly TopicPartition[] | Uint8Array>

/**
 * A partition assignor for classic groups. It is eager: all members release all their partitions before it is called.
 */
export interface Assignor {
  /** The assignor's protocol name. The group chooses an assignor that all its members support. */
  readonly name: string
  /** Returns the protocol metadata for each JoinGroup request. Default: a subscription in Kafka's consumer protocol. */
  metadata?(topics: readonly string[]): Uint8Array
  /**
   * Distributes the partitions among the members. It is called in the group's leader. An error stops the consumer,
   * unless it is `retriable`.
   */
  assign(input: AssignorInput): AssignorResult | Promise<AssignorResult>
}

export const ASSIGNOR: argument.Validator = objectOf<Assignor>(
  'an assignor',
  { name: nonEmpty, metadata: optional(callback), assign: callback },
  { open: true },
)

/**
 * Assigns the partitions of all topics round-robin, skipping members that do not subscribe to a topic. Its protocol
 * name is the same as in Java and librdkafka.
 */
export const roundRobinAssignor = {
  name: 'roundrobin',
  assign({ members, partitions }: AssignorInput): ReadonlyMap<string, readonly TopicPartition[]> {
    const all = sortMembers(members).map(({ memberId, topics }, index) => ({
      memberId,
      index,
      topics: new Set(topics),
      assigned: [] as TopicPartition[],
    }))
    let last = -1
    for (const [topic, numbers] of partitions) {
      const subscribers = all.filter(({ topics }) => topics.has(topic))
      const next = subscribers.findIndex(({ index }) => index > last)
      for (const [turn, partition] of numbers.entries()) {
        const member = subscribers[(Math.max(0, next) + turn) % subscribers.length]
        member?.assigned.push({ topic, partition })
        last = member?.index ?? last
      }
    }
    return new Map(all.map(({ memberId, assigned }) => [memberId, assigned]))
  },
}

/** Calls the assignor that the group has chosen, and encodes its result for SyncGroup. */
export async function runAssignor(
  assignors: readonly Assignor[],
  name: string | null,
  input: AssignorInput,
): Promise<{ memberId: string; assignment: Uint8Array }[]> {
  const result = await assignors.find((assignor) => assignor.name === name)?.assign(input)
  if (typeof result?.get !== 'function')
    throw new MillraceError('CONFIG_INVALID', `the assignor "${name}" returned no assignment`, {
      fix: 'Return a Map from member ids to partitions.',
    })
  return input.members.map(({ memberId }) => {
    const own = result.get(memberId) ?? []
    return { memberId, assignment: 'byteLength' in own ? own : encodeAssignment({ partitions: own, userData: null }) }
  })
}
