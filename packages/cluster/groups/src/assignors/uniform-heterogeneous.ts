import { appendTo, type Uuid } from '@millrace/base'
import { AssignmentBuilder, compareText } from './assignment.ts'
import type { Assignment, AssignorMember, PartitionCounts } from './assignment.ts'
import { retainedPartitions } from './retained.ts'

/**
 * The uniform assignor for members with different subscriptions.
 *
 * First, each unassigned partition goes to the subscriber with the fewest partitions. Then the most loaded members shed
 * partitions through chains of moves: A gives a partition of one topic to B, and B gives a partition of another topic
 * to C. The shortest chain is used, so that few partitions move.
 *
 * The result is optimal once there is no chain whose last member has at least two partitions fewer than its first
 * member (Harvey, Ladner, Lovász, Tamir: "Semi-matchings for bipartite graphs and load balancing").
 */
export function assignHeterogeneous(
  members: readonly AssignorMember[],
  counts: PartitionCounts,
): Map<string, Assignment> {
  const table = new LoadTable(members, counts)
  table.assignRemaining()
  table.balance()
  return table.finish()
}

/** The search stops after this number of steps, about a tenth of a second, and keeps the result found so far. */
const BALANCE_STEPS = 20_000_000

interface TopicRow {
  readonly id: Uuid
  readonly subscribers: readonly number[]
  /**
   * The partitions of this topic that each member owns. A member that must give up a partition gives up the last in its
   * list.
   */
  readonly owned: Map<number, number[]>
  readonly free: number[]
}

/** How the search reached a member: `from` can give it a partition of `topic`. */
interface Step {
  readonly from: number
  readonly topic: number
}

class LoadTable {
  private readonly members: readonly AssignorMember[]
  private readonly topics: readonly TopicRow[]
  /** The topics of each member. */
  private readonly topicsByMember: readonly number[][]
  private readonly load: Int32Array
  private steps = 0

  constructor(members: readonly AssignorMember[], counts: PartitionCounts) {
    this.members = members
    this.load = new Int32Array(members.length)
    this.topicsByMember = members.map(() => [])
    this.topics = this.rows(counts)
    this.keepPrevious(counts)
  }

  private rows(counts: PartitionCounts): TopicRow[] {
    const subscribers = new Map<Uuid, number[]>()
    this.members.forEach((member, at) => {
      for (const topic of member.topics) {
        appendTo(subscribers, topic, at)
      }
    })
    const ids = [...subscribers.keys()].filter((id) => (counts.get(id) ?? 0) > 0).sort(compareText)
    return ids.map((id, at) => {
      const row = { id, subscribers: subscribers.get(id) ?? [], owned: new Map<number, number[]>(), free: [] }
      for (const member of row.subscribers) this.topicsByMember[member]?.push(at)
      return row
    })
  }

  private keepPrevious(counts: PartitionCounts): void {
    const byId = new Map(this.topics.map((row, at) => [row.id, at]))
    const taken = this.topics.map((row) => new Uint8Array(counts.get(row.id) ?? 0))
    retainedPartitions(this.members, counts).forEach((kept, member) => {
      for (const { topic, partition } of kept) {
        const at = byId.get(topic) as number
        this.assign(at, member, partition)
        const marks = taken[at]
        if (marks !== undefined) marks[partition] = 1
      }
    })
    this.topics.forEach((row, at) => taken[at]?.forEach((mark, partition) => mark === 0 && row.free.push(partition)))
  }

  private assign(topic: number, member: number, partition: number): void {
    const owned = (this.topics[topic] as TopicRow).owned
    appendTo(owned, member, partition)
    this.load[member] = this.loadOf(member) + 1
  }

  private loadOf(member: number): number {
    return this.load[member] as number
  }

  /** Assigns the unowned partitions, starting with the topics that have the fewest subscribers. */
  assignRemaining(): void {
    const order = this.topics.map((_, at) => at)
    const choice = (at: number): number => (this.topics[at] as TopicRow).subscribers.length
    order.sort((a, b) => choice(a) - choice(b) || a - b)
    for (const at of order) this.assignTopic(at)
  }

