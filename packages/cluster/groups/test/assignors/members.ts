import type { Uuid } from '@millrace/base'
import { expect } from 'vitest'
import type { Assignment, AssignorMember, PartitionCounts } from '../../src/assignors/assignment.ts'

/** A member with its previous assignment. */
export function member(memberId: string, topics: readonly Uuid[], more: Partial<AssignorMember> = {}): AssignorMember {
  return { memberId, instanceId: null, topics: new Set(topics), previous: new Map(), ...more }
}

export function counts(of: Record<Uuid, number>): PartitionCounts {
  return new Map(Object.entries(of))
}

/** The assigned partitions as `topic-partition`, by member. */
export function plain(result: ReadonlyMap<string, Assignment>): Record<string, string[]> {
  return Object.fromEntries([...result].map(([memberId, assignment]) => [memberId, texts(assignment)]))
}

export function texts(assignment: Assignment): string[] {
  return [...assignment].flatMap(([topic, partitions]) => partitions.map((partition) => `${topic}-${partition}`))
}

/** Returns the members with `result` as their previous assignment. */
export function after(members: readonly AssignorMember[], result: ReadonlyMap<string, Assignment>): AssignorMember[] {
  return members.map((entry) => ({ ...entry, previous: result.get(entry.memberId) ?? new Map() }))
}

/** Checks that each subscribed partition belongs to exactly one subscriber, and that nothing else is assigned. */
export function expectComplete(
  members: readonly AssignorMember[],
  sizes: PartitionCounts,
  result: ReadonlyMap<string, Assignment>,
): void {
  expect([...result.keys()].sort()).toEqual(members.map(({ memberId }) => memberId).sort())
  const owners = new Map<string, string>()
  for (const { memberId, topics } of members) {
    for (const [topic, partitions] of result.get(memberId) ?? []) {
      expect(topics.has(topic), `${memberId} subscribes to ${topic}`).toBe(true)
      expect(partitions, 'ascending').toEqual([...new Set(partitions)].sort((a, b) => a - b))
      for (const partition of partitions) {
        expect(
          owners.get(`${topic}-${partition}`),
          `the owner of ${topic}-${partition} besides ${memberId}`,
        ).toBeUndefined()
        owners.set(`${topic}-${partition}`, memberId)
      }
    }
  }
  const subscribed = new Set(members.flatMap(({ topics }) => [...topics]))
  const all = [...subscribed].flatMap((topic) =>
    Array.from({ length: sizes.get(topic) ?? 0 }, (_, partition) => `${topic}-${partition}`),
  )
  expect([...owners.keys()].sort()).toEqual(all.sort())
}
