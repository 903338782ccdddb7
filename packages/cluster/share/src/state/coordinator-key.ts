import type { SharePartitionKey } from '../types.ts'

/** Returns Kafka's key for a share partition. Keys are unambiguous, because only the group ID can contain colons. */
export function coordinatorKey({ groupId, topicId, partition }: SharePartitionKey): string {
  return `${groupId}:${topicId}:${partition}`
}

/**
 * The partition of `__share_group_state` for a coordinator key, as in Kafka: the absolute value of Java's string hash.
 */
export function statePartition(key: string, count: number): number {
  let hash = 0
  for (let at = 0; at < key.length; at++) hash = (Math.imul(hash, 31) + key.charCodeAt(at)) | 0
  return (Math.abs(hash) & 0x7fffffff) % count
}
