import { expect, test } from 'vitest'
import type { GroupDetails } from '../../src/pages/groups/group-reading.ts'
import { resetPane } from '../../src/pages/groups/reset-pane.ts'
import { formatCommand, type OffsetReset } from '../../src/pages/groups/reset.ts'
import { planReset } from '../../src/pages/groups/reset-plan.ts'
import { requestFor, textOf } from '../pages.ts'
import { snapshot, topic } from '../snapshot.ts'

const PARTITIONS = [0, 1, 2].map((partition) => ({
  topic: 'orders',
  partition,
  offset: 50,
  end: 100,
  lag: 50,
  member: null,
  behindMs: null,
}))
const GROUP: GroupDetails = {
  name: 'fraud',
  isShare: false,
  state: 'Empty',
  coordinator: null,
  members: [],
  partitions: PARTITIONS,
  rebalances: null,
}

/** Builds a reset that moves each partition to the corresponding offset in `wanted`. */
function rewindTo(...wanted: readonly number[]): OffsetReset {
  const topicPartitions = PARTITIONS.map(({ topic: name, partition, offset: from, end }, at) => ({
    topic: name,
    partition,
    from,
    start: 0,
    end,
    offset: wanted[at] ?? from,
  }))
  const target = { kind: 'time', ms: Date.UTC(2026, 11, 23, 14) } as const
  return {
    given: '2026-12-23 14:00',
    target,
    of: '',
    keepsUnread: true,
    plan: planReset(topicPartitions, true),
    topicIds: [],
    left: 0,
    isTooLarge: false,
  }
}

test('the command moves the same partitions', () => {
  const time = '--to-datetime 2026-12-23T14:00:00Z'
  expect(formatCommand(GROUP, rewindTo(1, 2, 3))).toBe(`millrace group reset-offsets fraud --all-topics ${time}`)
  expect(formatCommand(GROUP, rewindTo(1, 99, 3))).toBe(`millrace group reset-offsets fraud --topic orders:0,2 ${time}`)
})

test('the sum says what is read again, and which partitions stay', () => {
  const main = resetPane(GROUP, rewindTo(40, 40, 60), requestFor(snapshot()))
  expect(textOf({ main })).toContain('20 records are replayed. Partition 2 stays: 10 unread records would be skipped.')
  expect(textOf({ main })).toContain('Reset 2 partitions')
})

test('a streams application gets a warning that records would count twice in its state', () => {
  const request = requestFor(snapshot({ topics: [topic('fraud-totals-changelog')] }))
  expect(textOf({ main: resetPane(GROUP, rewindTo(40), request) })).toContain('counted twice')
  expect(textOf({ main: resetPane(GROUP, rewindTo(), request) })).not.toContain('counted twice')
  expect(textOf({ main: resetPane(GROUP, rewindTo(40), requestFor(snapshot())) })).not.toContain('counted twice')
})

test('a read-only console shows the command instead of the button', () => {
  const request = requestFor(snapshot())
  const { client } = request.visitor
  const visitor = { client, name: null, mayChange: false } as typeof request.visitor
  const { text } = resetPane(GROUP, rewindTo(40), { ...request, visitor })
  expect(text).toContain('This console is read-only.')
  expect(text).not.toContain('method="post"')
})
