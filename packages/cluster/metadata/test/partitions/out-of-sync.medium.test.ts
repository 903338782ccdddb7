import { ErrorCode } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import type { RegisterBroker } from '../../src/index.ts'
import { directory, Harness } from '../harness.ts'

/** Restarts broker 1 from a backup, and has it write a new directory generation. */
function restore(cluster: Harness, damaged: RegisterBroker['damaged'] = []): void {
  const generations = (generation: number) => [{ directoryId: directory(1), generation }]
  cluster.ask({ kind: 'reportGenerations', brokerId: 1, brokerEpoch: cluster.epoch(1), generations: generations(50) })
  cluster.register(1, { generations: generations(49), damaged })
  cluster.heartbeat(1)
  cluster.ask({ kind: 'reportGenerations', brokerId: 1, brokerEpoch: cluster.epoch(1), generations: generations(60) })
}

describe('while an older copy leads, a reassignment', () => {
  /**
   * Creates a cluster in which an unclean election has made broker 1's restored copy the leader. Broker 2 has the only
   * intact replica, but is down.
   */
  const suspect = (origin: readonly number[], target: readonly number[]): Harness => {
    const cluster = new Harness({ 'min.insync.replicas': '1' }).start(1, 2, 3, 4)
    cluster.topic('t', [origin])
    cluster.reassign('t', target)
    cluster.propose('t', [1, 2])
    cluster.fence(2)
    restore(cluster)
    cluster.ask({ kind: 'electLeaders', election: 'unclean', partitions: null })
    expect(cluster.partition('t').leader).toBe(1)
    return cluster
  }

  test.each<[string, (cluster: Harness) => unknown]>([
    ['it is in sync', (cluster) => cluster.start(2).propose('t', [1, 2, 3])],
    ['its broker is unregistered', (cluster) => cluster.ask({ kind: 'unregisterBroker', brokerId: 2 })],
    ['its directory is lost', (cluster) => cluster.register(2, { directories: [directory(2, 1)] })],
  ])('keeps a replica that may be better until %s', (_, end) => {
    const cluster = suspect([1, 2], [1, 3])
    cluster.propose('t', [1, 3])
    cluster.ask({ kind: 'balanceLeaders' })
    expect(cluster.partition('t').replicas).toEqual([1, 3, 2])
    end(cluster)
    expect(cluster.partition('t')).toMatchObject({ replicas: [1, 3], staleLeaderEpoch: 0, uncompared: [] })
  })

  test('does not wait for a replica that was compared and has stopped again', () => {
    const cluster = suspect([1, 2], [1, 3])
    cluster.start(2).propose('t', [1, 2])
    cluster.fence(2)
    cluster.propose('t', [1, 3])
    expect(cluster.partition('t').replicas).toEqual([1, 3])
  })

  test('cannot be cancelled or replaced if a replica that it has added may be better', () => {
    const cluster = suspect([1], [1, 2, 3])
    expect(cluster.reassign('t', null)).toBe(ErrorCode.INVALID_REPLICA_ASSIGNMENT)
    expect(cluster.reassign('t', [1, 3])).toBe(ErrorCode.INVALID_REPLICA_ASSIGNMENT)
  })

  test('can be cancelled if it began later', () => {
    const cluster = suspect([1, 2], [1, 2])
    cluster.reassign('t', [1, 4])
    expect(cluster.reassign('t', null)).toBe(ErrorCode.NONE)
  })
})

describe('an unclean election', () => {
  const restoreDamaged = (cluster: Harness): void =>
    restore(cluster, [{ topicId: cluster.partition('t').topicId, partition: 0 }])
  const empty = (cluster: Harness): void => {
    cluster.register(1, { directories: [directory(1, 1)] })
    cluster.heartbeat(1)
  }
  /** Creates a cluster in which `change` is applied to broker 1's disk while that broker is out of sync. */
  const changed = (change: (cluster: Harness) => void): Harness => {
    const cluster = new Harness({ 'min.insync.replicas': '1' }).start(1, 2, 3)
    cluster.topic('t', [[3, 1, 2]])
    cluster.propose('t', [3])
    change(cluster)
    return cluster
  }
  const elected = (cluster: Harness): number => {
    cluster.fence(3)
    cluster.ask({ kind: 'electLeaders', election: 'unclean', partitions: null })
    return cluster.partition('t').leader
  }

  test.each([
    ['restored', restore],
    ['restored with a damaged log', restoreDamaged],
    ['emptied', empty],
  ])('prefers a replica that was not %s, until the other one has been in sync', (_, change) => {
    expect(elected(changed(change))).toBe(2)
    const cluster = changed(change)
    cluster.propose('t', [3, 1])
    cluster.propose('t', [3])
    expect(elected(cluster)).toBe(1)
  })

  test('takes a restored replica if there is no other', () => {
    const cluster = changed(restore)
    cluster.fence(2)
    expect(elected(cluster)).toBe(1)
  })
})
