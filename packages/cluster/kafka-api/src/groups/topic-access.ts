import type { TopicAccess } from '@millrace/groups'
import { Operation, ResourceType } from '@millrace/security'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'

/** Tells the coordinator's assignor which topics the sender is authorized to describe. */
export function topicAccess({ connection }: Exchange, { authorizer, isForNodes, broker }: HandlerDeps): TopicAccess {
  if (authorizer === null) return {}
  const { caller } = connection
  return {
    mayDescribe: (topic) => isForNodes || authorizer.isAllowed(caller, Operation.DESCRIBE, ResourceType.TOPIC, topic),
    aclVersion: broker.image.acls.version,
  }
}
