// Keeps topics that a principal may not describe out of what the group APIs assign and return.
import { CONSUMER_PROTOCOL, type TopicAccess, topicsOfMember, withoutTopics } from '@millrace/groups'
import { Operation, ResourceType } from '@millrace/security'
import type { Exchange } from '../connections/exchange.ts'
import type { Services } from '../services.ts'

const NO_BYTES = new Uint8Array(0)

/** What the sender may describe, for the coordinator's assignor. */
export function topicAccess({ connection }: Exchange, { authorizer, isForNodes, broker }: Services): TopicAccess {
  if (authorizer === null) return {}
  const { caller } = connection
  return {
    mayDescribe: (topic) => isForNodes || authorizer.isAllowed(caller, Operation.DESCRIBE, ResourceType.TOPIC, topic),
    aclVersion: broker.image.acls.version,
  }
}

/** The subscription and the assignment of a member of a classic group. */
interface MemberBytes {
  readonly metadata: Uint8Array
  readonly assignment: Uint8Array
}

/** The members of a classic group without the topics that are not visible. The bytes of groups other than consumers are opaque, and stay as they are. */
export function withVisibleTopics(
  protocolType: string | null,
  members: readonly Partial<MemberBytes>[],
  isVisible: (topic: string) => boolean,
): readonly MemberBytes[] {
  const all = members.map(({ metadata = NO_BYTES, assignment = NO_BYTES }) => ({ metadata, assignment }))
  if (protocolType !== CONSUMER_PROTOCOL) return all
  const hidden = new Set([...new Set(all.flatMap(topicsOfMember))].filter((topic) => !isVisible(topic)))
  return hidden.size === 0 ? all : all.map((member) => withoutTopics(member, hidden))
}
