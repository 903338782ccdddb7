import { runSteps, concatBytes, overrideLimits } from '@millrace/base'
import { IncrementalAlterConfigsApi } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import type { QuorumListener } from '../src/index.ts'
import { Cluster } from './cluster.ts'
import type { FakeBroker } from './cluster.ts'

const TOPICS = Array.from({ length: 20 }, (_, i) => `t${i}`)
const THROTTLED = 'leader.replication.throttled.replicas'

/** Returns a setting value of the maximum size that is different for each `number`. */
const throttled = (number: number): string => `${number}:1${',0:1'.repeat(8190)}`

const many = (replica: number, count: number): number[][] => Array.from({ length: count }, () => [replica])

describe('the metadata sent to a broker', () => {
  test('continues after the last entry that the broker applied', () => {
    const { cluster, brokers } = Cluster.led([1, 2])
    const [one, two] = brokers as [FakeBroker, FakeBroker]
    one.break()
    two.createTopic('t', [[2]])
    one.frames.splice(0)
    one.join()
    expect(one.all('snapshot')).toEqual([])
    expect(
      one
        .all('records')
        .flatMap(({ entries }) => entries)
        .map(({ index }) => index),
    ).toEqual([cluster.quorum.index])
    expect(one.image.topicByName('t')).not.toBeNull()
  })

  test('is a snapshot if the broker has no metadata', () => {
    const { cluster, brokers } = Cluster.led([1])
    brokers[0]?.createTopic('t', [[1]])
    expect(cluster.broker(2).join().image.topicByName('t')).not.toBeNull()
  })

  test('is a snapshot after the controller itself was restored from one', () => {
    const { cluster, brokers } = Cluster.led([1])
    const [one] = brokers as [FakeBroker]
    one.createTopic('t', [[1]])
    const other = new Cluster()
    other.time.turn(() => {
      runSteps(listenerOf(other).restore(concatBytes([...listenerOf(cluster).takeSnapshot()]), cluster.quorum.index, 1))
    })
    other.quorum.index = cluster.quorum.index
    other.quorum.commitIndex = cluster.quorum.index
    other.quorum.lead()
    const late = other.broker(2).join({ appliedIndex: 1 })
    expect(late.all('snapshot').length).toBeGreaterThan(0)
    expect(late.image.topicByName('t')).not.toBeNull()
  })

  test('is sent in chunks if it is large', () => {
    const { cluster, brokers } = Cluster.led([1])
    for (let i = 0; i < 4; i++) brokers[0]?.createTopic(`t${i}`, many(1, 5000))
    const late = cluster.broker(2).join()
    expect(late.all('snapshot').length).toBeGreaterThan(3)
    expect(late.image.topics.size).toBe(4)
    expect([...late.image.partitionsOf(1)].length).toBe(20_000)
    expect(late.heartbeat()?.fenced).toBe(false)
  })

  test('is compressed', () => {
    const { cluster, brokers } = Cluster.led([1])
    brokers[0]?.createTopic('in-snapshot', many(1, 500))
    const broker = cluster.broker(2).join()
    brokers[0]?.createTopic('in-entry', many(1, 500))
    const frames = [broker.last('snapshot'), broker.last('records')?.entries.at(-1)]
    expect(frames).toMatchObject([{ compressed: true }, { compressed: true }])
    expect([...broker.image.partitionsOf(1)]).toHaveLength(1000)
  })

  test('stops while the connection is full, and continues where it stopped', () => {
    const { cluster, brokers } = Cluster.led([1, 2])
    const [one, two] = brokers as [FakeBroker, FakeBroker]
    two.stalled = true
    for (let i = 0; i < 10; i++) one.createTopic(`t${i}`, many(1, 2000))
    expect(two.image.topics.size).toBe(0)
    expect(one.image.topics.size).toBe(10)
    two.flow()
    cluster.time.pass(5)
    expect(two.image.topics.size).toBe(10)
    expect(two.image.index).toBe(one.image.index)
  })

  test('delays neither other brokers nor replies to heartbeats', () => {
    const { brokers } = Cluster.led([1, 2])
    const [one, two] = brokers as [FakeBroker, FakeBroker]
    two.stalled = true
    for (let i = 0; i < 10; i++) one.createTopic(`t${i}`, many(1, 2000))
    two.frames.splice(0)
    two.heartbeat()
    two.flow()
    const before = two.frames.slice(
      0,
      two.frames.findIndex(({ kind }) => kind === 'heartbeatReply'),
    )
    const bytes = before.reduce(
      (sum, frame) =>
        sum + (frame.kind === 'records' ? frame.entries.reduce((all, { payload }) => all + payload.length, 0) : 0),
      0,
    )
    expect(bytes).toBeLessThan(600_000)
    expect(two.last('heartbeatReply')?.error).toBe(0)
  })

  test('is a snapshot again if the entries that the broker needs were removed', () => {
    const { cluster, brokers } = Cluster.led([1, 2])
    const [one, two] = brokers as [FakeBroker, FakeBroker]
    for (const topic of TOPICS) one.createTopic(topic, [[1]])
    two.stalled = true
    // The entries compress so well that they would never fill a connection of the usual size.
    using _limits = overrideLimits({ metadataQueuedBytes: 256 })
    // Write more than the 16 MiB of entries that the controller keeps.
    for (let i = 0; i < 30; i++) {
      throttle(one, throttled(i))
      two.heartbeat()
    }
    two.frames.splice(0)
    two.flow()
    cluster.time.pass(50)
    expect(two.all('snapshot').length).toBeGreaterThan(0)
    expect(two.image.index).toBe(one.image.index)
    for (const name of TOPICS) expect(two.image.configs({ kind: 'topic', name }).get(THROTTLED)).toBe(throttled(29))
  })
})

