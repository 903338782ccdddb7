import type { Detour, Input, Node, Settings } from './node.ts'
import type { TopicPlacements } from './placement.ts'
import { changelogTopic, inputsOf, type SubTopology, storesOf, type Topology } from './topology.ts'

/** A topology as JSON data, for display and for comparison with the next application version. */
export interface Description {
  readonly application: string
  /** The application version. It is set only in the description that a running application stores. */
  readonly version?: number
  /**
   * The application's earlier version numbers, keyed by topology hash. Set only in the description that a running
   * application stores.
   */
  readonly earlier?: Readonly<Record<string, number>>
  /**
   * Whether record keys such as `{ a, b }` and `{ b, a }`, which differ only in field order, count as equal. Absent if
   * the application was first started with a library release that lacked this feature.
   */
  readonly hasSortedKeys?: boolean
  /**
   * The repartition topics in which the order of a key's fields still affects the choice of partition. Set only in the
   * description that a running application stores.
   */
  readonly unsortedTopics?: readonly string[]
  /** The kind of the keys in each repartition topic: `text`, `json`, `bytes`, `custom`, or `schema` with an ID. */
  readonly keyFormats?: Readonly<Record<string, string>>
  /**
   * The steps that run without the repartitioning that releases before 0.3 lacked. Set only in the description that a
   * running application stores. If it is absent there, that applies to all steps.
   */
  readonly bypassed?: readonly string[]
  /** Set if a release before 0.3 stored this version, and `bypassed` was added afterwards. */
  readonly isUpgraded?: boolean
  /** Identifies the schemas of the stored keys and values. Set only in the result of `app.describe('json')`. */
  readonly schemas?: string
  /** Which task has the state of each key. Set only in the description that a running application stores. */
  readonly placements?: TopicPlacements
  /**
   * The event time from which the state is computed, if the application was first started with the option `from`. Set
   * only in the description that a running application stores.
   */
  readonly from?: number
  readonly parts: readonly SubTopologyDescription[]
  readonly globalTables: readonly string[]
  readonly internalTopics: readonly InternalTopic[]
}

export interface SubTopologyDescription {
  readonly id: number
  /** The name that identifies the sub-topology's tasks. It is set only in a stored description. */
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
  /** The kinds of the step's aggregates. Descriptions written by earlier releases lack this field. */
  readonly kinds?: string
  /**
   * Every grace period (`late`) that the step has had, oldest first. Set only in the description that a running
   * application stores, and only if the grace period has ever changed. Do not rename this field, because its name is
   * persisted.
   */
  readonly lates?: readonly string[]
  readonly stores: readonly string[]
  /** The stores of other steps that this step reads. */
  readonly reads: readonly string[]
  /** Set if the node only brings another step's input to the right partitions. */
  readonly detour?: Detour
}

/** A topic that the application creates. */
export interface InternalTopic {
  readonly name: string
  readonly kind: 'repartition' | 'changelog'
  /** The partition count, or undefined if it is derived from the input topics. */
  readonly partitions?: number
  readonly config: Readonly<Record<string, string>>
}

const NO_LIMIT = String(2n ** 63n - 1n)

/**
 * Topic settings that preserve any timestamp. Event times and timers can be in the future, but by default brokers
 * reject timestamps more than an hour ahead. A cluster may also be configured to replace timestamps with the log append
 * time.
 */
export const ANY_TIME = {
  'message.timestamp.type': 'CreateTime',
  'message.timestamp.after.max.ms': NO_LIMIT,
  'message.timestamp.before.max.ms': NO_LIMIT,
}
/**
 * A higher record size limit for internal topics. State entries, dead letters, and table changes that include the old
 * value can all be larger than the application's own records.
 */
export const LARGE = { 'max.message.bytes': String(16 * 1024 * 1024) }
/**
 * The settings of repartition topics. Retention is unlimited, because workers delete the records after processing them.
 * Segments are small, so that the disk space of deleted records is freed quickly.
 */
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
  const { name, parts, globals, hasSortedKeys, unsortedTopics, exempt, from } = topology
  const formats = parts
    .flatMap(({ sinks }) => sinks)
    .flatMap(({ topic, keyFormat }) => (keyFormat === undefined ? [] : [[topic, keyFormat] as const]))
  return {
    application: name,
    ...(hasSortedKeys === undefined ? {} : { hasSortedKeys }),
    ...(unsortedTopics === undefined ? {} : { unsortedTopics }),
    ...(exempt && { bypassed: exempt }),
    ...(from === undefined ? {} : { from }),
    ...(formats.length === 0 ? {} : { keyFormats: Object.fromEntries(formats) }),
    parts: parts.map(({ id, name: named, nodes }) => ({
      id,
      ...(named === undefined ? {} : { name: named }),
      nodes: nodes.map((node) => ({ ...describeNode(node), ...(node.detour && { detour: node.detour }) })),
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
    settings: node.kind === 'source' && node.partitioner ? { partitioner: node.partitioner } : {},
    stores,
    reads: [],
  }
}

/** Formats a topology as text, with one line for each step and its inputs. */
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
