import { ErrorCode } from '@millrace/base'
import { OffsetCommitApi } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import { idOf } from '../fake-image.ts'
import { groupHarness } from '../fake-groups.ts'

function commitRequest(topics: readonly [name: string, ...partitions: number[]][], groupId = 'g') {
  return {
    groupId,
    generationIdOrMemberEpoch: 3,
    memberId: 'm',
    groupInstanceId: null,
    retentionTimeMs: -1,
    topics: topics.map(([name, ...partitions]) => ({
      name,
      topicId: idOf(name),
      partitions: partitions.map((partitionIndex) => ({
        partitionIndex,
        committedOffset: 40 + partitionIndex,
        committedLeaderEpoch: -1,
        committedMetadata: null,
      })),
    })),
  }
}

describe('OffsetCommit', () => {
  test('passes only existing partitions on, and responds in the order of the request', () => {
    const { client, groups, world } = groupHarness()
    client.send(
      OffsetCommitApi,
      6,
      commitRequest([
        ['none', 0],
        ['t', 2, 7, -1, 0],
        ['gone', 1],
      ]),
    )
    world.time.pass(10)
    const topics = [
      {
        name: 't',
        partitions: [
          { partition: 2, error: ErrorCode.NONE },
          { partition: 0, error: ErrorCode.OFFSET_METADATA_TOO_LARGE },
        ],
      },
    ]
    const asked = groups.answer('offsetCommit', { topics })
    expect(asked).toMatchObject({ generation: 3, memberId: 'm', knowsMemberEpochs: false })
    expect(asked.topics).toMatchObject([
      {
        name: 't',
        partitions: [
          { partition: 2, offset: 42, metadata: '' },
          { partition: 0, offset: 40 },
        ],
      },
    ])
    expect(client.receive()[0]?.value).toMatchObject({
      topics: [
        { name: 'none', partitions: [{ partitionIndex: 0, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }] },
        {
          name: 't',
          partitions: [
            { partitionIndex: 2, errorCode: 0 },
            { partitionIndex: 7, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION },
            { partitionIndex: -1, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION },
            { partitionIndex: 0, errorCode: ErrorCode.OFFSET_METADATA_TOO_LARGE },
          ],
        },
        { name: 'gone', partitions: [{ partitionIndex: 1, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }] },
      ],
    })
  })

  test('in version 10 returns UNKNOWN_TOPIC_ID for an unknown topic id', () => {
    const { client, groups, world } = groupHarness()
    client.send(
      OffsetCommitApi,
      10,
      commitRequest([
        ['none', 0],
        ['t', 2, 3],
      ]),
    )
    world.time.pass(10)
    const topics = [{ name: 't', partitions: [{ partition: 2, error: ErrorCode.NONE }] }]
    const asked = groups.answer('offsetCommit', { topics })
    expect(asked).toMatchObject({ knowsMemberEpochs: true, topics: [{ name: 't', id: idOf('t') }] })
    expect(client.receive()[0]?.value).toMatchObject({
      topics: [
        { topicId: idOf('none'), partitions: [{ partitionIndex: 0, errorCode: ErrorCode.UNKNOWN_TOPIC_ID }] },
        {
          topicId: idOf('t'),
          partitions: [
            { partitionIndex: 2, errorCode: 0 },
            { partitionIndex: 3, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION },
          ],
        },
      ],
    })
  })

  test('waits until this broker knows a topic that another one has just created', () => {
    const { broker, client, groups, world } = groupHarness()
    for (const topic of ['new', 'newer']) client.send(OffsetCommitApi, 9, commitRequest([[topic, 0]]))
    expect(client.receive()).toEqual([])
    expect([groups.asked.length, broker.controller.requests.length]).toEqual([0, 1])
    broker.topic('new')
    world.time.pass(1)
    expect(groups.next('offsetCommit').topics).toMatchObject([{ name: 'new' }])
    broker.topic('newer')
    world.time.pass(1)
    expect(groups.next('offsetCommit').topics).toMatchObject([{ name: 'newer' }])
    expect(broker.controller.requests).toHaveLength(2)
  })

  test('with an unknown topic is not overtaken by later requests of its connection', () => {
    const { client, groups, world } = groupHarness()
    client.send(
      OffsetCommitApi,
      9,
      commitRequest([
        ['t', 1],
        ['none', 0],
      ]),
    )
    client.send(OffsetCommitApi, 9, commitRequest([['t', 2]]))
    client.receive()
    expect(groups.asked).toEqual([])
    world.time.pass(10)
    expect(groups.asked).toMatchObject([
      { topics: [{ partitions: [{ partition: 1 }] }] },
      { topics: [{ partitions: [{ partition: 2 }] }] },
    ])
  })

  test('with an unknown topic is dropped when its client disconnects', () => {
    const { client, groups, world } = groupHarness()
    client.send(
      OffsetCommitApi,
      9,
      commitRequest([
        ['t', 1],
        ['none', 0],
      ]),
    )
    world.time.turn()
    client.end.hangUp()
    world.time.pass(10)
    expect(groups.asked).toEqual([])
  })

  test('does not ask the coordinator when all topics are unknown', () => {
    const { client, groups } = groupHarness()
    const answer = client.ask(OffsetCommitApi, 2, commitRequest([['none', 0]]))
    expect(answer.topics[0]?.partitions[0]?.errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    expect(groups.asked).toEqual([])
  })

  test('returns the error of the coordinator for each existing partition', () => {
    const { client, groups } = groupHarness()
    groups.error = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    const { topics } = client.ask(
      OffsetCommitApi,
      9,
      commitRequest([
        ['t', 0],
        ['none', 0],
      ]),
    )
    expect(topics.map(({ partitions }) => partitions[0]?.errorCode)).toEqual([14, 3])
  })
})
