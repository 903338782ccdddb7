import { DecodeError } from '@millrace/codec'
import type { BackUpClusterRequest, BackUpClusterResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { type AccessRule, CLUSTER_DENIED } from '../access/access.ts'
import { HiddenTopics } from '../access/hidden-topics.ts'
import type { Handler } from '../handler-deps.ts'

/** Requires ALTER on the cluster, because taking a backup (a restore point) briefly delays all producers. */
export const backUpClusterAccess: AccessRule<BackUpClusterRequest, BackUpClusterResponse> = (call) =>
  call.permissions.mayCluster(Operation.ALTER)
    ? { complete: (response) => new HiddenTopics(call).fromResponse(response) }
    : { response: { ...CLUSTER_DENIED, progress: '', report: new Uint8Array(0) } }

/** Asks for a restore point, or returns its progress. */
export const backUpCluster: Handler<BackUpClusterRequest, BackUpClusterResponse> = (exchange, request, deps) => {
  const restores = deps.restores()
  if (restores === null) throw new DecodeError('BackUpCluster is not supported without remote.log.storage.url')
  exchange.respond(restores.backups.follow(request))
}
