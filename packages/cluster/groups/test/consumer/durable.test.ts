import { ErrorCode } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { validateConsumerCommit, validateOffsetFetch } from '../../src/offsets/commit-checks.ts'
import { claim, Consumer, GroupHarness, SESSION_MS } from './harness.ts'

function settled(): { readonly group: GroupHarness; readonly a: Consumer; readonly b: Consumer } {
  const group = new GroupHarness()
  group.topics.set('t', 4)
  const a = new Consumer(group, 'a', ['t'])
  const b = new Consumer(group, 'b', ['t'])
  for (let round = 0; round < 3; round++) for (const consumer of [a, b]) consumer.beat()
  return { group, a, b }
}

describe('a consumer group that is loaded from its log', () => {
  test('has the same state, and its members notice nothing', () => {
    const { group, a, b } = settled()
    const before = group.group.describe()
    group.reload()
    expect(group.group.describe()).toEqual(before)
    expect(a.shortBeat()).toMatchObject({ error: ErrorCode.NONE, memberEpoch: a.epoch, assignment: null })
    expect(b.shortBeat().error).toBe(ErrorCode.NONE)
    expect(group.records).toEqual([])
  })

  test('restarts the sessions of its members', () => {
    const { group } = settled()
    group.nowMs += SESSION_MS * 3
    group.reload()
    expect(group.group.dueMs).toBe(group.nowMs)
    group.tick()
    expect(group.group.dueMs).toBe(group.nowMs + SESSION_MS)
    group.tick(SESSION_MS - 1)
    expect(group.group.size).toBe(2)
    group.tick(1)
    expect(group.group.size).toBe(0)
  })

  test('still waits for revoked partitions, for a whole rebalance timeout', () => {
    const { group, a, b } = settled()
    const c = new Consumer(group, 'c', ['t'])
    c.beat()
    for (const consumer of [a, b]) consumer.shortBeat()
    group.nowMs += 30_000
    group.reload()
    for (const afterMs of [20_000, 20_000, 19_999]) {
      group.tick(afterMs)
      for (const consumer of [a, b, c]) consumer.shortBeat()
    }
    expect(group.group.size).toBe(3)
    expect(group.group.dueMs).toBeLessThanOrEqual(group.nowMs + 1)
    group.tick(1)
    expect(group.group.size).toBe(2)
    expect(group.rebalances.flatMap(({ causes }) => causes)).not.toContainEqual(
      expect.objectContaining({ reason: 'session-timeout' }),
    )
  })

  test('detects topics that have changed in the meantime', () => {
    const { group, a } = settled()
    group.topics.set('t', 8)
    group.reload()
    group.tick()
    expect(a.shortBeat().memberEpoch).toBeGreaterThan(3)
    expect(group.rebalances.at(-1)?.causes ?? []).not.toContainEqual(
      expect.objectContaining({ reason: 'session-timeout' }),
    )
  })

  test('is the same after compaction', () => {
    const { group, a, b } = settled()
    a.beat()
    group.say({ memberId: 'b', memberEpoch: b.epoch, rackId: 'moved' })
    const before = group.group.describe()
    const last = new Map(group.log.map((record, at) => [Buffer.from(record.key).toString('hex'), at]))
    const compacted = group.log.filter((record, at) => last.get(Buffer.from(record.key).toString('hex')) === at)
    expect(compacted.length).toBeLessThan(group.log.length)
    group.log.splice(0, group.log.length, ...compacted)
    group.reload()
    const byId = (description: typeof before) =>
      [...description.members].sort((x, y) => (x.memberId < y.memberId ? -1 : 1))
    expect(byId(group.group.describe())).toEqual(byId(before))
    expect(a.shortBeat().error).toBe(ErrorCode.NONE)
  })

  test('does not exist after its tombstones', () => {
    const { group } = settled()
    group.say({ memberId: 'a', memberEpoch: -1 })
    group.say({ memberId: 'b', memberEpoch: -1 })
    expect(group.group.exists).toBe(true)
    group.remove()
    expect(group.group.exists).toBe(false)
    group.reload()
    expect(group.group.exists).toBe(false)
    expect(group.log.at(-1)?.value).toBeNull()
    expect(group.join('n', ['t']).memberEpoch).toBe(2)
  })
})