  /** Gives the free partitions to the subscribers with the lowest load. */
  private assignTopic(topic: number): void {
    const { subscribers, free } = this.topics[topic] as TopicRow
    const byLoad = [...subscribers].sort((a, b) => this.loadOf(a) - this.loadOf(b) || a - b)
    let next = 0
    let reach = 1
    while (next < free.length) {
      const level = this.loadOf(byLoad[reach - 1] as number)
      while (reach < byLoad.length && this.loadOf(byLoad[reach] as number) <= level) reach++
      for (let at = 0; at < reach && next < free.length; at++) {
        const member = byLoad[at] as number
        if (this.loadOf(member) > level) continue
        this.assign(topic, member, free[next++] as number)
      }
    }
    free.length = 0
  }

  /**
   * Moves partitions away from the most loaded members until no move improves the balance. A member that cannot shed a
   * partition is not tried again, because the members that could take its partitions only get more loaded.
   */
  balance(): void {
    const balanced = new Uint8Array(this.members.length)
    for (let at = this.mostLoaded(balanced); at !== -1 && this.steps < BALANCE_STEPS; at = this.mostLoaded(balanced)) {
      if (!this.shedPartition(at)) balanced[at] = 1
    }
  }

  private mostLoaded(balanced: Uint8Array): number {
    let best = -1
    for (let at = 0; at < this.members.length; at++) {
      if (balanced[at] === 0 && (best === -1 || this.loadOf(at) > this.loadOf(best))) best = at
    }
    return best
  }

  /**
   * Reduces the load of `from` by one partition. Uses the shortest chain of moves that ends at a member with at least
   * two partitions fewer than `from`. Among equally short chains, picks the one that ends at the least loaded member.
   */
  private shedPartition(from: number): boolean {
    const reached = new Map<number, Step>([[from, { from: -1, topic: -1 }]])
    const seen = new Uint8Array(this.topics.length)
    let frontier = [from]
    while (frontier.length > 0) {
      const next: number[] = []
      for (const member of frontier) this.reachFrom(member, { seen, reached, next })
      const end = this.leastLoaded(next)
      if (end !== -1 && this.loadOf(end) <= this.loadOf(from) - 2) {
        this.moveAlong(reached, end)
        return true
      }
      frontier = next
    }
    return false
  }

  private reachFrom(
    member: number,
    search: { readonly seen: Uint8Array; readonly reached: Map<number, Step>; readonly next: number[] },
  ): void {
    for (const topic of this.topicsByMember[member] ?? []) {
      this.steps++
      if (search.seen[topic] === 1) continue
      const row = this.topics[topic] as TopicRow
      if ((row.owned.get(member)?.length ?? 0) === 0) continue
      search.seen[topic] = 1
      for (const subscriber of row.subscribers) {
        this.steps++
        if (search.reached.has(subscriber)) continue
        search.reached.set(subscriber, { from: member, topic })
        search.next.push(subscriber)
      }
    }
  }

  private leastLoaded(members: readonly number[]): number {
    let best = -1
    for (const at of members) {
      if (best === -1 || this.loadOf(at) < this.loadOf(best) || (this.loadOf(at) === this.loadOf(best) && at < best))
        best = at
    }
    return best
  }

  private moveAlong(reached: ReadonlyMap<number, Step>, end: number): void {
    let to = end
    for (let step = reached.get(to) as Step; step.from !== -1; step = reached.get(to) as Step) {
      const partition = (this.topics[step.topic] as TopicRow).owned.get(step.from)?.pop() as number
      this.load[step.from] = this.loadOf(step.from) - 1
      this.assign(step.topic, to, partition)
      to = step.from
    }
  }

  finish(): Map<string, Assignment> {
    const drafts = this.members.map(() => new AssignmentBuilder())
    for (const row of this.topics) {
      for (const [member, partitions] of row.owned) {
        for (const partition of partitions) drafts[member]?.add(row.id, partition)
      }
    }
    return new Map(this.members.map((member, at) => [member.memberId, (drafts[at] as AssignmentBuilder).finish()]))
  }
}
