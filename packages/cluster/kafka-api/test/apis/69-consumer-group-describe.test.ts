import { ErrorCode } from '@millrace/base'
import { ConsumerGroupDescribeApi } from '@millrace/protocol'
import { expect, test } from 'vitest'
import { groupHarness, OK } from '../fake-groups.ts'

test('ConsumerGroupDescribe returns epochs and assignments, and an error for a classic group', () => {
  const { client, groups } = groupHarness()
  client.send(ConsumerGroupDescribeApi, 1, { groupIds: ['g', 'classic'], includeAuthorizedOperations: false })
  const assignment = [{ topicId: 'tAAAAAAAAAAAAAAAAAAAAA', topic: 't', partitions: [0] }]
  const member = {
    memberId: 'm',
    instanceId: null,
    rackId: null,
    memberEpoch: 2,
    clientId: 'c',
    clientHost: '/h',
    topicNames: ['t'],
    topicRegex: '',
    assignment,
    targetAssignment: [],
    memberType: 1,
  }
  const described = {
    ...OK,
    message: null,
    state: 'Stable',
    epoch: 2,
    assignmentEpoch: 2,
    assignor: 'uniform',
    members: [member],
  }
  groups.answer('describeConsumerGroup', described)
  groups.answer('describeConsumerGroup', {
    ...described,
    error: ErrorCode.GROUP_ID_NOT_FOUND,
    message: 'no',
    members: [],
  })
  expect(client.receive()[0]?.value).toMatchObject({
    groups: [
      {
        groupId: 'g',
        groupEpoch: 2,
        assignorName: 'uniform',
        members: [{ memberId: 'm', memberType: 1, assignment: { topicPartitions: [{ topicName: 't' }] } }],
      },
      { groupId: 'classic', errorCode: ErrorCode.GROUP_ID_NOT_FOUND, errorMessage: 'no' },
    ],
  })
})
