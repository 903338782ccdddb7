import { Draw, ErrorCode, ZERO_UUID } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import type { MetadataResponse } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import { createSchedule } from '@millrace/sim-world'
import { ClusterView } from '../../src/workload/cluster-view.ts'
import type { Connections } from '../../src/workload/connections.ts'
import type { WireDeps } from '../../src/workload/wire.ts'

type Partition = MetadataResponse['topics'][number]['partitions'][number]

/** Returns the leader that a client has cached after each of these single-partition Metadata responses. */
function leadersAfter(
  updates: readonly (Partial<Partition> & { readonly topicId?: string })[],
): (number | undefined)[] {
  const schedule = createSchedule(new SeededRandom('view'))
  const usual = { errorCode: ErrorCode.NONE, partitionIndex: 0, leaderId: 2, leaderEpoch: -1 }
  const answers = updates.map(({ topicId = ZERO_UUID, ...partition }) => ({
    brokers: [],
    topics: [{ name: 'topic', topicId, partitions: [{ ...usual, ...partition }] }],
  }))
  const connection = {
    version: () => 0,
    request: (_api: unknown, _version: number, _request: unknown, answer: (response: unknown) => void) =>
      answer(answers.shift()),
  }
  const deps = { schedule, draw: new Draw(new SeededRandom('draws')) } as unknown as WireDeps
  const connections = { to: () => connection } as unknown as Connections
  const view = new ClusterView(deps, connections, [{ host: 'node1', port: 9092 }], () => undefined)
  return updates.map(() => {
    schedule.pass(schedule.nowUs + 1_000_000)
    view.invalidate()
    return view.find('topic', 0)?.leader
  })
}

describe('the metadata of a client', () => {
  it('is reset when a topic is recreated, because leader epochs restart', () => {
    const updates = [
      { topicId: 'old', leaderId: 2, leaderEpoch: 7 },
      { topicId: 'new', leaderId: 3, leaderEpoch: 0 },
    ]
    expect(leadersAfter(updates)).toEqual([2, 3])
    expect(leadersAfter(updates.map((update) => ({ ...update, topicId: 'old' })))).toEqual([2, 2])
  })

  it('contains the leader, also if version 0 returns an error because a replica is offline', () => {
    expect(leadersAfter([{}])).toEqual([2])
    expect(leadersAfter([{ errorCode: ErrorCode.REPLICA_NOT_AVAILABLE }])).toEqual([2])
  })

  it('contains no leader if the broker knows none', () => {
    expect(leadersAfter([{ errorCode: ErrorCode.LEADER_NOT_AVAILABLE, leaderId: -1 }])).toEqual([-1])
  })
})
