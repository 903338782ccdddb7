import { describe, expect, it } from 'vitest'
import { InSyncSet } from '../src/in-sync-set.ts'

function setOf(...isr: readonly number[]): InSyncSet {
  let requests = 0
  return new InSyncSet(isr, 5, () => ++requests)
}

function membersOf(...ids: readonly number[]): { brokerId: number; brokerEpoch: number }[] {
  return ids.map((brokerId) => ({ brokerId, brokerEpoch: 100 + brokerId }))
}

function applied(isr: readonly number[], partitionEpoch: number) {
  return { kind: 'applied', isr, partitionEpoch, leaderEpoch: 1 } as const
}

describe('InSyncSet', () => {
  it('counts the old members while a removal is pending', () => {
    const set = setOf(1, 2, 3)
    set.propose(1, membersOf(1, 2))
    expect(set.maximal).toEqual([1, 2, 3])
  })

  it('counts a new member as soon as it is proposed', () => {
    const set = setOf(1, 2)
    set.propose(1, membersOf(1, 2, 3))
    expect(set.maximal).toEqual([1, 2, 3])
    expect(set.latest).toEqual([1, 2])
  })

  it('counts the confirmed members after a reply until its metadata arrives', () => {
    const set = setOf(1, 2, 3)
    const { requestId } = set.propose(1, membersOf(1))
    expect(set.reply(requestId, applied([1], 6), 1, 0)).toBe('committed')
    expect([set.latest, set.maximal]).toEqual([[1], [1, 2, 3]])
    set.confirm([1], 6)
    expect(set.maximal).toEqual([1])
  })

  it('does not let older metadata undo a reply', () => {
    const set = setOf(1, 2, 3)
    const { requestId } = set.propose(1, membersOf(1, 2))
    set.reply(requestId, applied([1, 2], 6), 1, 0)
    set.confirm([1, 2, 3], 5)
    expect(set.latest).toEqual([1, 2])
    expect(set.partitionEpoch).toBe(6)
  })

  it('ends a proposal when metadata has a later partition epoch', () => {
    const set = setOf(1, 2)
    const { requestId } = set.propose(1, membersOf(1, 2, 3))
    set.confirm([1], 6)
    expect([set.pending, set.maximal]).toEqual([null, [1]])
    expect(set.reply(requestId, applied([1, 2, 3], 6), 1, 0)).toBe('none')
    expect(set.latest).toEqual([1])
  })

  it('keeps a proposal when metadata has the partition epoch of the request', () => {
    const set = setOf(1, 2)
    set.propose(1, membersOf(1, 2, 3))
    set.confirm([1, 2], 5)
    expect(set.maximal).toEqual([1, 2, 3])
  })

  it('withdraws a proposal only after errors that say that it was not applied', () => {
    for (const error of [107, 42, 55]) {
      const set = setOf(1, 2)
      const { requestId } = set.propose(1, membersOf(1, 2, 3))
      expect([error, set.reply(requestId, { kind: 'rejected', error }, 1, 0), set.maximal]).toEqual([
        error,
        'reverted',
        [1, 2],
      ])
    }
    for (const error of [74, 95, 41, 108, 77, 3, -1, 7]) {
      const set = setOf(1, 2)
      const { requestId } = set.propose(1, membersOf(1, 2, 3))
      expect([error, set.reply(requestId, { kind: 'rejected', error }, 1, 0), set.maximal]).toEqual([
        error,
        'none',
        [1, 2, 3],
      ])
    }
  })

  it('repeats a proposal whose answer was lost, with the same epochs and another request id', () => {
    const set = setOf(1, 2)
    const first = set.propose(1, membersOf(1, 2, 3))
    expect(set.reply(first.requestId, { kind: 'lost' }, 1, 0)).toBe('resend')
    const second = set.pending?.request
    expect(second).toEqual({ ...first, requestId: first.requestId + 1 })
    expect(set.reply(first.requestId, applied([1, 2, 3], 6), 1, 0)).toBe('none')
  })

  it('repeats a proposal whose outcome is unknown, with growing delays', () => {
    const set = setOf(1, 2)
    const { requestId } = set.propose(1, membersOf(1, 2, 3))
    set.reply(requestId, { kind: 'rejected', error: 41 }, 1, 0)
    expect(set.retryUnconfirmed(99_999)).toBeNull()
    const again = set.retryUnconfirmed(100_000)
    expect(again?.isr.map((member) => member.brokerId)).toEqual([1, 2, 3])
    expect(set.retryUnconfirmed(200_000)).toBeNull()
    set.reply(again?.requestId ?? -1, { kind: 'rejected', error: 41 }, 1, 200_000)
    expect(set.retryUnconfirmed(399_999)).toBeNull()
    expect(set.retryUnconfirmed(400_000)).not.toBeNull()
  })

  it('ignores a reply of another leader epoch', () => {
    const set = setOf(1, 2)
    const { requestId } = set.propose(1, membersOf(1, 2, 3))
    const result = { ...applied([1, 2, 3], 6), leaderEpoch: 2 }
    expect(set.reply(requestId, result, 1, 0)).toBe('none')
    expect([set.latest, set.maximal]).toEqual([
      [1, 2],
      [1, 2, 3],
    ])
  })

  it('accepts the reply to a proposal that changes nothing', () => {
    const set = setOf(1, 2)
    const { requestId } = set.propose(1, membersOf(1, 2))
    expect(set.reply(requestId, applied([1, 2], 5), 1, 0)).toBe('committed')
    expect(set.pending).toBeNull()
  })
})
