import { describe, expect, test } from 'vitest'
import { assignment } from '../consumer-bytes.ts'
import { encodeGroupRecord } from '../../src/index.ts'
import { ShardHarness } from '../shard-harness.ts'
import type { JoinGroupResponse } from '../shapes.ts'

const DAY_MS = 86_400_000
const CHECK_MS = 600_000

/** A group that committed once, and whose members then read nothing for more than a week. */
interface QuietGroup {
  readonly harness: ShardHarness
  readonly leave: () => void
}

function ofConsumers(): QuietGroup {
  const harness = new ShardHarness()
  harness.topics.set('t', 1)
  const { memberEpoch } = harness.beat('a', 0)
  harness.commit({ 't:0': 500 }, { memberId: 'a', generation: memberEpoch })
  harness.nowMs += 8 * DAY_MS
  harness.beat('a', memberEpoch)
  return { harness, leave: () => void harness.beat('a', -1) }
}

function ofClassicMembers(): QuietGroup {
  const harness = new ShardHarness()
  harness.topics.set('t', 1)
  const [{ memberId, generation }] = harness.stable(1) as [JoinGroupResponse]
  harness.commit({ 't:0': 500 }, { memberId, generation })
  harness.nowMs += 8 * DAY_MS
  harness.heartbeat({ memberId, generation })
  return { harness, leave: () => void harness.leave({ memberId }) }
}

/** A group with members of both protocols. `last` is the type of the member that leaves last. */
function ofBoth(last: 'classic' | 'consumer'): QuietGroup {
  const { harness, leave } = ofConsumers()
  const { memberId } = harness.joinNew().response
  const leaveClassic = (): void => void harness.leave({ memberId })
  const [first, second] = last === 'classic' ? [leave, leaveClassic] : [leaveClassic, leave]
  return {
    harness,
    leave: () => {
      first()
      second()
    },
  }
}

describe.each([
  ['consumers', ofConsumers],
  ['classic members', ofClassicMembers],
  ['both, a classic member last', () => ofBoth('classic')],
  ['both, a consumer last', () => ofBoth('consumer')],
])('the offsets of a group of %s', (_, quietGroup) => {
  test.each([false, true])('are kept for a week after the last member has left (new coordinator: %s)', (isNew) => {
    const { harness, leave } = quietGroup()
    harness.advance(CHECK_MS)
    leave()
    harness.advance(3 * DAY_MS)
    if (isNew) harness.reload()
    harness.advance(4 * DAY_MS - CHECK_MS)
    expect(harness.fetch()).toEqual({ 't:0': 500 })
    harness.advance(3 * CHECK_MS)
    expect(harness.fetch()).toEqual({})
    expect([...harness.shard.groups()]).toEqual([])
  })

  test('are kept for a week after an operator has committed them by hand', () => {
    const { harness, leave } = quietGroup()
    leave()
    harness.advance(6 * DAY_MS)
    harness.commit({ 't:0': 400 })
    harness.advance(6 * DAY_MS)
    expect(harness.fetch()).toEqual({ 't:0': 400 })
  })

  test('do not expire because a client asked for a member id and went away', () => {
    const { harness, leave } = quietGroup()
    leave()
    harness.join()
    harness.reload()
    harness.advance(DAY_MS)
    expect(harness.fetch()).toEqual({ 't:0': 500 })
  })
})

