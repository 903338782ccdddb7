import { text } from '@millrace/client'
import { plainKeys } from '../task/keys.ts'
import type { StoreSpec } from '../task/store.ts'
import type { Description, NodeDescription } from './describe.ts'
import type { Node, SourceNode } from './node.ts'
import { buildTopology, type Topology } from './topology.ts'

const FORMATS = { key: text, value: text } as Pick<SourceNode, 'key' | 'value'>

/** Rebuilds a topology from its description, without functions and formats. It can be checked, but not run. */
export function buildOutline({ application, parts, globalTables, internalTopics, keyFormats }: Description): Topology {
  const internal = new Map(internalTopics.map((topic) => [topic.name, topic]))
  const listed = new Set(parts.flatMap(({ nodes }) => nodes.flatMap(({ stores }) => stores)))
  const changelogs = internalTopics.filter(({ kind }) => kind === 'changelog')
  const all = changelogs.map(({ name }) => name.slice(`${application}-`.length, -'-changelog'.length))
  // A node's `stores` list omits the stores that earlier library releases did not have (`isAdded`). Recover them from
  // the list of changelog topics. There, the omitted stores come directly after a listed store of the same
  // sub-topology.
  const withAdded = (store: string): StoreSpec[] => {
    const later = all.slice(all.indexOf(store) + 1)
    const end = later.findIndex((name) => listed.has(name))
    const added = end < 0 ? later : later.slice(0, end)
    return [toStoreSpec(store), ...added.map((name) => ({ ...toStoreSpec(name), isAdded: true }))]
  }
  const toNode = ({ topic, stores, ...node }: NodeDescription): Node => {
    if (topic === undefined) return { ...node, kind: 'step', stores: stores.flatMap(withAdded), create: () => () => {} }
    const { kind, partitions } = internal.get(topic) ?? {}
    const role = kind === 'repartition' ? kind : undefined
    const common = { name: node.name, topic, ...FORMATS, ...(node.detour && { detour: node.detour }) }
    const [input] = node.inputs
    const partitioner = node.settings['partitioner'] as SourceNode['partitioner']
    if (input === undefined) return { ...common, kind: 'source', role: role ?? 'stream', at: 'timestamp', partitioner }
    return {
      ...common,
      kind: 'sink',
      role: role ?? 'topic',
      inputs: [input],
      keyFormat: role && keyFormats?.[topic],
      ...(partitions === undefined ? {} : { partitions }),
    }
  }
  const globals = globalTables.map((topic): Node => ({
    kind: 'source',
    name: `global ${topic}`,
    topic,
    role: 'global',
    at: 'timestamp',
    ...FORMATS,
  }))
  return buildTopology(application, [...globals, ...parts.flatMap(({ nodes }) => nodes.map(toNode))])
}

function toStoreSpec(name: string): StoreSpec {
  return { name, keys: plainKeys(text), value: text, role: 'internal' }
}
