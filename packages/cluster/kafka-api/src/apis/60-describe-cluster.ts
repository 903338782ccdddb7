import { ErrorCode } from '@millrace/base'
import { AUTHORIZED_OPERATIONS_OMITTED } from '@millrace/protocol'
import type { DescribeClusterRequest, DescribeClusterResponse } from '@millrace/protocol'
import { clientController, findEndpoint, liveEndpoints } from '../cluster/endpoints.ts'
import { type AccessRule } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import { CLUSTER_OPERATIONS } from '../access/permissions.ts'

// The endpoint types that a request can ask for.
const BROKERS = 1
const CONTROLLERS = 2

/**
 * Lists the brokers with their addresses on this listener. From version 2, a request can also ask for fenced brokers.
 * Endpoint type 2 (`--bootstrap-controller`) is rejected, because clients cannot connect to controllers.
 */
export function describeCluster(
  exchange: Exchange<DescribeClusterResponse>,
  request: DescribeClusterRequest,
  deps: HandlerDeps,
): void {
  exchange.respond(request.endpointType === BROKERS ? describe(request, deps) : refuse(request, deps))
}

function refuse({ endpointType }: DescribeClusterRequest, { broker }: HandlerDeps): DescribeClusterResponse {
  return {
    throttleTimeMs: 0,
    errorCode: endpointType === CONTROLLERS ? ErrorCode.MISMATCHED_ENDPOINT_TYPE : ErrorCode.UNSUPPORTED_ENDPOINT_TYPE,
    errorMessage:
      'clients cannot connect to controllers, and every broker forwards requests to them; use --bootstrap-server instead of --bootstrap-controller',
    endpointType,
    clusterId: broker.image.clusterId ?? '',
    controllerId: -1,
    brokers: [],
    clusterAuthorizedOperations: AUTHORIZED_OPERATIONS_OMITTED,
  }
}

function describe(request: DescribeClusterRequest, { broker, listener }: HandlerDeps): DescribeClusterResponse {
  const { image, controller, config } = broker
  const live = liveEndpoints(image, listener.name)
  const brokers: DescribeClusterResponse['brokers'][number][] = []
  for (const node of image.brokers.values()) {
    const endpoint = node.fenced && !request.includeFencedBrokers ? null : findEndpoint(node, listener.name)
    if (endpoint === null) continue
    const { nodeId: brokerId, host, port, rack } = endpoint
    brokers.push({ brokerId, host, port, rack, isFenced: node.fenced })
  }
  return {
    throttleTimeMs: 0,
    errorCode: ErrorCode.NONE,
    errorMessage: null,
    endpointType: BROKERS,
    clusterId: image.clusterId ?? '',
    controllerId: clientController(live, controller.controllerId, config.nodeId),
    brokers,
    clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
      ? CLUSTER_OPERATIONS
      : AUTHORIZED_OPERATIONS_OMITTED,
  }
}

/** Listing the brokers requires no permission. */
export const describeClusterAccess: AccessRule<DescribeClusterRequest, DescribeClusterResponse> = ({
  request,
  permissions,
}) => {
  if (!request.includeClusterAuthorizedOperations) return null
  return {
    complete: (response) =>
      response.errorCode === ErrorCode.NONE
        ? { ...response, clusterAuthorizedOperations: permissions.clusterOperations() }
        : response,
  }
}