describe('an offset commit', () => {
  const topic = (group: GroupHarness): string => group.topics.byName('t')?.id ?? ''

  test('is accepted in the current epoch, and in an older one for partitions owned since then', () => {
    const { group, a, b } = settled()
    const own = a.owned[0]?.partitions[0] as number
    const other = b.owned[0]?.partitions[0] as number
    const { epoch } = a
    const check = (memberId: string, at: number, partition: number): ErrorCode =>
      validateConsumerCommit(group.group.replayed, claim(memberId, at), topic(group), partition)
    expect(check('a', epoch, own)).toBe(ErrorCode.NONE)
    expect(check('a', epoch, other), 'in the current epoch the coordinator does not ask').toBe(ErrorCode.NONE)
    group.topics.set('t', 6)
    a.beat()
    expect(a.epoch).toBe(epoch + 1)
    expect(check('a', epoch, own)).toBe(ErrorCode.NONE)
    expect(check('a', epoch, other)).toBe(ErrorCode.STALE_MEMBER_EPOCH)
    const fresh = a.owned[0]?.partitions.find((partition) => partition >= 4) as number
    expect(check('a', epoch, fresh), 'given in the newer epoch').toBe(ErrorCode.STALE_MEMBER_EPOCH)
    expect(check('a', epoch + 2, own)).toBe(ErrorCode.STALE_MEMBER_EPOCH)
    expect(check('a', -1, own)).toBe(ErrorCode.STALE_MEMBER_EPOCH)
    expect(check('nobody', epoch, own)).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
    group.reload()
    expect(check('a', epoch, own), 'after the coordinator moved').toBe(ErrorCode.NONE)
    expect(check('a', epoch, fresh)).toBe(ErrorCode.STALE_MEMBER_EPOCH)
  })

  test('is refused from a fenced member', () => {
    const { group, a, b } = settled()
    const own = a.owned[0]?.partitions[0] as number
    group.tick(SESSION_MS - 1)
    b.shortBeat()
    group.tick(1)
    expect(validateConsumerCommit(group.group.replayed, claim('a', a.epoch), topic(group), own)).toBe(
      ErrorCode.UNKNOWN_MEMBER_ID,
    )
  })

  test('is checked by member epoch, as are offset fetches', () => {
    const { group, a } = settled()
    expect(validateOffsetFetch(group.group.replayed, 'a', a.epoch)).toBe(ErrorCode.NONE)
    expect(validateOffsetFetch(group.group.replayed, 'a', a.epoch - 1)).toBe(ErrorCode.STALE_MEMBER_EPOCH)
    expect(validateOffsetFetch(group.group.replayed, 'nobody', 1)).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
  })
})

describe('a completed rebalance reports', () => {
  test('its causes, its duration and the moved partitions', () => {
    const group = new GroupHarness()
    group.topics.set('t', 4)
    const a = new Consumer(group, 'a', ['t'], { clientId: 'app-1' })
    const b = new Consumer(group, 'b', ['t'], { clientId: 'app-2' })
    a.beat()
    expect(group.rebalances).toEqual([
      {
        groupId: 'g',
        generation: 2,
        causes: [{ reason: 'joined', memberId: 'a', clientId: 'app-1', detail: '' }],
        startedMs: group.nowMs,
        endedMs: group.nowMs,
        members: 1,
        moved: 4,
        moves: [{ topic: null, topicId: group.topics.byName('t')?.id, partitions: [0, 1, 2, 3], from: null, to: 'a' }],
      },
    ])
    const startedMs = group.nowMs
    b.beat()
    group.nowMs += 100
    a.beat()
    a.beat()
    group.nowMs += 50
    b.beat()
    expect(group.rebalances[1]).toEqual({
      groupId: 'g',
      generation: 3,
      causes: [{ reason: 'joined', memberId: 'b', clientId: 'app-2', detail: '' }],
      startedMs,
      endedMs: startedMs + 150,
      members: 2,
      moved: 2,
      moves: [{ topic: null, topicId: group.topics.byName('t')?.id, partitions: [0, 2], from: 'a', to: 'b' }],
    })
    expect([...group.group.describeMembers()]).toMatchObject([
      { memberId: 'a', clientId: 'app-1', assigned: [{ topic: 't', partitions: [1, 3] }] },
      { memberId: 'b', clientId: 'app-2', assigned: [{ topic: 't', partitions: [0, 2] }] },
    ])
    group.say({ memberId: 'a', memberEpoch: -1 })
    b.beat()
    expect(group.rebalances[2]).toMatchObject({
      causes: [{ reason: 'left', memberId: 'a', clientId: 'app-1' }],
      moved: 2,
    })
    group.tick(SESSION_MS)
    expect(group.rebalances[3]).toMatchObject({
      causes: [{ reason: 'session-timeout', memberId: 'b' }],
      members: 0,
      moved: 0,
    })
    expect(group.group.rebalances).toEqual(group.rebalances)
  })

  test('at most 20 rebalances per group', () => {
    const group = new GroupHarness()
    group.topics.set('t', 1)
    const a = new Consumer(group, 'a', ['t'])
    for (let partitions = 1; partitions <= 30; partitions++) {
      group.topics.set('t', partitions)
      a.beat()
    }
    expect(group.rebalances).toHaveLength(30)
    expect(group.group.rebalances).toEqual(group.rebalances.slice(-20))
  })
})
