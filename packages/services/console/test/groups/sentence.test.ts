import type { GroupMember } from '@millrace/client'
import { expect, test } from 'vitest'
import { countScale, groupCharts, timeScale } from '../../src/pages/groups/group-charts.ts'
import type { GroupDetails, GroupPartition } from '../../src/pages/groups/group-reading.ts'
import { renderExplanation, headline } from '../../src/pages/groups/sentence.ts'
import { finding, group, NO_HISTORY, NOW_MS, series, snapshot } from '../snapshot.ts'

const MEMBER: GroupMember = {
  memberId: 'billing-1-x',
  instanceId: null,
  clientId: 'billing-1',
  host: '/10.4.1.21',
  rack: null,
  assignment: [],
  target: null,
  epoch: -1,
  newer: null,
}

const topicPartition = (partition: number, lag: number, behindMs: number | null = null): GroupPartition => ({
  topic: 'orders',
  partition,
  offset: 100 - lag,
  end: 100,
  lag,
  member: MEMBER,
  behindMs,
})

const details = (change: Partial<GroupDetails>): GroupDetails => ({
  name: 'billing',
  isShare: false,
  state: 'Stable',
  coordinator: null,
  members: [MEMBER],
  partitions: [topicPartition(0, 0)],
  rebalances: null,
  ...change,
})

const NOTHING = { finding: null, state: null }

test('the headline says whether a group has lag, and whether it has members', () => {
  expect(headline(details({}), NOTHING)).toBe('billing has read all records.')
  expect(headline(details({ partitions: [topicPartition(0, 1, 300)] }), NOTHING)).toBe(
    'billing is keeping up. 1 record is unread.',
  )
  expect(headline(details({ members: [], partitions: [topicPartition(0, 2)] }), NOTHING)).toBe(
    'billing has no members, and 2 records wait for it.',
  )
  expect(headline(details({ members: [], partitions: [] }), NOTHING)).toBe('billing has neither members nor offsets.')
  const unstarted = [topicPartition(0, 0), { ...topicPartition(1, 0), offset: null, lag: null }]
  expect(headline(details({ partitions: unstarted }), NOTHING)).toBe(
    'The lag of billing is unknown: it has committed no offset in 1 partition.',
  )
  const late = { finding: null, state: group('billing', { behindMs: 48_000, because: 'is catching up' }) }
  expect(headline(details({ partitions: [topicPartition(0, 20)] }), late)).toBe(
    'billing is 48 s behind: it has not read 20 records.',
  )
  expect(renderExplanation(details({}), late, NOW_MS).text.trim()).toBe('It is catching up.')
})

test('a finding becomes the headline, followed by its explanation', () => {
  const timeout = {
    startedMs: NOW_MS - 60_000,
    durationMs: 3_000,
    causes: [{ reason: 'session-timeout', memberId: 'a', clientId: 'a', detail: '' }],
  }
  const stuck = details({
    partitions: [topicPartition(0, 90, 2_000_000), topicPartition(1, 2, 1_000), topicPartition(2, 3, 2_000)],
    rebalances: [timeout, { ...timeout, startedMs: NOW_MS - 34 * 60_000 }],
  })
  const judgement = { finding: finding({ message: 'Group billing stands still. Its log says why.' }), state: null }
  expect(headline(stuck, judgement)).toBe('Group billing stands still.')
  expect(renderExplanation(stuck, judgement, NOW_MS).text.trim()).toBe(
    'Its log says why. Since 13:58 members have timed out 2 times. The other 2 partitions are at most 2 s behind.',
  )
})

test('scales have two round levels above the highest value', () => {
  const texts = ({ levels }: ReturnType<typeof countScale>): readonly string[] => levels.map(({ text }) => text)
  expect(texts(timeScale(33 * 60_000))).toEqual(['20 min', '40 min'])
  expect(texts(timeScale(5 * 86_400_000))).toEqual(['3 days', '6 days'])
  expect(texts(countScale(6_060))).toEqual(['4,000', '8,000'])
  expect(texts(countScale(0))).toEqual(['1', '2'])
})

test('a chart has a text alternative, and a group without history has no chart', () => {
  const request = { history: { ...NO_HISTORY, timeLag: () => series(0, 2_009_000) }, snapshot: snapshot() }
  expect(groupCharts(details({}), request).text).toContain('now 33 min 29 s, at most 33 min 29 s')
  const none = { startMs: 0, stepMs: 60_000, values: [] }
  const unknown = { ...NO_HISTORY, timeLag: () => none, offsetLag: () => none }
  expect(groupCharts(details({}), { ...request, history: unknown }).text).toContain('No history yet')
})

test("a group is not reported as caught up if a partition's end offset is unknown", () => {
  const lost = { ...topicPartition(1, 50), end: null, lag: null }
  for (const members of [[], [MEMBER]])
    for (const partitions of [[lost], [topicPartition(0, 0), lost]])
      expect
        .soft(headline(details({ members, partitions }), NOTHING))
        .toBe('The lag of billing is unknown: 1 partition is deleted or without a leader.')
})

test('a chart does not take the last known value for the present one', () => {
  const old = () => ({ startMs: NOW_MS - 120_000, stepMs: 60_000, values: [0, 0, Number.NaN] })
  const history = { ...NO_HISTORY, timeLag: old, offsetLag: old }
  expect(groupCharts(details({}), { history, snapshot: snapshot() }).text).not.toContain('now 0')
})

test('a group is said to keep up only if the age of each unread record is known and low', () => {
  const earlier = { finding: null, state: group('billing', { unread: 0, behindMs: 0 }) }
  const old = details({ partitions: [topicPartition(0, 8, 1_440_000)] })
  expect(headline(old, earlier)).toBe('billing is 24 min behind: it has not read 8 records.')
  const ageless = details({ partitions: [topicPartition(0, 8)] })
  expect(headline(ageless, NOTHING)).toBe('billing has not read 8 records.')
  const elsewhere = { finding: null, state: group('billing', { topics: ['mails'], behindMs: 0 }) }
  expect(headline(ageless, elsewhere)).toBe('billing has not read 8 records.')
  expect(headline(ageless, earlier)).toBe('billing is keeping up. 8 records are unread.')
})
