import { ErrorCode } from '@millrace/base'
import type {
  DescribeErasuresRequest,
  DescribeErasuresResponse,
  EraseRecordsRequest,
  EraseRecordsResponse,
} from '@millrace/protocol'
import { Operation, ResourceType } from '@millrace/security'
import { type AccessRule, TOPIC_DENIED } from '../access/access.ts'
import type { Handler } from '../handler-deps.ts'

/** An erasure needs the same permission as DeleteRecords. */
export const eraseRecordsAccess: AccessRule<EraseRecordsRequest, EraseRecordsResponse> = ({ request, permissions }) =>
  permissions.mayTopic(Operation.DELETE, request.topic)
    ? null
    : { response: { ...TOPIC_DENIED, keepsTombstones: false } }

/** Records an erasure, and responds once it is committed. */
export const eraseRecords: Handler<EraseRecordsRequest, EraseRecordsResponse> = (exchange, request, { broker }) =>
  void broker.erasures.erase(request).then((response) => exchange.connection.guard(() => exchange.respond(response)))

/** A user sees the erasures of the topics that they may describe. */
export const describeErasuresAccess: AccessRule<DescribeErasuresRequest, DescribeErasuresResponse> = ({
  permissions,
}) => ({
  complete: (response) => ({
    ...response,
    erasures: response.erasures.filter(({ topic }) => permissions.canDescribe(ResourceType.TOPIC, topic)),
  }),
})

export const describeErasures: Handler<DescribeErasuresRequest, DescribeErasuresResponse> = (
  exchange,
  { ids },
  { broker },
) =>
  void broker.erasures
    .describe(ids)
    .then((erasures) =>
      exchange.connection.guard(() => exchange.respond({ errorCode: ErrorCode.NONE, errorMessage: null, erasures })),
    )
