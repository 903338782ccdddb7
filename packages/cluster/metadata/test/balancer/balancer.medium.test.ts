import { ErrorCode, overrideLimits } from '@millrace/base'
import { expect, test } from 'vitest'
import { balancerAuditEntries, balancerState, TABLE_NAMES } from '../../src/index.ts'
import { BalancedCluster } from './balanced-cluster.ts'
import { directory } from '../harness.ts'

const NO_RACKS = [null, null, null]
const TWO_PER_RACK = ['a', 'b', 'c', 'a', 'b', 'c']

/** Creates a cluster in which broker 4 has just joined and is copying its first two partitions. */
function joining(): BalancedCluster {
  const cluster = new BalancedCluster(NO_RACKS, { 'max.moves': '2' })
  cluster.placed('t', 12, 3)
  cluster.join(4)
  cluster.wait(10)
  expect(cluster.moving.map(({ addingReplicas }) => addingReplicas)).toEqual([[4], [4]])
  return cluster
}

test('a new broker gets its share of each topic and of the leaders, and no other replica moves', () => {
  const cluster = new BalancedCluster(NO_RACKS, { 'max.moves': '50' })
  for (const name of ['a', 'b', 'c']) cluster.placed(name, 40, 3)
  cluster.join(4)
  cluster.run(30)
  const own = cluster.all.filter(({ replicas }) => replicas.includes(4))
  expect(own).toHaveLength(90)
  for (const ofTopic of Map.groupBy(own, ({ topic }) => topic).values())
    expect(Math.abs(ofTopic.length - 30)).toBeLessThan(3)
  expect(own.filter(({ leader }) => leader === 4)).toHaveLength(30)
  expect(cluster.made.filter(({ from, to }) => to.some((id) => !from.includes(id)))).toHaveLength(90)
  expect(cluster.status.state).toBe('balanced')
  expect(balancerAuditEntries(cluster.committed, 0).flatMap(({ changes }) => changes)).toEqual(cluster.made)
})

test('a step looks at a bounded number of partitions', () => {
  using _ = overrideLimits({ balancerPartitions: 7 })
  const cluster = new BalancedCluster(NO_RACKS)
  cluster.placed('t', 30, 3)
  cluster.wait(2)
  expect(cluster.progress?.pass?.position).toBe(14)
})

test('a lost broker is replaced within its rack after the configured time, also across a failover', () => {
  const cluster = new BalancedCluster(TWO_PER_RACK, { 'max.moves': '1' })
  cluster.placed('t', 12, 3)
  cluster.fence(1)
  cluster.run(30)
  expect(cluster.made).toEqual([])
  expect(cluster.status).toEqual({ state: 'waiting', reason: 'broker 1 is down' })
  cluster.run(1)
  expect(cluster.made.map(({ reason }) => reason)).toEqual(['broker 1 is lost'])
  cluster.progress = null
  cluster.run(6)
  expect([cluster.replicasOn(1), cluster.replicasOn(4)]).toEqual([0, 12])
})

test('a lost broker is not replaced in a rack that has a replica already', () => {
  const cluster = new BalancedCluster(['a', 'b', 'c', 'b'])
  cluster.placed('t', 4, 3)
  cluster.fence(1)
  cluster.run(60)
  expect(cluster.replicasOn(1)).toBe(4)
  expect(cluster.status.state).toBe('blocked')
  cluster.join(5, 'a')
  cluster.run(5)
  expect(cluster.replicasOn(1)).toBe(0)
})

test.each([
  [[1, 4], 'rack a is down'],
  [[1, 2, 3], 'brokers 1, 2, 3 are down, more than auto.balance.max.down.brokers=2'],
])('nothing moves while brokers %j are down, nor while they return one by one', (down, reason) => {
  const cluster = new BalancedCluster(TWO_PER_RACK)
  cluster.placed('t', 12, 2)
  cluster.run(30)
  cluster.made.length = 0
  for (const id of down) cluster.fence(id)
  cluster.run(100)
  expect(cluster.status).toEqual({ state: 'waiting', reason })
  for (const id of down) {
    cluster.heartbeat(id)
    cluster.run(10)
  }
  expect(cluster.made).toEqual([])
})

test('a rolling restart moves nothing, even in an uneven cluster', () => {
  const cluster = new BalancedCluster(NO_RACKS)
  cluster.topic(
    't',
    Array.from({ length: 6 }, () => [1, 2]),
  )
  for (const id of [1, 2, 3]) {
    cluster.fence(id)
    cluster.run(id === 3 ? 3 : 20)
    cluster.join(id)
    cluster.run(3)
  }
  expect(cluster.made).toEqual([])
})

test.each<[string, (cluster: BalancedCluster) => unknown]>([
  ['broker 4 is down', (cluster) => cluster.fence(4)],
  ['broker 4 was unregistered', (cluster) => cluster.ask({ kind: 'unregisterBroker', brokerId: 4 })],
  ['broker 4 is cordoned', (cluster) => cluster.configure('broker', '4', { 'cordoned.log.dirs': '*' })],
  ['a disk of broker 4 is full', (cluster) => cluster.heartbeat(4, { fullDirectories: [directory(4)] })],
  ['topic t is excluded', (cluster) => cluster.set({ 'excluded.topics': 't' })],
  [
    'broker 4 is lost',
    (cluster) => [cluster.set({ 'delay.ms': '86400000', 'replace.after.ms': '3000' }), cluster.fence(4)],
  ],
  ['automatic balancing is off', (cluster) => cluster.set({ enable: 'false' })],
])('moves are cancelled when %s', (reason, cause) => {
  const cluster = joining()
  const [first, second] = cluster.made.splice(0)
  cluster.progress = null
  cause(cluster)
  cluster.wait(20)
  expect(cluster.made).toEqual(
    [first, second].map((move) => ({
      ...move,
      from: move?.to,
      to: move?.from,
      reason: `the move was cancelled: ${reason}`,
    })),
  )
  expect(cluster.replicasOn(4)).toBe(0)
  expect(balancerState(cluster.committed).moves.size).toBe(0)
})

