import { ErrorCode, MillraceError } from '@millrace/base'
import { BatchError, type Client, KafkaError, type NewTopic } from '@millrace/client'
import { ANY_TIME, describe, LARGE } from '../graph/describe.ts'
import type { RunSettings } from './options.ts'
import { processedTopic } from './processed-offsets.ts'
import { changelogOf, joinedTopics, type Part, type Topology, writersOf } from '../graph/topology.ts'

/** How many partitions each topic of the application has. */
export type PartitionCounts = ReadonlyMap<string, number>

interface TopicCounts {
  readonly existing: PartitionCounts
  /** As the application needs them. */
  readonly counts: Map<string, number>
}

/** Rejects if an input does not exist, or is partitioned differently from the state or from the other inputs of a join. */
export async function checkTopics({ admin }: Client, topology: Topology): Promise<TopicCounts> {
  const existing = new Map((await admin.listTopics()).map(({ name, partitions }) => [name, partitions.length]))
  const counts = partitionCounts(topology, existing)
  for (const part of topology.parts) checkState(topology, part, { existing, counts })
  return { existing, counts }
}

/** Creates the missing internal, output and dead letter topics. Rejects as `checkTopics` does. */
export async function prepareTopics(
  client: Client,
  topology: Topology,
  { onError }: Pick<RunSettings, 'onError'>,
): Promise<Map<string, number>> {
  const { existing, counts } = await checkTopics(client, topology)
  const deadLetters =
    typeof onError === 'object' ? [{ name: onError.deadLetter, configs: { ...ANY_TIME, ...LARGE } }] : []
  const missing = [...internalTopics(topology, counts), ...resultTopics(topology), ...deadLetters].filter(
    ({ name }, at, all) => !existing.has(name) && all.findIndex((one) => one.name === name) === at,
  )
  if (missing.length === 0) return counts
  // Another worker may create them at the same time.
  await client.admin.createTopics(missing).catch((error: unknown) => {
    const errors = error instanceof BatchError ? error.outcomes.filter((one) => one instanceof Error) : [error]
    const failure = errors.find((one) => !(one instanceof KafkaError && one.code === ErrorCode.TOPIC_ALREADY_EXISTS))
    if (failure !== undefined) throw failure
  })
  return counts
}

/**
 * Applies the settings that correctness depends on to internal topics of earlier versions, where they have the cluster defaults. Topic overrides are kept.
 */
export async function completeConfigs({ admin }: Client, topology: Topology): Promise<void> {
  const topics = describe(topology).internalTopics
  const present = await admin.configs.describe(topics.map(({ name }) => ({ type: 'topic', name })))
  for (const [at, { name, config }] of topics.entries()) {
    const inherited = new Map(
      (present[at] ?? []).filter(({ source }) => source !== 'topic').map((one) => [one.name, one.value]),
    )
    const changes = Object.entries(config).filter(([key, value]) => (inherited.get(key) ?? value) !== value)
    if (changes.length > 0) await admin.alterTopicConfigs(name, Object.fromEntries(changes))
  }
}

/** A sub-topology has a task for each partition of its largest input. */
export function tasksOf({ sources }: Part, counts: PartitionCounts): number {
  return Math.max(...sources.map(({ topic }) => counts.get(topic) ?? 0))
}

function internalTopics(topology: Topology, counts: PartitionCounts): NewTopic[] {
  const changelogs = new Map(
    topology.parts.flatMap((part) =>
      part.stores.map((store) => [changelogOf(topology.name, store), tasksOf(part, counts)] as const),
    ),
  )
  const described = describe(topology).internalTopics.map(({ name, config }) => ({
    name,
    partitions: counts.get(name) ?? changelogs.get(name) ?? 1,
    configs: config,
  }))
  return changelogs.size === 0 ? described : [...described, processedTopic(topology.name)]
}

function resultTopics({ nodes }: Topology): NewTopic[] {
  const names = nodes.flatMap((node) => (node.kind === 'sink' && node.role === 'topic' ? [node.topic] : []))
  return [...new Set(names)].map((name) => ({ name, configs: ANY_TIME }))
}

/**
 * A repartition topic has as many partitions as the topics that it is joined with. If all of them are repartition topics, the largest input of the sub-topologies
 * that write them decides.
 */
function partitionCounts(topology: Topology, existing: PartitionCounts): Map<string, number> {
  const counts = knownCounts(topology, existing)
  const groups = joinedTopics(topology.parts)
  const decide = (topic: string): number => {
    const known = counts.get(topic)
    if (known !== undefined) return known
    const joined = groups.find((group) => group.includes(topic)) ?? [topic]
    const open = joined.filter((one) => !counts.has(one))
    const fixed = Math.max(0, ...joined.map((one) => counts.get(one) ?? 0))
    // Sub-topologies can write to each other, so those that are being decided are treated as 0.
    for (const one of open) counts.set(one, 0)
    const read = open.flatMap((one) => writersOf(topology, one)).flatMap(({ sources }) => sources)
    const count = fixed > 0 ? fixed : Math.max(1, ...read.map((source) => decide(source.topic)))
    for (const one of open) counts.set(one, count)
    return count
  }
  for (const { sources } of topology.parts) for (const source of sources) decide(source.topic)
  for (const group of groups) checkGroup(group, counts)
  return counts
}

/** The input topics, and internal topics that exist or whose partition count the application has set. */
function knownCounts({ name, nodes }: Topology, existing: PartitionCounts): Map<string, number> {
  const counts = new Map<string, number>()
  for (const node of nodes) {
    if (node.kind === 'step') continue
    const chosen = node.kind === 'sink' ? node.partitions : undefined
    const count = existing.get(node.topic) ?? chosen
    if (count !== undefined) counts.set(node.topic, count)
    else if (node.kind === 'source' && node.role !== 'repartition') missingInput(name, node.topic)
  }
  return counts
}

/** With more partitions a key maps to a different one, which lacks its state. */
function checkState({ name }: Topology, part: Part, { existing, counts }: TopicCounts): void {
  const tasks = tasksOf(part, counts)
  for (const store of part.stores) {
    const topic = changelogOf(name, store)
    const before = existing.get(topic) ?? tasks
    if (store.source !== undefined || before >= tasks) continue
    const grown = part.sources.filter((source) => counts.get(source.topic) === tasks).map((source) => source.topic)
    throw new MillraceError(
      'CONFIG_INVALID',
      `${name} has state for ${before} of the ${tasks} partitions of ${grown.join(' and ')}: since partitions were added, most keys are no longer in the partition that has their state.`,
      {
        fix: 'Rename the application: it then starts without state, from the earliest records.',
      },
    )
  }
}

function missingInput(application: string, topic: string): never {
  throw new MillraceError('CONFIG_INVALID', `The topic ${topic}, which ${application} reads, does not exist.`, {
    fix: 'Create it, or correct its name.',
  })
}

function checkGroup(group: readonly string[], counts: PartitionCounts): void {
  if (new Set(group.map((topic) => counts.get(topic))).size === 1) return
  const each = group.map((topic) => `${topic} has ${counts.get(topic)}`).join(', ')
  throw new MillraceError('CONFIG_INVALID', `Topics that are joined need the same number of partitions: ${each}.`, {
    fix: 'Read one of them through `repartition(name, { partitions })`, or use a globalTable.',
  })
}
