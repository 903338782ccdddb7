import { principalText } from '@millrace/security'
import type { Exchange } from './exchange.ts'

/** Names the client of a request for the state budgets. Returns null for a node's own services, which are exempt. */
export function budgetedClient({ clientId, connection }: Pick<Exchange, 'clientId' | 'connection'>): string | null {
  const { isFromNode, caller } = connection
  return isFromNode ? null : `${clientId ?? ''} (${principalText(caller.principal)} at ${caller.host})`
}
