import type { StateOwner } from '@millrace/base'
import { principalText } from '@millrace/security'
import type { Exchange } from './exchange.ts'

/** Names the client of a request for the state budgets. Returns null for a node's own services, which are exempt. */
export function budgetedClient(exchange: Exchange): StateOwner | null {
  const { clientId, connection } = exchange
  if (connection.isFromNode) return null
  const { principal, host } = connection.caller
  const refused = (): void => connection.delayRefused(exchange)
  const created = (share: number): void => connection.delayCreator(exchange, share)
  return { principal: principalText(principal), clientId: clientId ?? '', address: host, refused, created }
}
