import type { ServedApi } from '../api-table.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { Services } from '../services.ts'
import { everyone } from './access.ts'
import { Permissions } from './permissions.ts'

/** Serves a request, or its authorized part. This is the only place where client requests are authorized. */
export function serve(served: ServedApi, exchange: Exchange, request: unknown, services: Services): void {
  const { authorizer, audit } = services
  const isControlled = authorizer !== null && served.access !== everyone
  // Stale ACLs must neither decide a request nor be listed. Clients reconnect, possibly to another node.
  if (isControlled && !services.hasCaughtUp()) return exchange.connection.close()
  if (!isControlled || services.isForNodes) {
    audit.accepted(exchange, request, false)
    services.changes?.follow(exchange, request)
    return served.handle(exchange, request, services)
  }
  const permissions = new Permissions(authorizer, exchange.connection.caller, (operation, type, name) =>
    audit.denied(exchange, { operation, type, name }),
  )
  const verdict = served.access({ request, version: exchange.version, permissions, services })
  if (verdict !== null && 'response' in verdict) return exchange.respond(verdict.response)
  const allowed = verdict?.request ?? request
  if (verdict !== null) exchange.restrict(verdict, allowed === request ? null : allowed)
  audit.accepted(exchange, allowed, true)
  services.changes?.follow(exchange, allowed)
  served.handle(exchange, allowed, services)
}
