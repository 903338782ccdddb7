import type { Node } from '../graph/node.ts'
import { buildTopology, joinedTopics, type Topology } from '../graph/topology.ts'
import { sortedFormat } from './keys.ts'

/**
 * Lets objects with the same fields in another order be the same key: in the state, and for the partitions of internal topics. The keys of records stay as they are.
 *
 * Applications that began with an earlier version go on without it, because their keys are in other partitions, and have other bytes in the state.
 */
export function withSortedKeys(topology: Topology): Topology {
  const { name, nodes } = topology
  const own = new Set(nodes.flatMap((node) => (node.kind === 'sink' && node.role === 'repartition' ? node.topic : [])))
  // Whoever writes the other topics has chosen the partitions for their bytes.
  const fixed = new Set(
    joinedTopics(topology.parts)
      .filter((group) => group.some((topic) => !own.has(topic)))
      .flat(),
  )
  const sorted = (node: Node): Node => {
    if (node.kind === 'step')
      return { ...node, stores: node.stores.map((store) => ({ ...store, keys: store.keys.sorted() })) }
    // Formats with schemas have an order of their own.
    const isFixed = node.kind === 'source' || !own.has(node.topic) || fixed.has(node.topic)
    if (isFixed || node.partitionOf !== undefined || node.key.prepareEncode !== undefined) return node
    return { ...node, partitionKey: sortedFormat(node.key) }
  }
  return { ...buildTopology(name, nodes.map(sorted)), hasSortedKeys: true }
}
