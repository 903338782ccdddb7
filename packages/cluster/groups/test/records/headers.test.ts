import { describe, expect, test } from 'vitest'
import { encodeGroupRecord } from '../../src/index.ts'
import { ShardHarness } from '../shard-harness.ts'

const ID = 'AAECAwQFBgcICQoLDA0ODw'
const DAY_MS = 86_400_000

describe('a commit is written in a version that all readers of the topic know, with the id of its topic in a header', () => {
  test.each([
    ['with the usual retention', -1, '0003 0000000000000007 00000003 00016d 00000000000f4240'],
    ['with its own', 1, '0001 0000000000000007 00016d 00000000000f4240 00000000000f4241'],
  ])('%s', (_, retentionMs, value) => {
    const harness = new ShardHarness()
    harness.topics.set('t', 1, ID)
    harness.commit({ 't:0': 7 }, { retentionMs })
    expect(harness.log).toMatchObject([
      {
        value: Uint8Array.from(Buffer.from(value.replaceAll(' ', ''), 'hex')),
        headers: [{ key: 'topic.id', value: new TextEncoder().encode(ID) }],
      },
    ])
  })
})

test('an offset of version 4 keeps the id of its topic and its own retention time', () => {
  const harness = new ShardHarness()
  harness.topics.set('t', 1, ID)
  const key = { groupId: 'g', topic: 't', partition: 0 }
  const times = { commitMs: harness.nowMs, expireMs: -1, ownExpireMs: harness.nowMs + DAY_MS }
  const value = { offset: 7, leaderEpoch: -1, metadata: '', ...times, topicId: ID }
  const log = [encodeGroupRecord({ name: 'offsetCommit', key, value })]
  expect(log[0]?.value?.[1]).toBe(4)
  harness.reload(log)
  expect(harness.fetch()).toEqual({ 't:0': 7 })
  harness.advance(2 * DAY_MS)
  expect(harness.fetch()).toEqual({})
  harness.topics.delete('t')
  harness.topics.set('t', 1)
  harness.reload(log)
  expect(harness.fetch()).toEqual({})
})

test('an offset with an invalid header is still read', () => {
  const harness = new ShardHarness()
  harness.topics.set('t', 1)
  harness.commit({ 't:0': 7 })
  const headers = ['topic.id', 'unread.ms', 'other'].flatMap((key) => [
    { key, value: Uint8Array.of(255) },
    { key, value: null },
  ])
  harness.reload(harness.log.map((record) => ({ ...record, headers })))
  expect(harness.fetch()).toEqual({ 't:0': 7 })
})
