import type { CommittedOffset, GroupListing, LogDir, TopicMetadata } from '@millrace/client'
import { describe, expect, it } from 'vitest'
import { diagnoseGroup } from '../../src/judge/groups.ts'
import { BrokerTracker } from '../../src/watch/broker-tracker.ts'
import { GroupTracker } from '../../src/watch/group-tracker.ts'
import { TopicTracker } from '../../src/watch/topic-tracker.ts'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const GB = 1e9

function topic(topicId = 'one'): TopicTracker {
  const partitionState = { leader: 1, leaderEpoch: 0, replicas: [1], isr: [1], offlineReplicas: [] }
  const partitions = [0, 1].map((partition) => ({ partition, ...partitionState }))
  const metadata: TopicMetadata = { name: 't', topicId, internal: false, partitions, fetchedAt: 0 }
  return new TopicTracker(metadata)
}

const committed = (partition: number, offset: number): CommittedOffset => ({
  topic: 't',
  partition,
  offset,
  leaderEpoch: -1,
  metadata: '',
})

/** Simulates a group that reads 100 records a minute from each partition whenever `reads` returns true. */
function simulate(minutes: number, reads: (partition: number, minute: number) => boolean) {
  const listing: GroupListing = { groupId: 'g', protocolType: 'consumer', state: 'Stable', type: 'consumer' }
  const group = new GroupTracker(listing)
  const tracker = topic()
  const topics = new Map([['t', tracker]])
  const offsets = [0, 0]
  for (let minute = 0; minute <= minutes; minute++) {
    const atMs = minute * MINUTE
    tracker.recordEnds([100 * minute, 100 * minute], atMs)
    for (const partition of [0, 1]) if (reads(partition, minute)) offsets[partition] = 100 * minute
    group.recordMembership({ members: 2, coordinator: 1 }, atMs)
    group.recordOffsets(
      offsets.map((offset, partition) => committed(partition, offset)),
      topics,
      atMs,
    )
    group.updateTimeLag(topics, atMs)
  }
  return { group, topics, judged: diagnoseGroup(group.toFacts(), minutes * MINUTE) }
}

describe('a group', () => {
  it('that reads all is not behind', () => {
    const { group, judged } = simulate(30, () => true)
    expect(group.state(null)).toMatchObject({ unread: 0, behindMs: 0, topics: ['t'], members: 2 })
    expect(judged).toEqual({ finding: null, because: null })
  })

  it('that stops in one partition is reported with the record, the time and since when', () => {
    const { group, judged } = simulate(30, (partition, minute) => partition === 0 || minute <= 10)
    expect(group.state(null).unread).toBe(2_000)
    expect((group.state(null).behindMs ?? 0) / MINUTE).toBeCloseTo(20, 0)
    expect(judged.finding).toMatchObject({
      kind: 'group-stands-still',
      subject: { topic: 't', partition: 1, offset: 1_000 },
      sinceMs: 11 * MINUTE,
    })
  })

  it('that is stuck is still reported after one failed offset fetch', () => {
    const { group, topics } = simulate(30, (partition, minute) => partition === 0 || minute <= 10)
    group.recordOffsets(null, topics, 31 * MINUTE)
    group.recordOffsets([committed(0, 3_000), committed(1, 1_000)], topics, 32 * MINUTE)
    expect(diagnoseGroup(group.toFacts(), 32 * MINUTE).finding).toMatchObject({ sinceMs: 11 * MINUTE })
  })

  it('is not reported as caught up if a partition has no leader, and is still diagnosed from the others', () => {
    const { group } = simulate(30, () => false)
    const tracker = topic()
    const topics = new Map([['t', tracker]])
    tracker.recordEnds([3_000, null], 31 * MINUTE)
    group.recordOffsets([committed(0, 0), committed(1, 0)], topics, 31 * MINUTE)
    group.updateTimeLag(topics, 31 * MINUTE)
    expect(diagnoseGroup(group.toFacts(), 31 * MINUTE).finding).toMatchObject({ kind: 'group-stands-still' })
    group.recordOffsets([committed(1, 0)], topics, 32 * MINUTE)
    group.updateTimeLag(topics, 32 * MINUTE)
    expect(group.state(null)).toMatchObject({ unread: null, behindMs: null, topics: ['t'] })
    // An offset for a partition that does not exist is ignored.
    group.recordOffsets([committed(2, 0)], topics, 33 * MINUTE)
    expect(group.state(null)).toMatchObject({ unread: null, hasNoOffsets: true })
  })

  it.each([
    [2, 'group-stands-still'],
    [0, 'group-behind'],
  ])('with %i members that reads nothing is found after the clock was set back', (members, kind) => {
    const { group, topics } = simulate(30, () => false)
    for (const atMs of [1_000 * HOUR, -HOUR, -HOUR + 6 * MINUTE]) {
      group.recordMembership({ members, coordinator: 1 }, atMs)
      group.recordOffsets([committed(0, 1)], topics, atMs)
    }
    expect(diagnoseGroup(group.toFacts(), -HOUR + 6 * MINUTE).finding).toMatchObject({ kind })
  })

  it('that has committed nothing, as a sink that fails on its first record, has no lag of 0', () => {
    const { group, topics } = simulate(1, () => false)
    group.recordOffsets([], topics, 2 * MINUTE)
    group.updateTimeLag(topics, 2 * MINUTE)
    expect(group.state(null)).toMatchObject({ unread: null, behindMs: null, hasNoOffsets: true })
  })

  it('that reads every four minutes is not stuck', () => {
    expect(simulate(31, (_, minute) => minute % 4 === 0).judged.finding).toBeNull()
  })

  it('starts over in a recreated topic, and does not count deleted records as lag', () => {
    const { group, topics } = simulate(30, () => false)
    const created = topic('two')
    created.recordEnds([50, 50], 31 * MINUTE)
    created.starts[0] = 40
    const offsets = [committed(0, 0), committed(1, 0)]
    group.recordOffsets(offsets, new Map([['t', created]]), 31 * MINUTE)
    expect(group.lagging.map(({ unread, stillSinceMs }) => [unread, stillSinceMs])).toEqual([
      [10, 31 * MINUTE],
      [50, 31 * MINUTE],
    ])
    group.recordOffsets(null, topics, 32 * MINUTE)
    expect(group.state(null)).toMatchObject({ unread: null, topics: [] })
  })
})

