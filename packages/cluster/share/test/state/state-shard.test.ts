import { type CoordinatorRecord, ErrorCode } from '@millrace/base'
import { expect, test } from 'vitest'
import {
  coordinatorKey,
  decodeSnapshotRecord,
  NO_STATE,
  StateAction,
  type StateOperation,
  statePartition,
  type StateResult,
  StateShard,
} from '../../src/index.ts'

const KEY = { groupId: 'a:b', topicId: 'ESIzRFVmd4iZqrvM3e7_AA', partition: 2 }
const BATCHES = [
  { firstOffset: 100, lastOffset: 101, deliveryState: 0, deliveryCount: 2 },
  { firstOffset: 105, lastOffset: 109, deliveryState: 2, deliveryCount: 1 },
]
const { NONE, FENCED_LEADER_EPOCH, FENCED_STATE_EPOCH, UNKNOWN_TOPIC_OR_PARTITION } = ErrorCode
const hex = (bytes: Uint8Array | null | undefined): string => Buffer.from(bytes ?? []).toString('hex')

class Harness {
  readonly topics = new Set([KEY.topicId])
  log: CoordinatorRecord[] = []
  wallMs = 1000
  incarnation = 0
  private nextEpoch = 7
  shard = this.newShard()

  run(action: keyof typeof StateAction, fields: Partial<StateOperation> = {}): StateResult {
    const operations = [{ ...NO_STATE, ...KEY, action: StateAction[action], ...fields }]
    const { records, responses } = this.shard.handle({ id: '', operations, reply: () => {} }, 0, this.wallMs)
    this.log.push(...records)
    const results = responses[0]?.response as unknown as StateResult[]
    return results[0] as StateResult
  }

  /** Compacts the log, and loads it into a new shard. */
  failOver(): void {
    const newest = new Map(this.log.map((record) => [hex(record.key), record]))
    this.log = [...newest.values()].filter(({ value }) => value !== null)
    this.shard = this.newShard()
    for (const { key, value } of this.log) this.shard.replay(key, value)
    this.log.push(...this.shard.loaded().records)
  }

  private newShard(): StateShard {
    const randomBelow = (): number => (this.nextEpoch += 1000) - 1000
    return new StateShard({
      randomBelow,
      hasTopic: (topicId) => this.topics.has(topicId),
      incarnation: () => this.incarnation,
    })
  }
}

test('a snapshot has the bytes that Kafka 4.3.1 writes', () => {
  const harness = new Harness()
  harness.run('create')
  harness.wallMs = 2000
  harness.run('write', { stateEpoch: 7, leaderEpoch: 3, startOffset: 100, deliveryCompleteCount: 5, batches: BATCHES })
  expect(hex(harness.log[1]?.key)).toBe('00000003613a62112233445566778899aabbccddeeff0000000002')
  expect(hex(harness.log[1]?.value)).toBe(
    '0000000000010000000700000003000000000000006400000000000003e800000000000007d003' +
      '00000000000000640000000000000065000002000000000000000069000000000000006d0200010001000400000005',
  )
})

test.each([
  ['a:b', 40],
  ['jobs', 11],
  ['grüße', 34],
])('the state of group %s is in the same partition as in Kafka', (groupId, partition) => {
  expect(statePartition(coordinatorKey({ ...KEY, groupId }), 50)).toBe(partition)
})

test('a state is restored only by a broker that has seen the undelete', () => {
  const harness = new Harness()
  const state = { leaderEpoch: 999, startOffset: 100, batches: BATCHES }
  expect(harness.run('restore', state).error).toBe(ErrorCode.COORDINATOR_NOT_AVAILABLE)
  harness.incarnation = 1000
  expect(harness.run('restore', state).error).toBe(NONE)
  expect(harness.run('read', { leaderEpoch: 1000 })).toMatchObject({ startOffset: 100, batches: BATCHES })
})

