import { DescribeGroupsApi, HeartbeatApi, JoinGroupApi, SyncGroupApi } from '@millrace/protocol'
import { expect, it } from 'vitest'
import { encodeAssignment, encodeSubscription } from '../../../src/group/membership/subscription-messages.ts'
import { FakeCluster } from '../../fake-cluster.ts'
import { ClassicGroup } from '../classic-group.ts'

/**
 * Responds to the first join as Apache Kafka does when a static member restarts: the member gets its previous
 * assignment back, here partition 0 of the topic `old`.
 */
function returnPreviousAssignment(cluster: FakeCluster, topics: readonly string[]): void {
  const response = { throttleTimeMs: 0, errorCode: 0, protocolType: 'consumer', protocolName: 'cooperative-sticky' }
  const member = { memberId: 'only', groupInstanceId: 'pod-0', clientId: '', clientHost: '' }
  const metadata = encodeSubscription({ topics, owned: [], generation: -1 })
  const assignment = encodeAssignment({ partitions: [{ topic: 'old', partition: 0 }], userData: null })
  const leader = { generationId: 1, leader: 'only', memberId: 'only', skipAssignment: true }
  const group = { groupId: 'billing', groupState: 'Stable', protocolData: response.protocolName, errorMessage: null }
  const members = [{ ...member, memberMetadata: metadata, memberAssignment: assignment }]
  cluster.script(JoinGroupApi, () => ({ ...response, ...leader, members: [{ ...member, metadata }] }))
  cluster.script(SyncGroupApi, () => ({ ...response, assignment }))
  cluster.script(DescribeGroupsApi, () => ({
    throttleTimeMs: 0,
    groups: [{ ...response, ...group, members, authorizedOperations: 0 }],
  }))
  ClassicGroup.on(cluster).generation = 1
}

it.each([
  { change: 'no change', topics: ['old'], partitions: 1, read: ['old/0'], joins: 1 },
  { change: 'another topic', topics: ['new'], partitions: 1, read: ['new/0'], joins: 2 },
  { change: 'one more topic', topics: ['old', 'new'], partitions: 1, read: ['new/0', 'old/0'], joins: 2 },
  { change: 'one more partition', topics: ['old'], partitions: 2, read: ['old/0', 'old/1'], joins: 2 },
])('a static member that restarts with $change reads $read', async ({ topics, partitions, read, joins }) => {
  await using cluster = await FakeCluster.with('old', partitions)
  cluster.topic('new')
  cluster.write('new', 0, 'a')
  for (let partition = 0; partition < partitions; partition++) cluster.write('old', partition, 'a')
  returnPreviousAssignment(cluster, topics)
  const handled: string[] = []
  void cluster
    .client()
    .consumer({ group: 'billing', topics, instanceId: 'pod-0', protocol: 'classic', heartbeatIntervalMs: 20 })
    .run(({ topic, partition }) => void handled.push(`${topic}/${partition}`))
  await expect.poll(() => handled.toSorted()).toEqual(read)
  await expect.poll(() => cluster.count(HeartbeatApi)).toBeGreaterThan(4)
  expect(cluster.count(JoinGroupApi)).toBe(joins)
})
