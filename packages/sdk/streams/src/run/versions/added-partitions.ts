import type { Description } from '../../graph/describe.ts'
import { buildOutline } from '../../graph/outline.ts'
import { type KeyGroup, keyGroups, placementOf, topicsOf } from '../../graph/placement.ts'
import { orderedInputs } from '../partitions/ordered-inputs.ts'

/** What adding partitions to a topic means for a streams application. */
export interface AddedPartitionsEffect {
  readonly application: string
  /** Why the application would stop, and what to do first. It is null if the application continues by itself. */
  readonly obstacle: string | null
}

/**
 * Tells how an application is affected if a topic gets more partitions. `record` is the value of the latest record in
 * the topic `APPLICATION-topology`, from any release. Returns null if it is no such record, or if the application has
 * no state that depends on the partitions of the topic.
 */
export function effectOfAddedPartitions(record: Uint8Array | string, topic: string): AddedPartitionsEffect | null {
  const { description, groups = [] } = parse(record) ?? {}
  if (description === undefined) return null
  const { application, placements } = description
  if (groups.some((group) => topicsOf(group).includes(topic)))
    return { application, obstacle: findObstacle(description, topic) }
  const isOrdered = placements?.[topic] !== undefined && orderedInputs(description, groups).includes(topic)
  return isOrdered ? { application, obstacle: null } : null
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
  if (placement.partitioner !== 'unknown') return null
  return `No known partitioner explains where ${application} has the state of its keys, so it would stop: first replace it with an application of another name that runs with strictGuards.`
}
