import { ErrorCode } from '@millrace/base'
import type { PartitionImage } from '@millrace/metadata'
import type { FindCoordinatorRequest, FindCoordinatorResponse } from '@millrace/protocol'
import type { LeaderLookup } from '../cluster/leader-responses.ts'
import { Operation } from '@millrace/security'
import { type AccessRule, GROUP_DENIED, splitByAccess, TRANSACTIONAL_ID_DENIED } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'

type Coordinator = FindCoordinatorResponse['coordinators'][number]

/** The first version that can name several keys (KIP-699). */
const BATCHED_SINCE = 4
const GROUP = 0
const TRANSACTION = 1
/** Placeholder values for the single-key fields, which batched versions do not use. */
const NO_COORDINATOR = { nodeId: 0, host: '', port: 0, errorCode: ErrorCode.NONE, errorMessage: null }

/**
 * Finds the coordinator of a group or of a transactional id: the leader of the partition of `__consumer_offsets` or
 * `__transaction_state` that the id hashes to. The first request creates the topic. While it is being created, or its
 * partition has no leader, the error is COORDINATOR_NOT_AVAILABLE, on which clients retry.
 */
export function findCoordinator(
  exchange: Exchange<FindCoordinatorResponse>,
  { key, keyType, coordinatorKeys }: FindCoordinatorRequest,
  deps: HandlerDeps,
): void {
  const { version } = exchange
  const hasList = version >= BATCHED_SINCE
  const keys = hasList ? [...new Set(coordinatorKeys)] : [key]
  const { groups, transactions } = deps.broker
  deps.leaderResponses.respond(exchange, (leaders) => {
    const found = keys.map((id) => {
      if (keyType === GROUP) return describeCoordinator(id, groups.coordinatorPartition(id), leaders)
      if (keyType === TRANSACTION) return describeCoordinator(id, transactions.coordinatorPartition(id), leaders)
      const reason = `unknown coordinator type ${keyType}; use 0 for groups and 1 for transactions`
      return notFound(id, ErrorCode.INVALID_REQUEST, reason)
    })
    const { nodeId, host, port, errorCode, errorMessage } = (hasList ? undefined : found[0]) ?? NO_COORDINATOR
    return { throttleTimeMs: 0, errorCode, errorMessage, nodeId, host, port, coordinators: hasList ? found : [] }
  })
}

function describeCoordinator(id: string, partition: PartitionImage | null, leaders: LeaderLookup): Coordinator {
  if (partition === null)
    return notFound(id, ErrorCode.COORDINATOR_NOT_AVAILABLE, 'the internal topic for it is being created')
  const endpoint = leaders.live.get(leaders.leaderOf(partition).leaderId)
  if (endpoint === undefined) {
    const reason = `${partition.topic}-${partition.partition} has no leader that clients of this listener can reach`
    return notFound(id, ErrorCode.COORDINATOR_NOT_AVAILABLE, reason)
  }
  const { nodeId, host, port } = endpoint
  return { key: id, nodeId, host, port, errorCode: ErrorCode.NONE, errorMessage: null }
}

function notFound(key: string, errorCode: ErrorCode, errorMessage: string): Coordinator {
  return { key, nodeId: -1, host: '', port: -1, errorCode, errorMessage }
}

/** Requires DESCRIBE on the groups and transactional ids. */
export const findCoordinatorAccess: AccessRule<FindCoordinatorRequest, FindCoordinatorResponse> = ({
  request,
  version,
  permissions,
}) => {
  const { keyType, key, coordinatorKeys } = request
  if (keyType !== GROUP && keyType !== TRANSACTION) return null
  const isGroup = keyType === GROUP
  const { errorCode, errorMessage } = isGroup ? GROUP_DENIED : TRANSACTIONAL_ID_DENIED
  const isAllowed = (id: string): boolean =>
    isGroup ? permissions.mayGroup(Operation.DESCRIBE, id) : permissions.mayTransactionalId(Operation.DESCRIBE, id)
  if (version < BATCHED_SINCE) {
    if (isAllowed(key)) return null
    return { response: { throttleTimeMs: 0, ...notFound(key, errorCode, errorMessage), coordinators: [] } }
  }
  const keys = splitByAccess([...new Set(coordinatorKeys)], isAllowed)
  if (keys === null) return null
  const denied = keys.denied.map((id) => notFound(id, errorCode, errorMessage))
  return {
    request: { ...request, coordinatorKeys: keys.allowed },
    complete: (response) => ({ ...response, coordinators: [...response.coordinators, ...denied] }),
  }
}
