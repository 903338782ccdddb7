import { ErrorCode } from '@millrace/base'
import { DescribeGroupsApi, AUTHORIZED_OPERATIONS_OMITTED } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import { bytes, groupHarness, OK } from '../fake-groups.ts'

describe('DescribeGroups', () => {
  const gone = { error: ErrorCode.GROUP_ID_NOT_FOUND, state: 'Dead', protocolType: '', protocol: '', members: [] }

  test('returns an unknown group as Dead, and from version 6 on with an error', () => {
    for (const version of [0, 5, 6]) {
      const { client, groups } = groupHarness()
      client.send(DescribeGroupsApi, version, { groups: ['g'], includeAuthorizedOperations: false })
      groups.answer('describeGroup', gone)
      const error = version === 6 ? ErrorCode.GROUP_ID_NOT_FOUND : ErrorCode.NONE
      expect(client.receive()[0]?.value).toMatchObject({
        groups: [
          { groupId: 'g', groupState: 'Dead', errorCode: error, authorizedOperations: AUTHORIZED_OPERATIONS_OMITTED },
        ],
      })
    }
  })

  test('returns the members, and authorized operations on request', () => {
    const { client, groups } = groupHarness()
    client.send(DescribeGroupsApi, 5, { groups: ['g'], includeAuthorizedOperations: true })
    const member = {
      memberId: 'm',
      groupInstanceId: 'i',
      clientId: 'c',
      clientHost: '/h',
      metadata: bytes('a'),
      assignment: bytes('b'),
    }
    groups.answer('describeGroup', {
      ...OK,
      state: 'Stable',
      protocolType: 'consumer',
      protocol: 'range',
      members: [member],
    })
    const answers = (client.receive()[0]?.value as { groups: { authorizedOperations: number }[] } | undefined)?.groups
    expect(answers).toMatchObject([
      {
        groupState: 'Stable',
        protocolType: 'consumer',
        protocolData: 'range',
        members: [{ memberId: 'm', groupInstanceId: 'i', clientHost: '/h' }],
      },
    ])
    expect(answers?.[0]?.authorizedOperations).toBeGreaterThan(0)
  })
})
