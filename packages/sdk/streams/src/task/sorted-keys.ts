import type { Description } from '../graph/describe.ts'
import type { Node } from '../graph/node.ts'
import { buildOutline } from '../graph/outline.ts'
import { buildTopology, joinedTopics, type Topology } from '../graph/topology.ts'
import { sortedFormat } from './keys.ts'

/**
 * Makes object keys equal regardless of field order: in the state, and for partitioning internal topics. The keys of records are unchanged.
 *
 * Applications first started by an earlier version continue without it, because their keys are in other partitions, and encoded differently in the state.
 */
export function withSortedKeys(topology: Topology, stored?: Description): Topology {
  const { name, nodes } = topology
  const own = new Set(nodes.flatMap((node) => (node.kind === 'sink' && node.role === 'repartition' ? node.topic : [])))
  // The producers of the other topics have partitioned them by their own bytes. Keys stay there if that join is removed.
  const kept = stored === undefined ? [] : unsortedTopics(stored)
  const isUnsorted = (topic: string): boolean => !own.has(topic) || kept.includes(topic)
  const groups = joinedTopics(topology.parts).filter((group) => group.some(isUnsorted))
  const fixed = new Set([...kept, ...groups.flat()])
  const sorted = (node: Node): Node => {
    if (node.kind === 'step')
      return { ...node, stores: node.stores.map((store) => ({ ...store, keys: store.keys.sorted() })) }
    // Formats with schemas have an order of their own.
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

/** Earlier releases do not store these topics, but derive them from the joins. */
export function unsortedTopics(stored: Description): readonly string[] {
  return stored.unsortedTopics ?? withSortedKeys(buildOutline(stored)).unsortedTopics ?? []
}
