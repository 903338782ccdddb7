import { ErrorCode } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { createImage, encodeBatch, restoredClusterRecords } from '../../src/index.ts'
import { directory, Harness } from '../harness.ts'

/** Brokers on one host, with these racks. */
function withRacks(racks: Readonly<Record<number, string | null>>): Harness {
  const cluster = new Harness()
  const endpoints = [{ name: 'PEER', host: 'localhost', port: 9000, securityProtocol: 'PLAINTEXT' }]
  for (const [at, [id, rack]] of Object.entries(racks).entries()) {
    cluster.register(Number(id), { rack, endpoints, directories: [directory(at)] })
    cluster.heartbeat(Number(id))
  }
  return cluster
}

/** Four brokers, of which broker 3 is demoted, and a topic `t` with these replicas. */
function demoted(replicas: readonly number[], minIsr = 2): Harness {
  const cluster = new Harness().start(1, 2, 3, 4)
  cluster.topic('t', [replicas], { 'min.insync.replicas': String(minIsr) })
  cluster.demote([3])
  return cluster
}

describe('a demotion', () => {
  test('keeps the encoding of its record', () => {
    const cluster = new Harness().start(1)
    expect(cluster.demote([1]).error).toBe(ErrorCode.NONE)
    expect(Buffer.from(encodeBatch(cluster.records)).toString('hex')).toBe(
      '0101280000000001010864656d6f746564056469736b3ff000000000000040000000000000000000',
    )
  })

  test('survives a restart and a snapshot, but not a restore or an unregistration', () => {
    const cluster = demoted([1, 2, 3]).start(3)
    const loaded = createImage()
    loaded.load(cluster.index, cluster.committed.snapshot())
    expect(loaded.brokers.get(3)?.demotion).toEqual({ stage: 'demoted', cause: 'disk', sinceMs: 1, probationMs: 2 })
    const restored = [...restoredClusterRecords(loaded, createImage(), { nowMs: 0, laterOwners: 1 })]
    expect(restored.map(({ name }) => name)).not.toContain('brokerDemotion')
    cluster.ask({ kind: 'unregisterBroker', brokerId: 3 })
    expect(cluster.start(3).image.brokers.get(3)?.demotion).toBeNull()
  })

  test('covers one machine at a time', () => {
    const cluster = withRacks({ 1: 'a', 2: 'a', 1001: 'a' })
    const errors = [[1, 2], [1], [1001], [2]].map((ids) => cluster.demote(ids).error)
    expect(errors).toEqual([ErrorCode.POLICY_VIOLATION, 0, 0, ErrorCode.POLICY_VIOLATION])
    cluster.demote([1, 1001], { stage: 'readmitted' })
    expect(cluster.demote([2]).error).toBe(ErrorCode.NONE)
  })

  test('can end after one of its brokers has moved to another host', () => {
    const cluster = withRacks({ 1: 'a', 2: 'a', 1001: 'a' })
    cluster.demote([1, 1001])
    const endpoints = [{ name: 'PEER', host: 'replacement', port: 9000, securityProtocol: 'PLAINTEXT' }]
    cluster.register(1, { rack: 'a', endpoints, directories: [directory(0)] })
    expect(cluster.demote([1], { stage: 'probation' }).error).toBe(ErrorCode.NONE)
    expect(cluster.demote([1]).error).toBe(ErrorCode.POLICY_VIOLATION)
  })

  test('by an operator is not ended automatically', () => {
    const cluster = demoted([1, 2, 3])
    cluster.demote([3], { cause: 'manual' })
    expect(cluster.demote([3], { stage: 'probation' }).error).toBe(ErrorCode.POLICY_VIOLATION)
  })
})

