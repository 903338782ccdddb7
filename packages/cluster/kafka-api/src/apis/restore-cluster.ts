import { ErrorCode } from '@millrace/base'
import { NODE_LISTENER } from '@millrace/broker'
import { restoreAttempt } from '@millrace/metadata'
import {
  ApiVersionsApi,
  DebugNodeApi,
  DescribeClusterApi,
  DescribeConfigsApi,
  DescribeQuorumApi,
  MetadataApi,
  RestoreClusterApi,
  type RestoreClusterRequest,
  type RestoreClusterResponse,
  SaslAuthenticateApi,
  SaslHandshakeApi,
  UnregisterBrokerApi,
} from '@millrace/protocol'
import { DecodeError } from '@millrace/codec'
import { Operation, principalText } from '@millrace/security'
import { type AccessRule, CLUSTER_DENIED } from '../access/access.ts'
import { restoredTopicChanges } from '../changes/topic-changes.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { Handler, HandlerDeps } from '../handler-deps.ts'

/** What an operator needs to connect, to look at the nodes, and to run the restore again. */
const SERVED_DURING_RESTORE: ReadonlySet<number> = new Set(
  [
    ApiVersionsApi,
    SaslHandshakeApi,
    SaslAuthenticateApi,
    MetadataApi,
    DebugNodeApi,
    DescribeClusterApi,
    DescribeConfigsApi,
    DescribeQuorumApi,
    UnregisterBrokerApi,
    RestoreClusterApi,
  ].map(({ key }) => key),
)

const NO_RESULT = { fix: null, progress: '', report: new Uint8Array(0) }

/**
 * ALTER on the cluster, as for changing ACLs, and DESCRIBE for the list. The copy of a topic also needs READ on its old name and CREATE on the new one.
 * An undelete needs the same, and a deletion only what DeleteTopics needs.
 * Anyone who knows the random ID of a restore may follow it, whatever the restored ACLs say.
 */
export const restoreClusterAccess: AccessRule<RestoreClusterRequest, RestoreClusterResponse> = ({
  request: { restoreId, action, topic, newName },
  permissions,
  deps,
}) => {
  if (deps.restores()?.knows(restoreId) === true) return null
  if (action === 'delete')
    return permissions.canCluster(Operation.DELETE) || permissions.mayTopic(Operation.DELETE, topic)
      ? null
      : topicDenied('delete', topic)
  if (!permissions.mayCluster(action === 'list' ? Operation.DESCRIBE : Operation.ALTER))
    return { response: { ...NO_RESULT, ...CLUSTER_DENIED } }
  if (action !== 'topic' && action !== 'undelete') return null
  if (!permissions.mayTopic(Operation.READ, topic)) return topicDenied('read', topic)
  const created = action === 'topic' ? newName : topic
  const mayCreate = permissions.canCluster(Operation.CREATE) || permissions.mayTopic(Operation.CREATE, created)
  return mayCreate ? null : topicDenied('create', created)
}

function topicDenied(operation: string, topic: string): { response: RestoreClusterResponse } {
  const errorMessage = `This user is not authorized to ${operation} topic ${topic.slice(0, 249)}.`
  const fix = `Ask for an ACL that allows ${operation} on that topic.`
  return { response: { ...NO_RESULT, errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED, errorMessage, fix } }
}

/** Starts a restore, or returns its progress. */
export const restoreCluster: Handler<RestoreClusterRequest, RestoreClusterResponse> = (exchange, request, deps) => {
  const restores = deps.restores()
  if (restores === null) throw new DecodeError('RestoreCluster is not supported without remote.log.storage.url')
  const { restoreId, url: _url, ...options } = request
  if (request.action !== 'list' && !restores.knows(restoreId)) {
    const principal = principalText(exchange.connection.caller.principal)
    deps.broker.world.log.info({ principal, ...options }, 'a restore was requested')
  }
  const onChanged = (pointAt: number): void =>
    deps.changes?.report(exchange, restoredTopicChanges(deps.broker, request, pointAt))
  exchange.respond(restores.follow(request, onChanged))
}

/**
 * Whether a restore keeps this request out. Its connection is then closed, which every client retries. Only the embedded client of the
 * latest attempt, which has the attempt as its client ID, may use a half-restored cluster.
 */
export function waitsForRestore({ api, clientId }: Exchange, { broker, listener }: HandlerDeps): boolean {
  const attempt = broker.image.tierOwner === null ? null : restoreAttempt(broker.image)
  if (attempt === null || SERVED_DURING_RESTORE.has(api.key)) return false
  return listener.name !== NODE_LISTENER || clientId !== attempt
}
