import { ErrorCode } from '@millrace/base'
import { TopicPattern } from '@millrace/groups'
import type { ListTransactionsRequest, ListTransactionsResponse } from '@millrace/protocol'
import { ResourceType } from '@millrace/security'
import { type AccessRule } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import { forEachSliced } from '../connections/time-slicing.ts'
import type { HandlerDeps } from '../handler-deps.ts'

/** The states that clients can filter by. They include two of Kafka's states that never occur in Millrace. */
const STATES: ReadonlySet<string> = new Set([
  'Empty',
  'Ongoing',
  'PrepareCommit',
  'PrepareAbort',
  'CompleteCommit',
  'CompleteAbort',
  'PrepareEpochFence',
  'Dead',
])

/** The maximum number of steps for matching a pattern against one id: at worst a few hundred milliseconds. */
const MAX_STEPS = 1_000_000

/**
 * Lists the transactional ids that this broker coordinates (KIP-664). An empty filter matches every id. So does a
 * duration filter of 0, because clients such as kcl send 0 to list everything. Unknown states in the state filter are
 * reported in the response.
 */
export function listTransactions(
  exchange: Exchange<ListTransactionsResponse>,
  { stateFilters, producerIdFilters, durationFilter, transactionalIdPattern }: ListTransactionsRequest,
  { broker }: HandlerDeps,
): void {
  const unknownStateFilters = [...new Set(stateFilters)].filter((state) => !STATES.has(state))
  const respond = (errorCode: ErrorCode, transactionStates: ListTransactionsResponse['transactionStates']): void =>
    exchange.respond({ throttleTimeMs: 0, errorCode, unknownStateFilters, transactionStates })
  const pattern = transactionalIdPattern ? TopicPattern.compile(transactionalIdPattern) : null
  if (pattern !== null && 'problem' in pattern) return respond(ErrorCode.INVALID_REGULAR_EXPRESSION, [])
  const all = broker.transactions.list()
  if (typeof all === 'number') return respond(all, [])
  const nowMs = broker.world.clock.wallMs()
  const [states, producerIds] = [new Set(stateFilters), new Set(producerIdFilters)]
  const isRequested = ({ state, producerId, isOpen, startMs }: (typeof all)[number]): boolean =>
    (states.size === 0 || states.has(state)) &&
    (producerIds.size === 0 || producerIds.has(producerId)) &&
    (durationFilter <= 0 || (isOpen && nowMs - startMs > durationFilter))
  const found: ListTransactionsResponse['transactionStates'][number][] = []
  const work = {
    items: all.filter(isRequested),
    take: ({ transactionalId, producerId, state }: (typeof all)[number]) => {
      if (pattern === null || pattern.matches(transactionalId))
        found.push({ transactionalId, producerId, transactionState: state })
    },
    done: () => respond(ErrorCode.NONE, found),
  }
  // Matching a pattern can take a few milliseconds per id, so yield to other clients in between.
  if (!all.some(({ transactionalId }) => isTooExpensive(transactionalId, pattern)))
    forEachSliced(exchange, work, broker.world)
  else respond(ErrorCode.INVALID_REGULAR_EXPRESSION, [])
}

/** Whether matching this id would take too long. An expensive pattern takes seconds on a 10,000-character id. */
function isTooExpensive({ length }: string, pattern: TopicPattern | null): boolean {
  return pattern !== null && length * pattern.stepsPerCharacter > MAX_STEPS
}

export const listTransactionsAccess: AccessRule<ListTransactionsRequest, ListTransactionsResponse> = ({
  permissions,
}) => ({
  complete: (response) => ({
    ...response,
    transactionStates: response.transactionStates.filter(({ transactionalId }) =>
      permissions.canDescribe(ResourceType.TRANSACTIONAL_ID, transactionalId),
    ),
  }),
})
