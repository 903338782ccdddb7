import { partitionKey } from '@millrace/base'
import type { TopicPartition } from '../../records/topic-partition.ts'
import type { Subscription } from './subscription-messages.ts'

export interface AssignorMember extends Subscription {
  readonly memberId: string
  /**
   * The instance ID of a static member, or null. Sorting by this ID gives the member the same position after a restart.
   */
  readonly instanceId: string | null
}

/** Partitions by member id. */
export type Assignments = Map<string, TopicPartition[]>
export type AssignorName = 'cooperative-sticky' | 'range'
/**
 * Returns the cost of moving a partition to a member. A cost of 1 or more forbids the move, unless the partition has no
 * owner.
 */
export type CostFunction = (partition: TopicPartition, member: AssignorMember, all: readonly AssignorMember[]) => number
/** The partitions of a topic, in order. */
type PartitionLookup = (topic: string) => readonly number[]
type AssignFunction = (
  members: readonly AssignorMember[],
  partitionsOf: PartitionLookup,
  costOf?: CostFunction,
) => Assignments

/** How the leader of a classic group assigns the partitions. */
export const ASSIGNORS: Readonly<Record<AssignorName, AssignFunction>> = {
  range: assignRange,
  'cooperative-sticky': assignCooperatively,
}

/**
 * Assigns each subscriber of a topic a range of consecutive partitions. If they do not divide evenly, the first members
 * get one extra. Topics with the same subscribers and partition count are assigned identically.
 */
function assignRange(members: readonly AssignorMember[], partitionsOf: PartitionLookup): Assignments {
  const assignments: Assignments = new Map(members.map(({ memberId }) => [memberId, []]))
  for (const [topic, subscribed] of subscribersByTopic(members)) {
    const partitions = partitionsOf(topic)
    const { length: count } = partitions
    let next = 0
    subscribed.forEach(({ memberId }, at) => {
      const size = Math.floor(count / subscribed.length) + (at < count % subscribed.length ? 1 : 0)
      for (const partition of partitions.slice(next, next + size)) assignments.get(memberId)?.push({ topic, partition })
      next += size
    })
  }
  return assignments
}

/**
 * Balances the partition counts and moves as few partitions as possible. A partition that must move is left unassigned
 * in this generation, so that its current owner revokes it first. The new owner gets the partition in the next
 * generation.
 */
function assignCooperatively(
  members: readonly AssignorMember[],
  partitionsOf: PartitionLookup,
  costOf: CostFunction = () => 0,
): Assignments {
  const owners = currentOwners(members)
  const assignments = assignSticky(members, partitionsOf, { owners, costOf })
  for (const [memberId, partitions] of assignments)
    assignments.set(
      memberId,
      partitions.filter((partition) => (owners.get(partitionKey(partition)) ?? memberId) === memberId),
    )
  return assignments
}

function assignSticky(
  members: readonly AssignorMember[],
  partitionsOf: PartitionLookup,
  { owners, costOf }: { readonly owners: ReadonlyMap<string, string>; readonly costOf: CostFunction },
): Assignments {
  const assignments: Assignments = new Map(sortMembers(members).map(({ memberId }) => [memberId, []]))
  const subscribers = subscribersByTopic(members)
  const candidatesOf = (partition: TopicPartition): readonly Candidate[] =>
    (subscribers.get(partition.topic) ?? []).map((member) => ({
      partitions: assignments.get(member.memberId) ?? [],
      cost: costOf(partition, member, members),
    }))
  const free: TopicPartition[] = []
  for (const [topic, own] of subscribers) {
    const readers = new Set(own.map(({ memberId }) => memberId))
    for (const partition of partitionsOf(topic)) {
      const owner = owners.get(partitionKey({ topic, partition }))
      if (owner === undefined || !readers.has(owner)) free.push({ topic, partition })
      else assignments.get(owner)?.push({ topic, partition })
    }
  }
  // Partitions that few members can read are placed first.
  free.sort((a, b) => (subscribers.get(a.topic)?.length ?? 0) - (subscribers.get(b.topic)?.length ?? 0))
  for (const partition of free) {
    const candidates = candidatesOf(partition)
    const minCost = Math.min(...candidates.map(({ cost }) => cost))
    leastLoaded(candidates.filter(({ cost }) => cost === minCost))?.partitions.push(partition)
  }
  while (moveOne(assignments, candidatesOf));
  return assignments
}

