import { ErrorCode } from '@millrace/base'
import { HeartbeatApi, JoinGroupApi } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import { bytes, groupHarness, OK } from '../fake-groups.ts'

function joinRequest(change: { groupId?: string; memberId?: string } = {}) {
  return {
    groupId: 'g',
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 60_000,
    memberId: 'm',
    groupInstanceId: null,
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: bytes('topics') }],
    reason: null,
    ...change,
  }
}

const JOINED = {
  error: ErrorCode.NONE,
  generation: 7,
  protocolType: 'consumer',
  protocolName: 'range',
  leader: 'm',
  skipAssignment: true,
  memberId: 'm',
  members: [{ memberId: 'm', groupInstanceId: null, metadata: bytes('topics') }],
}

describe('JoinGroup', () => {
  test.each([0, 1, 2, 3, 4, 5, 6, 7, 8, 9])(
    'in version %i passes the member to the coordinator and returns the result',
    (version) => {
      const { client, groups } = groupHarness()
      client.send(JoinGroupApi, version, joinRequest())
      expect(client.receive()).toEqual([])
      const asked = groups.answer('joinGroup', JOINED)
      expect(asked).toMatchObject({
        groupId: 'g',
        memberId: 'm',
        sessionTimeoutMs: 10_000,
        rebalanceTimeoutMs: version === 0 ? 10_000 : 60_000,
        requireKnownMemberId: version >= 4,
        supportsSkippingAssignment: version >= 9,
        clientId: 'test',
        clientHost: '/test',
        protocols: [{ name: 'range', metadata: bytes('topics') }],
      })
      const [answer] = client.receive()
      expect(answer?.value).toMatchObject({
        errorCode: ErrorCode.NONE,
        generationId: 7,
        protocolName: 'range',
        leader: 'm',
        memberId: 'm',
        skipAssignment: version >= 9,
      })
    },
  )

  test.each([0, 6, 7, 9])('in version %i has no null in fields that are not nullable', (version) => {
    const { client, groups } = groupHarness()
    groups.error = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    const answer = client.ask(JoinGroupApi, version, joinRequest())
    expect(answer).toMatchObject({ errorCode: groups.error, generationId: -1, leader: '', memberId: 'm', members: [] })
    expect(answer.protocolName).toBe(version >= 7 ? null : '')
  })

  test('copies the metadata of a member and does not keep the request', () => {
    const { client, groups } = groupHarness()
    const frame = client.frame(JoinGroupApi, 5, joinRequest())
    client.end.send(frame)
    frame.fill(0)
    const [protocol] = groups.next('joinGroup').protocols
    expect(protocol?.metadata).toEqual(bytes('topics'))
    expect(protocol?.metadata.buffer.byteLength).toBe(6)
  })

  test('refuses an empty group id', () => {
    const { client, groups } = groupHarness()
    expect(client.ask(JoinGroupApi, 5, joinRequest({ groupId: '' })).errorCode).toBe(ErrorCode.INVALID_GROUP_ID)
    expect(groups.asked).toEqual([])
  })

  test('delays only the responses behind it on its own connection while it waits', () => {
    const { client, groups, connect } = groupHarness()
    const other = connect()
    client.send(JoinGroupApi, 5, joinRequest())
    client.send(HeartbeatApi, 0, { groupId: 'h', generationId: 1, memberId: 'm', groupInstanceId: null })
    other.send(HeartbeatApi, 0, { groupId: 'o', generationId: 1, memberId: 'm', groupInstanceId: null })
    const join = groups.next('joinGroup')
    groups.answer('heartbeat', OK)
    groups.answer('heartbeat', OK)
    expect(client.receive()).toEqual([])
    expect(other.receive()).toHaveLength(1)
    join.reply(JOINED)
    expect(client.receive()).toHaveLength(2)
  })

  test('cancels the coordinator request when the client disconnects', () => {
    const { client, groups } = groupHarness()
    client.send(JoinGroupApi, 5, joinRequest())
    client.end.hangUp()
    expect(groups.dropped).toBe(1)
    groups.answer('joinGroup', JOINED)
    expect(client.end.written).toEqual([])
  })
})
