import { ErrorCode } from '@millrace/base'
import { LeaveGroupApi } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import { groupHarness, OK } from '../fake-groups.ts'

describe('LeaveGroup', () => {
  const left = { ...OK, members: [{ memberId: 'm', groupInstanceId: null, error: ErrorCode.UNKNOWN_MEMBER_ID }] }

  test('removes one member up to version 2, and returns its error', () => {
    const { client, groups } = groupHarness()
    client.send(LeaveGroupApi, 2, { groupId: 'g', memberId: 'm', members: [] })
    expect(groups.answer('leaveGroup', left).members).toEqual([{ memberId: 'm', groupInstanceId: null, reason: null }])
    expect(client.receive()[0]?.value).toMatchObject({ errorCode: ErrorCode.UNKNOWN_MEMBER_ID })
  })

  test('returns an error for each member when the group does not exist', () => {
    const { client, groups } = groupHarness()
    const members = [{ memberId: 'm', groupInstanceId: null, reason: 'done' }]
    client.send(LeaveGroupApi, 5, { groupId: 'g', memberId: '', members })
    groups.answer('leaveGroup', { error: ErrorCode.UNKNOWN_MEMBER_ID, members: [] })
    expect(client.receive()[0]?.value).toMatchObject({
      errorCode: ErrorCode.NONE,
      members: [{ memberId: 'm', errorCode: ErrorCode.UNKNOWN_MEMBER_ID }],
    })
  })

  test('removes several members from version 3 on, each with its own error', () => {
    const { client, groups } = groupHarness()
    const members = [{ memberId: 'm', groupInstanceId: null, reason: 'done' }]
    client.send(LeaveGroupApi, 5, { groupId: 'g', memberId: '', members })
    expect(groups.answer('leaveGroup', left).members).toEqual(members)
    expect(client.receive()[0]?.value).toMatchObject({
      errorCode: ErrorCode.NONE,
      members: [{ memberId: 'm', errorCode: ErrorCode.UNKNOWN_MEMBER_ID }],
    })
  })
})
