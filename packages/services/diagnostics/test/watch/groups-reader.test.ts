import type { TopicMetadata } from '@millrace/client'
import { expect, it } from 'vitest'
import { diagnoseGroup } from '../../src/judge/groups.ts'
import type { GroupTracker } from '../../src/watch/group-tracker.ts'
import { GroupsReader } from '../../src/watch/groups-reader.ts'
import { Gaps, type RefreshContext } from '../../src/watch/refresh-context.ts'
import { TopicTracker } from '../../src/watch/topic-tracker.ts'

const DAY = 86_400_000
const NOW = 100 * DAY

it.each([1, 2, 3, Infinity])('old records keep their age if their leader is missing for %d lookups', async (count) => {
  let lost = count
  const admin = {
    groups: {
      list: async () => [{ groupId: 'g', state: 'Empty', type: 'streams', protocolType: '' }],
      offsetsOfAll: async () => [[{ topic: 't', partition: 0, offset: 5 }]],
    },
    firstRecords: async () => [],
    // Simulate records that are all less than two days old, and mostly more than one day old.
    partitionOffsets: async (asked: readonly unknown[], at: string | { timestamp: number }) => {
      const offset = typeof at === 'string' ? 100 : at.timestamp < NOW - 2 * DAY ? 0 : 99
      return asked.map(() => (lost-- > 0 ? null : offset))
    },
  }
  const slices = { maybeYield: async () => undefined, yieldNow: async () => undefined }
  const world = { now: () => 0, wallMs: () => NOW }
  const context = { admin, gaps: new Gaps(), slices, world } as unknown as RefreshContext
  const tracker = new TopicTracker({ name: 't', topicId: 'one', partitions: [{}] } as unknown as TopicMetadata)
  tracker.recordEnds([100], NOW)
  const reader = new GroupsReader(null)
  await reader.refresh(context, new Map([['t', tracker]]))
  lost = 0
  await reader.refresh(context, new Map([['t', tracker]]))
  expect(Math.round((reader.trackers.get('g')?.state(null).behindMs ?? 0) / DAY)).toBe(3)
})

it('a group that stays at remote offsets gets its age from a slow bucket, and its records are fetched once', async () => {
  const partitions = Array.from({ length: 400 }, (_, partition) => ({ topic: 't', partition, offset: 5 }))
  let fetched = 0
  let nowMs = NOW
  const admin = {
    groups: {
      list: async () => [{ groupId: 'g', state: 'Empty', type: 'streams', protocolType: '' }],
      offsetsOfAll: async () => [partitions],
    },
    firstRecords: async (asked: readonly unknown[]) => {
      fetched += asked.length
      return asked.map(() => ({ offset: 5, state: 'found' }))
    },
    partitionOffsets: async (asked: readonly unknown[]) => {
      if (asked.length > 150) throw new Error('timed out')
      return asked.map(() => 99)
    },
  }
  const slices = { maybeYield: async () => undefined, yieldNow: async () => undefined }
  const world = { now: () => 0, wallMs: () => nowMs }
  const context = { admin, gaps: new Gaps(), slices, world } as unknown as RefreshContext
  const tracker = new TopicTracker({ name: 't', topicId: 'one', partitions } as unknown as TopicMetadata)
  tracker.recordEnds(
    partitions.map(() => 100),
    NOW,
  )
  Object.assign(tracker, { sizes: { remote: new Map() } })
  const reader = new GroupsReader(null)
  for (; nowMs < NOW + 3_600_000; nowMs += 300_000) await reader.refresh(context, new Map([['t', tracker]]))
  const aged = partitions.filter(({ partition }) => tracker.offsetHistory(partition).hasOlder)
  expect([aged.length, fetched]).toEqual([400, 400])
})

/** A group that has read 5 of the 100 records of topic `t`, which are an hour old. */
function lagging() {
  const cluster = { subscription: ['t'], failing: '' }
  const answer = async <T>(call: string, value: T): Promise<T> =>
    call === cluster.failing ? Promise.reject(new Error('timed out')) : value
  const admin = {
    groups: {
      list: () => answer('list', [{ groupId: 'g', state: 'Stable', type: 'consumer', protocolType: 'consumer' }]),
      describe: async () => {
        const members = [{ subscription: cluster.subscription, assignment: [] }]
        return [{ state: 'Stable', protocolType: 'consumer', coordinator: { id: 1 }, members }]
      },
      offsetsOfAll: () => answer('offsets', [[{ topic: 't', partition: 0, offset: 5, metadata: '' }]]),
    },
    firstRecords: async (asked: readonly unknown[]) =>
      asked.map(() => ({ offset: 5, state: 'found', timestamp: NOW - 3_600_000 })),
  }
  const slices = { maybeYield: async () => undefined, yieldNow: async () => undefined }
  const world = { now: () => 0, wallMs: () => NOW }
  const context = { admin, gaps: new Gaps(), slices, world } as unknown as RefreshContext
  const topic = new TopicTracker({ name: 't', topicId: 'one', partitions: [{}] } as unknown as TopicMetadata)
  topic.recordEnds([100], NOW)
  const reader = new GroupsReader(null)
  const read = async () => {
    await reader.refresh(context, new Map([['t', topic]]))
    const tracker = reader.trackers.get('g') as GroupTracker
    return { ...tracker.state(null), ...diagnoseGroup(tracker.toFacts(), NOW) }
  }
  return { cluster, read }
}

it.each(['list', 'offsets'])('the lag of groups is unknown while the request for their %s fails', async (failing) => {
  const { cluster, read } = lagging()
  expect(await read()).toMatchObject({ unread: 95, behindMs: 3_600_000 })
  cluster.failing = failing
  expect(await read()).toMatchObject({ unread: null, behindMs: null })
})

it('unread records in a topic without a subscriber are a warning but no lag, until a member subscribes', async () => {
  const { cluster, read } = lagging()
  cluster.subscription = ['other']
  const message = 'Group g has no member that subscribes to topic t, in which 95 records are unread.'
  expect(await read()).toMatchObject({ unread: null, finding: { severity: 'warning', message } })
  cluster.subscription = ['other', 't']
  expect(await read()).toMatchObject({ unread: 95, finding: { kind: 'group-behind' } })
})
