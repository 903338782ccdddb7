import type { Client, ClusterHealth, PartitionMetadata } from '@millrace/client'
import { expect, test, vi } from 'vitest'
import { type ClusterView, viewCluster } from '../src/cluster-view.ts'
import { BrokerConditions } from '../src/conditions.ts'
import { drainWarnings, planDrainOrThrow } from '../src/drain.ts'
import type { PlannedPartition } from '../src/layout.ts'
import { withMover } from '../src/mover.ts'
import { planBalance, planDrain } from '../src/plan.ts'
import { MoveProgress } from '../src/progress.ts'

test("a command that waits for somebody else's move does not cancel it when its disk fills up", async () => {
  const partition = { partition: 0, leader: 1, replicas: [1, 3, 2], isr: [1, 2], offlineReplicas: [] }
  const admin = {
    describeCluster: async () => ({ brokers: [1, 2, 3].map((id) => ({ id })) }),
    describeTopics: async () => [{ name: 't', partitions: [partition] }],
    reassignments: async () => [{ topic: 't', partition: 0, replicas: [1, 3, 2], adding: [3], removing: [2] }],
    logDirs: { describe: async () => [{ broker: 3, error: null, full: true, replicas: [] }] },
    configs: { describe: async (resources: readonly unknown[]) => resources.map(() => []) },
    health: { describe: async () => null },
    reassign: vi.fn(async () => {}),
  }
  const client = { admin: admin as unknown as Client['admin'], sleep: async () => {} }
  const move = { topic: 't', partition: 0, replicas: [1, 2], to: [1, 3], bytes: 0, copiedBytes: 0 }
  const warn = vi.fn()
  const parts = { client, progress: new MoveProgress(Infinity), stop: new AbortController().signal, warn }
  await withMover({ ...parts, bytesPerSecond: null }, async (mover) => expect(await mover.end([move])).toEqual([move]))
  expect(admin.reassign).not.toHaveBeenCalled()
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('a disk of broker 3 is full'))
})

test('a drain names the second bad replica of a partition if only one broker is free, and moves the rest', () => {
  const brokers = [1, 2, 3, 4].map((id) => ({ id, rack: null, isRunning: true, isOpen: true }))
  const blockers = [1, 3].map((broker) => ({ broker, problem: 'full-disk' }) as const)
  const blocked = { topic: 'blocked', partition: 0, replicas: [1, 2, 3], bytes: 0, blockers }
  const free = { topic: 'free', partition: 0, replicas: [1, 2], bytes: 0 }
  const view = (...partitions: PlannedPartition[]) => ({ brokers, partitions }) as unknown as ClusterView

  const plan = planDrainOrThrow(view(blocked, free), 1)
  expect(plan.moves).toMatchObject([{ topic: 'free' }])
  expect(drainWarnings(view(), plan)).toEqual([expect.stringMatching(/disk of broker 3 is full.*add a broker/s)])
  expect(() => planDrainOrThrow(view({ ...free, replicas: [1, 2, 3, 4] }), 1)).toThrow('too few brokers remain')
})

test('a balance spreads all partitions over the racks although the emptiest broker of a rack is full', () => {
  const brokers = ['a', 'a', 'b', 'b'].map((rack, id) => {
    return { id, rack, isRunning: true, isOpen: true, freeBytes: id === 2 ? 0 : 2 ** 40 }
  })
  const partitions = [0, 1, 2, 3].map((partition) => ({ topic: 't', partition, replicas: [0, 1], bytes: 1_000 }))
  expect(planBalance(brokers, partitions).moves.map(({ to }) => to.includes(3))).toEqual([true, true, true, true])
})

test('a new replica whose broker cannot connect to the leader blocks its move', () => {
  const reachability = [{ node: 1, address: 'n1:9093', isUnreachable: false, failures: [{ from: 3, problem: '' }] }]
  const conditions = new BrokerConditions([1, 2, 3], [], { brokers: [], reachability } as unknown as ClusterHealth)
  const blockers = (leader: number, isr: number[]) => {
    const metadata = { partition: 0, leader, replicas: [1, 3, 2], isr, offlineReplicas: [] }
    return conditions.blockers('t', metadata as unknown as PartitionMetadata, { to: [1, 3], adding: [3] })
  }
  expect(blockers(1, [1, 2])).toEqual([{ broker: 3, problem: 'cannot-connect' }])
  expect([blockers(2, [1, 2]), blockers(1, [1, 2, 3])]).toEqual([[], []])
})

test('while a broker restarts, balancing leaves the moves to it alone, and a drain keeps their factor', async () => {
  const growing = [0, 1, 2, 3].map((partition) => ({ topic: 't', partition, replicas: [1, 2, 4] }))
  const partitions = growing.map((one) => ({ ...one, leader: 1, isr: [1, 2], offlineReplicas: [4] }))
  const admin = {
    describeCluster: async () => ({ brokers: [1, 2, 3, 4, 5].map((id) => ({ id, rack: null, fenced: id === 4 })) }),
    listTopics: async () => [{ name: 't', partitions }],
    reassignments: async () => growing.map((one) => ({ ...one, adding: [4], removing: [] })),
    logDirs: { describe: async () => [] },
    health: { describe: async () => null },
  }
  const view = await viewCluster(admin as unknown as Client['admin'])
  expect(planBalance(view.brokers, view.partitions).moves).toEqual([])
  const targets = (id: number) =>
    planDrain(id, view.brokers, view.partitions).moves.map(({ to }) => to.toSorted((a, b) => a - b).join())
  expect(targets(2)).toEqual(growing.map(() => '1,3,5'))
  expect(targets(4).toSorted()).toEqual(['1,2,3', '1,2,3', '1,2,5', '1,2,5'])
  const fewer = { ...view, brokers: view.brokers.slice(0, 4) }
  expect(() => planDrainOrThrow(fewer, 2)).toThrow('broker 4 is not running')
})

test('a drain redirects a blocked move away from its broker, or names what blocks it', () => {
  const brokers = [1, 2, 3, 4].map((id) => ({ id, rack: null, isRunning: id !== 3, isOpen: true }))
  const plan = (id: number, replicas: number[], blockedTarget: number[]) =>
    planDrain(id, brokers, [{ topic: 't', partition: 0, replicas, blockedTarget, bytes: 0 }])
  expect(plan(1, [1, 2], [3, 2]).moves).toMatchObject([{ to: expect.toSatisfy((to) => to.includes(4)) }])
  expect(plan(3, [1, 2, 4], [1, 2, 3]).moves).toMatchObject([{ to: [1, 2, 4] }])
  expect(plan(1, [1, 2, 4], [3, 2, 4]).stuck).toMatchObject([{ blocker: { broker: 3 }, lacksBroker: true }])
  expect(plan(1, [1, 3], [2, 3])).toMatchObject({ moves: [], stuck: [{ blocker: { broker: 3, problem: 'stopped' } }] })
})
