import { ErrorCode } from '@millrace/base'
import { OffsetFetchApi } from '@millrace/protocol'
import type { OffsetFetchResponse } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import { idOf } from '../fake-image.ts'
import { groupHarness, OK } from '../fake-groups.ts'
import type { Answer } from '../harness.ts'

describe('OffsetFetch', () => {
  const fetched = {
    ...OK,
    topics: [
      { name: 't', partitions: [{ partition: 1, offset: 42, leaderEpoch: 3, metadata: 'x', error: ErrorCode.NONE }] },
    ],
  }
  const one = (topics: { name: string; partitionIndexes: number[] }[] | null) => ({
    groupId: 'g',
    topics,
    groups: [],
    requireStable: false,
  })

  test.each([1, 2, 3, 4, 5, 6, 7])('in version %i returns the offsets of one group', (version) => {
    const { client, groups, world } = groupHarness()
    client.send(OffsetFetchApi, version, one([{ name: 't', partitionIndexes: [1] }]))
    world.time.pass(1)
    const asked = groups.answer('offsetFetch', fetched)
    expect(asked).toMatchObject({ groupId: 'g', topics: [{ name: 't', partitions: [1] }], memberEpoch: -1 })
    expect(client.receive()[0]?.value).toMatchObject({
      topics: [{ name: 't', partitions: [{ partitionIndex: 1, committedOffset: 42, metadata: 'x', errorCode: 0 }] }],
    })
  })

  test.each([
    { who: 'a consumer', waits: true },
    { who: 'an old consumer', version: 5, requireStable: false, waits: true },
    { who: 'an admin tool', requireStable: false, waits: false },
    { who: 'a consumer after backup.retention.ms', ageMs: 90_000_000, waits: false },
    { who: 'a consumer of a new topic with that name', names: ['t'], waits: false },
    { who: 'a consumer of other topics too', names: ['gone', 't'], waits: true },
  ])('of a deleted topic by $who waits for an undelete: $waits', (row) => {
    const { version = 7, requireStable = true, ageMs = 0, names = ['gone'], waits } = row
    const { broker, client, groups, world } = groupHarness()
    for (const name of names)
      broker.image.table('recoverableTopic').set(name, { deletedMs: world.clock.wallMs() - ageMs })
    client.send(OffsetFetchApi, version, {
      ...one(names.map((name) => ({ name, partitionIndexes: [0] }))),
      requireStable,
    })
    world.time.pass(1)
    const partitions = [{ partition: 0, offset: -1, leaderEpoch: -1, metadata: '', error: ErrorCode.NONE }]
    groups.answer('offsetFetch', { ...OK, topics: names.map((name) => ({ name, partitions })) })
    expect(client.receive()[0]?.value).toMatchObject({
      errorCode: waits ? ErrorCode.COORDINATOR_LOAD_IN_PROGRESS : ErrorCode.NONE,
    })
    expect(JSON.stringify(world.log.lines).includes('a consumer waits')).toBe(waits)
  })

  test('by name waits until this broker knows whether the topic is still the same one', () => {
    const { broker, client, groups } = groupHarness()
    client.send(OffsetFetchApi, 7, one([{ name: 't', partitionIndexes: [1] }]))
    expect([groups.asked.length, broker.controller.requests.length]).toEqual([0, 1])
  })

  test.each([
    ['known ids', 10, [{ name: '', topicId: idOf('t'), partitionIndexes: [1] }]],
    ['all topics', 9, null],
  ])('by %s is answered at once', (_, version, topics) => {
    const { broker, client, groups } = groupHarness()
    const group = { groupId: 'g', memberId: null, memberEpoch: -1, topics }
    client.send(OffsetFetchApi, version, { groupId: '', topics: [], groups: [group], requireStable: false })
    expect([groups.asked.length, broker.controller.requests.length]).toEqual([1, 0])
  })

  test('requests all topics by null from version 2 on', () => {
    const { client, groups } = groupHarness()
    client.send(OffsetFetchApi, 2, one(null))
    expect(groups.next('offsetFetch').topics).toBe(null)
  })

  test('returns an error, and never "no offset", while the coordinator is loading', () => {
    const { client, groups } = groupHarness()
    groups.error = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    const ask = (version: number) => client.ask(OffsetFetchApi, version, one([{ name: 't', partitionIndexes: [1] }]))
    expect(ask(1).topics[0]?.partitions[0]?.errorCode).toBe(14)
    for (const version of [2, 7]) expect(ask(version)).toMatchObject({ errorCode: 14, topics: [] })
  })

  test('makes clients rediscover an unavailable coordinator, because older clients would otherwise stop', () => {
    const { client, groups } = groupHarness()
    groups.error = ErrorCode.COORDINATOR_NOT_AVAILABLE
    const { errorCode } = client.ask(OffsetFetchApi, 7, one([{ name: 't', partitionIndexes: [1] }]))
    expect(errorCode).toBe(ErrorCode.NOT_COORDINATOR)
  })

  test('returns several groups from version 8 on, in their order and each with its own error', () => {
    const { client, groups } = groupHarness()
    const asked = ['a', 'b'].map((groupId) => ({ groupId, memberId: null, memberEpoch: -1, topics: null }))
    client.send(OffsetFetchApi, 9, { groupId: '', topics: [], groups: asked, requireStable: true })
    const first = groups.next('offsetFetch')
    groups.answer('offsetFetch', { error: ErrorCode.STALE_MEMBER_EPOCH, topics: [] })
    expect(client.receive()).toEqual([])
    first.reply(fetched)
    expect(client.receive()[0]?.value).toMatchObject({
      groups: [
        {
          groupId: 'a',
          errorCode: 0,
          topics: [{ name: 't', partitions: [{ committedOffset: 42, committedLeaderEpoch: 3 }] }],
        },
        { groupId: 'b', errorCode: ErrorCode.STALE_MEMBER_EPOCH, topics: [] },
      ],
    })
  })

  test('in version 10 returns UNKNOWN_TOPIC_ID for an unknown id after the other topics, and leaves out deleted topics when all are requested', () => {
    const { client, groups, world } = groupHarness()
    const named = ['none', 't'].map((name) => ({ name: '', topicId: idOf(name), partitionIndexes: [1] }))
    const asked = [
      { groupId: 'a', memberId: 'm', memberEpoch: 3, topics: named },
      { groupId: 'b', memberId: null, memberEpoch: -1, topics: null },
    ]
    client.send(OffsetFetchApi, 10, { groupId: '', topics: [], groups: asked, requireStable: true })
    world.time.pass(1)
    const first = groups.next('offsetFetch')
    expect(first).toMatchObject({ memberId: 'm', memberEpoch: 3, topics: [{ name: 't', partitions: [1] }] })
    const deleted = [{ name: 'deleted', partitions: [] }]
    groups.answer('offsetFetch', { ...OK, topics: [...deleted, ...fetched.topics] })
    first.reply(fetched)
    const unknown = { committedOffset: -1, metadata: '', errorCode: ErrorCode.UNKNOWN_TOPIC_ID }
    const known = { topicId: idOf('t'), partitions: [{ partitionIndex: 1, committedOffset: 42, errorCode: 0 }] }
    const [answer] = client.receive() as [Answer<OffsetFetchResponse>]
    expect(answer.value.groups).toMatchObject([
      { groupId: 'a', topics: [known, { topicId: idOf('none'), partitions: [unknown] }] },
      { groupId: 'b', topics: [known] },
    ])
    expect(answer.value.groups[1]?.topics).toHaveLength(1)
  })
})
