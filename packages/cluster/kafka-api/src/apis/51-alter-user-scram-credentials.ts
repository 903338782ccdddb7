import type { AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { onCluster } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import { alterUserScramCredentialsError } from '../controller/error-responses.ts'
import { forwardToController } from '../controller/forwarding.ts'
import type { HandlerDeps } from '../handler-deps.ts'

const forward = forwardToController(alterUserScramCredentialsError)

/**
 * Sets and removes passwords, through the controller. Unlike in Kafka, every broker then closes the connections that
 * have logged in with a former password.
 */
export function alterUserScramCredentials(
  exchange: Exchange<AlterUserScramCredentialsResponse>,
  request: AlterUserScramCredentialsRequest,
  deps: HandlerDeps,
): void {
  exchange.connection.sasl?.changesPasswords(exchange)
  forward(exchange, request, deps)
}

export const alterUserScramCredentialsAccess = onCluster(Operation.ALTER, alterUserScramCredentialsError)