describe('the offsets of an empty group', () => {
  test('are checked once per interval, even if there are very many', () => {
    const harness = new ShardHarness()
    const id = harness.topics.set('t', 25_000)
    const partitions = Array.from({ length: 25_000 }, (_, partition) => {
      return { partition, offset: 1, leaderEpoch: -1, metadata: '' }
    })
    harness.commit({}, { topics: [{ name: 't', id, partitions }] })
    harness.nowMs += CHECK_MS
    harness.took(harness.shard.tick(harness.nowMs))
    expect(harness.shard.nextDueMs).toBe(harness.nowMs + CHECK_MS)
  })

  test('are kept for a week after an upgrade from a version that did not store when the group became empty', () => {
    const { harness, leave } = ofConsumers()
    leave()
    const group = { name: 'consumerGroup', key: { groupId: 'g' } } as const
    const generation = harness.shard.group('g')?.generation ?? 0
    harness.log.push(encodeGroupRecord({ ...group, value: { epoch: generation, metadataHash: 0, emptyMs: -1 } }))
    harness.reload()
    harness.advance(4 * DAY_MS)
    harness.reload()
    harness.advance(3 * DAY_MS - CHECK_MS)
    expect(harness.fetch()).toEqual({ 't:0': 500 })
    harness.advance(3 * CHECK_MS)
    expect(harness.fetch()).toEqual({})
  })

  test.each([30, -30])('do not expire when the clock was wrong by %i days at the start, and is set right', (days) => {
    const harness = new ShardHarness()
    harness.topics.set('t', 1)
    // The monotonic clock is set from the wall clock at startup, so it stays wrong long after the wall clock is fixed.
    harness.nowMs += (30 + days) * DAY_MS
    harness.wrongMs = -days * DAY_MS
    harness.reload()
    harness.commit({ 't:0': 5 })
    harness.advance(DAY_MS)
    expect(harness.fetch()).toEqual({ 't:0': 5 })
    harness.nowMs += harness.wrongMs
    harness.wrongMs = 0
    harness.reload()
    harness.advance(DAY_MS)
    expect(harness.fetch()).toEqual({ 't:0': 5 })
  })

  /**
   * Commits an offset while both of the coordinator's clocks are `days` days behind, and then corrects the wall clock.
   * The monotonic clock stays behind.
   */
  function committedLate(days: number, retentionMs = -1): ShardHarness {
    const harness = new ShardHarness()
    harness.topics.set('t', 1)
    harness.commit({ 't:0': 5 }, { retentionMs })
    return Object.assign(harness, { wrongMs: days * DAY_MS })
  }

  function startAgain(harness: ShardHarness): void {
    harness.nowMs += harness.wrongMs
    harness.wrongMs = 0
    harness.reload()
  }

  test.each([
    ['the usual', -1, 7 * DAY_MS],
    ['their own', DAY_MS, DAY_MS],
  ])(
    "are kept for %s retention time if the previous coordinator's clock was behind until it died",
    (_, retentionMs, keptMs) => {
      const harness = committedLate(30, retentionMs)
      startAgain(harness)
      harness.advance(CHECK_MS)
      startAgain(harness)
      harness.advance(keptMs - CHECK_MS)
      expect(harness.fetch()).toEqual({ 't:0': 5 })
      harness.advance(3 * CHECK_MS)
      expect(harness.fetch()).toEqual({})
    },
  )

  test('keep their full retention time when a clock that was six days behind is corrected before a failover', () => {
    const harness = committedLate(6)
    harness.advance(CHECK_MS)
    startAgain(harness)
    harness.advance(6 * DAY_MS)
    expect(harness.fetch()).toEqual({ 't:0': 5 })
    harness.advance(DAY_MS + CHECK_MS)
    expect(harness.fetch()).toEqual({})
  })

  test('do not expire when the clock is ahead while a coordinator starts, and for long afterwards', () => {
    const harness = new ShardHarness()
    harness.topics.set('t', 1)
    harness.commit({ 't:0': 5 })
    harness.nowMs += 30 * DAY_MS
    harness.reload()
    harness.advance(DAY_MS)
    expect(harness.fetch()).toEqual({ 't:0': 5 })
  })

  test('expire in time, however often the coordinator changes', () => {
    const harness = new ShardHarness()
    harness.topics.set('t', 1)
    harness.commit({ 't:0': 5 })
    for (let day = 1; day < 7; day++) {
      harness.advance(DAY_MS)
      harness.reload()
    }
    expect(harness.fetch()).toEqual({ 't:0': 5 })
    harness.advance(DAY_MS + CHECK_MS)
    expect(harness.fetch()).toEqual({})
  })

  test('do not expire when the clock jumps ahead for some time', () => {
    const harness = new ShardHarness()
    harness.commit({ 't:0': 5 })
    harness.wrongMs = 30 * DAY_MS
    harness.advance(DAY_MS)
    harness.wrongMs = 0
    expect(harness.fetch()).toEqual({ 't:0': 5 })
  })
})

