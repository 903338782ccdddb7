import { MillraceError } from '@millrace/base'
import { partitionOfKey } from '@millrace/client'
import type { SourceNode } from '../graph/node.ts'
import { inputsOf, nameOfPart, type Part, storesOf, type Topology } from '../graph/topology.ts'
import type { StoreSpec } from '../task/store.ts'
import { type PartitionCounts, tasksOf } from './topics.ts'

export interface StorePlace {
  readonly spec: StoreSpec
  /** Null for a global table, which each worker has. */
  readonly part: Part | null
}

/** Finds the tasks that have the state of a step. */
export class StorePlaces {
  private readonly topology: Topology
  private readonly counts: PartitionCounts

  constructor(topology: Topology, counts: PartitionCounts) {
    this.topology = topology
    this.counts = counts
  }

  /** Throws if there is no such store, or if it is not queryable. */
  find(name: string): StorePlace {
    const { parts, globals } = this.topology
    for (const part of [...parts, globals])
      for (const spec of part.stores)
        if (spec.name === name && spec.role !== 'internal') return { spec, part: part === globals ? null : part }
    const known = [...parts, globals].flatMap(({ stores }) => stores).filter(({ role }) => role !== 'internal')
    throw new MillraceError('CONFIG_INVALID', `The application has no store ${name}.`, {
      fix: known.length === 0 ? 'It has none.' : `It has ${known.map((store) => store.name).join(', ')}.`,
    })
  }

  /** All tasks of a sub-topology, in the order of their partitions. */
  tasksOf(part: Part): string[] {
    return Array.from({ length: tasksOf(part, this.counts) }, (_, partition) => `${nameOfPart(part)}-${partition}`)
  }

  /** The task that owns a key; null for a global table. */
  async taskOf(name: string, wanted: unknown): Promise<string | null> {
    const { part } = this.find(name)
    if (part === null) return null
    const { topic, key } = sourceOf(part, name)
    const sink = this.topology.nodes.find((node) => node.kind === 'sink' && node.topic === topic)
    const format = (sink?.kind === 'sink' ? sink.partitionKey : undefined) ?? key
    const context = { topic, part: 'key' } as const
    await format.prepareEncode?.(wanted, context)
    return `${nameOfPart(part)}-${partitionOfKey(format.encode(wanted, context), this.counts.get(topic) ?? 1)}`
  }
}

/** The source whose partitions the keys of a store follow. */
function sourceOf({ nodes }: Part, store: string): SourceNode {
  let node = nodes.find((one) => storesOf(one).some(({ name }) => name === store))
  while (node !== undefined && node.kind !== 'source') {
    // The first input of a foreign-key join has the responses, which are sent to the partitions of the second.
    const input = inputsOf(node)[node.kind === 'step' && node.settings['by'] === 'foreign key' ? 1 : 0]
    node = nodes.find(({ name }) => name === input?.node)
  }
  if (node === undefined) throw new Error(`nothing feeds the store ${store}`)
  return node
}
