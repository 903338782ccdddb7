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
  type RestoreOperation,
  SaslAuthenticateApi,
  SaslHandshakeApi,
  toRestoreOperation,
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
const UNKNOWN_ACTION: RestoreClusterResponse = {
  ...NO_RESULT,
  errorCode: ErrorCode.POLICY_VIOLATION,
  errorMessage: 'This broker does not know that kind of restore.',
  fix: 'Upgrade it.',
}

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
  const operation = toRestoreOperation(call.request)
  const quoted = [
    storageLocation(call.request.url.slice(0, 2000)),
    ...(operation?.action === 'topic' ? [operation.newName] : []),
    ...(operation?.action === 'delete' ? [operation.topic] : []),
  ]
  const hidden = new HiddenTopics(call, quoted.join(' '))
  return (
    denial(call, operation) ?? {
      complete: (response) => ({
        ...hidden.fromResponse(response),
        fix: response.fix && hidden.fromText(response.fix),
      }),
    }
  )
}

function denial(
  { request, permissions, deps }: Call<RestoreClusterRequest>,
  operation: RestoreOperation | null,
): { response: RestoreClusterResponse } | null {
  if (deps.restores()?.knows(request.restoreId) === true) return null
  if (operation?.action === 'delete')
    return permissions.canCluster(Operation.DELETE) || permissions.mayTopic(Operation.DELETE, operation.topic)
      ? null
      : topicDenied('delete', operation.topic)
  if (!permissions.mayCluster(operation?.action === 'list' ? Operation.DESCRIBE : Operation.ALTER))
    return { response: { ...NO_RESULT, ...CLUSTER_DENIED } }
  if (operation?.action !== 'topic' && operation?.action !== 'undelete') return null
  if (!permissions.mayTopic(Operation.READ, operation.topic)) return topicDenied('read', operation.topic)
  const created = operation.action === 'topic' ? operation.newName : operation.topic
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
  const operation = toRestoreOperation(request)
  if (operation === null) return exchange.respond(UNKNOWN_ACTION)
  if (operation.action !== 'list' && !restores.knows(request.restoreId)) {
    const { url: _url, ...options } = operation
    const principal = principalText(exchange.connection.caller.principal)
    deps.broker.world.log.info({ principal, ...options }, 'a restore was requested')
  }
  const onChanged = (pointAt: number): void =>
    deps.changes?.report(exchange, restoredTopicChanges(deps.broker, operation, pointAt))
  exchange.respond(restores.follow(request.restoreId, operation, onChanged))
}

/**
 * Whether a running restore blocks this request. The caller then closes the connection, because all client libraries
 * retry after a disconnect.
 *
 * Only the internal client that performs the restore may use a half-restored cluster. Its client ID must match the
 * latest restore attempt.
 */
export function waitsForRestore({ api, clientId }: Exchange, { broker, listener }: HandlerDeps): boolean {
  const attempt = restoreAttempt(broker.image)
  if (attempt === null || SERVED_DURING_RESTORE.has(api.key)) return false
  return listener.name !== NODE_LISTENER || clientId !== attempt
}
