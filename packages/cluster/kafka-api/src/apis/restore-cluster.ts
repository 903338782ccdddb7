import { ErrorCode } from '@millrace/base'
import { NODE_LISTENER } from '@millrace/broker'
import { restoreAttempt } from '@millrace/metadata'
import {
  ApiVersionsApi,
  DebugNodeApi,
  DescribeBrokerHealthApi,
  DescribeClusterApi,
  DescribeConfigsApi,
  DescribeDemotedLagApi,
  DescribeIntegrityApi,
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
import { storageLocation } from '@millrace/settings'
import { type AccessRule, type Call, CLUSTER_DENIED } from '../access/access.ts'
import { HiddenTopics } from '../access/hidden-topics.ts'
import { restoredTopicChanges } from '../changes/topic-changes.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { Handler, HandlerDeps } from '../handler-deps.ts'

/** The APIs served during a restore, so that an operator can connect, inspect the nodes and rerun the restore. */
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
    DescribeBrokerHealthApi,
    DescribeDemotedLagApi,
    DescribeIntegrityApi,
    UnregisterBrokerApi,
    RestoreClusterApi,
  ].map(({ key }) => key),
)

const NO_RESULT = { fix: null, progress: '', report: new Uint8Array(0) }

/**
 * Authorizes RestoreCluster. The required permissions depend on the action:
 *
 * - Restore: ALTER on the cluster, as for an ACL change.
 * - List: DESCRIBE on the cluster.
 * - Copy or undelete a topic: ALTER on the cluster, READ on the old name and CREATE on the new name.
 * - Delete a topic: the same as for DeleteTopics.
 *
 * Anyone who knows a restore's random ID may poll its progress, regardless of the restored ACLs.
 */
export const restoreClusterAccess: AccessRule<RestoreClusterRequest, RestoreClusterResponse> = (call) => {
  const { url, topic, newName, action } = call.request
  const quoted = [
    storageLocation(url.slice(0, 2000)),
    ...(action === 'topic' ? [newName] : []),
    ...(action === 'delete' ? [topic] : []),
  ]
  const hidden = new HiddenTopics(call, quoted.join(' '))
  return (
    denial(call) ?? {
      complete: (response) => ({
        ...hidden.fromResponse(response),
        fix: response.fix && hidden.fromText(response.fix),
      }),
    }
  )
}

function denial({
  request: { restoreId, action, topic, newName },
  permissions,
  deps,
}: Call<RestoreClusterRequest>): { response: RestoreClusterResponse } | null {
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
 * Whether a running restore blocks this request. The caller then closes the connection, because all client libraries
 * retry after a disconnect.
 *
 * Only the internal client that performs the restore may use a half-restored cluster. Its client ID must match the
 * latest restore attempt.
 */
export function waitsForRestore({ api, clientId }: Exchange, { broker, listener }: HandlerDeps): boolean {
  const attempt = broker.image.tierOwner === null ? null : restoreAttempt(broker.image)
  if (attempt === null || SERVED_DURING_RESTORE.has(api.key)) return false
  return listener.name !== NODE_LISTENER || clientId !== attempt
}
