import { count, streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import type { SourceNode } from '../../../src/graph/node.ts'
import type { SubTopology } from '../../../src/graph/topology.ts'
import { startOffsetsById } from '../../../src/run/resume/changelog-start-offsets.ts'
import type { ChangelogStartOffsets } from '../../../src/run/resume/offset-metadata.ts'
import { offsetsToCommit, committedState } from '../../../src/run/resume/progress.ts'
import type { ChannelTimes } from '../../../src/task/event-time.ts'

/** The default of `offset.metadata.max.bytes`. */
const MAX_METADATA = 4096

it.each([3, 400, 3000])('a task downstream of %i idle partitions commits their watermarks', (partitions) => {
  const app = streams('counts')
  const orders = app.stream('orders').keyBy(() => 'all')
  orders.aggregate('all', { n: count() })
  const subTopology = app.topology().parts.find(({ stores }) => stores.length > 0) as SubTopology
  const [{ name, topic }] = subTopology.sources as [SourceNode]
  const start = Date.UTC(2026, 0, 1)
  // Each partition had its last record at some time of the last minute.
  const channels = Array.from({ length: partitions }, (_, partition) => {
    const time = start + ((partition * 7919) % 60_000)
    return [`0_${partition}`, [time, time + 10_000 + ((partition * 31) % 200)]] as const
  })
  const times: ChannelTimes = { '': [start, null], ...Object.fromEntries(channels) }
  const [offset] = offsetsToCommit(
    subTopology,
    {
      offsets: [{ topic, partition: 0, offset: 1 }],
      times: { [name]: times },
    },
    1,
  )
  expect(offset?.metadata?.length).toBeLessThanOrEqual(MAX_METADATA)
  const committed = [{ topic, partition: 0, offset: 1, leaderEpoch: -1, metadata: offset?.metadata ?? '' }]
  const found = committedState(subTopology, 0, committed).times[name]
  expect(found).toEqual(partitions < 1000 ? times : { '': [start, null] })
})

it('a task finds its changelog start offsets in the commit of a topic that it no longer reads', () => {
  const partOf = (topics: readonly string[]): SubTopology => {
    const app = streams('counts')
    app.stream(topics).aggregate('all', { n: count() })
    return app.topology().parts[0] as SubTopology
  }
  const [before, after] = [partOf(['orders', 'refunds']), partOf(['refunds'])]
  const startOffsets = startOffsetsById(before, { all: 7 })
  const offsetOf = (topic: string, known: { startOffsets?: ChangelogStartOffsets }) =>
    offsetsToCommit(before, { offsets: [{ topic, partition: 0, offset: 1 }], times: {}, ...known }, 1).map(
      (commit) => ({
        leaderEpoch: -1,
        metadata: '',
        ...commit,
      }),
    )
  // Earlier releases stored the changelog start offsets in the offset metadata of only one input topic.
  const committed = [...offsetOf('refunds', {}), ...offsetOf('orders', { startOffsets })]
  expect(committedState(after, 0, committed)).toMatchObject({ committed: 'own', startOffsets })
})

it('an offset that was set for an added input does not restart the adoption of emitted rows', () => {
  const app = streams('counts')
  const users = app.table('users')
  users.groupBy(() => 'all').aggregate('all', { n: count() })
  app.stream('views').join('viewed', users, {}, (view) => view)
  const part = app.topology().parts[0] as SubTopology
  const offsets = [{ topic: 'users', partition: 0, offset: 1 }]
  const own = offsetsToCommit(part, { offsets, times: {}, adopting: [], startOffsets: startOffsetsById(part, {}) }, 1)
  expect(committedState(part, 0, [...own, { topic: 'views', partition: 0, offset: 7 }]).adopting).toEqual([])
})
