import { ErrorCode } from '@millrace/base'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { groupsConfig } from './consumer/harness.ts'
import { subscription } from './consumer-bytes.ts'
import { ShardHarness } from './shard-harness.ts'

const protocolsOf = (count: number, bytes = 0) =>
  Array.from({ length: count }, (_, at) => ({ name: `p${at}`, metadata: new Uint8Array(bytes) }))

test('ids have at most 10,000 characters', () => {
  const harness = new ShardHarness()
  const id = (length: number): string => 'x'.repeat(length)
  const joined = (said: Parameters<ShardHarness['join']>[0]): ErrorCode => harness.join(said).response.error
  const modern = (said: Parameters<ShardHarness['beat']>[2]): ErrorCode => harness.beat('m', 0, said).error
  const tooLong = [ErrorCode.MEMBER_ID_REQUIRED, ErrorCode.INVALID_GROUP_ID]
  expect([10_000, 10_001].map((length) => joined({ groupId: id(length) }))).toEqual(tooLong)
  expect(joined({ groupInstanceId: id(10_001) })).toBe(ErrorCode.INVALID_REQUEST)
  expect(joined({ protocols: [{ name: id(10_001), metadata: subscription(['t']) }] })).toBe(ErrorCode.INVALID_REQUEST)
  const commits = [10_000, 10_001].map((length) => harness.commit({ 't:0': 1 }, { groupId: id(length) }))
  expect(commits).toEqual([[ErrorCode.NONE], [ErrorCode.INVALID_GROUP_ID]])
  expect([10_000, 10_001].map((length) => modern({ groupId: 'a', rackId: id(length) }))).toEqual([0, 42])
})

test('a member has at most 100 protocols', () => {
  const errorOf = (count: number): ErrorCode =>
    new ShardHarness().join({ protocols: protocolsOf(count) }).response.error
  expect([100, 101].map(errorOf)).toEqual([ErrorCode.MEMBER_ID_REQUIRED, ErrorCode.INVALID_REQUEST])
})

test('a regular expression has at most 4,096 characters', () => {
  const errorOf = (length: number): ErrorCode =>
    new ShardHarness().beat('m', 0, { topicNames: [], topicRegex: 'a'.repeat(length) }).error
  expect([4096, 4097].map(errorOf)).toEqual([ErrorCode.NONE, ErrorCode.INVALID_REGULAR_EXPRESSION])
})

test('the members of a group have at most 100 different regular expressions', () => {
  const harness = new ShardHarness(groupsConfig({ maxSize: 1000 }))
  const errorOf = (member: string, topicRegex: string, epoch = 0): ErrorCode =>
    harness.beat(member, epoch, { topicNames: [], topicRegex }).error
  for (let at = 0; at < 100; at++) expect(errorOf(`m${at}`, `t${at}`)).toBe(ErrorCode.NONE)
  expect(errorOf('one-more', 'other')).toBe(ErrorCode.INVALID_REGULAR_EXPRESSION)
  expect(errorOf('one-more', 't7')).toBe(ErrorCode.NONE)
  expect(errorOf('m0', 't0', -1)).toBe(ErrorCode.NONE)
  expect(errorOf('one-more', 'other')).toBe(ErrorCode.NONE)
})

test('the topic names in the subscription of a member have at most 250,000 characters', () => {
  const errorOf = (count: number): ErrorCode => {
    const topicNames = Array.from({ length: count }, (_, at) => String(at).padStart(24, 't'))
    return new ShardHarness().beat('m', 0, { topicNames }).error
  }
  expect([10_000, 10_001].map(errorOf)).toEqual([ErrorCode.NONE, ErrorCode.INVALID_REQUEST])
})

test("a coordinator tracks the size of a group's member metadata", () => {
  const harness = new ShardHarness()
  const { memberId, generation } = harness.joinNew({ protocols: protocolsOf(2, 1000) }).response
  expect(harness.shard.group('g')?.memberBytes).toBe(2004)
  harness.sync({ memberId, generation }, { [memberId]: new Uint8Array(500) })
  expect(harness.shard.group('g')?.memberBytes).toBe(2504)
  harness.leave({ memberId })
  expect(harness.shard.group('g')?.memberBytes ?? 0).toBe(0)
  harness.beat('m', 0, { groupId: 'h', topicNames: ['t', 'long-name'] })
  expect(harness.shard.group('h')?.memberBytes).toBe(10)
})

test('long rebalance reasons are truncated and do not stay in memory', () => {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  const megabytes = (): number => {
    collect()
    return process.memoryUsage().heapUsed / 2 ** 20
  }
  const harness = new ShardHarness()
  // Commit an offset so that the group survives when its members leave.
  harness.commit({ 't:0': 1 })
  const before = megabytes()
  for (let rebalance = 0; rebalance < 10; rebalance++) {
    for (let at = 0; at < 100; at++) harness.joinNew({ reason: Buffer.alloc(32_000, `${at}`).toString() })
    harness.advance(400_000)
  }
  harness.log.length = harness.rebalances.length = 0
  const kept = harness.shard.group('g')?.rebalances ?? []
  expect(kept.map(({ causes }) => causes.length)).toEqual(Array.from({ length: 10 }, () => 100))
  expect(kept[0]?.causes[0]?.detail).toHaveLength(255)
  expect(megabytes() - before).toBeLessThan(10)
})

test('a group is idle only without members, and its memory follows its type', () => {
  const harness = new ShardHarness()
  harness.commit({ 't:0': 1 })
  const { stateBytes } = harness.shard
  const { memberId } = harness.joinNew({}).response
  expect(harness.shard.group('g')?.idleSinceMs).toBeNull()
  harness.leave({ memberId })
  expect(harness.shard.group('g')).toMatchObject({ idleSinceMs: expect.any(Number), offsetCount: 1 })
  harness.beat('m', 0, { groupId: 'g', topicNames: ['t'] })
  expect(harness.shard.group('g')).toMatchObject({ type: 'consumer', idleSinceMs: null })
  expect(harness.shard.stateBytes).toBeGreaterThan(stateBytes + 4000)
})

test.for([false, true])('a group that a member is about to join is not idle (with offsets: %s)', (hasOffsets) => {
  const harness = new ShardHarness()
  if (hasOffsets) harness.commit({ 't:0': 1 })
  harness.join({})
  expect(harness.shard.group('g')).toMatchObject({ state: 'Empty', idleSinceMs: null })
})
