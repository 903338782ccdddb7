import { ErrorCode } from '@millrace/base'
import type { DescribeTransactionsRequest, DescribeTransactionsResponse } from '@millrace/protocol'
import { Operation, ResourceType } from '@millrace/security'
import { type AccessRule, splitByAccess } from '../access/access.ts'
import { ResponseSize } from '../connections/response-size.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'

type State = DescribeTransactionsResponse['transactionStates'][number]

/**
 * Describes transactional ids that this broker coordinates (KIP-664), ignoring duplicates. The response size is
 * limited. Ids that do not fit get COORDINATOR_LOAD_IN_PROGRESS, because that error makes clients request them again.
 */
export function describeTransactions(
  exchange: Exchange<DescribeTransactionsResponse>,
  { transactionalIds }: DescribeTransactionsRequest,
  { broker, responseBudget }: HandlerDeps,
): void {
  const size = new ResponseSize(responseBudget)
  const transactionStates = Array.from(new Set(transactionalIds), (transactionalId): State => {
    const found = transactionalId === '' ? ErrorCode.INVALID_REQUEST : broker.transactions.view(transactionalId)
    if (typeof found === 'number') return { ...UNKNOWN, transactionalId, errorCode: found }
    if (!size.tryAdd(found.partitions))
      return { ...UNKNOWN, transactionalId, errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS }
    return {
      errorCode: ErrorCode.NONE,
      transactionalId,
      transactionState: found.state,
      transactionTimeoutMs: found.timeoutMs,
      transactionStartTimeMs: found.startMs,
      producerId: found.producerId,
      producerEpoch: found.producerEpoch,
      topics: found.partitions,
    }
  })
  exchange.respond({ throttleTimeMs: 0, transactionStates })
}

const UNKNOWN = {
  transactionState: '',
  transactionTimeoutMs: 0,
  transactionStartTimeMs: 0,
  producerId: 0,
  producerEpoch: 0,
  topics: [],
}

/** Omits from each transaction the topics that the client may not describe. */
export const describeTransactionsAccess: AccessRule<DescribeTransactionsRequest, DescribeTransactionsResponse> = ({
  request,
  permissions,
}) => {
  const ids = splitByAccess([...new Set(request.transactionalIds)], (id) =>
    permissions.mayTransactionalId(Operation.DESCRIBE, id),
  )
  const errorCode = ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
  const denied = (ids?.denied ?? []).map((transactionalId) => ({ ...UNKNOWN, transactionalId, errorCode }))
  const withVisibleTopics = (state: State): State => ({
    ...state,
    topics: state.topics.filter(({ topic }) => permissions.canDescribe(ResourceType.TOPIC, topic)),
  })
  return {
    request: ids === null ? request : { ...request, transactionalIds: ids.allowed },
    complete: (response) => ({
      ...response,
      transactionStates: [...response.transactionStates.map(withVisibleTopics), ...denied],
    }),
  }
}