test('records of other types are ignored', () => {
  expect(decodeSnapshotRecord(Uint8Array.of(0, 1, 9), Uint8Array.of(9))).toBeNull()
})

test('a leader that has read the state fences earlier leaders, even after a coordinator failover', () => {
  const harness = new Harness()
  harness.run('create')
  const { stateEpoch } = harness.run('read', { leaderEpoch: 5 })
  harness.failOver()
  expect(harness.run('read', { leaderEpoch: 4 }).error).toBe(FENCED_LEADER_EPOCH)
  expect(harness.run('write', { leaderEpoch: 4, stateEpoch }).error).toBe(FENCED_LEADER_EPOCH)
  expect(harness.run('write', { leaderEpoch: 5, stateEpoch }).error).toBe(NONE)
})

test('every read and write goes through the log, even if it changes nothing', () => {
  const harness = new Harness()
  for (const action of ['create', 'read', 'read', 'write', 'write'] as const) harness.run(action, { stateEpoch: 7 })
  expect(harness.log).toHaveLength(5)
})

test('the state of a deleted topic is removed, even if the topic was deleted while there was no coordinator', () => {
  for (const notice of [(each: Harness) => each.shard.removeDeletedTopics(), (each: Harness) => each.failOver()]) {
    const harness = new Harness()
    harness.run('create')
    harness.topics.clear()
    notice(harness)
    expect(harness.run('summary').error).toBe(UNKNOWN_TOPIC_OR_PARTITION)
    expect(harness.run('create').error).toBe(ErrorCode.COORDINATOR_NOT_AVAILABLE)
  }
})

/** The expected state of a share partition. Each create or reset starts a new `incarnation`. */
interface Expected extends Pick<StateResult, 'leaderEpoch' | 'startOffset' | 'batches'> {
  readonly incarnation: number
}

test.each([1, 2, 3, 4, 5])('random operations, compactions and failovers agree with a model (seed %d)', (seed) => {
  let random = seed
  const below = (limit: number): number => (random = (random * 48_271) % 0x7fffffff) % limit
  const harness = new Harness()
  const model = new Map<string, Expected>()
  const lastRead = new Map<string, { readonly incarnation: number; readonly stateEpoch: number }>()
  for (let step = 0; step < 1000; step++) {
    if (below(20) === 0) harness.failOver()
    const groupId = ['a', 'a:', `a:${KEY.topicId}:2`][below(3)] as string
    const before = model.get(groupId)
    const { incarnation, stateEpoch } = lastRead.get(groupId) ?? { incarnation: -1, stateEpoch: -1 }
    const given = { leaderEpoch: below(4), startOffset: step, batches: BATCHES.slice(below(3)) }
    const action =
      (['create', 'reset', 'delete', 'read', 'read', 'write', 'write', 'write'] as const)[below(8)] ?? 'read'
    const result = harness.run(action, { groupId, stateEpoch, ...given })
    let error: ErrorCode = NONE
    let state = {}
    if (action === 'delete') model.delete(groupId)
    else if (action === 'create' || action === 'reset') {
      const fresh = { incarnation: step, leaderEpoch: -1, startOffset: step, batches: [] }
      model.set(groupId, action === 'create' ? (before ?? fresh) : fresh)
    } else if (before === undefined) error = UNKNOWN_TOPIC_OR_PARTITION
    else if (given.leaderEpoch < before.leaderEpoch) error = FENCED_LEADER_EPOCH
    else if (action === 'read') {
      state = { startOffset: before.startOffset, batches: before.batches }
      model.set(groupId, { ...before, leaderEpoch: given.leaderEpoch })
      lastRead.set(groupId, { incarnation: before.incarnation, stateEpoch: result.stateEpoch })
    } else if (incarnation === before.incarnation) model.set(groupId, { ...given, incarnation })
    else error = FENCED_STATE_EPOCH
    expect(result, `${action} in step ${step}`).toMatchObject({ error, ...state })
  }
})
