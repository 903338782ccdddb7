import {
  decodeBatch,
  encodeBatch,
  metadataLevel,
  type MetadataRecord,
  NEWEST_LEVEL,
  OLDEST_LEVEL,
} from '@millrace/metadata'
import { PROTOCOL_VERSION } from '@millrace/rpc'
import { SeededRandom } from '@millrace/runtime'
import { expect, test } from 'vitest'
import { Cluster } from './cluster.ts'

/** A controller that has replayed the log of a cluster at `level`, with brokers 1 and 2 and a second controller. */
function stoppedAt(level: number | null): Cluster {
  const { cluster: source, brokers } = Cluster.led([1, 2])
  brokers[0]?.createTopic('t', [[1, 2]])
  const cluster = new Cluster()
  const { quorum } = cluster
  quorum.currentControllers = [{ id: 101, address: { host: 'c101', port: 9 } }]
  for (const entry of source.quorum.entries) {
    const records = decodeBatch(entry.payload).flatMap((record): MetadataRecord[] =>
      record.name !== 'finalizedLevel' ? [record] : level === null ? [] : [{ ...record, value: { level } }],
    )
    quorum.replay({ ...entry, payload: encodeBatch(records) })
  }
  return cluster
}

function lead(cluster: Cluster): void {
  cluster.quorum.lead()
  cluster.time.pass(10)
}

function raises({ quorum }: Cluster): number {
  const records = quorum.entries.flatMap(({ payload }) => decodeBatch(payload))
  return records.filter((record) => record.name === 'finalizedLevel' && record.value.level === OLDEST_LEVEL).length
}

test('the protocol version covers the newest level', () => {
  expect(PROTOCOL_VERSION).toBeGreaterThanOrEqual(NEWEST_LEVEL)
})

test.each([null, 9, 10])('a cluster at level %s is raised while its other nodes are down', (level) => {
  const cluster = stoppedAt(level)
  lead(cluster)
  expect(metadataLevel(cluster.controller.image)).toBe(OLDEST_LEVEL)
  expect(cluster.broker(1).join().last('registered')).toBeDefined()
  expect(cluster.partition('t').replicas).toEqual([1, 2])
})

test.each([
  ['c101:9', 10],
  ['c101:9', 11],
  ['b2:9000', 1],
  ['b2:9000', 11],
])('the controller stops and writes nothing while %s runs protocol %i', (address, version) => {
  const cluster = stoppedAt(10)
  cluster.dials.hellos.set(address, { clusterId: 'the-cluster', version })
  const { index } = cluster.quorum
  expect(() => lead(cluster)).toThrow(`an earlier version of Millrace still runs at ${address}`)
  expect([cluster.controller.active, cluster.quorum.index]).toEqual([false, index + 1])
})

test.each([
  ['this release', 10, { clusterId: 'the-cluster', version: PROTOCOL_VERSION }],
  ['another cluster', 10, { clusterId: 'another', version: 9 }],
  ['the previous release in a finalized cluster', 11, { clusterId: 'the-cluster', version: 11 }],
])('a node of %s is no obstacle', (_, level, hello) => {
  const cluster = stoppedAt(level)
  cluster.dials.hellos.set('b2:9000', hello)
  lead(cluster)
  expect([cluster.controller.active, metadataLevel(cluster.controller.image)]).toEqual([true, OLDEST_LEVEL])
})

test('an older broker is redirected before the level is raised, and refused from the decision on', () => {
  const cluster = stoppedAt(10)
  const old = cluster.broker(2)
  old.open({ version: 10 })
  cluster.time.pass(10)
  expect(old.frames).toMatchObject([{ kind: 'notLeader' }])
  cluster.quorum.delayMs = null
  lead(cluster)
  old.open({ version: 10 })
  old.register({ version: 10 })
  cluster.time.pass(20)
  expect(old.last('registrationRefused')).toMatchObject({
    retriable: false,
    message: expect.stringContaining('level 11, and the node supports only level 10: upgrade it'),
  })
})

test.each([1, 2, 3, 4, 5, 6, 7, 8])('failovers at any moment raise the level exactly once (seed %i)', (seed) => {
  const random = new SeededRandom(`migration/${seed}`)
  const cluster = stoppedAt([null, 9, 10][random.below(3)] ?? null)
  cluster.quorum.delayMs = null
  for (let term = 0; term < 5; term++) {
    cluster.quorum.lead()
    cluster.time.pass(random.below(4))
    if (random.below(3) === 0) cluster.quorum.commit()
    cluster.quorum.follow(101)
    cluster.time.pass(random.below(4))
    expect(cluster.controller.active).toBe(false)
  }
  cluster.quorum.delayMs = 1
  lead(cluster)
  expect(raises(cluster)).toBe(1)
})
