import { partitionOfKey } from '@millrace/client'
import type { PartitionMetadata } from '../types.ts'
import type { ICustomPartitioner } from './types.ts'

function hashing(hash: 'murmur2' | 'kafkajs-legacy'): ICustomPartitioner {
  // Not an arrow function, because some applications call it with `new`.
  return function () {
    const rotate = rotation()
    return ({ topic, partitionMetadata, message: { partition = null, key = null } }) => {
      if (partition !== null) return partition
      if (key === null) return rotate(topic, partitionMetadata)
      return partitionOfKey(
        Buffer.isBuffer(key) ? key : Buffer.from(String(key as unknown)),
        partitionMetadata.length,
        hash,
      )
    }
  }
}

/**
 * Cycles through each topic's partitions from a random start. Leaderless partitions are skipped, unless all are
 * leaderless.
 */
function rotation(): (topic: string, partitions: readonly PartitionMetadata[]) => number {
  const positions = new Map<string, { at: number }>()
  return (topic, partitions) => {
    const { length } = partitions
    let position = positions.get(topic)
    if (position === undefined) positions.set(topic, (position = { at: Math.floor(Math.random() * length) }))
    let at = (position.at + 1) % length
    for (let skipped = 0; skipped < length && (partitions[at] as PartitionMetadata).leader < 0; skipped++)
      at = (at + 1) % length
    position.at = at
    return (partitions[at] as PartitionMetadata).partitionId
  }
}

const javaCompatible = hashing('murmur2')

/**
 * The built-in partitioners. The default maps keys like Kafka's Java client, and `LegacyPartitioner` like kafkajs 1.
 */
export const Partitioners: Record<
  'DefaultPartitioner' | 'JavaCompatiblePartitioner' | 'LegacyPartitioner',
  ICustomPartitioner
> = {
  DefaultPartitioner: javaCompatible,
  JavaCompatiblePartitioner: javaCompatible,
  LegacyPartitioner: hashing('kafkajs-legacy'),
}