describe('the ISR floor', () => {
  test.each([
    ['spares the third replica', [1, 2, 3], 2, [1, 2]],
    ['keeps two replicas', [1, 3], 1, [1, 3]],
    ['keeps min.insync.replicas', [1, 2, 3], 3, [1, 2, 3]],
    ['keeps a leader until it has handed over', [3, 1, 2], 2, [3, 1, 2]],
  ])('%s', (_, replicas, minIsr, isr) => {
    expect(demoted(replicas, minIsr).partition('t').isr).toEqual(isr)
  })

  test.each([
    ['keeps the second rack', { 1: 'a', 2: 'a', 3: 'b' }, true],
    ['does not need a third rack', { 1: 'a', 2: 'b', 3: 'c' }, false],
    ['counts separate processes in one rack', { 1: 'a', 2: 'a', 3: 'a' }, false],
    ['counts the nodes of one machine once', { 1: 'a', 3: 'a', 1001: 'a' }, true],
  ])('%s', (_, racks, stays) => {
    const cluster = withRacks(racks)
    cluster.topic('t', [Object.keys(racks).map(Number)])
    cluster.demote([3])
    expect(cluster.partition('t').isr.includes(3)).toBe(stays)
  })

  test('admits the demoted replica only while another one is missing', () => {
    const cluster = demoted([1, 2, 3])
    expect(cluster.propose('t', [1, 2, 3])).toBe(ErrorCode.INELIGIBLE_REPLICA)
    cluster.fence(2)
    cluster.propose('t', [1, 3])
    expect(cluster.partition('t').isr).toEqual([1, 3])
    cluster.start(2).propose('t', [1, 3, 2])
    expect(cluster.partition('t').isr).toEqual([1, 2])
  })
})

describe('a demoted broker', () => {
  test('is elected only if no other replica can lead', () => {
    const cluster = demoted([1, 3, 2], 3)
    cluster.fence(1)
    expect(cluster.partition('t').leader).toBe(2)
    cluster.fence(2)
    expect(cluster.partition('t').leader).toBe(3)
  })

  test('does not lead a new partition, and wins no preferred election', () => {
    const cluster = demoted([1, 2])
    cluster.topic('new', [[3, 1]])
    const [result] = cluster.ask({ kind: 'electLeaders', election: 'preferred', partitions: null })
    expect(result?.message).toBe('the preferred leader, broker 3, is demoted')
    expect(cluster.partition('new').leader).toBe(1)
  })

  test.each([
    ['a', 0],
    ['b', 6],
  ])('gets new replicas only if its rack %s is needed', (rack, replicas) => {
    const cluster = withRacks({ 1: 'a', 2: 'a', 3: rack })
    cluster.demote([3])
    const topics = [{ name: 't', partitions: 6, replicationFactor: 2, assignments: [], configs: [] }]
    cluster.ask({ kind: 'createTopics', validateOnly: false, topics })
    expect([...cluster.image.partitionsOf(3)]).toHaveLength(replicas)
  })

  test.each([
    ['keeps its replica', [1, 2, 3], [1, 4, 3], [1, 2, 4], [1, 4]],
    ['gets a replica', [1, 2, 4], [1, 2, 3], [1, 2, 4, 3], [1, 2]],
    ['is needed afterwards', [1, 2, 3], [1, 3], [1, 2, 3], [1, 3]],
  ])('lets a reassignment complete in which it %s', (...[, from, replicas, proposed, isr]) => {
    const cluster = demoted(from)
    cluster.reassign('t', replicas)
    expect(cluster.partition('t').removingReplicas).toHaveLength(1)
    cluster.propose('t', proposed)
    expect(cluster.partition('t')).toMatchObject({ replicas, isr, removingReplicas: [] })
  })
})

describe('the shutdown of a healthy broker', () => {
  const STOP = { wantShutdown: true, mayAwaitIsrReplacement: true }

  test('waits until the demoted replica has taken its place', () => {
    const cluster = demoted([1, 2, 3])
    expect(cluster.heartbeat(2, STOP).shuttingDown).toBe(false)
    cluster.propose('t', [1, 2, 3])
    expect(cluster.heartbeat(2, STOP).shuttingDown).toBe(true)
    expect(cluster.partition('t').isr).toEqual([1, 3])
    expect(cluster.start(2).image.brokers.get(2)?.awaitsIsrReplacement).toBe(false)
  })

  test('does not wait after its deadline, above the floor, or for a demoted broker that is down', () => {
    expect(demoted([1, 2, 3]).heartbeat(2, { wantShutdown: true }).shuttingDown).toBe(true)
    expect(demoted([1, 2, 3, 4]).heartbeat(2, STOP).shuttingDown).toBe(true)
    const cluster = demoted([1, 2, 3])
    cluster.fence(3)
    expect(cluster.heartbeat(2, STOP).shuttingDown).toBe(true)
  })
})
