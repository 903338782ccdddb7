import { Draw, ErrorCode } from '@millrace/base'
import type { TopicPartition } from '@millrace/history-checker'
import { SeededRandom } from '@millrace/runtime'
import type { Api } from '@millrace/protocol'
import { expect, it } from 'vitest'
import type { SimClient } from '../../../src/workload/client.ts'
import { ClassicMember } from '../../../src/workload/groups/classic-member.ts'
import { encodeAssignment } from '../../../src/workload/groups/subscription.ts'

const STEP_US = 100_000

/** A non-leader group member that is assigned partitions 0 and 1 of a topic. */
class Follower {
  readonly known: TopicPartition[] = [{ topic: 'topic', partition: 0 }]
  readonly requests: string[] = []
  private readonly later: { readonly atUs: number; readonly run: () => void }[] = []
  private nowUs = 0

  constructor() {
    const answers: Record<string, object> = {
      FindCoordinator: { errorCode: ErrorCode.NONE, host: 'node1', port: 9092, coordinators: [] },
      // The commit before joining is rejected, because the group already has members.
      OffsetCommit: { topics: [{ partitions: [{ errorCode: ErrorCode.UNKNOWN_MEMBER_ID }] }] },
      JoinGroup: { errorCode: ErrorCode.NONE, memberId: 'me', generationId: 1, leader: 'other', members: [] },
      SyncGroup: {
        errorCode: ErrorCode.NONE,
        assignment: encodeAssignment([0, 1].map((partition) => ({ topic: 'topic', partition }))),
      },
    }
    const connection = {
      version: () => 5,
      request: ({ name }: Api, _version: number, _request: unknown, answer: (fields: unknown) => void) => {
        this.requests.push(name)
        if (answers[name] !== undefined) answer(answers[name])
      },
    }
    const connections = { to: () => connection }
    const { known } = this
    const view = {
      brokersSeen: 1,
      partitions: known,
      partitionsOf: () => known,
      find: (_topic: string, partition: number) => known[partition] ?? null,
      anyAddress: () => null,
      invalidate: () => this.requests.push('Metadata'),
      wantEpochs: () => undefined,
    }
    const context = {
      quiet: false,
      bootstrap: ['node1'],
      topics: [{ name: 'topic' }],
      rates: { sessionPercent: 0, topicIdPercent: 0 },
      ended: () => undefined,
    }
    const client = {
      name: 'client',
      draw: new Draw(new SeededRandom('member')),
      view,
      context,
      connections,
      newConnections: () => connections,
      after: (us: number, run: () => void) => this.later.push({ atUs: this.nowUs + us, run }),
    }
    Object.defineProperty(client, 'nowUs', { get: () => this.nowUs })
    void new ClassicMember(client as unknown as SimClient, { group: 'group-1', instanceId: null })
  }

  pass(us: number): void {
    for (const end = this.nowUs + us; this.nowUs < end; this.nowUs += STEP_US)
      for (const { run } of this.later.splice(0)) run()
  }
}

it('a member waits for metadata of a new partition before it reads what it was assigned', () => {
  const member = new Follower()
  member.pass(1_000_000)
  expect(member.requests.slice(0, 6)).toEqual([
    'FindCoordinator',
    'OffsetCommit',
    'JoinGroup',
    'SyncGroup',
    'Metadata',
    'SyncGroup',
  ])
  expect(member.requests).not.toContain('OffsetFetch')
  member.known.push({ topic: 'topic', partition: 1 })
  member.pass(300_000)
  expect(member.requests.slice(-2)).toEqual(['SyncGroup', 'OffsetFetch'])
})
