import { describe, expect, it } from 'vitest'
import { activeController, whyNoProgress } from '../../../src/run/checks/convergence.ts'
import type { SimNode } from '../../../src/run/cluster/sim-node.ts'

/** Creates a cluster with no topics and the given number of registered brokers. */
function registered(brokers: number): readonly SimNode[] {
  const image = {
    brokers: new Map(Array.from({ length: brokers }, (_, at) => [at, {}])),
    topics: new Map(),
    topicByName: () => null,
  }
  return [{ running: { controller: { active: true, status: { term: 1 }, image } } } as unknown as SimNode]
}

const assertInvariant = { topics: [{ name: 'topic-1', replicas: 3 }], history: [], sinceUs: 0 }

describe('a healed cluster', () => {
  it('must have the topics of its plan', () => {
    expect(whyNoProgress(registered(3), [], assertInvariant)).toBe('topic-1 does not exist')
    expect(whyNoProgress(registered(3), [1], assertInvariant)).toBe('topic-1 does not exist')
    expect(whyNoProgress(registered(2), [], assertInvariant)).toBe('topic-1 does not exist')
  })

  it('may lack a topic that needs the broker which was lost before it had registered', () => {
    expect(whyNoProgress(registered(2), [1], assertInvariant)).toBeNull()
  })
})

describe('the active controller', () => {
  const node = (active: boolean, term: number): SimNode =>
    ({ running: { controller: { active, status: { term } } } }) as unknown as SimNode

  it('is the newest of the controllers that consider themselves active', () => {
    const nodes = [node(true, 2), node(true, 3), node(false, 4)]
    expect(activeController(nodes)).toBe(nodes[1]?.running?.controller)
  })

  it('may not exist', () => {
    expect(activeController([node(false, 2), { running: null } as unknown as SimNode])).toBeNull()
  })
})
