import { ErrorCode } from '@millrace/base'
import type { ShareAcknowledgeRequest, ShareAcknowledgeResponse } from '@millrace/protocol'
import type { Failure } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import { Acknowledgements } from '../share/acknowledgements.ts'
import { failedResponse, leaderHint, shareResponse } from '../share/share-response.ts'
import { CLOSING_EPOCH, OPENING_EPOCH, ShareSession } from '../share/share-session.ts'

const CANNOT_OPEN: Failure = {
  errorCode: ErrorCode.INVALID_SHARE_SESSION_EPOCH,
  errorMessage: 'ShareAcknowledge cannot open a share session; send a ShareFetch request of epoch 0 first',
}

/**
 * Accepts, releases or rejects records held by a share group member, or renews their locks (version 2). The response is
 * sent once the change is committed. A request that closes the session applies its acknowledgements first, and then
 * releases the member's remaining records.
 */
export function shareAcknowledge(
  exchange: Exchange<ShareAcknowledgeResponse>,
  request: ShareAcknowledgeRequest,
  deps: HandlerDeps,
): void {
  const { shareSessions } = deps
  const epoch = request.shareSessionEpoch
  const session = epoch === OPENING_EPOCH ? CANNOT_OPEN : shareSessions.admit(exchange.connection, request)
  if (!(session instanceof ShareSession)) return exchange.respond(failedResponse(session))
  exchange.releaseRequest()
  const acknowledgements = new Acknowledgements(exchange, session, deps)
  acknowledgements.apply(request)
  if (epoch === CLOSING_EPOCH) shareSessions.close(session)
  acknowledgements.whenCommitted(() => {
    const results = Array.from(acknowledgements.outcomes, ([partition, outcome]) => {
      const currentLeader = leaderHint(deps, partition, [outcome.errorCode])
      return [partition, { partitionIndex: partition.index, ...outcome, currentLeader }] as const
    })
    exchange.respond(shareResponse(deps, session, results))
  })
}
