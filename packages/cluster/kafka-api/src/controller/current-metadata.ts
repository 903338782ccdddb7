import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'

/**
 * Continues a request once this broker has caught up with the controller, in case a topic was just created. Later
 * requests on the connection wait, so that they cannot overtake it. The request buffer is released, so `proceed` must
 * not refer to it.
 */
export function withCurrentMetadata(exchange: Exchange, { metadataRefresh }: HandlerDeps, proceed: () => void): void {
  exchange.releaseRequest()
  const release = exchange.hold()
  metadataRefresh.refresh(() => {
    release()
    // Drop the request if the client has disconnected, because it may have sent a newer one on another connection.
    if (!exchange.finished) exchange.connection.guard(proceed)
  })
}