/** A group with one member for each topic that it reads. */
class Readers {
  readonly harness = new ShardHarness({ initialRebalanceDelayMs: 0 })
  private readonly members = new Map<string, { memberId: string; generation: number }>()
  private readonly isClassic: boolean

  /** Sets up a group whose offset for the topic `quiet` is older than the retention time. */
  constructor(protocol: string) {
    this.isClassic = protocol === 'classic'
    for (const topic of ['busy', 'quiet']) this.harness.topics.set(topic, 1)
    this.harness.commit({ 'quiet:0': 500 })
    this.join('busy')
    this.join('quiet')
    this.pass(8)
  }

  get offset(): number | undefined {
    return this.harness.fetch(['quiet:0'])['quiet:0']
  }

  join(topic: string): void {
    const { harness, members, isClassic } = this
    if (isClassic) members.set(topic, harness.join({ topics: [topic] }).response)
    else
      members.set(topic, { memberId: topic, generation: harness.beat(topic, 0, { topicNames: [topic] }).memberEpoch })
    this.rebalance(topic)
  }

  leave(topic: string): void {
    const { memberId = '' } = this.members.get(topic) ?? {}
    this.members.delete(topic)
    if (this.isClassic) this.harness.leave({ memberId })
    else this.harness.beat(memberId, -1)
    this.rebalance()
  }

  pass(days: number): void {
    const { harness } = this
    harness.nowMs += days * DAY_MS + CHECK_MS
    for (const member of this.members.values()) {
      if (this.isClassic) harness.heartbeat(member)
      else member.generation = harness.beat(member.memberId, member.generation).memberEpoch
    }
    harness.advance(6000)
  }

  private rebalance(first = ''): void {
    if (!this.isClassic) return
    const { harness, members } = this
    const topics = [...members.keys()].toSorted((a, b) => Number(b === first) - Number(a === first))
    const joins = topics.map((topic) => harness.join({ memberId: members.get(topic)?.memberId ?? '', topics: [topic] }))
    const assignments = Object.fromEntries(
      [...members].map(([topic, { memberId }]) => [memberId, assignment({ [topic]: [0] })]),
    )
    for (const [at, { response }] of joins.entries()) {
      members.set(topics[at] as string, { ...response })
      harness.sync(response, assignments)
    }
  }
}

describe.each(['classic', 'consumer'])(
  'the old offset of a quiet topic in a %s group that also reads another',
  (protocol) => {
    test.each([
      ['its member has left', false],
      ['all have left, and the other member is back', true],
    ])('is kept for a week after %s, however often the coordinator changes', (_, isEmptied) => {
      const readers = new Readers(protocol)
      if (isEmptied) readers.leave('busy')
      readers.leave('quiet')
      if (isEmptied) readers.join('busy')
      for (const days of [0, 3, 3]) {
        readers.pass(days)
        readers.harness.reload()
      }
      expect(readers.offset).toBe(500)
      readers.pass(1)
      expect(readers.offset).toBe(-1)
    })

    test('gets a full retention period again after a member has briefly subscribed', () => {
      const readers = new Readers(protocol)
      readers.leave('quiet')
      for (const days of [0, 6]) readers.pass(days)
      readers.join('quiet')
      readers.leave('quiet')
      readers.harness.reload()
      for (const days of [0, 6]) readers.pass(days)
      expect(readers.offset).toBe(500)
    })
  },
)
