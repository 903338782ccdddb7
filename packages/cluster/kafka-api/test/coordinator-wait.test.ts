import { ErrorCode } from '@millrace/base'
import { AlterShareGroupOffsetsApi, HeartbeatApi, ListGroupsApi } from '@millrace/protocol'
import { expect, test } from 'vitest'
import { groupHarness } from './fake-groups.ts'

const HEARTBEAT = { groupId: 'g', memberId: 'm', groupInstanceId: null }

test('a request waits for a coordinator that starts, and later ones do not overtake it', () => {
  const { client, groups, world } = groupHarness()
  groups.starting = true
  client.send(HeartbeatApi, 3, { ...HEARTBEAT, generationId: 1 })
  world.time.pass(505)
  expect([groups.asked, client.receive()]).toEqual([[], []])
  groups.starting = false
  client.send(HeartbeatApi, 3, { ...HEARTBEAT, generationId: 2 })
  world.time.pass(20)
  expect(groups.asked).toMatchObject([{ generation: 1 }, { generation: 2 }])
})

test('a request gets COORDINATOR_LOAD_IN_PROGRESS after two seconds', () => {
  const { client, groups, world } = groupHarness()
  groups.starting = true
  groups.listed = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
  client.send(ListGroupsApi, 5, { statesFilter: [], typesFilter: [] })
  world.time.pass(1_900)
  expect(client.receive()).toEqual([])
  world.time.pass(200)
  expect(client.receive()[0]?.value).toMatchObject({ errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS })
})

test('the first share group waits for the creation of __share_group_state', () => {
  const { client, groups, world } = groupHarness()
  groups.hasShareState = false
  client.send(AlterShareGroupOffsetsApi, 0, { groupId: 'g', topics: [] })
  world.time.pass(500)
  expect(groups.asked).toEqual([])
  groups.hasShareState = true
  world.time.pass(20)
  expect(groups.asked).toMatchObject([{ kind: 'resetShareOffsets' }])
})
