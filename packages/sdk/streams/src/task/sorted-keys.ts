import type { Description } from '../graph/describe.ts'
import type { Node } from '../graph/node.ts'
import { buildOutline } from '../graph/outline.ts'
import { buildTopology, joinedTopics, type Topology } from '../graph/topology.ts'
import { sortedFormat } from './keys.ts'

/**
 * Makes the state and the partitioning of internal topics ignore the field order of object keys. Record keys are
 * unchanged.
 *
 * This is disabled for applications first started by an earlier release, whose keys are already partitioned and stored
 * unsorted.
 */
export function withSortedKeys(topology: Topology, stored?: Description): Topology {
  const { name, nodes } = topology
  const own = new Set(nodes.flatMap((node) => (node.kind === 'sink' && node.role === 'repartition' ? node.topic : [])))
  // External producers partition by unsorted key bytes, so topics joined with theirs must do the same. They stay
  // unsorted even if the join is later removed.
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
 * Returns the stored version's unsorted topics. Earlier releases did not store the list, so it is then derived from the
 * joins.
 */
export function unsortedTopics(stored: Description): readonly string[] {
  return stored.unsortedTopics ?? withSortedKeys(buildOutline(stored)).unsortedTopics ?? []
}
