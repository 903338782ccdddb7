import type { CommittedOffset, GroupListing, LogDir, TopicMetadata } from '@millrace/client'
import { describe, expect, it } from 'vitest'
import { judgeGroup } from '../../src/judge/groups.ts'
import { BrokerTrack } from '../../src/watch/broker-track.ts'
import { GroupTrack } from '../../src/watch/group-track.ts'
import { TopicTrack } from '../../src/watch/topic-track.ts'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const GB = 1e9

function topic(topicId = 'one'): TopicTrack {
  const place = { leader: 1, leaderEpoch: 0, replicas: [1], isr: [1], offlineReplicas: [] }
  const partitions = [0, 1].map((partition) => ({ partition, ...place }))
  const metadata: TopicMetadata = { name: 't', topicId, internal: false, partitions, fetchedAt: 0 }
  return new TopicTrack(metadata)
}

const committed = (partition: number, offset: number): CommittedOffset => ({
  topic: 't',
  partition,
  offset,
  leaderEpoch: -1,
  metadata: '',
})

/** A group with members that reads 100 records a minute from each partition, as long as `reads` allows it. */
function life(minutes: number, reads: (partition: number, minute: number) => boolean) {
  const listing: GroupListing = { groupId: 'g', protocolType: 'consumer', state: 'Stable', type: 'consumer' }
  const group = new GroupTrack(listing)
  const track = topic()
  const topics = new Map([['t', track]])
  const offsets = [0, 0]
  for (let minute = 0; minute <= minutes; minute++) {
    const atMs = minute * MINUTE
    track.endsAt([100 * minute, 100 * minute], atMs)
    for (const partition of [0, 1]) if (reads(partition, minute)) offsets[partition] = 100 * minute
    group.rosterAt({ members: 2, coordinator: 1 }, atMs)
    group.offsetsAt(
      offsets.map((offset, partition) => committed(partition, offset)),
      topics,
      atMs,
    )
    group.ageAt(topics, atMs)
  }
  return { group, topics, judged: judgeGroup(group.judged(), minutes * MINUTE) }
}

describe('a group', () => {
  it('that reads all is not behind', () => {
    const { group, judged } = life(30, () => true)
    expect(group.state(null)).toMatchObject({ unread: 0, behindMs: 0, topics: ['t'], members: 2 })
    expect(judged).toEqual({ finding: null, because: null })
  })

  it('that stops in one partition is told the record, the time and since when', () => {
    const { group, judged } = life(30, (partition, minute) => partition === 0 || minute <= 10)
    expect(group.state(null).unread).toBe(2_000)
    expect((group.state(null).behindMs ?? 0) / MINUTE).toBeCloseTo(20, 0)
    expect(judged.finding).toMatchObject({
      kind: 'group-stands-still',
      subject: { topic: 't', partition: 1, offset: 1_000 },
      sinceMs: 11 * MINUTE,
    })
  })

  it('that is stuck is known to do so when its offsets could not be read once', () => {
    const { group, topics } = life(30, (partition, minute) => partition === 0 || minute <= 10)
    group.offsetsAt(null, topics, 31 * MINUTE)
    group.offsetsAt([committed(0, 3_000), committed(1, 1_000)], topics, 32 * MINUTE)
    expect(judgeGroup(group.judged(), 32 * MINUTE).finding).toMatchObject({ sinceMs: 11 * MINUTE })
  })

  it('has not read everything because a partition has no leader, and is still judged by the others', () => {
    const { group } = life(30, () => false)
    const track = topic()
    const topics = new Map([['t', track]])
    track.endsAt([3_000, null], 31 * MINUTE)
    group.offsetsAt([committed(0, 0), committed(1, 0)], topics, 31 * MINUTE)
    group.ageAt(topics, 31 * MINUTE)
    expect(judgeGroup(group.judged(), 31 * MINUTE).finding).toMatchObject({ kind: 'group-stands-still' })
    group.offsetsAt([committed(1, 0)], topics, 32 * MINUTE)
    group.ageAt(topics, 32 * MINUTE)
    expect(group.state(null)).toMatchObject({ unread: null, behindMs: null, topics: ['t'] })
    // The topic has no such partition.
    group.offsetsAt([committed(2, 0)], topics, 33 * MINUTE)
    expect(group.state(null).unread).toBe(0)
  })

  it.each([
    [2, 'group-stands-still'],
    [0, 'group-behind'],
  ])('with %i members that reads nothing is found after the clock was set back', (members, kind) => {
    const { group, topics } = life(30, () => false)
    for (const atMs of [1_000 * HOUR, -HOUR, -HOUR + 6 * MINUTE]) {
      group.rosterAt({ members, coordinator: 1 }, atMs)
      group.offsetsAt([committed(0, 1)], topics, atMs)
    }
    expect(judgeGroup(group.judged(), -HOUR + 6 * MINUTE).finding).toMatchObject({ kind })
  })

  it('that reads every four minutes does not stand still', () => {
    expect(life(31, (_, minute) => minute % 4 === 0).judged.finding).toBeNull()
  })

  it('begins anew in a topic that was created again, and misses no record that retention has deleted', () => {
    const { group, topics } = life(30, () => false)
    const created = topic('two')
    created.endsAt([50, 50], 31 * MINUTE)
    created.starts[0] = 40
    const offsets = [committed(0, 0), committed(1, 0)]
    group.offsetsAt(offsets, new Map([['t', created]]), 31 * MINUTE)
    expect(group.waiting.map(({ unread, stillSinceMs }) => [unread, stillSinceMs])).toEqual([
      [10, 31 * MINUTE],
      [50, 31 * MINUTE],
    ])
    group.offsetsAt(null, topics, 32 * MINUTE)
    expect(group.state(null)).toMatchObject({ unread: null, topics: [] })
  })
})

