import type { Description } from '../graph/describe.ts'
import type { Node } from '../graph/node.ts'
import { buildOutline } from '../graph/outline.ts'
import { buildTopology, joinedTopics, type Topology } from '../graph/topology.ts'
import { sortedFormat } from './keys.ts'

/**
 * Returns a topology that sorts the fields of object keys before storing them or choosing their partition in an
 * internal topic, so that field order does not matter. The key bytes of the records themselves are unchanged.
 *
 * Sorting is not used for applications that were first started with an earlier library release, because their keys are
 * already stored and partitioned unsorted.
 */
export function withSortedKeys(topology: Topology, stored?: Description): Topology {
  const { name, nodes } = topology
  const own = new Set(nodes.flatMap((node) => (node.kind === 'sink' && node.role === 'repartition' ? node.topic : [])))
  // External producers partition by unsorted keys. So if a repartition topic is joined with an input topic, its keys
  // must be unsorted too, or the topics would not be co-partitioned. The keys stay unsorted even if a later application
  // version removes the join, so that they do not change partition.
  const kept = stored === undefined ? [] : unsortedTopics(stored)
  const isUnsorted = (topic: string): boolean => !own.has(topic) || kept.includes(topic)
  const groups = joinedTopics(topology.parts).filter((group) => group.some(isUnsorted))
  const fixed = new Set([...kept, ...groups.flat()])
  const sorted = (node: Node): Node => {
    if (node.kind === 'step')
      return { ...node, stores: node.stores.map((store) => ({ ...store, keys: store.keys.sorted() })) }
    // Formats with a schema need no sorting, because the schema fixes the field order.
    const isFixed = node.kind === 'source' || !own.has(node.topic) || fixed.has(node.topic)
    if (isFixed || node.partitionOf !== undefined || node.key.prepareEncode !== undefined) return node
    return { ...node, partitionKey: sortedFormat(node.key) }
  }
  return {
    ...buildTopology(name, nodes.map(sorted)),
    hasSortedKeys: true,
    unsortedTopics: [...own].filter((topic) => fixed.has(topic)),
  }
}

/**
 * Returns the repartition topics that are partitioned by unsorted keys, according to a stored topology description.
 * Earlier library releases did not store this list, so it is then derived from the topology's joins.
 */
export function unsortedTopics(stored: Description): readonly string[] {
  return stored.unsortedTopics ?? withSortedKeys(buildOutline(stored)).unsortedTopics ?? []
}
