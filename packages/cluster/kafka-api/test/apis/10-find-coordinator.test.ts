import { ErrorCode, OFFSETS_TOPIC } from '@millrace/base'
import { FindCoordinatorApi } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import { groupHarness } from '../fake-groups.ts'

describe('FindCoordinator', () => {
  function withLeader(leader: number) {
    const parts = groupHarness()
    parts.broker.image.addBroker(2)
    const topic = parts.broker.image.addTopic(OFFSETS_TOPIC, [{ leader }])
    parts.groups.coordinatorPartition = () => topic.partitions[0] as never
    return parts
  }

  test.each([0, 1, 2, 3])('in version %i returns the leader of the partition of the group', (version) => {
    const { client } = withLeader(2)
    const answer = client.ask(FindCoordinatorApi, version, { key: 'g', keyType: 0, coordinatorKeys: [] })
    expect(answer).toMatchObject({ errorCode: 0, nodeId: 2, host: 'host-2', port: 9092 })
  })

  test('returns the coordinators of several groups from version 4 on', () => {
    const { client } = withLeader(1)
    const { coordinators } = client.ask(FindCoordinatorApi, 5, { key: '', keyType: 0, coordinatorKeys: ['a', 'b'] })
    expect(coordinators).toMatchObject([
      { key: 'a', nodeId: 1, errorCode: 0 },
      { key: 'b', nodeId: 1, errorCode: 0 },
    ])
  })

  test('returns COORDINATOR_NOT_AVAILABLE without a topic or leader', () => {
    const { client } = groupHarness()
    const none = { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, nodeId: -1, host: '', port: -1 }
    expect(client.ask(FindCoordinatorApi, 2, { key: 'g', keyType: 0, coordinatorKeys: [] })).toMatchObject(none)
    expect(client.ask(FindCoordinatorApi, 2, { key: 'g', keyType: 1, coordinatorKeys: [] })).toMatchObject(none)
    const leaderless = withLeader(-1).client
    expect(
      leaderless.ask(FindCoordinatorApi, 4, { key: '', keyType: 0, coordinatorKeys: ['g'] }).coordinators,
    ).toMatchObject([none])
    expect(client.ask(FindCoordinatorApi, 2, { key: 'g', keyType: 7, coordinatorKeys: [] }).errorCode).toBe(
      ErrorCode.INVALID_REQUEST,
    )
  })
})
