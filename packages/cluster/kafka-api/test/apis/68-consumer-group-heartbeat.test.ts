import { ErrorCode } from '@millrace/base'
import { ConsumerGroupHeartbeatApi } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import { groupHarness, OK } from '../fake-groups.ts'

describe('ConsumerGroupHeartbeat', () => {
  const topicId = 'tAAAAAAAAAAAAAAAAAAAAA'
  const request = (change: object = {}) => ({
    groupId: 'g',
    memberId: 'm',
    memberEpoch: 0,
    instanceId: null,
    rackId: 'r',
    rebalanceTimeoutMs: 1000,
    subscribedTopicNames: ['t'],
    subscribedTopicRegex: null,
    reason: null,
    serverAssignor: null,
    topicPartitions: [],
    ...change,
  })

  test('passes all fields on, and null for those that did not change', () => {
    const { client, groups } = groupHarness()
    client.send(ConsumerGroupHeartbeatApi, 1, request())
    const assignment = [{ topicId, partitions: [0, 1] }]
    const asked = groups.answer('consumerHeartbeat', {
      ...OK,
      message: null,
      memberId: 'm',
      memberEpoch: 2,
      heartbeatIntervalMs: 5000,
      assignment,
    })
    expect(asked).toMatchObject({
      memberEpoch: 0,
      rackId: 'r',
      topicNames: ['t'],
      topicRegex: null,
      owned: [],
      clientHost: '/test',
    })
    expect(client.receive()[0]?.value).toMatchObject({
      memberEpoch: 2,
      heartbeatIntervalMs: 5000,
      assignment: { topicPartitions: assignment },
    })
    client.send(
      ConsumerGroupHeartbeatApi,
      1,
      request({ topicPartitions: null, subscribedTopicNames: null, rebalanceTimeoutMs: -1 }),
    )
    const next = groups.answer('consumerHeartbeat', {
      ...OK,
      message: null,
      memberId: 'm',
      memberEpoch: 2,
      heartbeatIntervalMs: 5000,
      assignment: null,
    })
    expect(next).toMatchObject({ owned: null, topicNames: null, rebalanceTimeoutMs: -1 })
    expect(client.receive()[0]?.value).toMatchObject({ assignment: null })
  })

  test('is INVALID_REQUEST without a group id, and from version 1 on without a member id', () => {
    const { client, groups } = groupHarness()
    expect(client.ask(ConsumerGroupHeartbeatApi, 0, request({ groupId: '' })).errorCode).toBe(ErrorCode.INVALID_REQUEST)
    expect(client.ask(ConsumerGroupHeartbeatApi, 1, request({ memberId: '' })).errorCode).toBe(
      ErrorCode.INVALID_REQUEST,
    )
    client.send(ConsumerGroupHeartbeatApi, 0, request({ memberId: '' }))
    expect(groups.next('consumerHeartbeat').memberId).toBe('')
  })
})
