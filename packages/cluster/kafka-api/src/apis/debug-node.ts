import { DecodeError } from '@millrace/codec'
import type { DebugNodeRequest, DebugNodeResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { onCluster } from '../access/access.ts'
import type { Handler } from '../handler-deps.ts'

/** The request needs ALTER_CONFIGS on the cluster, as a change of `broker-loggers` does in Kafka. */
export const debugNodeAccess = onCluster<DebugNodeRequest, DebugNodeResponse>(
  Operation.ALTER_CONFIGS,
  (_request, error) => ({ ...error, result: new Uint8Array(0) }),
)

/** Changes what a node logs, or returns a part of a debug bundle. It needs no active controller. */
export const debugNode: Handler<DebugNodeRequest, DebugNodeResponse> = (exchange, request, deps) => {
  const debug = deps.debug()
  if (debug === null) throw new DecodeError('DebugNode is not supported by this broker')
  const { connection } = exchange
  debug.serve(request).then(
    (response) => connection.guard(() => exchange.respond(response)),
    (error: unknown) => connection.failed(error),
  )
}
