import type { TopicMetadata } from '@millrace/client'
import { expect, it } from 'vitest'
import { GroupsReader } from '../../src/watch/groups-reader.ts'
import { Gaps, type Reading } from '../../src/watch/reading.ts'
import { TopicTrack } from '../../src/watch/topic-track.ts'

const DAY = 86_400_000
const NOW = 100 * DAY

it.each([1, 2, 3, Infinity])(
  'old records stay old if their leader is lost for %d questions about them',
  async (count) => {
    let lost = count
    const admin = {
      groups: {
        list: async () => [{ groupId: 'g', state: 'Empty', type: 'streams', protocolType: '' }],
        offsetsOfAll: async () => [[{ topic: 't', partition: 0, offset: 5 }]],
      },
      firstRecords: async () => [],
      // All records are younger than two days, and most of them older than one.
      partitionOffsets: async (asked: readonly unknown[], at: string | { timestamp: number }) => {
        const offset = typeof at === 'string' ? 100 : at.timestamp < NOW - 2 * DAY ? 0 : 99
        return asked.map(() => (lost-- > 0 ? null : offset))
      },
    }
    const slices = { pause: async () => undefined, rest: async () => undefined }
    const world = { now: () => 0, wallMs: () => NOW }
    const reading = { admin, gaps: new Gaps(), slices, world } as unknown as Reading
    const track = new TopicTrack({ name: 't', topicId: 'one', partitions: [{}] } as unknown as TopicMetadata)
    track.endsAt([100], NOW)
    const reader = new GroupsReader(null)
    await reader.refresh(reading, new Map([['t', track]]))
    lost = 0
    await reader.refresh(reading, new Map([['t', track]]))
    expect(Math.round((reader.tracks.get('g')?.state(null).behindMs ?? 0) / DAY)).toBe(3)
  },
)
