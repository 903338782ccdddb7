import assert from 'node:assert/strict'
import { ErrorCode, ZERO_UUID } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { createGroupShard, encodeGroupRecord } from '../../src/index.ts'
import { compacted, ShardHarness } from '../shard-harness.ts'
import type { JoinGroupResponse, OffsetCommitResponse, OffsetFetchResponse } from '../shapes.ts'
import { SeededRandom } from '../../../runtime/src/random.ts'

/** A log entry: a transactional record, or the marker that ends a transaction. */
type Written = { readonly producerId: number; readonly key: Uint8Array; readonly value: Uint8Array | null } | Ended
interface Ended {
  readonly producerId: number
  readonly commit: boolean
}

class Transactions {
  readonly harness = new ShardHarness()
  private readonly log: Written[] = []

  commit(producerId: number, offset: number, member: { memberId?: string; generation?: number } = {}): ErrorCode {
    const { shard, nowMs } = this.harness
    let answer: OffsetCommitResponse | null = null
    const { records, transactional, responses } = shard.handle(
      {
        kind: 'txnOffsetCommit',
        groupId: 'g',
        memberId: '',
        groupInstanceId: null,
        generation: -1,
        ...member,
        producerId,
        producerEpoch: 3,
        topics: [
          {
            name: 't',
            id: 'AAAAAAAAAAAAAAAAAAAAAA',
            partitions: [{ partition: 0, offset, leaderEpoch: 0, metadata: '' }],
          },
        ],
        reply: (response: OffsetCommitResponse) => (answer = response),
      },
      nowMs,
    )
    assert.deepEqual(records, [])
    for (const { key, value } of transactional?.records ?? []) this.log.push({ producerId, key, value })
    for (const { reply, response } of responses) reply(response)
    return (answer as unknown as OffsetCommitResponse).topics[0]?.partitions[0]?.error as ErrorCode
  }

  end(producerId: number, commit: boolean): void {
    this.log.push({ producerId, commit })
    this.harness.shard.transactionEnded?.(producerId, commit)
  }

  /** Simulates a failover, in which a new coordinator loads the group from the log. */
  failOver(): void {
    this.harness.reload()
    const { shard } = this.harness
    for (const entry of this.log)
      if ('commit' in entry) shard.transactionEnded?.(entry.producerId, entry.commit)
      else shard.replay(entry.key, entry.value, entry.producerId)
  }

  /** Fetches the offset with `requireStable`, and returns the offset or the error. */
  stable(): number | string {
    const { shard, nowMs } = this.harness
    let answer: OffsetFetchResponse | null = null
    const topics = [{ name: 't', partitions: [0] }]
    const reply = (response: OffsetFetchResponse): void => void (answer = response)
    const request = { kind: 'offsetFetch', groupId: 'g', memberId: null, memberEpoch: -1, topics, reply } as const
    const { responses } = shard.handle({ ...request, requireStable: true }, nowMs)
    for (const pending of responses) pending.reply(pending.response)
    const [found] = (answer as unknown as OffsetFetchResponse).topics[0]?.partitions ?? []
    return found?.error === ErrorCode.UNSTABLE_OFFSET_COMMIT ? 'unstable' : (found?.offset ?? 'none')
  }

  get offset(): number | undefined {
    return this.harness.fetch(['t:0'])['t:0']
  }
}

