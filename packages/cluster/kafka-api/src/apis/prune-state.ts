import { ErrorCode, OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC } from '@millrace/base'
import type { PruneStateRequest, PruneStateResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { type AccessRule, onCluster } from '../access/access.ts'
import type { Handler } from '../handler-deps.ts'

const NOTHING = { errorMessage: null, ids: [], uncertain: 0, next: -1, leaders: [] }
const TOPICS: ReadonlyMap<string, string> = new Map([
  ['groups', OFFSETS_TOPIC],
  ['queues', SHARE_STATE_TOPIC],
  ['transactionalIds', TRANSACTION_STATE_TOPIC],
])

/** A pattern can match anybody's IDs, so even a dry run needs ALTER on the cluster. */
export const pruneStateAccess: AccessRule<PruneStateRequest, PruneStateResponse> = onCluster(
  Operation.ALTER,
  (_request, error): PruneStateResponse => ({ ...NOTHING, ...error }),
)

/** Deletes idle groups or transactional IDs, also from a partition that does not fit into memory. */
export const pruneState: Handler<PruneStateRequest, PruneStateResponse> = (exchange, request, { broker }) => {
  const topic = TOPICS.get(request.kind)
  // The coordinator of queue state cannot tell whether a group has members.
  const lacksGroups = request.kind === 'queues' && !request.dryRun && request.only === null
  if (topic === undefined || lacksGroups || request.idleMs < 0 || request.cursor < 0)
    return exchange.respond({ ...NOTHING, errorCode: ErrorCode.INVALID_REQUEST })
  if (request.partition < 0) {
    const leaders = broker.image.topicByName(topic)?.partitions.map(({ leader }) => leader) ?? []
    return exchange.respond({ ...NOTHING, errorCode: ErrorCode.NONE, leaders })
  }
  exchange.releaseRequest()
  broker.ledgers.prune(request.kind, request, (outcome) => {
    const result = typeof outcome === 'number' ? { errorCode: outcome } : { errorCode: ErrorCode.NONE, ...outcome }
    exchange.connection.guard(() => exchange.respond({ ...NOTHING, ...result }))
  })
}
