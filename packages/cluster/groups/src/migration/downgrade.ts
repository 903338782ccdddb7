import { CONSUMER_PROTOCOL, encodeAssignment } from '../classic/consumer-protocol.ts'
import type { PartitionsByName } from '../classic/consumer-protocol.ts'
import type { ClassicGroup } from '../classic/group.ts'
import { ClassicMember } from '../classic/member.ts'
import type { ConsumerGroup } from '../consumer/group.ts'
import type { Member } from '../consumer/member.ts'
import type { TopicsView } from '../config.ts'
import type { CallContext } from '../decision.ts'

/**
 * Converts a consumer group into a classic group after its last consumer-protocol member has left. The epoch becomes
 * the generation. A group that was not stable starts a rebalance, during which its members can still commit offsets
 * with that generation. The `put` callback registers `to` in place of `from`.
 *
 * Each member keeps the partitions that it owns or is revoking. Kafka writes the target assignment instead, with the
 * risk that a new consumer-protocol member is given partitions that other members are still reading.
 */
export function downgrade(from: ConsumerGroup, to: ClassicGroup, call: CallContext, put: () => void): void {
  const { replayed, reconciler } = from
  const { nowMs, out } = call
  to.generation = from.generation
  to.needsRebalance = !reconciler.isStable
  const members = Array.from(replayed.members.values(), (member) => ({
    member: classicMember(member),
    held: ownedByMember(member, reconciler.context.topics),
  }))
  from.writeTombstones(out)
  put()
  to.protocolType = CONSUMER_PROTOCOL
  to.stateMs = out.dateMs
  for (const { member } of members) to.members.add(member)
  to.protocol = to.members.selectProtocol() ?? ''
  for (const { member, held } of members) member.assignment = encodeAssignment(held, member.metadata(to.protocol))
  to.write(out)
  for (const { member } of members) to.restartSession(member, nowMs)
  to.history.restore(reconciler.history.save())
  to.history.startFrom(to.members)
  if (to.needsRebalance) to.prepareRebalance(call)
}

function classicMember({ memberId, metadata }: Member): ClassicMember {
  const { instanceId, clientId, clientHost, rebalanceTimeoutMs, classic } = metadata
  const { sessionTimeoutMs, protocols } = classic ?? { sessionTimeoutMs: rebalanceTimeoutMs, protocols: [] }
  const joinParams = { clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs, protocols }
  const member = new ClassicMember(memberId, instanceId, joinParams)
  member.synced = true
  return member
}

function ownedByMember({ current }: Member, topics: TopicsView): PartitionsByName {
  const held = [...current.assigned, ...current.revoking]
  return held.flatMap(([id, partitions]) => {
    const topic = topics.byId(id)?.name
    return topic === undefined ? [] : [{ topic, partitions: [...partitions.keys()] }]
  })
}
