// How many tasks read each topic, and how many partitions a new internal topic gets.
import { MillraceError } from '@millrace/base'
import type { SourceNode } from '../../graph/node.ts'
import { isPerPartition, keyGroups, placementOf, topicsOf, type TopicPlacements } from '../../graph/placement.ts'
import { changelogTopic, type Topology, writersOf } from '../../graph/topology.ts'
import { feedsLookup } from '../tasks/lookup-order.ts'

/** How many partitions each topic has. In `counts`, an input has as many as it has tasks. */
export type PartitionCounts = ReadonlyMap<string, number>

/** The placements that a worker would use now, and the partition counts of the topics that exist. */
export interface Plan {
  readonly placements: TopicPlacements
  readonly sizes: PartitionCounts
}

/** The advice for state that cannot continue. */
export const START_AGAIN =
  'rename the application, which then computes its state from the records that its inputs still have'

/**
 * Determines the count of every topic. A new repartition topic gets the same count as the topics that it must be
 * co-partitioned with. If none of these topics has a count yet, they all get the highest partition count among
 * the topics that their writers read.
 */
export function countPartitions(topology: Topology, { placements, sizes }: Plan): Map<string, number> {
  const [counts, groups] = [knownCounts(topology, sizes), keyGroups(topology.parts)]
  const groupOf = (topic: string) => groups.find((group) => topicsOf(group).includes(topic))
  const sources = topology.parts.flatMap((part) => part.sources)
  for (const { topic } of sources) {
    const placement = placementOf(placements, topic)
    if (placement !== undefined && !isPerPartition(placement, groupOf(topic))) counts.set(topic, placement.partitions)
  }
  const decide = (topic: string): number => {
    const known = counts.get(topic)
    if (known !== undefined) return known
    const joined = groupOf(topic)?.sources.map((source) => source.topic) ?? [topic]
    const open = joined.filter((member) => !counts.has(member))
    const fixed = Math.max(0, ...joined.map((member) => counts.get(member) ?? 0))
    // A temporary count of 0 prevents infinite recursion if sub-topologies write to each other in a cycle.
    for (const member of open) counts.set(member, 0)
    const read = open.flatMap((member) => writersOf(topology, member)).flatMap((writer) => writer.sources)
    // A topic on the way to a join gets no more tasks than its writers have, because each would be a further writer.
    const isJoined = open.some((member) => feedsLookup(topology, member))
    const sizeOf = (source: SourceNode): number => (isJoined ? null : sizes.get(source.topic)) ?? decide(source.topic)
    const count = fixed > 0 ? fixed : Math.max(1, ...read.map(sizeOf))
    for (const member of open) counts.set(member, count)
    return count
  }
  for (const { topic } of sources) decide(topic)
  return counts
}

/** Returns the partition counts that are fixed: those of existing topics, and those that the application sets. */
export function knownCounts({ name, nodes }: Topology, existing: PartitionCounts): Map<string, number> {
  const counts = new Map<string, number>()
  for (const node of nodes) {
    if (node.kind === 'step') continue
    const chosen = node.kind === 'sink' ? node.partitions : undefined
    const count = existing.get(node.topic) ?? chosen
    if (count !== undefined) counts.set(node.topic, count)
    else if (node.kind === 'source' && node.role !== 'repartition')
      throw refusal(`The topic ${node.topic}, which ${name} reads, does not exist.`, 'Create it, or correct its name.')
  }
  return counts
}

/** Throws unless the topics of each key group have as many partitions as the state that they feed. */
export function checkCounts({ name, parts }: Topology, counts: PartitionCounts, sizes: PartitionCounts): void {
  for (const group of keyGroups(parts)) {
    const topics = topicsOf(group).filter((topic) => counts.has(topic))
    const tasks = counts.get(topics[0] ?? '') ?? 0
    if (topics.some((topic) => counts.get(topic) !== tasks))
      throw refusal(
        `Topics that are joined need the same number of partitions: ${topics.map((topic) => `${topic} has ${counts.get(topic)}`).join(', ')}.`,
        'Read one of them through `repartition(name, { partitions })`, or use a globalTable.',
      )
    const stores = group.steps.flatMap((step) => step.stores)
    const before = Math.min(...stores.map((store) => sizes.get(changelogTopic(name, store)) ?? tasks))
    if (before < tasks)
      throw refusal(
        `${name} has state for ${before} of the ${tasks} partitions of ${topics.join(' and ')}: since partitions were added, keys are no longer in the partition that has their state.`,
        `An internal topic must keep its partition count, so ${START_AGAIN}.`,
      )
  }
}

/** Throws if the application itself gives different partition counts to topics that are joined. */
export function checkChosenCounts(topology: Topology): void {
  const sinks = topology.parts.flatMap((subTopology) => subTopology.sinks)
  const counts = new Map(sinks.flatMap(({ topic, partitions }) => (partitions ? [[topic, partitions] as const] : [])))
  checkCounts(topology, counts, new Map())
}

export function refusal(message: string, fix: string): MillraceError {
  return new MillraceError('CONFIG_INVALID', message, { fix })
}