test('the cluster does not count as even while the last moves are copying', () => {
  const cluster = new BalancedCluster(NO_RACKS)
  cluster.placed('t', 4, 3)
  cluster.join(4)
  cluster.wait(20)
  expect([cluster.moving.length, cluster.progress?.isEven]).toEqual([3, false])
  cluster.run(10)
  expect([cluster.moving.length, cluster.progress?.isEven]).toEqual([0, true])
})

test('a short restart of the target keeps its moves', () => {
  const cluster = joining()
  cluster.fence(4)
  cluster.wait(3)
  cluster.join(4)
  cluster.wait(10)
  expect(cluster.made).toHaveLength(2)
})

test('a disk that was full is not filled again at once', () => {
  const cluster = joining()
  cluster.heartbeat(4, { fullDirectories: [directory(4)] })
  cluster.wait(1)
  cluster.heartbeat(4)
  cluster.run(100)
  expect(cluster.replicasOn(4)).toBe(0)
  cluster.nowMs += 3_600_000
  cluster.run(20)
  expect(cluster.replicasOn(4)).toBe(9)
})

test('a move that an operator has redirected belongs to the operator, and nothing starts until it ends', () => {
  const cluster = joining()
  const { partition } = cluster.moving[0] ?? { partition: -1 }
  expect(cluster.reassign('t', [4, 1], { partition })).toBe(ErrorCode.NONE)
  cluster.wait(20)
  expect(cluster.made).toHaveLength(2)
  cluster.set({ enable: 'false' })
  cluster.wait(1)
  expect(cluster.moving.map((entry) => entry.partition)).toEqual([partition])
  expect(TABLE_NAMES.filter((name) => name.startsWith('balancer') && cluster.committed.table(name).size > 0)).toEqual([
    'balancerAudit',
  ])
})

test('excluded topics and the partitions of a cordoned broker stay where they are', () => {
  const cluster = new BalancedCluster([...NO_RACKS, null], { 'excluded.topics': 'pinned' })
  cluster.topic(
    'pinned',
    Array.from({ length: 6 }, () => [1]),
  )
  cluster.topic(
    'drained',
    Array.from({ length: 6 }, () => [1, 2]),
  )
  cluster.configure('broker', '2', { 'cordoned.log.dirs': '*' })
  cluster.run(20)
  cluster.fence(2)
  cluster.run(60)
  expect(cluster.made).toEqual([])
})

test('the settings cannot be set for one broker', () => {
  const [outcome] = new BalancedCluster(NO_RACKS).configure('broker', '1', { 'auto.balance.enable': 'true' })
  expect(outcome?.message).toBe('auto.balance.enable cannot be set for one broker: set it for all brokers')
})

test('a misspelled setting is rejected', () => {
  expect(() => new BalancedCluster(NO_RACKS).set({ 'exclude.topics': 't' })).toThrow(
    'unknown key "auto.balance.exclude.topics": did you mean "auto.balance.excluded.topics"?',
  )
})

/** Creates a cluster limited to one move at a time, in which a move away from broker 1 has just begun. */
function movingOne(assignments: readonly (readonly number[])[]): BalancedCluster {
  const cluster = new BalancedCluster(NO_RACKS, { 'max.moves': '1' })
  cluster.topic('t', assignments)
  cluster.join(4)
  cluster.wait(10)
  expect(cluster.moving.map(({ removingReplicas }) => removingReplicas)).toEqual([[1]])
  return cluster
}

const THREE_TIMES = Array.from({ length: 3 }, () => [1, 2, 3])

test('a move that waits for a lost broker keeps the replica that it would have removed', () => {
  const cluster = movingOne(THREE_TIMES)
  cluster.fence(2)
  cluster.run(10)
  const { status } = cluster
  cluster.run(60)
  expect(cluster.all.map(({ replicas }) => replicas.toSorted((a, b) => a - b))).toEqual(
    THREE_TIMES.map(() => [1, 3, 4]),
  )
  expect(status).toEqual({ state: 'waiting', reason: 'broker 2 is down' })
})

test('a move that waits for a broker in maintenance does not keep a lost broker from being replaced', () => {
  const cluster = movingOne(THREE_TIMES)
  cluster.topic('other', [[1, 3]])
  cluster.configure('broker', '2', { 'cordoned.log.dirs': '*' })
  cluster.fence(2)
  cluster.run(5)
  cluster.fence(1)
  cluster.run(60)
  expect(new Set(cluster.partition('other').replicas)).toEqual(new Set([3, 4]))
})

test('a move whose only source is lost does not keep other partitions from being rebuilt', () => {
  const cluster = movingOne([[1], [1], [1]])
  cluster.topic('other', [[1, 2]])
  cluster.fence(1)
  cluster.run(60)
  expect(cluster.partition('other').replicas).not.toContain(1)
  expect(cluster.status.state).toBe('blocked')
})

test('a move whose target is down does not keep a lost broker from being replaced', () => {
  const cluster = movingOne(THREE_TIMES)
  cluster.set({ 'delay.ms': '86400000' })
  cluster.join(5)
  cluster.topic('other', [[1, 5]])
  cluster.fence(5)
  cluster.wait(20)
  cluster.fence(4)
  cluster.wait(1)
  const { status } = cluster
  cluster.run(15)
  expect(cluster.partition('other').replicas).not.toContain(5)
  expect(status).toEqual({ state: 'waiting', reason: 'brokers 4, 5 are down' })
})
