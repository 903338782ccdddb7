import { describe, expect, test } from 'vitest'
import { NO_ASSIGNMENT, MemberState, reconcile } from '../../src/consumer/reconciliation.ts'
import type { CurrentAssignment, ReconcileTarget } from '../../src/consumer/reconciliation.ts'

function goal(epoch: number, partitions: readonly number[], taken: readonly number[] = []): ReconcileTarget {
  return { epoch, target: new Map([['t', partitions]]), isFree: (_, partition) => !taken.includes(partition) }
}

function plain({ memberEpoch, previousEpoch, state, assigned, revoking }: CurrentAssignment): unknown {
  return { memberEpoch, previousEpoch, state, assigned: entries(assigned), revoking: entries(revoking) }
}

function entries(holding: CurrentAssignment['assigned']): [number, number][] {
  return [...(holding.get('t') ?? [])]
}

const owned = (...partitions: number[]) => [{ topicId: 't', partitions }]

describe('a member that moves to its target assignment', () => {
  const inFive = reconcile(NO_ASSIGNMENT, goal(5, [0, 1]), [])

  test('gets free partitions at once and waits for the others', () => {
    expect(plain(reconcile(NO_ASSIGNMENT, goal(5, [0, 1, 2], [1]), []))).toEqual({
      memberEpoch: 5,
      previousEpoch: 0,
      state: MemberState.waiting,
      assigned: [
        [0, 5],
        [2, 5],
      ],
      revoking: [],
    })
  })

  test('gets the partitions it waited for in the same epoch; without free ones nothing changes', () => {
    const waiting = reconcile(NO_ASSIGNMENT, goal(5, [0, 1], [1]), [])
    expect(reconcile(waiting, goal(5, [0, 1], [1]), null)).toBe(waiting)
    expect(plain(reconcile(waiting, goal(5, [0, 1]), null))).toEqual(plain({ ...inFive, previousEpoch: 0 }))
  })

  test('stays in its epoch until it has revoked the partitions that are not in its target', () => {
    const received = reconcile(inFive, goal(6, [1, 2]), null)
    expect(plain(received)).toEqual({
      memberEpoch: 5,
      previousEpoch: 0,
      state: MemberState.revoking,
      assigned: [[1, 5]],
      revoking: [[0, 5]],
    })
    expect(reconcile(received, goal(6, [1, 2]), owned(0, 1))).toBe(received)
    expect(reconcile(received, goal(7, [0]), null)).toBe(received)
    expect(plain(reconcile(received, goal(6, [1, 2]), owned(1)))).toEqual({
      memberEpoch: 6,
      previousEpoch: 5,
      state: MemberState.stable,
      assigned: [
        [1, 5],
        [2, 6],
      ],
      revoking: [],
    })
  })

  test('does not have to confirm the revocation of partitions that it does not own', () => {
    expect(plain(reconcile(inFive, goal(6, [1]), owned(1)))).toMatchObject({
      memberEpoch: 6,
      state: MemberState.stable,
    })
  })

  test('moves to the next epoch when it has revoked partitions and must revoke more', () => {
    const received = reconcile(inFive, goal(8, [1]), null)
    expect(plain(reconcile(received, goal(9, [2]), owned(1)))).toMatchObject({
      memberEpoch: 6,
      previousEpoch: 5,
      state: MemberState.revoking,
      assigned: [],
      revoking: [[1, 5]],
    })
  })

  test('gets revoked partitions back when they are in its target again', () => {
    const received = reconcile(inFive, goal(6, [1]), null)
    const back = reconcile(received, goal(7, [0, 1]), owned(1))
    expect(plain(back)).toMatchObject({
      memberEpoch: 7,
      previousEpoch: 5,
      state: MemberState.stable,
      assigned: [
        [0, 7],
        [1, 5],
      ],
    })
  })

  test('does not change when there is nothing to do', () => {
    expect(reconcile(inFive, goal(5, [0, 1]), owned(0, 1))).toBe(inFive)
  })

  test('moves to a later epoch when its target stays the same', () => {
    expect(plain(reconcile(inFive, goal(9, [0, 1]), null))).toMatchObject({ memberEpoch: 9, previousEpoch: 5 })
  })
})
