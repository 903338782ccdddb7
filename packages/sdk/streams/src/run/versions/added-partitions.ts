import type { Description } from '../../graph/describe.ts'
import { topicsReadBy } from '../../graph/lineage.ts'
import { buildOutline } from '../../graph/outline.ts'
import { isPerPartition, type KeyGroup, keyGroups, placementOf, topicsOf } from '../../graph/placement.ts'

/** What adding partitions to a topic means for a streams application. */
export interface AddedPartitionsEffect {
  readonly application: string
  /** Why the application would stop, and what to do first. It is null if the application continues by itself. */
  readonly obstacle: string | null
}

/**
 * Tells how an application is affected if a topic gets more partitions. `record` is the value of the latest record in
 * the topic `APPLICATION-topology`, from any release. Returns null if it is no such record, or if each added partition
 * simply gets a task of its own.
 */
export function effectOfAddedPartitions(record: Uint8Array | string, topic: string): AddedPartitionsEffect | null {
  const { description, groups = [] } = parse(record) ?? {}
  if (description === undefined) return null
  const { application, parts, placements } = description
  const [group, placement] = [groups.find((own) => topicsOf(own).includes(topic)), placementOf(placements, topic)]
  const isRead = parts.some(({ nodes }) => topicsReadBy(nodes).includes(topic))
  if (group === undefined && (!isRead || placement === undefined || isPerPartition(placement, group))) return null
  return { application, obstacle: findObstacle(description, topic) }
}

function parse(record: Uint8Array | string): { description: Description; groups: KeyGroup[] } | null {
  try {
    const description = JSON.parse(Buffer.from(record).toString()) as Description
    if (typeof description.application !== 'string') return null
    return { description, groups: keyGroups(buildOutline(description).parts) }
  } catch {
    // Any topic can have a name that ends in `-topology`.
    return null
  }
}

function findObstacle({ application, internalTopics, placements }: Description, topic: string): string | null {
  if (internalTopics.some(({ name }) => name === topic))
    return `${topic} is an internal topic of ${application}, and must keep the partition count of the state: add partitions to its inputs instead.`
  const placement = placementOf(placements, topic)
  if (placement === undefined)
    return `${application} last ran with a release of @millrace/streams that stops when partitions are added: upgrade the library on all of its workers, and start them first.`
  if (['custom', 'unknown'].includes(placement.partitioner))
    return `${application} keeps its state per partition of ${topic}, so it would stop: first replace it with an application of another name that keeps it by key.`
  if (placement.isDeclared !== true) return null
  return `${application} declares the partitioner of ${topic}, so it would stop: first deploy a version without the option partitioner.`
}
