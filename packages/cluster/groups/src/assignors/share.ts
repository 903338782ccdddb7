import type { Uuid } from '@millrace/base'
import { type Assignment, AssignmentBuilder, type Assignor, type AssignorMember, sortMembers } from './assignment.ts'

/**
 * The assignor for share groups. Each topic is assigned independently, so that every subscriber can take work from it.
 *
 * If a topic has more subscribers than partitions, each subscriber gets one partition. Otherwise each partition gets
 * one subscriber. The result is balanced to within one, and keeps as much of the previous assignment as possible.
 */
export const shareAssignor: Assignor = (members, counts) => {
  const assignees = sortMembers(members).map((member) => ({ member, next: new AssignmentBuilder(), load: 0 }))
  const subscribers = new Map<Uuid, Assignee[]>([...counts.keys()].sort().map((topic) => [topic, []]))
  for (const assignee of assignees) for (const topic of assignee.member.topics) subscribers.get(topic)?.push(assignee)
  for (const [topic, ofTopic] of subscribers) {
    const count = counts.get(topic) ?? 0
    if (ofTopic.length > count) sharePartitions(topic, count, ofTopic)
    else dividePartitions(topic, count, ofTopic)
  }
  return new Map<string, Assignment>(assignees.map(({ member, next }) => [member.memberId, next.finish()]))
}

interface Assignee {
  readonly member: AssignorMember
  readonly next: AssignmentBuilder
  /** The number of partitions assigned to this member so far. */
  load: number
}

function previousPartitions({ member }: Assignee, topic: Uuid, count: number): readonly number[] {
  return (member.previous.get(topic) ?? []).filter((partition) => partition < count)
}

function assign(assignee: Assignee, topic: Uuid, partition: number): void {
  assignee.next.add(topic, partition)
  assignee.load++
}

function sharePartitions(topic: Uuid, count: number, subscribers: readonly Assignee[]): void {
  if (count === 0) return
  const previous = subscribers.map((subscriber) => previousPartitions(subscriber, topic, count))
  const partitions = spread(
    previous,
    Array.from({ length: count }, () => 0),
  )
  for (const [at, one] of subscribers.entries()) assign(one, topic, partitions[at] as number)
}

function dividePartitions(topic: Uuid, count: number, subscribers: readonly Assignee[]): void {
  if (subscribers.length === 0) return
  const previous = Array.from({ length: count }, (): number[] => [])
  for (const [at, one] of subscribers.entries())
    for (const partition of previousPartitions(one, topic, count)) previous[partition]?.push(at)
  const loads = subscribers.map(({ load }) => load)
  for (const [partition, at] of spread(previous, loads).entries()) assign(subscribers[at] as Assignee, topic, partition)
}

/**
 * Distributes items evenly over bins, and returns each item's bin. An item stays in one of its `previous` bins if
 * possible. If the items do not divide evenly, the least loaded bins take one extra item each. `loads` is each bin's
 * load from other topics.
 */
function spread(previous: readonly (readonly number[])[], loads: readonly number[]): number[] {
  const bins = loads.map((load, index) => ({ index, load, held: 0, room: Math.floor(previous.length / loads.length) }))
  const before = previous.map((indexes) => indexes.flatMap((index) => bins[index] ?? []))
  for (const bin of before.flat()) bin.held++
  const preferred = bins.toSorted((a, b) => a.load - b.load || b.held - a.held)
  for (const bin of preferred.slice(0, previous.length % bins.length)) bin.room++
  const kept = before.map((candidates) => {
    const bin = candidates.find(({ room }) => room > 0)
    if (bin !== undefined) bin.room--
    return bin?.index
  })
  const free = bins.flatMap(({ index, room }) => Array.from({ length: room }, () => index)).reverse()
  return kept.map((index) => index ?? (free.pop() as number))
}
