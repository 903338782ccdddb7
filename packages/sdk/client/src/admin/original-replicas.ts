import { partitionKey } from '@millrace/base'
import type { TopicMetadata } from '../cluster/metadata-cache.ts'
import type { Admin } from './admin.ts'

const TIMEOUT_MS = 3_000

/**
 * Returns the topics' metadata without any replicas that an ongoing reassignment is adding. Such replicas count toward
 * neither the replication factor nor `min.insync.replicas`. If this user cannot list reassignments, the metadata is
 * returned unchanged.
 */
export async function withOriginalReplicas(
  admin: Admin,
  topics: readonly TopicMetadata[],
): Promise<readonly TopicMetadata[]> {
  if (topics.every(({ partitions }) => partitions.every(({ isr, replicas }) => isr.length === replicas.length)))
    return topics
  const moves = await admin.reassignments(undefined, { timeoutMs: TIMEOUT_MS }).catch(() => [])
  const original = new Map(
    moves.map((move) => [partitionKey(move), move.replicas.filter((id) => !move.adding.includes(id))]),
  )
  return topics.map((topic) => ({
    ...topic,
    partitions: topic.partitions.map((state) => ({
      ...state,
      replicas: original.get(partitionKey({ topic: topic.name, partition: state.partition })) ?? state.replicas,
    })),
  }))
}

/**
 * Returns the replication factor of the topic `owner`, for a new companion topic (such as a schedule topic) to inherit.
 */
export async function inheritedReplicationFactor(admin: Admin, owner: TopicMetadata): Promise<number> {
  const [{ partitions } = owner] = await withOriginalReplicas(admin, [owner])
  return Math.min(...new Set(partitions.map(({ replicas }) => replicas.length)))
}
