import { ErrorCode } from '@millrace/base'
import { DeleteGroupsApi } from '@millrace/protocol'
import { expect, test } from 'vitest'
import { groupHarness, OK } from '../fake-groups.ts'

test('DeleteGroups deletes each group once and returns its error', () => {
  const { client, groups } = groupHarness()
  client.send(DeleteGroupsApi, 2, { groupsNames: ['a', 'b', 'a'] })
  groups.answer('deleteGroup', OK)
  groups.answer('deleteGroup', { error: ErrorCode.NON_EMPTY_GROUP })
  expect(client.receive()[0]?.value).toMatchObject({
    results: [
      { groupId: 'a', errorCode: 0 },
      { groupId: 'b', errorCode: ErrorCode.NON_EMPTY_GROUP },
    ],
  })
})
