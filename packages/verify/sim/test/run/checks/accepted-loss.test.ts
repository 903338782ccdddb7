import { checkHistory, type Operation } from '@millrace/history-checker'
import { describe, expect, it } from 'vitest'
import { withoutAcceptedLoss } from '../../../src/run/checks/accepted-loss.ts'

interface At {
  readonly partition?: number
  readonly endedUs: number
  readonly offset: number
}

function operation(kind: 'send' | 'poll', value: string, { partition = 0, endedUs, offset }: At): Operation {
  const invokedUs = endedUs - 5
  const values = [{ value, offset }]
  return { client: 'c', kind, invokedUs, endedUs, outcome: 'ok', topic: 't', partition, values, acks: -1, moved: true }
}

function fail(history: readonly Operation[], losses: ReadonlyMap<string, number>): readonly string[] {
  return checkHistory(withoutAcceptedLoss(history, losses)).map(({ invariant }) => invariant)
}

/** Returns a history in which the record at offset 0 of a partition is replaced by another. */
function replaced(partition: number): Operation[] {
  return [
    operation('send', `old-${partition}`, { partition, endedUs: 10, offset: 0 }),
    operation('poll', `old-${partition}`, { partition, endedUs: 20, offset: 0 }),
    operation('send', `new-${partition}`, { partition, endedUs: 110, offset: 0 }),
    { ...operation('poll', `new-${partition}`, { partition, endedUs: 120, offset: 0 }), final: true },
  ]
}

describe('a loss that the operator accepted', () => {
  it('excuses earlier missing records, but only in the affected partition', () => {
    const losses = new Map([['t-0', 50]])
    expect(fail(replaced(0), losses)).toEqual([])
    expect(fail(replaced(1), losses)).toContain('inconsistent-offsets')
    expect(fail(replaced(0), new Map())).toContain('inconsistent-offsets')
  })

  it('excuses no later loss', () => {
    expect(fail(replaced(0), new Map([['t-0', 5]]))).toContain('inconsistent-offsets')
    const lost = operation('send', 'after', { endedUs: 130, offset: 1 })
    expect(fail([...replaced(0), lost], new Map([['t-0', 50]]))).toContain('unseen')
  })

  it('allows any sequence number in a log that has lost the producer', () => {
    const numbered = (sequence: number) => ({ producerId: 1, epoch: 0, sequence })
    const history: Operation[] = [
      { ...operation('send', 'gone', { endedUs: 10, offset: -1 }), numbered: numbered(0), outcome: 'info' },
      { ...operation('send', 'next', { endedUs: 110, offset: 3 }), numbered: numbered(1) },
      { ...operation('poll', 'next', { endedUs: 120, offset: 3 }), final: true },
    ]
    expect(fail(history, new Map([['t-0', 50]]))).toEqual([])
    expect(fail(history, new Map())).toContain('producer-gap')
  })

  it('allows groups to start again if the partition or the committed offsets were lost', () => {
    const at = (offset: number, endedUs: number): Operation => {
      const sent = operation('send', '', { endedUs, offset })
      return { ...sent, kind: 'commit', values: [], group: 'g', generation: 1, from: offset }
    }
    const history = [at(9, 10), at(9, 60), at(3, 110)]
    expect(fail(history, new Map([['t-0', 50]]))).toEqual([])
    expect(fail(history, new Map([['__consumer_offsets-0', 50]]))).toEqual([])
    expect(fail(history, new Map([['t-1', 50]]))).toEqual(['commit-moved-back'])
  })

  it('allows a lost group to start again with generation 1, in which a partition still has one owner', () => {
    const claim = (owner: string, endedUs: number): Operation => {
      const polled = operation('poll', '', { endedUs, offset: 0 })
      return { ...polled, kind: 'claim', values: [], group: 'g', generation: 1, owner }
    }
    const offsets = new Map([['__consumer_offsets-0', 50]])
    expect(fail([claim('a', 10), claim('b', 110)], offsets)).toEqual([])
    expect(fail([claim('a', 10), claim('b', 20)], offsets)).toEqual(['two-owners'])
    expect(fail([claim('a', 110), claim('b', 120)], offsets)).toEqual(['two-owners'])
    expect(fail([claim('a', 10), claim('b', 110)], new Map([['t-0', 50]]))).toEqual(['two-owners'])
  })

  it("allows an epoch end offset below a client's position", () => {
    const polled = operation('poll', '', { endedUs: 110, offset: 0 })
    const lookup: Operation = { ...polled, kind: 'lookup', values: [], asked: 'epoch-end', from: 9, answer: 3 }
    expect(fail([lookup], new Map([['t-0', 50]]))).toEqual([])
    expect(fail([lookup], new Map([['t-1', 50]]))).toEqual(['position-lost'])
  })

  it('keeps the records that were not lost', () => {
    const survivor = { ...operation('poll', 'old-0', { endedUs: 120, offset: 7 }), final: true }
    const history = [operation('send', 'old-0', { endedUs: 10, offset: 7 }), survivor]
    expect(fail(history, new Map([['t-0', 50]]))).toEqual([])
  })
})
