import { argument, MillraceError } from '@millrace/base'
import { RestoreClusterApi, type RestoreClusterRequest, type RestoreClusterResponse } from '@millrace/protocol'
import { checkResponse } from '../cluster/check-response.ts'
import { argumentsOf, limits, OPTIONS } from './arguments.ts'
import { describeCluster } from './brokers.ts'
import type { AdminCall, CallOptions } from './calls.ts'
import { callback } from '../options.ts'

const { flag, objectOf, optional, text, wholeFrom } = argument

/** Options of `admin.restoreCluster`. */
export interface RestoreOptions extends CallOptions {
  /** Only reports what a restore would do. */
  readonly dryRun?: boolean
  /** Takes the bucket from a cluster that is still running. */
  readonly force?: boolean
  /** Restores the rest if objects in the bucket are missing or corrupt. */
  readonly allowMissing?: boolean
  /** Lowers the replication factor of topics that have a higher one. */
  readonly maxReplicationFactor?: number
  /** Called whenever the restore has advanced. */
  readonly onProgress?: (progress: string) => void
}

/** What a partition has after a restore, and what it lacks. Times are in milliseconds since the Unix epoch. */
export interface RestoredPartition {
  readonly partition: number
  readonly startOffset: number
  /** The records from this offset on are lost, and new records get their offsets. */
  readonly endOffset: number
  /** How many offsets from `endOffset` on are known to have been written. */
  readonly missing: number
  /** When the old end offset was last seen. Later records are not counted in `missing`. Null if it never was. */
  readonly countedAt: number | null
  /** The highest timestamp in the last restored segment. Null if it was in the future when the segment was uploaded. */
  readonly lastTimestamp: number | null
  /** Whether the report's `damage` names this partition. Records below `endOffset` may then be lost too, and `missing` does not count them. */
  readonly isDamaged: boolean
}

/** A restored topic. Without `isTiered` it is empty. */
export interface RestoredTopic {
  readonly name: string
  readonly topicId: string
  readonly isTiered: boolean
  readonly replicationFactor: number
  readonly bytes: number
  readonly partitions: readonly RestoredPartition[]
}

/** A group's offset that was above the restored end of its partition. */
export interface LoweredOffset {
  readonly group: string
  readonly topic: string
  readonly partition: number
  readonly from: number
  readonly to: number
}

/** The result of a restore. Times are in milliseconds since the Unix epoch, and null if they are unknown. */
export interface RestoreReport {
  readonly url: string
  readonly isDryRun: boolean
  /** The last heartbeat of the lost cluster. */
  readonly lastSeenAt: number | null
  /** When topics, settings, ACLs, users and quotas were saved. */
  readonly snapshotAt: number | null
  /** When the oldest group offsets were saved. */
  readonly groupsAt: number | null
  readonly schemasAt: number | null
  readonly counts: Readonly<Record<'acls' | 'users' | 'quotas' | 'groups' | 'schemaRecords', number>>
  /** Without internal topics and that of the schema registry. */
  readonly topics: readonly RestoredTopic[]
  readonly loweredOffsets: readonly LoweredOffset[]
  /** Missing and corrupt objects. A restore then needs `allowMissing`. */
  readonly damage: readonly string[]
  /** What else the operator should know. */
  readonly notes: readonly string[]
}

export const RESTORE = argumentsOf({
  url: text,
  options: optional(
    objectOf<RestoreOptions>(OPTIONS, {
      ...limits,
      dryRun: optional(flag),
      force: optional(flag),
      allowMissing: optional(flag),
      maxReplicationFactor: optional(wholeFrom(1)),
      onProgress: optional(callback),
    }),
  ),
})

const POLL_MS = 100

export async function restoreCluster(call: AdminCall, url: string, options: RestoreOptions): Promise<RestoreReport> {
  const { dryRun = false, force = false, allowMissing = false, maxReplicationFactor = -1, onProgress } = options
  const { cluster } = call
  const request = { restoreId: cluster.world.uuid(), url, dryRun, force, allowMissing, maxReplicationFactor }
  const { brokers } = await call.retrying('restore', () => describeCluster(call))
  // Only the broker that runs a restore knows its progress.
  const broker = Math.min(...brokers.map(({ id }) => id))
  for (let shown = ''; ;) {
    const { progress, report } = await call.retrying('restore', () => follow(call, broker, request))
    if (report.length > 0) return JSON.parse(new TextDecoder().decode(report)) as RestoreReport
    if (progress !== shown) onProgress?.((shown = progress))
    await new Promise<void>((resolve) => cluster.world.after(POLL_MS, resolve))
  }
}

async function follow(
  call: AdminCall,
  broker: number,
  request: RestoreClusterRequest,
): Promise<RestoreClusterResponse> {
  const connection = await call.connection(broker)
  if (!connection.supports(RestoreClusterApi))
    throw new MillraceError('REQUEST_REFUSED', `Broker ${broker} has no remote storage to restore from.`, {
      fix: 'Start all nodes of the new Millrace cluster with the remote.log.storage.url of the lost one.',
    })
  const response = await connection.send(RestoreClusterApi, request)
  if (response.fix !== null)
    throw new MillraceError('REQUEST_REFUSED', response.errorMessage ?? '', { fix: response.fix })
  checkResponse(response, 'restore')
  return response
}
