import type { TopicMetadata } from '@millrace/client'
import { expect, it } from 'vitest'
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
