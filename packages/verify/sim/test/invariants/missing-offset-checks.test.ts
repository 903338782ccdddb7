import { describe, expect, it } from 'vitest'
import type { MissingOffsetReport } from '../../src/invariants/missing-offset-checks.ts'
import { FakeCluster } from './fake-cluster.ts'

/** Creates a cluster with one partition, which has one committed record and is led by broker 1. */
function withRecord(): FakeCluster {
  const cluster = new FakeCluster()
  cluster.createPartition()
  cluster.produce(1, 0, [2, 3])
  for (const id of [1, 2, 3]) cluster.raise(id, 1)
  return cluster
}

describe.each(['out-of-range', 'out-of-order'] as const)('a response that reports %s', (kind) => {
  const denial = (broker: number, offset: number): MissingOffsetReport => ({
    kind,
    topic: 'events',
    partition: 0,
    broker,
    offset,
    invokedUs: 1,
  })

  it.each([1, 2])('is a violation for a committed record, on broker %i', (broker) => {
    expect(() => withRecord().invariants.denied(denial(broker, 1))).toThrow('DenialHasCause: ')
  })

  it('is justified beyond the committed records', () => {
    expect(() => withRecord().invariants.denied(denial(1, 2))).not.toThrow()
  })

  it('is justified on a leader that does not know that it was replaced', () => {
    const cluster = withRecord()
    cluster.decide({ leader: 2, leaderEpoch: 1 })
    expect(() => cluster.invariants.denied(denial(1, 1))).not.toThrow()
  })
})
