import { ErrorCode } from '@millrace/base'
import { ListGroupsApi } from '@millrace/protocol'
import { expect, test } from 'vitest'
import { groupHarness } from '../fake-groups.ts'

test('ListGroups returns the groups, or the error of the coordinator', () => {
  const { client, groups } = groupHarness()
  groups.listed = [{ groupId: 'g', protocolType: 'consumer', state: 'Stable', type: 'classic' }]
  const answer = client.ask(ListGroupsApi, 5, { statesFilter: [], typesFilter: [] })
  expect(answer.groups).toMatchObject([{ groupId: 'g', groupState: 'Stable', groupType: 'classic' }])
  groups.listed = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
  expect(client.ask(ListGroupsApi, 0, { statesFilter: [], typesFilter: [] })).toMatchObject({
    errorCode: 14,
    groups: [],
  })
})