describe('offsets that are committed in a transaction', () => {
  test('are not given to a consumer that wants stable offsets until the transaction ends', () => {
    const transactions = new Transactions()
    expect(transactions.commit(7, 100)).toBe(ErrorCode.NONE)
    for (const load of [() => {}, () => transactions.failOver()]) {
      load()
      expect([transactions.offset, transactions.stable()]).toEqual([-1, 'unstable'])
    }
    transactions.end(7, true)
    expect([transactions.offset, transactions.stable()]).toEqual([100, 100])
    transactions.failOver()
    expect(transactions.stable()).toBe(100)
  })

  test('are forgotten when it is aborted', () => {
    const transactions = new Transactions()
    transactions.commit(7, 100)
    transactions.end(7, false)
    expect([transactions.offset, transactions.stable()]).toEqual([-1, -1])
    expect(transactions.harness.shard.group('g')).toBeNull()
  })

  test('make their group visible while the transaction is open', () => {
    const transactions = new Transactions()
    const { harness } = transactions
    const state = (): string | undefined => harness.shard.group('g')?.state
    transactions.commit(7, 100)
    expect(state()).toBe('Empty')
    transactions.failOver()
    expect(state()).toBe('Empty')
    harness.nowMs += 2 * harness.config.offsetsRetentionMs
    harness.took(harness.shard.tick(harness.nowMs))
    expect(state()).toBe('Empty')
    harness.took(harness.shard.partitionsDeleted([{ topic: 't', from: 0 }]))
    expect(state()).toBeUndefined()
  })

  test('of several producers count in the order of the log, whoever commits last', () => {
    const transactions = new Transactions()
    transactions.commit(7, 100)
    transactions.commit(8, 110)
    transactions.end(8, true)
    expect(transactions.stable()).toBe(110)
    transactions.end(7, true)
    expect(transactions.offset).toBe(110)
    transactions.failOver()
    expect(transactions.offset).toBe(110)
  })

  test.each([false, true])(
    'stay pending when an older transaction of the same partition is committed (new coordinator: %s)',
    (isNew) => {
      const transactions = new Transactions()
      transactions.commit(7, 100)
      transactions.commit(8, 110)
      transactions.end(7, true)
      if (isNew) transactions.failOver()
      expect([transactions.offset, transactions.stable()]).toEqual([100, 'unstable'])
      transactions.end(8, true)
      expect(transactions.offset).toBe(110)
    },
  )

  test('do not replace an offset that was committed without a transaction after them', () => {
    const transactions = new Transactions()
    transactions.commit(7, 100)
    transactions.harness.commit({ 't:0': 200 })
    transactions.end(7, true)
    expect(transactions.offset).toBe(200)
  })

  test.each([
    ['the offset', { kind: 'offsetDelete', groupId: 'g', topics: [{ name: 't', partitions: [0] }] }],
    ['the group', { kind: 'deleteGroup', groupId: 'g' }],
    ['the topic', null],
  ] as const)('do not count if %s is deleted before the transaction ends', (_, request) => {
    const transactions = new Transactions()
    const { harness } = transactions
    harness.commit({ 'u:0': 1 })
    transactions.commit(7, 100)
    if (request === null) harness.took(harness.shard.partitionsDeleted([{ topic: 't', from: 0 }]))
    else harness.ask((reply) => ({ ...request, reply }))
    expect(harness.records).toContainEqual(
      expect.objectContaining({ key: { groupId: 'g', topic: 't', partition: 0 }, value: null }),
    )
    expect(transactions.stable()).toBe(-1)
    transactions.end(7, true)
    expect(transactions.offset).toBe(-1)
  })

  test.each([true, false])(
    'do not make a group lose its pattern when compaction leaves its member records after them (%s)',
    (commit) => {
      const harness = new ShardHarness()
      harness.topics.set('t', 1)
      harness.beat('a', 0, { topicNames: [], topicRegex: 't' })
      const first = new Set(harness.log)
      harness.beat('b', 0, { topicNames: [], topicRegex: 't' })
      harness.beat('a', -1)
      const left = compacted(harness.log)
      const shard = createGroupShard(harness.config, harness.topics, new SeededRandom('2'))
      for (const { key, value } of left.filter((record) => first.has(record))) shard.replay(key, value)
      const value = { offset: 5, leaderEpoch: -1, metadata: '', commitMs: harness.nowMs, topicId: ZERO_UUID }
      const offset = encodeGroupRecord({
        name: 'offsetCommit',
        key: { groupId: 'g', topic: 't', partition: 0 },
        value: { ...value, expireMs: -1, ownExpireMs: -1 },
      })
      shard.replay(offset.key, offset.value, 7)
      shard.transactionEnded?.(7, commit)
      for (const { key, value: bytes } of left.filter((record) => !first.has(record))) shard.replay(key, bytes)
      shard.loaded(harness.nowMs)
      // The tick must write nothing. If the replay had lost the member's regex subscription, the tick would revoke the
      // member's partitions.
      expect(shard.tick(harness.nowMs).records).toEqual([])
    },
  )

  test('are not lost when the offset before them expires', () => {
    const transactions = new Transactions()
    const { harness } = transactions
    harness.commit({ 't:0': 1 })
    harness.nowMs += 2 * harness.config.offsetsRetentionMs
    transactions.commit(7, 100)
    harness.took(harness.shard.tick(harness.nowMs))
    transactions.end(7, true)
    expect(transactions.offset).toBe(100)
  })

  test('are refused from an older member epoch with an error that is not fatal to producers', () => {
    const transactions = new Transactions()
    const { harness } = transactions
    harness.topics.set('t', 1)
    const { memberEpoch } = harness.beat('a', 0)
    expect(transactions.commit(7, 1, { memberId: 'a', generation: memberEpoch })).toBe(ErrorCode.NONE)
    expect(transactions.commit(7, 1, { memberId: 'a', generation: memberEpoch - 1 })).toBe(ErrorCode.ILLEGAL_GENERATION)
    expect(transactions.commit(7, 1, { memberId: 'b', generation: memberEpoch })).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
  })

  test('are refused from a member of an older generation, and from an unknown one', () => {
    const transactions = new Transactions()
    const [{ memberId, generation }] = transactions.harness.stable(1) as [JoinGroupResponse]
    expect(transactions.commit(7, 1, { memberId, generation })).toBe(ErrorCode.NONE)
    expect(transactions.commit(7, 1, { memberId, generation: generation - 1 })).toBe(ErrorCode.ILLEGAL_GENERATION)
    expect(transactions.commit(7, 1, { memberId: 'stranger' })).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
    expect(transactions.commit(7, 1), 'versions before 3 name no member').toBe(ErrorCode.NONE)
  })
})
