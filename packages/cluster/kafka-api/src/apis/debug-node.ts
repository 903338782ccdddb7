import { DecodeError } from '@millrace/codec'
import type { DebugNodeRequest, DebugNodeResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { type AccessRule, CLUSTER_DENIED } from '../access/access.ts'
import { HiddenTopics } from '../access/hidden-topics.ts'
import type { Handler } from '../handler-deps.ts'

/** The request needs ALTER_CONFIGS on the cluster, as a change of `broker-loggers` does in Kafka. */
export const debugNodeAccess: AccessRule<DebugNodeRequest, DebugNodeResponse> = (call) => {
  if (!call.permissions.mayCluster(Operation.ALTER_CONFIGS))
    return { response: { ...CLUSTER_DENIED, result: new Uint8Array(0) } }
  const { action } = call.request
  if (action !== 'report' && action !== 'metrics') return null
  const hidden = new HiddenTopics(call)
  const filter = (json: string): string =>
    action === 'report' ? hidden.fromJson(json) : JSON.stringify(hidden.fromMetrics(JSON.parse(json) as string))
  return {
    complete: (response) =>
      response.result.length === 0
        ? response
        : { ...response, result: Buffer.from(filter(new TextDecoder().decode(response.result))) },
  }
}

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