describe('brokers that start together', () => {
  /** Registers five brokers whose connections stall in mid-snapshot. A topic is created after each registration. */
  function coldStart(partitions = 5): { cluster: Cluster; one: FakeBroker; late: FakeBroker[] } {
    const { cluster, brokers } = Cluster.led([1])
    const [one] = brokers as [FakeBroker]
    for (const topic of TOPICS) one.createTopic(topic, many(1, partitions))
    const late = [2, 3, 4, 5, 6].map((id) => {
      const broker = cluster.broker(id)
      broker.stalled = true
      broker.join()
      one.createTopic(`after-${id}`, [[1]])
      return broker
    })
    return { cluster, one, late }
  }

  const snapshotsOf = (broker: FakeBroker): number[] => [...new Set(broker.all('snapshot').map(({ index }) => index))]
  const SMALL = { metadataFrameBytes: 256, metadataQueuedBytes: 512, metadataSendBytes: 512, snapshotTurnRecords: 7 }

  test('get the same snapshot, and then the entries after it', () => {
    using _ = overrideLimits({ ...SMALL, metadataHistoryBytes: 1 })
    const { cluster, one, late } = coldStart()
    for (const broker of late) broker.flow()
    cluster.time.pass(1000)
    const first = snapshotsOf(late[0] as FakeBroker)
    expect(first).toHaveLength(1)
    for (const broker of late) {
      expect(snapshotsOf(broker)).toEqual(first)
      expect(broker.image.snapshot()).toEqual(one.image.snapshot())
    }
    const last = cluster.broker(7).join()
    cluster.time.pass(1000)
    expect(snapshotsOf(last)).toEqual([cluster.quorum.index])
  })

  test('do not wait for one that reads nothing', () => {
    using _ = overrideLimits(SMALL)
    const { cluster, one, late } = coldStart()
    for (const broker of late.slice(1)) broker.flow()
    cluster.time.pass(1000)
    expect(late.map(({ image }) => image.index === one.image.index)).toEqual([false, true, true, true, true])
  })

  test('get it a few at a time, and the next one starts when a transfer ends or breaks', () => {
    using _ = overrideLimits({ ...SMALL, metadataTransfers: 2 })
    const { cluster, one, late } = coldStart()
    for (const broker of late.slice(2)) broker.flow()
    cluster.time.pass(1000)
    expect(late.slice(2).flatMap(snapshotsOf)).toEqual([])
    expect(late[4]?.heartbeat()?.error).toBe(0)
    late[0]?.break()
    cluster.time.pass(1000)
    expect(late.map(({ image }) => image.index === one.image.index)).toEqual([false, false, true, true, true])
  })

  test('overtake slow ones after the deadline, which then continue where they were', () => {
    using _ = overrideLimits({ ...SMALL, metadataTransfers: 2 })
    const { cluster, one, late } = coldStart(15)
    const afterSeconds = (seconds: number): boolean[] => {
      for (let second = 0; second < seconds; second++) {
        for (const broker of [one, ...late]) broker.sendHeartbeat({ wantFence: true })
        cluster.time.pass(1000)
        // Each broker except the last reads a few chunks per second.
        for (const broker of late.slice(0, 4)) {
          broker.flow()
          broker.stalled = true
        }
      }
      return late.map(({ snapshots }) => snapshots === 1)
    }
    late[4]?.flow()
    expect(afterSeconds(19)).toEqual([false, false, false, false, false])
    expect(afterSeconds(2)).toEqual([false, false, false, false, true])
    expect(afterSeconds(60)).toEqual([true, true, true, true, true])
    for (const broker of late) expect(broker.image.snapshot()).toEqual(one.image.snapshot())
    expect(cluster.log.lines.some(({ event }) => event.includes('snapshot slowly'))).toBe(true)
  })

  test('share a large snapshot even if their transfers do not overlap, until it is outdated', () => {
    const { cluster, brokers } = Cluster.led([1])
    brokers[0]?.createTopic('large', many(1, 2000))
    const join = (id: number): number[] => snapshotsOf(cluster.broker(id).join())
    expect(join(2)).toEqual(join(3))
    for (const wantFence of [true, false]) brokers[0]?.heartbeat({ wantFence })
    expect(join(4)).toEqual([cluster.quorum.index])
    cluster.time.pass(11_000)
    expect(join(5)).toEqual([cluster.quorum.index])
  })

  test('leave no older snapshot for a running broker that must replace its image', () => {
    const { cluster, brokers } = Cluster.led([1])
    const [one] = brokers as [FakeBroker]
    one.createTopic('large', many(1, 2000))
    cluster.broker(2).join()
    one.createTopic('later', [[1]])
    one.break()
    expect(snapshotsOf(one.join({ appliedIndex: -1 })).at(-1)).toBe(cluster.quorum.index)
  })

  test('get a newer snapshot if the entries after the shared one were removed', () => {
    using _ = overrideLimits({ ...SMALL, metadataHistoryBytes: 1, metadataHistoryPartitionBytes: 0 })
    const { cluster, one, late } = coldStart()
    for (const broker of late) broker.flow()
    cluster.time.pass(1000)
    expect(snapshotsOf(late[0] as FakeBroker)).toHaveLength(2)
    for (const broker of late) expect(broker.image.snapshot()).toEqual(one.image.snapshot())
  })
})

test('a broker that is far behind gets only entries from the next controller, as long as they are shorter than a snapshot', () => {
  using _ = overrideLimits({ metadataHistoryBytes: 1 })
  const { cluster, brokers } = Cluster.led([1, 2])
  const [one, two] = brokers as [FakeBroker, FakeBroker]
  one.createTopic('large', many(1, 1000))
  two.break()
  for (const topic of TOPICS) one.createTopic(topic, [[1]])
  cluster.quorum.follow(null)
  cluster.quorum.lead()
  two.frames.splice(0)
  two.join()
  expect(two.all('snapshot')).toEqual([])
  expect(two.image.topics.size).toBe(TOPICS.length + 1)
})

function listenerOf({ controller }: Cluster): QuorumListener {
  return controller as unknown as QuorumListener
}

function throttle(broker: FakeBroker, value: string): void {
  const configs = [{ name: THROTTLED, configOperation: 0, value }]
  const resources = TOPICS.map((resourceName) => ({ resourceType: 2, resourceName, configs }))
  broker.forward(IncrementalAlterConfigsApi, 1, { resources, validateOnly: false })
}
