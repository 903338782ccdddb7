import { describe, expect, it } from 'vitest'
import { diagnoseGroup, type GroupFacts } from '../../src/judge/groups.ts'

const NOW = Date.UTC(2026, 11, 23, 14, 32)
const MINUTE = 60_000

const position = (partition: number, stillMinutes: number | null) => ({
  topic: 'orders',
  partition,
  offset: 48_211_906,
  unread: 6_060,
  stillSinceMs: stillMinutes === null ? null : NOW - stillMinutes * MINUTE,
})

function judge(change: Partial<GroupFacts>) {
  const group: GroupFacts = {
    name: 'billing',
    members: 3,
    unread: 6_060,
    behindMs: 1_000,
    positions: [],
    unreadGrowth: null,
    emptySinceMs: null,
    timeouts: null,
    ...change,
  }
  return diagnoseGroup(group, NOW)
}

describe('a group', () => {
  it('that is caught up has no finding', () => {
    expect(judge({ unread: 0 })).toEqual({ finding: null, because: null })
  })

  it('that is stuck has a finding that names its offset, but blames no record', () => {
    const { finding, because } = judge({ behindMs: 33 * MINUTE, positions: [position(3, null), position(9, 33)] })
    expect(because).toBe('is stuck')
    expect(finding).toMatchObject({
      kind: 'group-stands-still',
      message:
        'Group billing is 33 min behind: the consumer of partition 9 of topic orders has committed nothing past offset 48211906.',
      fix: expect.stringContaining('millrace consume orders --partition 9 --from offset:48211906 --count 10') as string,
      subject: { type: 'group', name: 'billing', topic: 'orders', partition: 9, offset: 48_211_906 },
      sinceMs: NOW - 33 * MINUTE,
    })
    expect(finding?.subject?.isCause).toBeUndefined()
  })

  it('of type share gets only a warning for a record that stays unfinished', () => {
    expect(judge({ isShare: true, positions: [position(9, 33)] }).finding).toMatchObject({
      severity: 'warning',
      message: 'Share group billing has not finished offset 48211906 of partition 9 of topic orders for 33 min.',
    })
  })

  it('that commits occasionally is not stuck', () => {
    expect(judge({ positions: [position(0, 4)] }).finding).toBeNull()
  })

  it('whose members were never seen gets a warning once its records wait, unless it commits or has finished', () => {
    const waiting = { members: 0, behindMs: 3 * MINUTE }
    expect(judge(waiting).finding).toMatchObject({
      severity: 'warning',
      message: 'Group billing has no members, and 6,060 records are unread.',
    })
    expect(judge({ ...waiting, lastCommitMs: NOW - MINUTE }).finding).toBeNull()
    expect(judge({ ...waiting, hasFinished: true }).finding).toBeNull()
  })

  it('that has lost its members is a problem', () => {
    expect(judge({ members: 0 })).toEqual({ finding: null, because: 'has no members' })
    const { finding } = judge({ members: 0, emptySinceMs: NOW - 12 * MINUTE })
    expect(finding?.message).toBe('Group billing has had no members for 12 min, and 6,060 records are unread.')
  })

  it('whose consumer is killed at the same offset again and again is stuck, also between two attempts', () => {
    const empty = { members: 0, emptySinceMs: NOW - MINUTE, positions: [position(9, 33)] }
    expect(judge({ ...empty, lastMemberMs: NOW - 2 * MINUTE }).finding?.kind).toBe('group-stands-still')
    expect(judge({ ...empty, lastMemberMs: NOW - 32 * MINUTE }).because).toBe('has no members')
  })

  it('whose application is restarting has no finding', () => {
    expect(judge({ members: 0, emptySinceMs: NOW - MINUTE })).toEqual({ finding: null, because: 'has no members' })
  })

  it('that is far behind says whether it catches up', () => {
    const far = { behindMs: 48 * MINUTE }
    expect(judge({ ...far, unreadGrowth: 500 }).finding?.message).toBe(
      'Group billing is 48 min behind: 6,060 records are unread, and it consumes more slowly than records are produced.',
    )
    expect(judge({ ...far, unreadGrowth: -500 }).finding).toMatchObject({
      message: 'Group billing is 48 min behind: 6,060 records are unread, and it is catching up.',
      fix: null,
    })
  })

  it('whose members time out says which setting they exceed', () => {
    const { finding } = judge({ unread: 0, timeouts: { session: 0, rebalance: 4 } })
    expect(finding).toMatchObject({ kind: 'members-time-out', fix: expect.stringContaining('max.poll') as string })
  })
})
