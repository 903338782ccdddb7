import { ErrorCode } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { createImage } from '../../src/index.ts'
import type { PartitionImage } from '../../src/index.ts'
import { directory, Harness } from '../harness.ts'

const full = (harness: Harness, broker: number, ...directories: readonly number[]): number =>
  harness.heartbeat(broker, { fullDirectories: directories.map((id) => directory(id)) }).handedOver

/** Leader, ISR and ELR of the topic's partitions. */
function standing(harness: Harness): string[] {
  const summarize = ({ leader, isr, elr }: PartitionImage): string => `${leader}: ${isr.join()} / ${elr.join()}`
  return harness.image.topicByName('t')?.partitions.map(summarize) ?? []
}

const three = (assignments = [[1, 2, 3]]): Harness => {
  const harness = new Harness({ 'min.insync.replicas': '2' }).start(1, 2, 3)
  harness.topic('t', assignments)
  return harness
}

describe('a broker whose disk is full', () => {
  test('leaves the ISR, and in-sync replicas with space lead its partitions', () => {
    const cluster = three([
      [1, 2, 3],
      [2, 3, 1],
      [1, 3, 2],
    ])
    expect(full(cluster, 1, 1)).toBe(2)
    expect(standing(cluster)).toEqual(['2: 2,3 / ', '2: 2,3 / ', '3: 3,2 / '])
    expect(cluster.partition('t')).toMatchObject({ leaderEpoch: 1, partitionEpoch: 1 })
    expect(full(cluster, 1, 1)).toBe(0)
    expect(cluster.records).toEqual([])
  })

  test('stays the leader while no other replica is in sync', () => {
    const cluster = three()
    cluster.fence(2)
    cluster.fence(3)
    expect(full(cluster, 1, 1)).toBe(0)
    expect(standing(cluster)).toEqual(['1: 1 / 3'])
    cluster.heartbeat(2)
    expect(cluster.propose('t', [1, 2])).toBe(ErrorCode.NONE)
    expect(standing(cluster)).toEqual(['2: 2 / 1,3'])
  })

  test('is elected only if no eligible leader has space', () => {
    for (const [others, elected] of [
      [[], 3],
      [[3], 1],
    ] as const) {
      const cluster = three()
      cluster.configure('topic', 't', { 'min.insync.replicas': '3' })
      full(cluster, 1, 1)
      cluster.propose('t', [2])
      expect(standing(cluster)).toEqual(['2: 2 / 1,3'])
      for (const id of others) full(cluster, id, id)
      cluster.fence(2)
      expect(cluster.partition('t').leader).toBe(elected)
    }
  })

  test('can join the ISR again when it has space', () => {
    const cluster = three()
    full(cluster, 1, 1)
    expect(cluster.propose('t', [2, 3, 1])).toBe(ErrorCode.INELIGIBLE_REPLICA)
    full(cluster, 1)
    expect(standing(cluster)).toEqual(['2: 2,3 / '])
    expect(cluster.propose('t', [2, 3, 1])).toBe(ErrorCode.NONE)
    cluster.ask({ kind: 'balanceLeaders' })
    expect(standing(cluster)).toEqual(['1: 2,3,1 / '])
  })

  test('does not become the preferred leader again, by balancing or on request', () => {
    const cluster = three()
    full(cluster, 1, 1)
    expect(cluster.ask({ kind: 'balanceLeaders' })).toBe(0)
    const election = {
      kind: 'electLeaders',
      election: 'preferred',
      partitions: [{ topic: 't', partition: 0 }],
    } as const
    expect(cluster.ask(election)[0]?.error).toBe(ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE)
  })

  test('stays the last member of the ISR if all disks are full', () => {
    const cluster = three()
    for (const id of [1, 2, 3]) full(cluster, id, id)
    expect(standing(cluster)).toEqual(['3: 3 / 2'])
  })

  test('gets new replicas only if there are too few others, and those are not in sync', () => {
    const cluster = new Harness({ 'min.insync.replicas': '1' }).start(1, 2, 3)
    full(cluster, 2, 2)
    const created = (name: string, partitions: number, replicationFactor: number): void => {
      const topic = { name, partitions, replicationFactor, assignments: [], configs: [] }
      cluster.ask({ kind: 'createTopics', topics: [topic], validateOnly: false })
    }
    created('two', 6, 2)
    expect(cluster.image.topicByName('two')?.partitions.some(({ replicas }) => replicas.includes(2))).toBe(false)
    created('t', 1, 3)
    const { replicas, isr } = cluster.partition('t')
    expect([replicas.length, isr.toSorted((a, b) => a - b)]).toEqual([3, [1, 3]])
  })

  test('is marked in every image, also after a snapshot', () => {
    const cluster = three()
    full(cluster, 1, 1)
    const image = createImage()
    image.load(cluster.index, cluster.machine.snapshot())
    for (const copy of [image, cluster.committed]) expect(copy.brokers.get(1)?.fullDirectories).toEqual([directory(1)])
    cluster.start(1)
    expect(cluster.image.brokers.get(1)?.fullDirectories).toEqual([])
  })
})

test('a broker with several directories still leads, and gets new replicas, in those with space', () => {
  const cluster = new Harness({ 'min.insync.replicas': '1' }).start(2)
  cluster.register(1, { directories: [directory(1), directory(11)] })
  cluster.heartbeat(1)
  cluster.topic('t', [
    [1, 2],
    [1, 2],
  ])
  expect(full(cluster, 1, 11)).toBe(1)
  expect(standing(cluster)).toEqual(['1: 1,2 / ', '2: 2 / '])
  const other = cluster.topic('other', [[1], [1]])
  expect(other.partitions.map(({ directories }) => directories[0])).toEqual([directory(1), directory(1)])
})
