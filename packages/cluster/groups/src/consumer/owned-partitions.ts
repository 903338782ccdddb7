import type { Uuid } from '@millrace/base'
import type { Assignment } from '../assignors/assignment.ts'
import type { ValueOf } from '../records/kinds.ts'
import type { TopicPartitions } from '../requests.ts'

/** Partitions of a member by topic id, each with the member epoch in which it was assigned. */
export type OwnedPartitions = ReadonlyMap<Uuid, ReadonlyMap<number, number>>

export const NOTHING: OwnedPartitions = new Map()

type HeldPartitions = ValueOf<'currentAssignment'>['assigned'][number]

/** Decodes the partitions of a record. `memberEpoch` applies to partitions without an epoch of their own. */
export function ownedPartitions(topics: readonly HeldPartitions[], memberEpoch: number): OwnedPartitions {
  return new Map(
    topics.map(({ topicId, partitions, epochs }) => [
      topicId,
      new Map(partitions.map((partition, at) => [partition, epochs?.[at] ?? memberEpoch])),
    ]),
  )
}

export function heldPartitions(owned: OwnedPartitions): HeldPartitions[] {
  return [...owned].map(([topicId, partitions]) => ({
    topicId,
    partitions: [...partitions.keys()],
    epochs: [...partitions.values()],
  }))
}

export function topicPartitions(owned: OwnedPartitions): TopicPartitions[] {
  return [...owned].map(([topicId, partitions]) => ({ topicId, partitions: [...partitions.keys()] }))
}

export function targetPartitions(target: Assignment): { topicId: Uuid; partitions: number[] }[] {
  return [...target].map(([topicId, partitions]) => ({ topicId, partitions: [...partitions] }))
}

/** Compares the partitions, but not their epochs. */
export function samePartitions(a: OwnedPartitions, b: OwnedPartitions): boolean {
  if (a.size !== b.size) return false
  for (const [topic, partitions] of a) {
    const others = b.get(topic)
    if (others === undefined || others.size !== partitions.size) return false
    for (const partition of partitions.keys()) if (!others.has(partition)) return false
  }
  return true
}

/** Whether `assigned` contains any partition of `owned`. */
export function ownsAny(owned: readonly TopicPartitions[], assigned: OwnedPartitions): boolean {
  return owned.some(({ topicId, partitions }) => {
    const held = assigned.get(topicId)
    return held !== undefined && partitions.some((partition) => held.has(partition))
  })
}

/** Whether `assigned` contains all partitions of `owned`. */
export function ownsOnly(owned: readonly TopicPartitions[], assigned: OwnedPartitions): boolean {
  return owned.every(({ topicId, partitions }) => {
    const held = assigned.get(topicId)
    return partitions.every((partition) => held?.has(partition) === true)
  })
}
