import { ErrorCode } from '@millrace/base'
import { HeartbeatApi } from '@millrace/protocol'
import { expect, test } from 'vitest'
import { groupHarness } from '../fake-groups.ts'

test('Heartbeat is no error while the coordinator loads its groups', () => {
  const { client, groups } = groupHarness()
  groups.error = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
  const request = { groupId: 'g', generationId: 2, memberId: 'm', groupInstanceId: null }
  expect(client.ask(HeartbeatApi, 3, request).errorCode).toBe(ErrorCode.NONE)
})

test('Heartbeat returns the error of the coordinator', () => {
  const { client, groups } = groupHarness()
  client.send(HeartbeatApi, 3, { groupId: 'g', generationId: 2, memberId: 'm', groupInstanceId: 'i' })
  const asked = groups.answer('heartbeat', { error: ErrorCode.REBALANCE_IN_PROGRESS })
  expect(asked).toMatchObject({ groupId: 'g', generation: 2, memberId: 'm', groupInstanceId: 'i' })
  expect(client.receive()[0]?.value).toMatchObject({ errorCode: ErrorCode.REBALANCE_IN_PROGRESS })
})
