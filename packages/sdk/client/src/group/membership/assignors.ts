import { nameOf, type TopicPartition } from '../../records/topic-partition.ts'
import type { Subscription } from './subscription-messages.ts'

export interface AssignorMember extends Subscription {
  readonly memberId: string
  /** Static members keep their position when they restart. */
  readonly instanceId: string | null
}

/** Partitions by member id. */
export type Assignments = Map<string, TopicPartition[]>
export type AssignorName = 'cooperative-sticky' | 'range'
/** The cost for a member to take over a partition. At 1 or more it gets the partition only if it is unowned. */
export type CostOf = (partition: TopicPartition, member: AssignorMember, all: readonly AssignorMember[]) => number
/** The partitions of a topic, in order. */
type PartitionsOf = (topic: string) => readonly number[]
type Assignor = (members: readonly AssignorMember[], partitionsOf: PartitionsOf, costOf?: CostOf) => Assignments

/** How the leader of a classic group assigns the partitions. */
export const ASSIGNORS: Readonly<Record<AssignorName, Assignor>> = {
  range: assignRange,
  'cooperative-sticky': assignCooperatively,
}

/**
 * Gives each member of a topic a range of consecutive partitions; the first members get one more where the number does not divide evenly. Topics
 * with the same members and numbers of partitions are assigned identically.
 */
function assignRange(members: readonly AssignorMember[], partitionsOf: PartitionsOf): Assignments {
  const assignments: Assignments = new Map(members.map(({ memberId }) => [memberId, []]))
  for (const [topic, subscribed] of subscribersOf(members)) {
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
 * Balances the partition counts and moves as few partitions as possible. A partition that another member still owns is not assigned yet: its owner
 * revokes it first, and the group assigns it in the next generation.
 */
function assignCooperatively(
  members: readonly AssignorMember[],
  partitionsOf: PartitionsOf,
  costOf: CostOf = () => 0,
): Assignments {
  const owners = ownersOf(members)
  const assignments = assignSticky(members, partitionsOf, { owners, costOf })
  for (const [memberId, partitions] of assignments)
    assignments.set(
      memberId,
      partitions.filter((partition) => (owners.get(nameOf(partition)) ?? memberId) === memberId),
    )
  return assignments
}

function assignSticky(
  members: readonly AssignorMember[],
  partitionsOf: PartitionsOf,
  { owners, costOf }: { readonly owners: ReadonlyMap<string, string>; readonly costOf: CostOf },
): Assignments {
  const assignments: Assignments = new Map(inOrder(members).map(({ memberId }) => [memberId, []]))
  const subscribers = subscribersOf(members)
  const candidatesOf = (partition: TopicPartition): readonly Candidate[] =>
    (subscribers.get(partition.topic) ?? []).map((member) => ({
      partitions: assignments.get(member.memberId) ?? [],
      cost: costOf(partition, member, members),
    }))
  const free: TopicPartition[] = []
  for (const [topic, own] of subscribers) {
    const readers = new Set(own.map(({ memberId }) => memberId))
    for (const partition of partitionsOf(topic)) {
      const owner = owners.get(nameOf({ topic, partition }))
      if (owner === undefined || !readers.has(owner)) free.push({ topic, partition })
      else assignments.get(owner)?.push({ topic, partition })
    }
  }
  // Partitions that few members can read are placed first.
  free.sort((a, b) => (subscribers.get(a.topic)?.length ?? 0) - (subscribers.get(b.topic)?.length ?? 0))
  for (const partition of free) {
    const candidates = candidatesOf(partition)
    const least = Math.min(...candidates.map(({ cost }) => cost))
    leastLoaded(candidates.filter(({ cost }) => cost === least))?.partitions.push(partition)
  }
  while (moveOne(assignments, candidatesOf));
  return assignments
}

/** A member that can read a partition. */
interface Candidate {
  /** The partitions that it has. */
  readonly partitions: TopicPartition[]
  readonly cost: number
}

/** Moves one partition to a member that has at least two fewer, at the lowest cost. Returns false when there is none. */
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
 * The current owner of each partition, even if the member no longer subscribes to the topic: it has yet to revoke the partition. If two members claim one, the
 * one with the later generation wins.
 */
function ownersOf(members: readonly AssignorMember[]): ReadonlyMap<string, string> {
  const owners = new Map<string, string>()
  for (const { memberId, owned } of inOrder(members).toSorted((a, b) => a.generation - b.generation))
    for (const partition of owned) owners.set(nameOf(partition), memberId)
  return owners
}

function leastLoaded(candidates: readonly Candidate[]): Candidate | undefined {
  let least: Candidate | undefined
  for (const candidate of candidates)
    if (least === undefined || candidate.partitions.length < least.partitions.length) least = candidate
  return least
}

/** The members that read each topic. Topics and members are sorted. */
function subscribersOf(members: readonly AssignorMember[]): ReadonlyMap<string, readonly AssignorMember[]> {
  const topics = new Set(members.flatMap((member) => member.topics))
  const subscribers = new Map<string, AssignorMember[]>([...topics].toSorted().map((topic) => [topic, []]))
  for (const member of inOrder(members))
    for (const topic of new Set(member.topics)) subscribers.get(topic)?.push(member)
  return subscribers
}

function inOrder(members: readonly AssignorMember[]): readonly AssignorMember[] {
  const key = ({ instanceId, memberId }: AssignorMember): string => instanceId ?? memberId
  return members.toSorted((a, b) => (key(a) < key(b) ? -1 : 1))
}
