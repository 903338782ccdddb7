import type { Input, Node, Settings } from './node.ts'
import { changelogTopic, inputsOf, type SubTopology, storesOf, type Topology } from './topology.ts'

/** A topology as JSON data: to read, and to compare with that of the next version. */
export interface Description {
  readonly application: string
  /** The number of this version. Only the description that a running application stores has it. */
  readonly version?: number
  /** The numbers of the earlier versions, by a hash of each. Only the stored description has them. */
  readonly earlier?: Readonly<Record<string, number>>
  /** Whether object keys are equal regardless of field order. Missing if the application was first started by a release without this feature. */
  readonly hasSortedKeys?: boolean
  /** The repartition topics in which the field order of a key decides its partition. Only a stored description has them. */
  readonly unsortedTopics?: readonly string[]
  /** The kind of the keys in each repartition topic: `text`, `json`, `bytes`, `custom`, or `schema` with an ID. */
  readonly keyFormats?: Readonly<Record<string, string>>
  readonly parts: readonly SubTopologyDescription[]
  readonly globalTables: readonly string[]
  readonly internalTopics: readonly InternalTopic[]
}

export interface SubTopologyDescription {
  readonly id: number
  /** The name that identifies its tasks. Only in the description that a running application stores. */
  readonly name?: string
  readonly nodes: readonly NodeDescription[]
}

export interface NodeDescription {
  readonly name: string
  readonly type: string
  /** The topic that the node reads or writes, if any. */
  readonly topic?: string
  readonly inputs: readonly Input[]
  readonly settings: Settings
  /** The kinds of its aggregates. Missing in descriptions of earlier versions. */
  readonly kinds?: string
  /** All grace periods (`late`) that it has had, oldest first, under their stored name. Only in the description that a running application stores, and only if it has changed. */
  readonly lates?: readonly string[]
  readonly stores: readonly string[]
  /** The stores of other steps that it reads. */
  readonly reads: readonly string[]
}

/** A topic that the application creates. */
export interface InternalTopic {
  readonly name: string
  readonly kind: 'repartition' | 'changelog'
  /** Missing if it is derived from the input topics. */
  readonly partitions?: number
  readonly config: Readonly<Record<string, string>>
}

const NO_LIMIT = String(2n ** 63n - 1n)

/**
 * A record's timestamp is its event time, which can be in the future, as can timers. By default, brokers reject timestamps more than an hour ahead, and a
 * cluster can be configured to replace all timestamps with the log append time.
 */
export const ANY_TIME = {
  'message.timestamp.type': 'CreateTime',
  'message.timestamp.after.max.ms': NO_LIMIT,
  'message.timestamp.before.max.ms': NO_LIMIT,
}
/** A state entry, a change with its old value, or a failed record with its error can be larger than the application's own records. */
export const LARGE = { 'max.message.bytes': String(16 * 1024 * 1024) }
/** Records are deleted once they have been processed, and not before. Small segments free the space sooner. */
const REPARTITION = {
  'cleanup.policy': 'delete',
  'retention.ms': '-1',
  'retention.bytes': '-1',
  'segment.bytes': String(50 * 1024 * 1024),
  ...ANY_TIME,
  ...LARGE,
}
/** How long a changelog retains a tombstone. Local state that is older is restored from scratch. */
export const DELETE_RETENTION_MS = 86_400_000
const CHANGELOG = {
  'cleanup.policy': 'compact',
  'delete.retention.ms': String(DELETE_RETENTION_MS),
  ...ANY_TIME,
  ...LARGE,
}

export function describe(topology: Topology): Description {
  const { name, parts, globals, hasSortedKeys, unsortedTopics } = topology
  const formats = parts
    .flatMap(({ sinks }) => sinks)
    .flatMap(({ topic, keyFormat }) => (keyFormat === undefined ? [] : [[topic, keyFormat] as const]))
  return {
    application: name,
    ...(hasSortedKeys === undefined ? {} : { hasSortedKeys }),
    ...(unsortedTopics === undefined ? {} : { unsortedTopics }),
    ...(formats.length === 0 ? {} : { keyFormats: Object.fromEntries(formats) }),
    parts: parts.map(({ id, name: named, nodes }) => ({
      id,
      ...(named === undefined ? {} : { name: named }),
      nodes: nodes.map(describeNode),
    })),
    globalTables: globals.sources.map(({ topic }) => topic),
    internalTopics: parts.flatMap((subTopology) => internalTopics(name, subTopology)),
  }
}

function internalTopics(application: string, { sinks, stores }: SubTopology): InternalTopic[] {
  const topics: InternalTopic[] = []
  for (const { role, topic: name, partitions } of sinks)
    if (role === 'repartition')
      topics.push({ name, kind: role, config: REPARTITION, ...(partitions === undefined ? {} : { partitions }) })
  for (const store of stores)
    topics.push({ name: changelogTopic(application, store), kind: 'changelog', config: CHANGELOG })
  return topics
}

function describeNode(node: Node): NodeDescription {
  const { name } = node
  const inputs = inputsOf(node)
  const stores = storesOf(node).flatMap(({ name: store, isAdded }) => (isAdded === true ? [] : [store]))
  if (node.kind === 'step') {
    const { type, settings, kinds, reads } = node
    return { name, type, inputs, settings, ...(kinds === undefined ? {} : { kinds }), stores, reads }
  }
  return {
    name,
    type: node.kind === 'source' ? 'read' : 'write',
    topic: node.topic,
    inputs,
    settings: {},
    stores,
    reads: [],
  }
}

/** One line for each step, with what it reads from. */
export function describeAsText({ application, parts, globalTables, internalTopics }: Description): string {
  const lines = [application]
  for (const { id, nodes } of parts) {
    lines.push('', `part ${id}`)
    const width = Math.max(...nodes.map(({ name }) => name.length))
    for (const node of nodes) lines.push(`  ${node.name.padEnd(width)}  ${formatNode(node)}`.trimEnd())
  }
  if (globalTables.length > 0) lines.push('', 'global tables', ...globalTables.map((name) => `  ${name}`))
  if (internalTopics.length > 0) lines.push('', 'internal topics', ...internalTopics.map(({ name }) => `  ${name}`))
  return `${lines.join('\n')}\n`
}

function formatNode({ name, type, inputs, settings, reads }: NodeDescription): string {
  const from = inputs.map(({ node, output }) => (output === undefined ? node : `${node} (${output})`)).join(', ')
  const given = Object.entries(settings).map(([key, value]) => `${key} ${value}`)
  const read = reads.length === 0 ? [] : [`reads ${reads.join(' and ')}`]
  // Stateless steps are named after their type.
  const what = [...(name.startsWith(`${type} `) ? [] : [type]), ...given, ...read]
  return [from === '' ? '' : `← ${from}`, what.join(', ')].filter((text) => text !== '').join('  ')
}
