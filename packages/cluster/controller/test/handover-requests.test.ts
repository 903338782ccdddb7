import { ErrorCode } from '@millrace/base'
import { decode } from '@millrace/codec'
import { AlterPartitionReassignmentsApi, ElectLeadersApi } from '@millrace/protocol'
import { describe, expect, test } from 'vitest'
import { Cluster, type FakeBroker } from './cluster.ts'

/** Requests the election of broker 2, while broker 1 leads and does not hand over yet. */
function electing(): { cluster: Cluster; leader: FakeBroker; client: FakeBroker } {
  const { cluster } = Cluster.led()
  const [leader, client] = [1, 2].map((id) => cluster.broker(id).join()) as [FakeBroker, FakeBroker]
  for (const broker of [leader, client]) broker.heartbeat()
  leader.handsOver = false
  leader.createTopic('t', [[1, 2]])
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [2, 1] }] }]
  leader.forward(AlterPartitionReassignmentsApi, 0, { timeoutMs: 1000, allowReplicationFactorChange: true, topics })
  client.forward(ElectLeadersApi, 2, { electionType: 0, topicPartitions: null, timeoutMs: 30_000 })
  return { cluster, leader, client }
}

function result(client: FakeBroker): number | undefined {
  const reply = client.last('forwardReply')
  return (
    reply && decode(ElectLeadersApi.response, 2, reply.body).replicaElectionResults[0]?.partitionResult[0]?.errorCode
  )
}

describe('a preferred election', () => {
  test('repeats its request, and responds once the leader has handed over', () => {
    const { cluster, leader, client } = electing()
    cluster.time.pass(2_000)
    expect([cluster.partition('t').leader, result(client)]).toEqual([1, undefined])
    leader.handsOver = true
    cluster.time.pass(600)
    expect([cluster.partition('t').leader, result(client)]).toEqual([2, ErrorCode.NONE])
  })

  test('is postponed if the leader does not hand over in time', () => {
    const { cluster, client } = electing()
    cluster.time.pass(5_100)
    expect([cluster.partition('t').leader, result(client)]).toEqual([1, ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE])
  })
})
