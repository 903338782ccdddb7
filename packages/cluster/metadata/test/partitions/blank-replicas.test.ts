import { describe, expect, test } from 'vitest'
import { createImage, type PartitionImage, UNASSIGNED } from '../../src/index.ts'
import { directory, Harness, plain } from '../harness.ts'

/**
 * Creates a topic with these replicas, and then restarts all brokers and leaves them fenced. Broker 1 stops first, so
 * only brokers 2 and 3 end up in the ELR.
 */
function restarted(replicas: readonly number[] = [1, 2, 3]): Harness {
  const cluster = new Harness({ 'min.insync.replicas': '2' }).start(1, 2, 3)
  cluster.topic('t', [replicas])
  for (const id of [1, 2, 3]) cluster.register(id)
  expect(cluster.partition('t')).toMatchObject({ leader: -1, isr: [] })
  expect(new Set(cluster.partition('t').elr)).toEqual(new Set([2, 3]))
  return cluster
}

/** Makes a broker report that it has no log for its replica. */
function blank(cluster: Harness, brokerId: number, partition: PartitionImage = cluster.partition('t')): void {
  const partitions = [{ ...partition, blank: true, hasNotLed: false }]
  cluster.ask({ kind: 'quarantine', brokerId, brokerEpoch: cluster.epoch(brokerId), partitions })
}

describe('a partition whose replicas are all blank', () => {
  test('starts without the brokers that were away when it was created, even if their disks were replaced', () => {
    const cluster = new Harness({ 'min.insync.replicas': '2' }).start(1, 2, 3)
    cluster.fence(1)
    cluster.fence(2)
    cluster.topic('t', [[1, 2, 3]])
    expect(cluster.partition('t')).toMatchObject({ isr: [3], directories: [UNASSIGNED, UNASSIGNED, directory(3)] })
    cluster.register(3)
    cluster.register(2, { directories: [directory(9)] })
    cluster.heartbeat(2)
    expect(cluster.partition('t')).toMatchObject({ leader: -1, isr: [], elr: [3] })
    blank(cluster, 3)
    expect(cluster.partition('t')).toMatchObject({ leader: 2, isr: [2], leaderRecovery: 'recovered' })
    expect(cluster.partition('t').directories).toEqual([directory(1), directory(9), directory(3)])
  })

  test('waits for the last report, then is led by the first replica whose broker is unfenced', () => {
    const cluster = restarted([2, 3, 1])
    blank(cluster, 2)
    expect(cluster.partition('t').directories).toEqual([UNASSIGNED, directory(3), directory(1)])
    blank(cluster, 1)
    cluster.heartbeat(1)
    expect(cluster.partition('t')).toMatchObject({ leader: -1, isr: [], elr: [3] })
    blank(cluster, 3)
    const begun = { leader: 1, isr: [1], elr: [], leaderRecovery: 'recovered' }
    expect(cluster.partition('t')).toMatchObject(begun)
    expect(cluster.partition('t').directories).toEqual([directory(2), directory(3), directory(1)])
    cluster.heartbeat(2)
    cluster.heartbeat(3)
    expect(cluster.partition('t')).toMatchObject(begun)
  })

  test('starts as soon as one of its brokers is unfenced', () => {
    const cluster = restarted()
    for (const id of [1, 2, 3]) blank(cluster, id)
    expect(cluster.partition('t')).toMatchObject({ leader: -1, isr: [], elr: [], lastKnownElr: [] })
    expect(cluster.partition('t').directories).toEqual([UNASSIGNED, UNASSIGNED, UNASSIGNED])
    const { leaderEpoch } = cluster.partition('t')
    cluster.heartbeat(3)
    expect(cluster.partition('t')).toMatchObject({ leader: 3, isr: [3], leaderEpoch: leaderEpoch + 1 })
    expect(cluster.partition('t').directories).toEqual([1, 2, 3].map((id) => directory(id)))
    cluster.heartbeat(2)
    expect(cluster.propose('t', [3, 2])).toBe(0)
  })

  test('is still known to be blank after restarts of its brokers, and in a snapshot', () => {
    const cluster = restarted()
    blank(cluster, 1)
    cluster.register(1)
    cluster.heartbeat(1)
    blank(cluster, 2)
    const loaded = createImage()
    loaded.load(cluster.index, cluster.committed.snapshot())
    expect(plain(loaded)).toEqual(plain(cluster.image))
    expect(loaded.topicByName('t')?.partitions[0]?.directories).toEqual([UNASSIGNED, UNASSIGNED, directory(3)])
    blank(cluster, 3)
    expect(cluster.partition('t')).toMatchObject({ leader: 1, isr: [1] })
  })
})

describe('a partition with one replica that is not blank', () => {
  test('waits for that replica and elects it when it is back', () => {
    const cluster = restarted()
    for (const id of [1, 2]) {
      blank(cluster, id)
      cluster.heartbeat(id)
    }
    expect(cluster.partition('t')).toMatchObject({ leader: -1, elr: [3] })
    cluster.heartbeat(3)
    expect(cluster.partition('t')).toMatchObject({ leader: 3, isr: [3], elr: [] })
    expect(cluster.partition('t').directories).toEqual([1, 2, 3].map((id) => directory(id)))
  })

  test('does not count as empty if that replica is wiped, damaged or unregistered', () => {
    const ends: ((cluster: Harness) => void)[] = [
      (cluster) => {
        cluster.register(3, { directories: [directory(3, 1)] })
        blank(cluster, 3)
      },
      (cluster) => void cluster.register(3, { damaged: [cluster.partition('t')] }),
      (cluster) => void cluster.ask({ kind: 'unregisterBroker', brokerId: 3 }),
    ]
    for (const end of ends) {
      const cluster = restarted()
      for (const id of [1, 2]) {
        blank(cluster, id)
        cluster.heartbeat(id)
      }
      end(cluster)
      cluster.heartbeat(3)
      expect(cluster.partition('t').leader).toBe(-1)
      expect(cluster.partition('t').directories).toEqual([UNASSIGNED, UNASSIGNED, directory(3)])
    }
  })

  test('is led by a blank replica only if an operator requests it', () => {
    const cluster = restarted()
    cluster.configure('topic', 't', { 'unclean.leader.election.enable': 'true' })
    blank(cluster, 1)
    cluster.heartbeat(1)
    expect(cluster.partition('t').leader).toBe(-1)
    cluster.ask({ kind: 'electLeaders', election: 'unclean', partitions: [{ topic: 't', partition: 0 }] })
    expect(cluster.partition('t')).toMatchObject({ leader: 1, leaderRecovery: 'recovering' })
  })
})

describe('a report of a blank replica', () => {
  test('removes the replica from the ISR and keeps its directory', () => {
    const cluster = restarted()
    cluster.heartbeat(2)
    blank(cluster, 1)
    expect(cluster.partition('t')).toMatchObject({ leader: 2, isr: [2], elr: [3] })
    expect(cluster.partition('t').directories).toEqual([1, 2, 3].map((id) => directory(id)))
  })

  test('is ignored if the replica has changed since', () => {
    const cluster = restarted()
    const before = cluster.partition('t')
    for (const id of [1, 2, 3]) blank(cluster, id)
    cluster.heartbeat(1)
    for (const id of [1, 2, 3]) blank(cluster, id, before)
    expect(cluster.partition('t')).toMatchObject({ leader: 1, isr: [1] })
  })

  test('cannot be part of a registration: the reserved directory id is refused', () => {
    expect(() => new Harness().register(1, { directories: [UNASSIGNED] })).toThrow('directory ids')
  })
})