describe('a topic', () => {
  it('estimates bytes from the sizes of its records, until the nodes count them', () => {
    const tracker = topic()
    tracker.settings = { own: new Map(), minInSync: 1, isCompacted: false }
    tracker.starts.push(0, 0)
    tracker.recordEnds([1_000, 0], 0)
    tracker.recordSizes({ total: 100_000, partitions: new Map([[0, 100_000]]) }, 0)
    tracker.recordEnds([1_600, 0], MINUTE)
    expect(tracker.state([])).toMatchObject({ recordsPerSecond: 10, readPerSecond: null, bytesOnDisks: 100_000 })
    expect(tracker.writtenPerSecond).toBeCloseTo(1_000)
    tracker.recordTraffic({ written: 0, read: 0 }, MINUTE)
    tracker.recordTraffic({ written: 120_000, read: 180_000 }, 2 * MINUTE)
    expect(tracker.state([])).toMatchObject({ writtenPerSecond: 2_000, readPerSecond: 3_000 })
    // The clock is set back.
    tracker.recordTraffic({ written: 120_000, read: 240_000 }, MINUTE)
    expect(tracker.state([])).toMatchObject({ writtenPerSecond: 2_000, readPerSecond: 3_000 })
  })

  it('can be asked again for the ages of old records after its end has gone back', () => {
    const trail = topic().offsetHistory(0)
    trail.add({ offset: 100, timeMs: HOUR })
    trail.addOlder([{ offset: 50, timeMs: 0 }])
    trail.add({ offset: 90, timeMs: 2 * HOUR })
    expect([trail.covers(60), trail.hasOlder]).toEqual([false, false])
  })
})

describe('a broker', () => {
  const directory = (path: string, usedGb: number): LogDir =>
    ({ path, error: null, totalBytes: 1_000 * GB, usableBytes: (1_000 - usedGb) * GB }) as unknown as LogDir

  it('counts a disk with two directories once, and predicts when it is full', () => {
    const broker = new BrokerTracker()
    for (let minute = 0; minute < 60; minute++)
      broker.recordDirectories(
        [directory('/a', 900 + minute / 10), directory('/b', 900 + minute / 10)],
        minute * MINUTE,
      )
    expect(broker.totalBytes).toBe(1_000 * GB)
    expect((broker.growthBytesPerHour ?? 0) / GB).toBeCloseTo(6, 1)
    expect(((broker.fullAtMs ?? 0) - 59 * MINUTE) / HOUR).toBeCloseTo(94.1 / 6, 0)
  })

  it('has no forecast before it has been watched for some minutes, or if nothing grows', () => {
    const broker = new BrokerTracker()
    for (let minute = 0; minute < 9; minute++)
      broker.recordDirectories([directory('/a', 900 + minute)], minute * MINUTE)
    expect(broker.growthBytesPerHour).toBeNull()
    for (let minute = 9; minute < 90; minute++) broker.recordDirectories([directory('/a', 908)], minute * MINUTE)
    expect(broker).toMatchObject({ growthBytesPerHour: 0, fullAtMs: null })
  })
})
