// Reads the placements and commits that release 0.4 stored.
import type { NewOffset } from '@millrace/client'
import type { SourceNode } from '../../graph/node.ts'
import { hashingSink, type Placement } from '../../graph/placement.ts'
import type { Topology } from '../../graph/topology.ts'
import { type CommitMetadata, readCommitMetadata, withMetadata } from '../resume/offset-metadata.ts'
import { canonicalEncoding } from '../partitions/key-encoder.ts'

/** A placement as 0.4 stored it. */
type Released = Omit<Partial<Placement>, 'partitioner'> & {
  readonly partitions: number
  readonly partitioner?: Placement['partitioner'] | 'unknown'
  readonly isScattered?: boolean
  readonly isProvisional?: boolean
}

/** Applies a proposal of 0.4, in which the first partitioner stays, and so does the mark of a scattered topic. */
export function withReleasedProposal(first: Released | undefined, proposed: Released): Placement {
  if (first === undefined || first.isProvisional === true) return proposed as Placement
  const isOpen = first.partitioner === undefined && first.partitions === proposed.partitions && !proposed.isProvisional
  const isScattered = first.isScattered === true || proposed.isScattered === true
  return { ...(isOpen ? proposed : first), isScattered } as Placement
}

/** Returns what is known about the tasks of a topic's keys, in the present form. */
export function upgradePlacement(
  topology: Topology,
  source: SourceNode,
  stored: Released | undefined,
): Placement | undefined {
  if (stored?.generation !== undefined) return stored as Placement
  if (stored?.partitioner === undefined) return undefined
  const { partitions, partitioner, encoding, fields, isScattered } = stored
  const isDeclared = isScattered !== true || partitioner === 'unknown'
  if (partitioner === 'unknown') return { partitions, partitioner: 'custom', isDeclared }
  if (encoding !== undefined)
    return {
      partitions,
      partitioner,
      encoding: encoding === 'json' ? 'decoded' : encoding,
      ...(fields ? { fields } : {}),
      isDeclared,
    }
  const isSorted = partitioner === 'murmur2' && hashingSink(topology, source.topic)?.partitionKey !== undefined
  return { partitions, partitioner, ...(isSorted && canonicalEncoding(source.key)), isDeclared }
}

/**
 * Converts a commit of 0.4 for a scattered topic, which showed the offset of one task. Its `fork` was where the tasks
 * without offsets begin, so no task is behind it.
 */
export function upgradeCommit<C extends NewOffset>(commit: C): C {
  const { fork, scattered } = readCommitMetadata(commit) as CommitMetadata & {
    readonly fork?: readonly [offset: number, resets: number]
    readonly scattered?: { readonly offsets: readonly number[] }
  }
  if (fork === undefined) return commit
  const task = scattered && { offsets: scattered.offsets, rewinds: scattered.offsets.map(() => 0) }
  const changes = { offset: fork[0], start: [fork[0], 0] as const, task, fork: undefined, scattered: undefined }
  return withMetadata(commit, changes)
}
