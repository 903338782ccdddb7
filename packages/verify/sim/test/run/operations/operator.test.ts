import { describe, expect, it } from 'vitest'
import { Operator } from '../../../src/run/operations/operator.ts'
import type { SimNode } from '../../../src/run/cluster/sim-node.ts'

const S = 1_000_000

/** Returns the elections that the operator requests within the given time for a partition in this state. */
function elections(
  state: { leader?: number; isr?: number[]; elr?: number[] },
  mayForce: boolean,
  seconds: number,
): string[] {
  const partition = { topicId: 't', topic: 'events', partition: 0, leader: -1, isr: [], elr: [], ...state }
  const image = { topics: new Map([['t', { partitions: [partition] }]]) }
  const node = { running: { controller: { active: true, status: { term: 1 }, image } } } as unknown as SimNode
  const done: string[] = []
  const operator = new Operator({
    nodes: [node],
    mayForce: () => mayForce,
    elect: (topic, at) => void done.push(`${topic}-${at}`),
  })
  for (let at = 0; at < seconds; at++) operator.poll(at * S)
  return done
}

describe('the operator of a healed cluster', () => {
  it('forces an election after a long wait if no complete replica exists', () => {
    expect(elections({}, true, 10)).toEqual([])
    expect(elections({}, true, 11)).toEqual(['events-0'])
    expect(elections({}, true, 21)).toEqual(['events-0', 'events-0'])
  })

  it('never forces an election if a more complete replica may return', () => {
    expect(elections({}, false, 100)).toEqual([])
  })

  it.each([{ leader: 1, isr: [1] }, { elr: [2] }])('does not intervene in a partition with %j', (state) => {
    expect(elections(state, true, 100)).toEqual([])
  })
})