describe('a topic', () => {
  it('tells bytes from the sizes of its records, until the nodes count them', () => {
    const track = topic()
    track.settings = { own: new Map(), minInSync: 1, isCompacted: false }
    track.starts.push(0, 0)
    track.endsAt([1_000, 0], 0)
    track.sizesAt({ total: 100_000, partitions: new Map([[0, 100_000]]) }, 0)
    track.endsAt([1_600, 0], MINUTE)
    expect(track.state([])).toMatchObject({ recordsPerSecond: 10, readPerSecond: null, bytesOnDisks: 100_000 })
    expect(track.writtenPerSecond).toBeCloseTo(1_000)
    track.trafficAt({ written: 0, read: 0 }, MINUTE)
    track.trafficAt({ written: 120_000, read: 180_000 }, 2 * MINUTE)
    expect(track.state([])).toMatchObject({ writtenPerSecond: 2_000, readPerSecond: 3_000 })
    // The clock is set back.
    track.trafficAt({ written: 120_000, read: 240_000 }, MINUTE)
    expect(track.state([])).toMatchObject({ writtenPerSecond: 2_000, readPerSecond: 3_000 })
  })

  it('can be asked again for the ages of old records after its end has gone back', () => {
    const trail = topic().trail(0)
    trail.add({ offset: 100, timeMs: HOUR })
    trail.addOlder([{ offset: 50, timeMs: 0 }])
    trail.add({ offset: 90, timeMs: 2 * HOUR })
    expect([trail.covers(60), trail.hasOlder]).toEqual([false, false])
  })
})

describe('a broker', () => {
  const directory = (path: string, usedGb: number): LogDir =>
    ({ path, error: null, totalBytes: 1_000 * GB, usableBytes: (1_000 - usedGb) * GB }) as unknown as LogDir

  it('counts a disk with two directories once, and tells when it is full', () => {
    const broker = new BrokerTrack()
    for (let minute = 0; minute < 60; minute++)
      broker.directoriesAt([directory('/a', 900 + minute / 10), directory('/b', 900 + minute / 10)], minute * MINUTE)
    expect(broker.totalBytes).toBe(1_000 * GB)
    expect((broker.growthBytesPerHour ?? 0) / GB).toBeCloseTo(6, 1)
    expect(((broker.fullAtMs ?? 0) - 59 * MINUTE) / HOUR).toBeCloseTo(94.1 / 6, 0)
  })

  it('has no forecast before it has been watched for some minutes, or if nothing grows', () => {
    const broker = new BrokerTrack()
    for (let minute = 0; minute < 9; minute++) broker.directoriesAt([directory('/a', 900 + minute)], minute * MINUTE)
    expect(broker.growthBytesPerHour).toBeNull()
    for (let minute = 9; minute < 90; minute++) broker.directoriesAt([directory('/a', 908)], minute * MINUTE)
    expect(broker).toMatchObject({ growthBytesPerHour: 0, fullAtMs: null })
  })
})
