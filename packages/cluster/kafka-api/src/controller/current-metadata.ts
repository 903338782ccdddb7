import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'

/**
 * Continues a request once this broker has caught up with the controller, because another broker may have created a
 * topic a moment ago. Later requests of the connection wait for that, so that none overtakes it. The request must not
 * refer to the bytes that the client has sent.
 */
export function withCurrentMetadata(exchange: Exchange, { metadataRefresh }: HandlerDeps, proceed: () => void): void {
  exchange.releaseRequest()
  const release = exchange.hold()
  metadataRefresh.refresh(() => {
    release()
    // The client may have disconnected, and may have sent something newer through another connection.
    if (!exchange.finished) exchange.connection.guard(proceed)
  })
}
