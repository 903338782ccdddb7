import type { ErrorCode } from '@millrace/base'
import type { AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { onCluster } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'

/**
 * Starts moving replicas between this broker's log directories. Naming a replica's current directory cancels its move.
 *
 * As in Kafka, a cordoned directory fails with INVALID_REPLICA_ASSIGNMENT (KIP-1066). A replica that is not on this
 * broker yet fails with REPLICA_NOT_AVAILABLE, but is placed in the requested directory when it arrives. So is a
 * partition that does not exist yet, which fails with UNKNOWN_TOPIC_OR_PARTITION.
 */
export function alterReplicaLogDirs(
  exchange: Exchange<AlterReplicaLogDirsResponse>,
  { dirs }: AlterReplicaLogDirsRequest,
  { broker }: HandlerDeps,
): void {
  const targets = dirs.flatMap(({ path, topics }) =>
    topics.flatMap(({ name, partitions }) => partitions.map((partition) => ({ topic: name, partition, path }))),
  )
  broker.logDirMoves.alter(targets, (errors) => {
    const results = Array.from(
      Map.groupBy(targets.entries(), ([, { topic }]) => topic),
      ([topicName, entries]) => ({
        topicName,
        partitions: entries.map(([at, { partition }]) => ({
          partitionIndex: partition,
          errorCode: errors[at] as ErrorCode,
        })),
      }),
    )
    exchange.respond({ throttleTimeMs: 0, results })
  })
}

export const alterReplicaLogDirsAccess = onCluster<AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse>(
  Operation.ALTER,
  ({ dirs }, { errorCode }) => ({
    throttleTimeMs: 0,
    results: dirs.flatMap(({ topics }) =>
      topics.map(({ name, partitions }) => ({
        topicName: name,
        partitions: partitions.map((partitionIndex) => ({ partitionIndex, errorCode })),
      })),
    ),
  }),
)
