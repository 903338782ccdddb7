import type { WriteTxnMarkersRequest, WriteTxnMarkersResponse } from '@millrace/protocol'
import { ErrorCode } from '@millrace/base'
import { Operation } from '@millrace/security'
import { type AccessRule } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import { MAX_FORWARDED_ITEMS } from '../controller/forwarding.ts'
import type { HandlerDeps } from '../handler-deps.ts'

type Marker = WriteTxnMarkersRequest['markers'][number]

/** Limits how much of a request is logged. Admin tools normally send a single marker. */
const MAX_LOGGED = 20

/**
 * Writes transaction markers to partitions that this broker leads. Coordinators send their markers over inter-broker
 * connections, so this API serves only to abort a hanging transaction (`kafka-transactions abort`). Such requests are
 * logged, because an abort hides records from consumers.
 */
export function writeTxnMarkers(
  exchange: Exchange<WriteTxnMarkersResponse>,
  request: WriteTxnMarkersRequest,
  { broker }: HandlerDeps,
): void {
  if (countPartitions(request) > MAX_FORWARDED_ITEMS)
    return exchange.respond(errorResponse(request, ErrorCode.INVALID_REQUEST))
  const { clientId, connection } = exchange
  for (const marker of request.markers.slice(0, MAX_LOGGED))
    broker.world.log.warn(
      { clientId, remote: connection.remote, ...logFields(marker) },
      'a client is writing a transaction marker manually',
    )
  exchange.releaseRequest()
  broker.transactions.writeMarkers(request, (response) => connection.guard(() => exchange.respond(response)))
}

function countPartitions({ markers }: WriteTxnMarkersRequest): number {
  let count = 0
  for (const { topics } of markers) for (const { partitionIndexes } of topics) count += partitionIndexes.length
  return count
}

function logFields({ producerId, producerEpoch, transactionResult, topics }: Marker): Record<string, unknown> {
  const partitions = topics
    .slice(0, MAX_LOGGED)
    .flatMap(({ name, partitionIndexes }) =>
      partitionIndexes.slice(0, MAX_LOGGED).map((index) => `${name.slice(0, 249)}-${index}`),
    )
  return { producerId, producerEpoch, outcome: transactionResult ? 'commit' : 'abort', partitions }
}

export const writeTxnMarkersAccess: AccessRule<WriteTxnMarkersRequest, WriteTxnMarkersResponse> = ({
  request,
  permissions,
}) => {
  if (permissions.canCluster(Operation.ALTER) || permissions.mayCluster(Operation.CLUSTER_ACTION)) return null
  return { response: errorResponse(request, ErrorCode.CLUSTER_AUTHORIZATION_FAILED) }
}

function errorResponse(request: WriteTxnMarkersRequest, errorCode: ErrorCode): WriteTxnMarkersResponse {
  const markers = request.markers.map(({ producerId, topics }) => ({
    producerId,
    topics: topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, errorCode })),
    })),
  }))
  return { markers }
}
