import { appendTo, type Uuid } from '@millrace/base'

/** Maps each topic ID to a sorted list of partitions. Topics without partitions are left out. */
export type Assignment = ReadonlyMap<Uuid, readonly number[]>

export const NO_PARTITIONS: Assignment = new Map()

/** The input of an assignor for one member. */
export interface AssignorMember {
  readonly memberId: string
  /**
   * The instance ID of a static member. Assignors sort members by instance ID, so that a member keeps its position when
   * it restarts with a new member ID.
   */
  readonly instanceId: string | null
  /** The existing topics that the member subscribes to. */
  readonly topics: ReadonlySet<Uuid>
  /**
   * The previous target assignment. It may contain deleted topics and partitions, and partitions that another member
   * has too.
   */
  readonly previous: Assignment
}

/** The number of partitions of each subscribed topic. */
export type PartitionCounts = ReadonlyMap<Uuid, number>

/**
 * Assigns each partition of the subscribed topics to exactly one subscriber. The result contains every member, and does
 * not depend on the order in which members and topics are listed.
 */
export type Assignor = (members: readonly AssignorMember[], counts: PartitionCounts) => Map<string, Assignment>

/**
 * Sorts static members by instance id, then the others by member id. This order does not change when a static member
 * restarts.
 */
export function sortMembers(members: readonly AssignorMember[]): AssignorMember[] {
  return [...members].sort((a, b) => {
    if (a.instanceId === null || b.instanceId === null) {
      if (a.instanceId !== null) return -1
      if (b.instanceId !== null) return 1
      return compareText(a.memberId, b.memberId)
    }
    return compareText(a.instanceId, b.instanceId) || compareText(a.memberId, b.memberId)
  })
}

export function compareText(a: string, b: string): number {
  if (a === b) return 0
  return a < b ? -1 : 1
}

export function countPartitions(assignment: Assignment): number {
  let count = 0
  for (const partitions of assignment.values()) count += partitions.length
  return count
}

export function sameAssignment(a: Assignment, b: Assignment): boolean {
  if (a.size !== b.size) return false
  for (const [topic, partitions] of a) {
    const others = b.get(topic)
    if (others === undefined || others.length !== partitions.length) return false
    for (let i = 0; i < partitions.length; i++) if (partitions[i] !== others[i]) return false
  }
  return true
}

/** Collects the partitions of one member, in any order. */
export class AssignmentBuilder {
  private readonly topics = new Map<Uuid, number[]>()

  add(topic: Uuid, partition: number): void {
    appendTo(this.topics, topic, partition)
  }

  /** Returns the assignment sorted by topic ID, so that equal assignments encode to equal bytes. */
  finish(): Assignment {
    const topics = [...this.topics].sort(([a], [b]) => compareText(a, b))
    for (const [, partitions] of topics) partitions.sort((a, b) => a - b)
    return new Map(topics)
  }
}
