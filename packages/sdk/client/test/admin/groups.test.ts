import { MIRRORED_OFFSET_EPOCH, ErrorCode, ZERO_UUID } from '@millrace/base'
import {
  APIS,
  ApiVersionsApi,
  ConsumerGroupDescribeApi,
  DeleteGroupsApi,
  DescribeGroupsApi,
  FindCoordinatorApi,
  ListGroupsApi,
  MetadataApi,
  OffsetCommitApi,
  OffsetDeleteApi,
  OffsetFetchApi,
} from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import { FakeCluster } from '../fake-cluster.ts'
import { failureOf } from '../promises.ts'

const GROUP = 'readers'
const TOPIC = 'orders'
const ALWAYS = 1_000

/** Answers FindCoordinator with the broker that `of` returns for each group. */
function coordinate(cluster: FakeCluster, of: (groupId: string) => number): void {
  cluster.script(
    FindCoordinatorApi,
    ({ request }) => {
      const groupId = request.coordinatorKeys[0] ?? request.key
      const nodeId = of(groupId)
      const address = {
        nodeId,
        host: '127.0.0.1',
        port: cluster.ports[nodeId - 1] ?? 0,
        errorCode: 0,
        errorMessage: null,
      }
      const isNewer = request.coordinatorKeys.length > 0
      if (!isNewer) return { throttleTimeMs: 0, ...address, coordinators: [] }
      const none = { nodeId: 0, host: '', port: 0, errorCode: 0, errorMessage: null }
      return { throttleTimeMs: 0, ...none, coordinators: [{ key: groupId, ...address }] }
    },
    ALWAYS,
  )
}

function commitAnswer(errorCode: number): never {
  const partitions = [{ partitionIndex: 0, errorCode }]
  return { throttleTimeMs: 0, topics: [{ name: TOPIC, partitions }] } as never
}

function fetchAnswer(committed: readonly (readonly [number, number])[], errorCode = 0): never {
  const partitions = committed.map(([partitionIndex, committedOffset]) => ({
    partitionIndex,
    committedOffset,
    committedLeaderEpoch: -1,
    metadata: null,
    errorCode: 0,
  }))
  const topics = partitions.length === 0 ? [] : [{ name: TOPIC, partitions }]
  return { throttleTimeMs: 0, topics: [], errorCode: 0, groups: [{ groupId: GROUP, topics, errorCode }] } as never
}

/** Restricts these APIs to the versions of an older broker. */
function older(cluster: FakeCluster, versions: Readonly<Record<number, number>>): void {
  cluster.script(
    ApiVersionsApi,
    () => ({
      errorCode: 0,
      apiKeys: APIS.filter(({ key }) => versions[key] !== -1).map(({ key, advertised }) => ({
        apiKey: key,
        minVersion: advertised[0],
        maxVersion: versions[key] ?? advertised[1],
      })),
      throttleTimeMs: 0,
      supportedFeatures: [],
      finalizedFeaturesEpoch: -1,
      finalizedFeatures: [],
      zkMigrationReady: false,
    }),
    ALWAYS,
  )
}

const OFFSET = { topic: TOPIC, partition: 0, offset: 7 }

