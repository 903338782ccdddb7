import { ErrorCode } from '@millrace/base'
import type { AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse } from '@millrace/protocol'
import type { Replica, Replicas } from '@millrace/broker'
import { Operation } from '@millrace/security'
import { onCluster } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { Services } from '../services.ts'

interface LogDirectory {
  readonly error: ErrorCode
  readonly replicas: ReadonlySet<Replica>
}

type TopicResponse = AlterReplicaLogDirsResponse['results'][number]

/**
 * Replicas cannot be moved between the log directories of a broker. A replica that is in the requested directory
 * already is treated as moved. Any other move is rejected with INVALID_REPLICA_ASSIGNMENT, as Kafka does for a cordoned
 * directory (KIP-1066). The other errors are Kafka's, too.
 */
export function alterReplicaLogDirs(
  exchange: Exchange<AlterReplicaLogDirsResponse>,
  { dirs }: AlterReplicaLogDirsRequest,
  { broker }: Services,
): void {
  const directories = directoriesOf(broker.replicas)
  const results = new Map<string, TopicResponse['partitions'][number][]>()
  for (const { path, topics } of dirs)
    for (const { name, partitions } of topics) {
      const responses = results.get(name) ?? []
      results.set(name, responses)
      for (const partitionIndex of partitions) {
        const replica = broker.replicas.find(name, partitionIndex)
        responses.push({ partitionIndex, errorCode: moveError(directories.get(path), replica) })
      }
    }
  exchange.respond({
    throttleTimeMs: 0,
    results: Array.from(results, ([topicName, partitions]) => ({ topicName, partitions })),
  })
}

function directoriesOf(replicas: Replicas): ReadonlyMap<string, LogDirectory> {
  const directories = replicas.directories()
  return new Map(directories.map((one) => [one.path, { error: one.error, replicas: new Set(one.replicas) }]))
}

function moveError(directory: LogDirectory | undefined, replica: Replica | ErrorCode): ErrorCode {
  if (directory === undefined) return ErrorCode.LOG_DIR_NOT_FOUND
  if (directory.error !== ErrorCode.NONE) return directory.error
  if (replica === ErrorCode.NOT_LEADER_OR_FOLLOWER) return ErrorCode.REPLICA_NOT_AVAILABLE
  if (typeof replica === 'number') return replica
  return directory.replicas.has(replica) ? ErrorCode.NONE : ErrorCode.INVALID_REPLICA_ASSIGNMENT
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
