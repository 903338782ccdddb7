import { ErrorCode, type Reply } from '@millrace/base'
import type { TransactionRequest } from '@millrace/transactions'
import { whenCoordinatorStarted } from '../connections/coordinator-wait.ts'
import { budgetedClient } from '../connections/budgeted-client.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'

/** A request to a transaction coordinator, with the functions that turn its outcome into a client response. */
export interface TransactionCoordinatorRequest<R, Response> {
  readonly transactionalId: string
  request(reply: Reply<R>): TransactionRequest
  toResponse(response: R): Response
  failed(error: ErrorCode): Response
}

/**
 * Sends a request to the transaction coordinator and relays the result to the client. At most, the response waits for
 * the coordinator's records to be committed.
 */
export function callTransactionCoordinator<R, Response>(
  exchange: Exchange<Response>,
  { transactionalId, request, toResponse, failed }: TransactionCoordinatorRequest<R, Response>,
  deps: HandlerDeps,
): void {
  // Guard against exceptions, because the coordinator calls this in a loop that serves several clients.
  const respond = (build: () => Response): void => exchange.connection.guard(() => exchange.respond(build()))
  exchange.releaseRequest()
  const { transactions, world } = deps.broker
  const serve = (): void => {
    const cancel = transactions.submit<R>({
      transactionalId,
      request,
      client: budgetedClient(exchange),
      completed: (response) => respond(() => toResponse(response)),
      failed: (error) => respond(() => failed(error)),
    })
    if (!exchange.finished) exchange.onDisconnect = cancel
  }
  whenCoordinatorStarted(exchange, { isStarting: () => transactions.isStarting(transactionalId), serve }, world)
}

/**
 * Replaces PRODUCER_FENCED with INVALID_PRODUCER_EPOCH for request versions before `knownSince`, which do not define
 * PRODUCER_FENCED.
 */
export function fencedError(error: ErrorCode, { version }: Exchange, knownSince: number): ErrorCode {
  return error === ErrorCode.PRODUCER_FENCED && version < knownSince ? ErrorCode.INVALID_PRODUCER_EPOCH : error
}