describe('the group admin', () => {
  it("returns a group's offsets although another group's coordinator lookup fails", async () => {
    await using cluster = await FakeCluster.start()
    const none = { nodeId: 0, host: '', port: 0, errorCode: 0, errorMessage: null }
    const coordinators = [{ ...none, key: 'secret', errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED }]
    const refused = { throttleTimeMs: 0, ...none, coordinators }
    cluster.script(
      FindCoordinatorApi,
      ({ request }) => (request.coordinatorKeys[0] === GROUP ? 'pass' : refused),
      ALWAYS,
    )
    cluster.coordinateGroups()
    cluster.script(OffsetFetchApi, () => fetchAnswer([[0, 7]]))
    await expect(cluster.client().admin.groups.offsetsOfAll([GROUP, 'secret'])).rejects.toMatchObject({
      outcomes: [[OFFSET], { codeName: 'GROUP_AUTHORIZATION_FAILED' }],
    })
  })

  it('looks up the coordinator only once', async () => {
    await using cluster = await FakeCluster.start(3)
    coordinate(cluster, () => 2)
    cluster.script(
      OffsetFetchApi,
      ({ broker }) => {
        expect(broker).toBe(2)
        return fetchAnswer([
          [2, 20],
          [1, -1],
          [0, 5],
        ])
      },
      2,
    )
    const { groups } = cluster.client().admin
    const offsets = await groups.offsets(GROUP)
    expect(offsets.map(({ partition, offset }) => [partition, offset])).toEqual([
      [0, 5],
      [2, 20],
    ])
    await groups.offsets(GROUP)
    expect(cluster.count(FindCoordinatorApi)).toBe(1)
  })

  it.each([ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.COORDINATOR_NOT_AVAILABLE, ErrorCode.NOT_COORDINATOR])(
    'looks up the coordinator again after error %i',
    async (code) => {
      await using cluster = await FakeCluster.start(2)
      let coordinator = 1
      coordinate(cluster, () => coordinator)
      cluster.script(OffsetFetchApi, () => {
        coordinator = 2
        return fetchAnswer([], code)
      })
      cluster.script(OffsetFetchApi, ({ broker }) => fetchAnswer([[0, broker]]))
      expect(await cluster.client().admin.groups.offsets(GROUP)).toMatchObject([{ offset: 2 }])
      expect(cluster.count(FindCoordinatorApi)).toBe(2)
    },
  )

  it('looks up the coordinator again when its connection breaks', async () => {
    await using cluster = await FakeCluster.start(2)
    let coordinator = 1
    coordinate(cluster, () => coordinator)
    cluster.script(OffsetFetchApi, () => {
      coordinator = 2
      return 'close'
    })
    cluster.script(OffsetFetchApi, () => fetchAnswer([[0, 3]]))
    expect(await cluster.client().admin.groups.offsets(GROUP)).toMatchObject([{ offset: 3 }])
  })

  it('works with brokers that accept only one group per request', async () => {
    await using cluster = await FakeCluster.start()
    older(cluster, { [FindCoordinatorApi.key]: 3, [OffsetFetchApi.key]: 7 })
    coordinate(cluster, () => 1)
    cluster.script(OffsetFetchApi, ({ request }) => {
      expect(request).toMatchObject({ groupId: GROUP, topics: null })
      const { topics } = (fetchAnswer([[0, 5]]) as { groups: { topics: unknown }[] }).groups[0] as never
      return { throttleTimeMs: 0, topics, errorCode: 0, groups: [] }
    })
    expect(await cluster.client().admin.groups.offsets(GROUP)).toEqual([
      { topic: TOPIC, partition: 0, offset: 5, leaderEpoch: -1, metadata: '' },
    ])
  })

  it('asks each coordinator once for the offsets of all its groups, and says which group was refused', async () => {
    await using cluster = await FakeCluster.start(2)
    coordinate(cluster, (groupId) => (groupId === 'far' ? 2 : 1))
    const answer = (groupId: string) => {
      const [group] = (fetchAnswer([[0, groupId.length]]) as { groups: object[] }).groups
      const errorCode = groupId === 'secret' ? ErrorCode.GROUP_AUTHORIZATION_FAILED : 0
      return { ...group, groupId, errorCode }
    }
    const answers = ({ request }: { request: { groups: readonly { groupId: string }[] } }) =>
      ({
        throttleTimeMs: 0,
        topics: [],
        errorCode: 0,
        groups: request.groups.map((group) => answer(group.groupId)),
      }) as never
    cluster.script(OffsetFetchApi, answers, ALWAYS)
    const { groups } = cluster.client().admin
    expect(await groups.offsetsOfAll(['a', 'far', 'bb'])).toMatchObject([
      [{ offset: 1 }],
      [{ offset: 3 }],
      [{ offset: 2 }],
    ])
    expect(cluster.count(OffsetFetchApi)).toBe(2)
    expect(await failureOf(groups.offsetsOfAll(['a', 'secret']))).toMatchObject({
      outcomes: [[{ topic: TOPIC, offset: 1 }], { code: ErrorCode.GROUP_AUTHORIZATION_FAILED }],
    })
  })

  it('marks copied offsets, and those that a transaction may still change, without waiting for it', async () => {
    await using cluster = await FakeCluster.start(1)
    coordinate(cluster, () => 1)
    const partitions = [
      { committedOffset: 5, committedLeaderEpoch: 3, errorCode: 0 },
      { committedOffset: 6, committedLeaderEpoch: MIRRORED_OFFSET_EPOCH - 1, errorCode: 0 },
      { committedOffset: -1, committedLeaderEpoch: -1, errorCode: ErrorCode.UNSTABLE_OFFSET_COMMIT },
    ].map((entry, partitionIndex) => ({ ...entry, partitionIndex, metadata: '' }))
    const groups = [{ groupId: GROUP, errorCode: 0, topics: [{ name: TOPIC, topicId: ZERO_UUID, partitions }] }]
    cluster.script(OffsetFetchApi, ({ request }) => {
      expect(request.requireStable).toBe(true)
      return { throttleTimeMs: 0, topics: [], errorCode: 0, groups }
    })
    expect(await cluster.client().admin.groups.markedOffsets([GROUP])).toMatchObject([
      [
        { offset: 5, leaderEpoch: 3, copies: 0, isPending: false },
        { offset: 6, leaderEpoch: -1, copies: 2, isPending: false },
        { offset: -1, copies: 0, isPending: true },
      ],
    ])
  })

  it('lists the groups of all brokers without duplicates, and remembers their coordinators', async () => {
    await using cluster = await FakeCluster.start(3)
    const group = (groupId: string) => ({
      groupId,
      protocolType: 'consumer',
      groupState: 'Empty',
      groupType: 'classic',
    })
    const of = (broker: number) => ({ throttleTimeMs: 0, errorCode: 0, groups: [group(`g${broker}`), group('moving')] })
    cluster.script(ListGroupsApi, () => ({
      throttleTimeMs: 0,
      errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
      groups: [],
    }))
    cluster.script(ListGroupsApi, ({ broker }) => of(broker), ALWAYS)
    cluster.script(DeleteGroupsApi, ({ broker }) => {
      expect(broker).toBe(3)
      return { throttleTimeMs: 0, results: [{ groupId: 'g3', errorCode: 0 }] }
    })
    const { groups } = cluster.client().admin
    expect((await groups.list()).map(({ groupId }) => groupId)).toEqual(['g1', 'g2', 'g3', 'moving'])
    await groups.delete('g3')
    expect(cluster.count(FindCoordinatorApi)).toBe(0)
  })

  it('describes groups of both protocols, shows missing ones as Dead, and ignores invalid assignments', async () => {
    await using cluster = await FakeCluster.start(2)
    coordinate(cluster, (groupId) => (groupId === 'gone' ? 2 : 1))
    const assignment = (topicPartitions: readonly (readonly [string, number[]])[]) => ({
      topicPartitions: topicPartitions.map(([topicName, partitions]) => ({
        topicId: 'AAAAAAAAAAAAAAAAAAAAAA',
        topicName,
        partitions,
      })),
    })
    cluster.script(
      ConsumerGroupDescribeApi,
      ({ request }) => ({
        throttleTimeMs: 0,
        groups: request.groupIds.map((groupId) => ({
          errorCode: groupId === 'newer' ? 0 : ErrorCode.GROUP_ID_NOT_FOUND,
          errorMessage: null,
          groupId,
          groupState: groupId === 'newer' ? 'Stable' : 'Dead',
          groupEpoch: 4,
          assignmentEpoch: 3,
          assignorName: 'uniform',
          members:
            groupId === 'newer'
              ? [
                  {
                    memberId: 'm',
                    instanceId: 'i',
                    rackId: 'r',
                    memberEpoch: 2,
                    clientId: 'c',
                    clientHost: '/h',
                    subscribedTopicNames: ['b', 'a'],
                    subscribedTopicRegex: null,
                    assignment: assignment([
                      ['b', [1, 0]],
                      ['a', [2]],
                    ]),
                    targetAssignment: assignment([['a', [2]]]),
                    memberType: 1,
                  },
                ]
              : [],
          authorizedOperations: 0,
        })),
      }),
      ALWAYS,
    )
    const member = (memberId: string, memberAssignment: Buffer) => ({
      memberId,
      groupInstanceId: null,
      clientId: 'c',
      clientHost: '/h',
      memberMetadata: Buffer.alloc(0),
      memberAssignment,
    })
    // A member assignment (version 0) with partitions 1 and 0 of topic "t". The test also uses a truncated copy of
    // these bytes.
    const bytes = Buffer.from('0000000000010001740000000200000001000000000000', 'hex')
    cluster.script(
      DescribeGroupsApi,
      ({ request }) => ({
        throttleTimeMs: 0,
        groups: request.groups.map((groupId) => ({
          errorCode: groupId === 'gone' ? ErrorCode.GROUP_ID_NOT_FOUND : 0,
          errorMessage: null,
          groupId,
          groupState: groupId === 'gone' ? 'Dead' : 'Stable',
          protocolType: 'consumer',
          protocolData: 'range',
          members:
            groupId === 'gone'
              ? []
              : [member('a', bytes), member('b', bytes.subarray(0, 12)), member('c', Buffer.alloc(0))],
          authorizedOperations: 0,
        })),
      }),
      ALWAYS,
    )
    const [newer, gone, classic] = await cluster.client().admin.groups.describe(['newer', 'gone', 'classic'])
    expect(newer).toMatchObject({
      groupId: 'newer',
      type: 'consumer',
      epoch: 4,
      assignmentEpoch: 3,
      coordinator: { id: 1 },
    })
    expect(newer?.members[0]).toMatchObject({
      newer: true,
      assignment: [
        { topic: 'a', partition: 2 },
        { topic: 'b', partition: 0 },
        { topic: 'b', partition: 1 },
      ],
      target: [{ topic: 'a', partition: 2 }],
    })
    expect(gone).toMatchObject({ groupId: 'gone', state: 'Dead', members: [], coordinator: { id: 2 } })
    expect(classic).toMatchObject({ type: 'classic', assignor: 'range', epoch: null })
    expect(classic?.members.map(({ assignment: held }) => held)).toEqual([
      [
        { topic: 't', partition: 0 },
        { topic: 't', partition: 1 },
      ],
      [],
      [],
    ])
    expect(cluster.count(ConsumerGroupDescribeApi)).toBe(2)
  })

  it('returns the protocol data of classic group members, and nothing for a missing group', async () => {
    await using cluster = await FakeCluster.start()
    coordinate(cluster, () => 1)
    const member = { groupInstanceId: null, clientId: 'c', clientHost: '/h', memberAssignment: Buffer.alloc(0) }
    const group = { errorMessage: null, protocolType: 'connect', protocolData: 'sessioned', authorizedOperations: 0 }
    cluster.script(
      DescribeGroupsApi,
      ({ request }) => ({
        throttleTimeMs: 0,
        groups: request.groups.map((groupId) => ({
          ...group,
          groupId,
          groupState: 'Stable',
          errorCode: groupId === 'gone' ? ErrorCode.GROUP_ID_NOT_FOUND : 0,
          members: [
            { ...member, memberId: 'a', memberMetadata: Buffer.from('address') },
            { ...member, memberId: 'b', memberMetadata: Buffer.alloc(0) },
          ],
        })),
      }),
      ALWAYS,
    )
    const { groups } = cluster.client().admin
    expect(
      Array.from(await groups.memberMetadata('workers'), ([id, bytes]) => [id, Buffer.from(bytes).toString()]),
    ).toEqual([['a', 'address']])
    expect(await groups.memberMetadata('gone')).toEqual(new Map())
  })

  it('describes groups of brokers that do not support the new protocol', async () => {
    await using cluster = await FakeCluster.start()
    older(cluster, { [ConsumerGroupDescribeApi.key]: -1, [DescribeGroupsApi.key]: 5 })
    coordinate(cluster, () => 1)
    const dead = { errorMessage: null, groupState: 'Dead', protocolType: '', protocolData: '', members: [] }
    cluster.script(DescribeGroupsApi, ({ request }) => ({
      throttleTimeMs: 0,
      groups: request.groups.map((groupId) => ({ errorCode: 0, groupId, ...dead, authorizedOperations: 0 })),
    }))
    expect(await cluster.client().admin.groups.describe([GROUP])).toMatchObject([{ state: 'Dead' }])
  })

  it('retries only the groups that did not fit in a response', async () => {
    await using cluster = await FakeCluster.start()
    older(cluster, { [ConsumerGroupDescribeApi.key]: -1, [DescribeGroupsApi.key]: 5 })
    coordinate(cluster, () => 1)
    const requested: string[] = []
    const dead = { errorMessage: null, groupState: 'Dead', protocolType: '', protocolData: '', members: [] }
    cluster.script(
      DescribeGroupsApi,
      ({ request }) => {
        requested.push(request.groups.join())
        const errorCode = (at: number): number => (at < 2 ? 0 : ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        const groups = request.groups.map((groupId, at) => ({ ...dead, errorCode: errorCode(at), groupId }))
        return { throttleTimeMs: 0, groups: groups.map((group) => ({ ...group, authorizedOperations: 0 })) }
      },
      ALWAYS,
    )
    const described = await cluster.client().admin.groups.describe(['a', 'b', 'c', 'd', 'e'])
    expect(described.map(({ groupId }) => groupId)).toEqual(['a', 'b', 'c', 'd', 'e'])
    expect(requested).toEqual(['a,b,c,d,e', 'c,d,e', 'e'])
  })

  it('commits offsets without a member id, and reports which partition was refused and what to do', async () => {
    await using cluster = await FakeCluster.start()
    coordinate(cluster, () => 1)
    cluster.script(OffsetCommitApi, ({ request }) => {
      expect(request).toMatchObject({ groupId: GROUP, memberId: '', generationIdOrMemberEpoch: -1 })
      expect(request.topics[0]?.partitions[0]).toMatchObject({ committedOffset: 7, committedMetadata: 'why' })
      return commitAnswer(0)
    })
    const { groups } = cluster.client().admin
    await groups.alterOffsets(GROUP, [{ ...OFFSET, metadata: 'why' }])
    cluster.script(OffsetCommitApi, () => commitAnswer(ErrorCode.UNKNOWN_MEMBER_ID))
    const active = await failureOf(groups.alterOffsets(GROUP, [OFFSET]))
    expect(active.message).toContain('topic orders partition 0')
    expect(active.fix).toContain('only for a group without members')
    cluster.script(OffsetCommitApi, () => commitAnswer(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
    expect(await failureOf(groups.alterOffsets(GROUP, [OFFSET]))).toMatchObject({
      codeName: 'UNKNOWN_TOPIC_OR_PARTITION',
    })
    cluster.script(OffsetCommitApi, () => commitAnswer(0))
    const left = await failureOf(groups.alterOffsets(GROUP, [{ ...OFFSET, partition: 1 }]))
    expect(left.message).toContain('omitted it')
    expect(cluster.count(OffsetCommitApi)).toBe(4)
    await expect(groups.alterOffsets(GROUP, [{ ...OFFSET, offset: -1 }])).rejects.toThrow(
      'offsets[0].offset must be an integer of at least 0, not -1',
    )
  })

  it('deletes offsets, and fails if a member is subscribed to the topic', async () => {
    await using cluster = await FakeCluster.start()
    coordinate(cluster, () => 1)
    const answer = (errorCode: number, partitionError: number) => ({
      errorCode,
      throttleTimeMs: 0,
      topics: errorCode === 0 ? [{ name: TOPIC, partitions: [{ partitionIndex: 0, errorCode: partitionError }] }] : [],
    })
    const { groups } = cluster.client().admin
    cluster.script(OffsetDeleteApi, () => answer(0, 0))
    await groups.deleteOffsets(GROUP, [OFFSET])
    cluster.script(OffsetDeleteApi, () => answer(0, ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC))
    expect((await failureOf(groups.deleteOffsets(GROUP, [OFFSET]))).fix).toContain('Stop the consumers')
    cluster.script(OffsetDeleteApi, () => answer(ErrorCode.GROUP_ID_NOT_FOUND, 0))
    expect((await failureOf(groups.deleteOffsets(GROUP, [OFFSET]))).fix).toContain('millrace group list')
  })

  it('succeeds if the answer to a deletion was lost and the group does not exist any more', async () => {
    await using cluster = await FakeCluster.start()
    coordinate(cluster, () => 1)
    const gone = () => ({ throttleTimeMs: 0, results: [{ groupId: GROUP, errorCode: ErrorCode.GROUP_ID_NOT_FOUND }] })
    const { groups } = cluster.client().admin
    cluster.script(DeleteGroupsApi, () => 'close')
    cluster.script(DeleteGroupsApi, gone)
    await groups.delete(GROUP)
    cluster.script(DeleteGroupsApi, gone)
    expect(await failureOf(groups.delete(GROUP))).toMatchObject({ codeName: 'GROUP_ID_NOT_FOUND' })
    expect(cluster.count(DeleteGroupsApi)).toBe(3)
  })
})

describe('offsets of many partitions', () => {
  it('are null at once if the topic, the partition or its leader is missing', async () => {
    await using cluster = await FakeCluster.start()
    cluster.topic(TOPIC, 2).partitions[1] = { leader: -1, epoch: 0, start: 0, batches: [] }
    const partitions = [
      { topic: TOPIC, partition: 0 },
      { topic: TOPIC, partition: 1 },
      { topic: TOPIC, partition: 9 },
      { topic: 'nowhere', partition: 0 },
    ]
    const { admin } = cluster.client({ retryTimeoutMs: 60_000 })
    expect(await admin.partitionOffsets(partitions, 'latest')).toEqual([0, null, null, null])
    expect(await admin.partitionOffsets(partitions, { timestamp: 5 })).toEqual([null, null, null, null])
    expect(await admin.partitionOffsets([], 'earliest')).toEqual([])
    expect(cluster.count(MetadataApi)).toBe(2)
  })
})
