import { ConsumerGroupHeartbeatApi, type ConsumerGroupHeartbeatRequest } from '@millrace/protocol'
import { action, type Action } from '../action.ts'
import type { ConsumerMember, Fixture } from '../scene.ts'

const SLOT = [0, 1, 2, 3] as const
const NOTHING_NEW = {
  rackId: null,
  rebalanceTimeoutMs: -1,
  subscribedTopicNames: null,
  subscribedTopicRegex: null,
  reason: null,
  serverAssignor: null,
  topicPartitions: null,
}

const join = action(
  { slot: SLOT, topics: ['t', 't', 't,u', 'missing', ''], assignor: [null, null, 'uniform', 'range', 'unknown'] },
  (fixture, { slot, topics, assignor }) => {
    const subscribedTopicNames = topics === '' ? [] : topics.split(',').map((name) => fixture.nameOf(name))
    const whole = { rebalanceTimeoutMs: 60_000, subscribedTopicNames, serverAssignor: assignor, topicPartitions: [] }
    return beat(fixture, slot, { memberEpoch: 0, ...whole })
  },
)

const report = action(
  { slot: SLOT, epoch: ['present', 'present', 'present', 'present', 'before', 'next'] },
  (fixture, chosen) => {
    const { epoch, owned } = fixture.consumers[chosen.slot] as ConsumerMember
    const memberEpoch = epoch + { present: 0, before: -1, next: 1 }[chosen.epoch]
    // Avoid the epochs -1 and -2, which mean leaving the group.
    return beat(fixture, chosen.slot, { memberEpoch: Math.max(memberEpoch, 0), topicPartitions: owned })
  },
)

const resubscribe = action({ slot: SLOT, topics: ['t', 'u', 't,u', 'missing'] }, (fixture, { slot, topics }) => {
  const { epoch } = fixture.consumers[slot] as ConsumerMember
  const subscribedTopicNames = topics.split(',').map((name) => fixture.nameOf(name))
  return beat(fixture, slot, { memberEpoch: epoch, subscribedTopicNames })
})

const leave = action({ slot: SLOT, epoch: [-1, -1, -2] }, (fixture, { slot, epoch }) =>
  beat(fixture, slot, { memberEpoch: epoch }),
)

export const CONSUMER_GROUP: Readonly<Record<string, Action>> = {
  consumerJoin: join,
  consumerReport: report,
  consumerResubscribe: resubscribe,
  consumerLeave: leave,
}

async function beat(fixture: Fixture, slot: number, fields: Partial<ConsumerGroupHeartbeatRequest>): Promise<unknown> {
  const member = fixture.consumers[slot] as ConsumerMember
  const identity = {
    groupId: fixture.group,
    memberId: member.id,
    memberEpoch: member.epoch,
    instanceId: member.instance,
  }
  const answer = await fixture.ask(ConsumerGroupHeartbeatApi, 1, { ...identity, ...NOTHING_NEW, ...fields })
  const isMember = answer.errorCode === 0 && answer.memberEpoch > 0
  member.epoch = isMember ? answer.memberEpoch : 0
  if (!isMember || fields.memberEpoch === 0) member.owned = []
  if (isMember && answer.assignment !== null) member.owned = [...answer.assignment.topicPartitions]
  return { ...answer, assignment: answer.assignment && sizeOf(answer.assignment.topicPartitions) }
}

/** Counts the assigned partitions. Only the count is compared, because assignors may choose different partitions. */
export function sizeOf(topics: readonly { readonly partitions: readonly number[] }[]): number {
  return topics.reduce((sum, { partitions }) => sum + partitions.length, 0)
}
