import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'

/**
 * Calls `proceed` once this broker's metadata has caught up with the controller, in case a topic was just created.
 * Later requests on the connection wait, so that they cannot overtake this request. `proceed` must not use the request
 * buffer, which is released before the wait.
 */
export function withCurrentMetadata(exchange: Exchange, { metadataRefresh }: HandlerDeps, proceed: () => void): void {
  exchange.releaseRequest()
  const release = exchange.hold()
  metadataRefresh.refresh(() => {
    release()
    // Drop the request if the client has disconnected. The client may have sent a newer request on another connection,
    // and this request must not take effect after it.
    if (!exchange.finished) exchange.connection.guard(proceed)
  })
}
