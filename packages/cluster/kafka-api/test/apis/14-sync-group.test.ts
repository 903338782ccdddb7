import { ErrorCode } from '@millrace/base'
import { SyncGroupApi } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import { bytes, groupHarness, OK } from '../fake-groups.ts'

describe('SyncGroup', () => {
  test.each([0, 1, 2, 3, 4, 5])('in version %i passes the assignments on and returns that of the member', (version) => {
    const { client, groups } = groupHarness()
    client.send(SyncGroupApi, version, {
      groupId: 'g',
      generationId: 7,
      memberId: 'm',
      groupInstanceId: null,
      protocolType: version >= 5 ? 'consumer' : null,
      protocolName: version >= 5 ? 'range' : null,
      assignments: [{ memberId: 'm', assignment: bytes('mine') }],
    })
    const asked = groups.answer('syncGroup', {
      ...OK,
      protocolType: 'consumer',
      protocolName: 'range',
      assignment: bytes('mine'),
    })
    expect(asked).toMatchObject({ generation: 7, assignments: [{ memberId: 'm', assignment: bytes('mine') }] })
    const [answer] = client.receive()
    expect(answer?.value).toMatchObject({ errorCode: 0, protocolName: version >= 5 ? 'range' : null })
  })

  test.each([
    [null, 'range'],
    ['consumer', null],
  ])('since version 5 must name the protocol: type %s, name %s', (protocolType, protocolName) => {
    const { client, groups } = groupHarness()
    const member = { groupId: 'g', generationId: 7, memberId: 'm', groupInstanceId: null }
    const answer = client.ask(SyncGroupApi, 5, { ...member, protocolType, protocolName, assignments: [] })
    expect(answer).toMatchObject({ errorCode: ErrorCode.INCONSISTENT_GROUP_PROTOCOL, protocolName: null })
    expect(groups.asked).toEqual([])
  })

  test.each([
    [ErrorCode.NOT_COORDINATOR, ErrorCode.NOT_COORDINATOR],
    [ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.REBALANCE_IN_PROGRESS],
  ])(
    'returns an empty assignment when the coordinator fails, and an error that clients expect: %i, %i',
    (error, errorCode) => {
      const { client, groups } = groupHarness()
      groups.error = error
      const request = {
        groupId: 'g',
        generationId: 7,
        memberId: 'm',
        groupInstanceId: null,
        protocolType: 'consumer',
        protocolName: 'range',
        assignments: [],
      }
      const answer = client.ask(SyncGroupApi, 5, request)
      expect(answer).toMatchObject({ errorCode, protocolName: null })
      expect(answer.assignment).toHaveLength(0)
    },
  )
})
