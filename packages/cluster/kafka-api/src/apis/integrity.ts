import { ErrorCode } from '@millrace/base'
import type { DescribeIntegrityResponse, VerifyReplicasRequest, VerifyReplicasResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { type AccessRule, CLUSTER_DENIED, TOPIC_DENIED } from '../access/access.ts'
import type { Handler } from '../handler-deps.ts'

const SUCCESS = { errorCode: ErrorCode.NONE, errorMessage: null }
const NOTHING = {
  intervalMs: 0,
  oldestCheckAgeMs: 0,
  repairedSegments: 0,
  damagedSegments: 0,
  damaged: [],
  repaired: [],
}

/** A verification reads the topic and returns digests of its records, so it needs the same permission as a fetch. */
export const verifyReplicasAccess: AccessRule<VerifyReplicasRequest, VerifyReplicasResponse> = ({
  request,
  permissions,
}) => (permissions.mayTopic(Operation.READ, request.topic) ? null : { response: { ...TOPIC_DENIED, partitions: [] } })

export const verifyReplicas: Handler<VerifyReplicasRequest, VerifyReplicasResponse> = (exchange, request, { broker }) =>
  exchange.respond(broker.integrity.verify(request))

export const describeIntegrityAccess: AccessRule<object, DescribeIntegrityResponse> = ({ request, permissions }) => {
  if (!permissions.mayCluster(Operation.DESCRIBE)) return { response: { ...CLUSTER_DENIED, ...NOTHING } }
  const visible = <T extends { readonly topic: string | null }>(segment: T): T =>
    permissions.mayTopic(Operation.DESCRIBE, segment.topic ?? '') ? segment : { ...segment, topic: null }
  return {
    request,
    complete: (response) => ({
      ...response,
      damaged: response.damaged.map(visible),
      repaired: response.repaired.map(visible),
    }),
  }
}

export const describeIntegrity: Handler<object, DescribeIntegrityResponse> = (exchange, _request, { broker }) =>
  exchange.respond({ ...SUCCESS, ...broker.integrity.status() })
