import { type Assignor, roundRobinAssignor, type TopicPartition } from '@millrace/client'
import type { Logger } from '../logger.ts'
import { AssignerProtocol, type Assignment } from './assigner-protocol.ts'
import type { Cluster } from './cluster.ts'

export type GroupMember = { memberId: string; memberMetadata: Buffer }
export type GroupMemberAssignment = { memberId: string; memberAssignment: Buffer }
export type GroupState = { name: string; metadata: Buffer }

export type Assigner = {
  name: string
  version: number
  /** Returns the name and the metadata with which this member joins. It is called for each join. */
  protocol(subscription: { topics: string[] }): GroupState
  /**
   * Distributes the partitions among the members. It is called only on the group leader, and `topics` lists the topics
   * to which the leader subscribes.
   */
  assign(group: { members: GroupMember[]; topics: string[] }): Promise<GroupMemberAssignment[]>
}

export type PartitionAssigner = (context: { cluster: Cluster; groupId: string; logger: Logger }) => Assigner

const { MemberMetadata, MemberAssignment } = AssignerProtocol
const userData = Buffer.alloc(0)

/** The built-in assigners. */
export const PartitionAssigners: { roundRobin: PartitionAssigner } = {
  // Read the name from `this`, because applications rename this assigner with `{ ...assigner, name }`.
  roundRobin: ({ cluster }) => ({
    name: 'RoundRobinAssigner',
    version: 0,
    protocol({ topics }) {
      return { name: this.name, metadata: MemberMetadata.encode({ version: this.version, topics, userData }) }
    },
    async assign(group) {
      const members = group.members.map(({ memberId, memberMetadata: metadata }) => {
        return { memberId, instanceId: null, metadata, topics: subscribedTopics(metadata) ?? group.topics }
      })
      const topics = new Set([...group.topics, ...members.flatMap((member) => member.topics)])
      const numbers = (topic: string): number[] =>
        cluster.findTopicPartitionMetadata(topic).map(({ partitionId }) => partitionId)
      const partitions = new Map(Array.from(topics, (topic) => [topic, numbers(topic)]))
      return Array.from(roundRobinAssignor.assign({ members, partitions }), ([memberId, own]) => ({
        memberId,
        memberAssignment: MemberAssignment.encode({ version: this.version, assignment: toAssignment(own), userData }),
      }))
    },
  }),
}

function subscribedTopics(metadata: Buffer): string[] | undefined {
  try {
    return MemberMetadata.decode(metadata)?.topics
  } catch {
    // Ignore the invalid subscription. The native client has already warned about it.
    return undefined
  }
}

export function toAssignment(partitions: readonly TopicPartition[]): Assignment {
  const byTopic = Map.groupBy(partitions, ({ topic }) => topic)
  return Object.fromEntries(Array.from(byTopic, ([topic, own]) => [topic, own.map(({ partition }) => partition)]))
}

/**
 * Adapts a KafkaJS assigner. `topics` must be in subscription order, because assigners distribute them in that order.
 */
export function toAssignor(assigner: Assigner, topics: readonly string[], onError: (error: unknown) => void): Assignor {
  return {
    name: assigner.name,
    metadata: () => assigner.protocol({ topics: [...topics] }).metadata,
    async assign(input) {
      const members = input.members.map(({ memberId, metadata }) => ({
        memberId,
        memberMetadata: Buffer.from(metadata),
      }))
      try {
        const assignments = await assigner.assign({ members, topics: [...topics] })
        return new Map(assignments.map(({ memberId, memberAssignment }) => [memberId, memberAssignment]))
      } catch (error) {
        onError(error)
        throw error
      }
    },
  }
}
