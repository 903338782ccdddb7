import type { StateOwner } from '@millrace/base'
import { principalText } from '@millrace/security'
import type { Exchange } from './exchange.ts'

/** Names the client of a request for the state budgets. Returns null for a node's own services, which are exempt. */
export function budgetedClient({ clientId, connection }: Pick<Exchange, 'clientId' | 'connection'>): StateOwner | null {
  const { isFromNode, caller } = connection
  return isFromNode
    ? null
    : { principal: principalText(caller.principal), clientId: clientId ?? '', address: caller.host }
}