/** A member that can read a partition. */
interface Candidate {
  /** The partitions assigned to the member so far. */
  readonly partitions: TopicPartition[]
  readonly cost: number
}

/**
 * Moves one partition to a member that has at least two partitions fewer than the current owner, preferring the move
 * with the lowest cost. Returns false if there is no such move.
 */
function moveOne(assignments: Assignments, candidatesOf: (partition: TopicPartition) => readonly Candidate[]): boolean {
  for (const partitions of [...assignments.values()].toSorted((a, b) => b.length - a.length)) {
    let best: { readonly at: number; readonly candidate: Candidate } | null = null
    for (let at = partitions.length - 1; at >= 0 && best?.candidate.cost !== 0; at--) {
      const candidate = leastLoaded(candidatesOf(partitions[at] as TopicPartition).filter(({ cost }) => cost < 1))
      if (candidate === undefined || candidate.partitions.length + 2 > partitions.length) continue
      if (best === null || candidate.cost < best.candidate.cost) best = { at, candidate }
    }
    if (best === null) continue
    best.candidate.partitions.push(...partitions.splice(best.at, 1))
    return true
  }
  return false
}

/**
 * Returns the current owner of each partition. A member that has unsubscribed from a topic remains the owner until it
 * revokes the partition. If two members claim a partition, the later generation wins.
 */
function currentOwners(members: readonly AssignorMember[]): ReadonlyMap<string, string> {
  const owners = new Map<string, string>()
  for (const { memberId, owned } of sortMembers(members).toSorted((a, b) => a.generation - b.generation))
    for (const partition of owned) owners.set(partitionKey(partition), memberId)
  return owners
}

function leastLoaded(candidates: readonly Candidate[]): Candidate | undefined {
  let best: Candidate | undefined
  for (const candidate of candidates)
    if (best === undefined || candidate.partitions.length < best.partitions.length) best = candidate
  return best
}

/** The members that read each topic. Topics and members are sorted. */
function subscribersByTopic(members: readonly AssignorMember[]): ReadonlyMap<string, readonly AssignorMember[]> {
  const topics = new Set(members.flatMap((member) => member.topics))
  const subscribers = new Map<string, AssignorMember[]>([...topics].toSorted().map((topic) => [topic, []]))
  for (const member of sortMembers(members))
    for (const topic of new Set(member.topics)) subscribers.get(topic)?.push(member)
  return subscribers
}

export function sortMembers<M extends Pick<AssignorMember, 'memberId' | 'instanceId'>>(
  members: readonly M[],
): readonly M[] {
  const key = ({ instanceId, memberId }: M): string => instanceId ?? memberId
  return members.toSorted((a, b) => (key(a) < key(b) ? -1 : 1))
}

/** What a group assigns to its members: named resources with numbered parts, like topics with partitions. */
export interface SharedWork {
  readonly protocolType: string
  /** Refreshes the list of parts. `owned` are those that members currently own. */
  refresh(names: readonly string[], owned?: readonly TopicPartition[]): Promise<void>
  /** Whether the list of parts is unknown or stale. */
  isStale(name: string): boolean
  /** Returns the part numbers of a resource, sorted. */
  listPartitions(name: string): readonly number[]
  readonly costOf: CostFunction
  /** The user data that this member sends to the leader. */
  memberData(): Uint8Array | null
  /** The user data that the leader sends to all members. */
  groupData(members: readonly AssignorMember[], assignments: Assignments): Uint8Array | null
  /** Called with the leader's user data, before the new parts are started. */
  assigned(groupData: Uint8Array | null): void
  /** Called when the group no longer knows this member. */
  lost(): void
}
