import type { Uuid } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import { hostOf } from '../plan/action.ts'
import type { Machine, SimNode } from '../cluster/sim-node.ts'

/** The file in a partition's directory that holds the topic ID, as in Kafka. */
const METADATA = 'partition.metadata'
const METADATA_BYTES = 200

/**
 * Describes a directory that a node has kept for a partition it no longer hosts, or returns null. Directories that the
 * node has moved aside are ignored.
 */
export function leftoverDirectory(nodes: readonly SimNode[], image: ClusterImage): string | null {
  for (const { id, machine } of nodes)
    for (const directory of machine.config.logDirs)
      for (const name of machine.storage.directories(directory)) {
        const [, partition] = /-(\d+)(?:\+[0-9a-f]+)?$/.exec(name) ?? []
        const isDeleted = name.endsWith('-delete')
        if (partition === undefined && !isDeleted) continue
        // Tolerate an empty directory left by a crash during creation. The node cannot prove that it owns the
        // directory.
        if (!isDeleted && machine.storage.isEmpty(`${directory}/${name}`)) continue
        const topicId = readTopicId(machine, `${directory}/${name}`)
        const owner = topicId === null || isDeleted ? null : image.partition(topicId, Number(partition))
        if (owner?.replicas.includes(id) !== true)
          return `${hostOf(id)} still has ${directory}/${name}, topic id ${topicId}`
      }
  return null
}

function readTopicId({ storage }: Machine, directory: string): Uuid | null {
  const bytes = new Uint8Array(METADATA_BYTES)
  const length = storage.peek(`${directory}/${METADATA}`, 0, bytes)
  const [, id] = /topic_id: (\S+)/.exec(Buffer.from(bytes.subarray(0, Math.max(0, length))).toString()) ?? []
  return id ?? null
}
