import { DEAD_LETTER_CONFIGS, ErrorCode, type Logger, MillraceError } from '@millrace/base'
import {
  BatchError,
  type CallOptions,
  type Client,
  isAuthorizationError,
  KafkaError,
  type NewTopic,
  type TopicMetadata,
} from '@millrace/client'
import { ANY_TIME, describe, type Description, LARGE } from '../graph/describe.ts'
import { findMisaligned } from '../graph/detours.ts'
import { incompatibleError } from '../graph/incompatibilities.ts'
import type { RunSettings } from './options.ts'
import { wasSetManually } from './resume/offset-metadata.ts'
import { processedTopic } from './resume/processed-offsets.ts'
import {
  inputsOfGroup,
  type KeyGroup,
  keyGroups,
  type PlacedSource,
  placedSources,
  type Placement,
  placementOf,
  topicsOf,
  type TopicPlacements,
} from '../graph/placement.ts'
import { changelogTopic, readsTopic, type SubTopology, type Topology, writersOf, taskId } from '../graph/topology.ts'

/** The advice for state that cannot continue. */
const START_AGAIN =
  'Rename the application, and run it with strictGuards: it then computes its state again, by key, from the records that its inputs still have.'

/** How many partitions each topic has. In `counts`, an input has as many as the state that it feeds. */
export type PartitionCounts = ReadonlyMap<string, number>

interface TopicCounts {
  readonly existing: PartitionCounts
  /** The partition counts that the application needs. */
  readonly counts: Map<string, number>
}

/**
 * Describes the given topics, and skips those that do not exist. Rejects if the user is not authorized for a topic.
 * Listing all topics would not work here, because an unauthorized topic would look like a missing one.
 */
export async function findTopics(
  { admin }: Client,
  names: readonly string[],
  options: CallOptions = {},
): Promise<TopicMetadata[]> {
  const outcomes = await admin.describeTopics([...new Set(names)], options).catch((error: unknown) => {
    throwUnless(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, error)
    return error instanceof BatchError ? error.outcomes : []
  })
  return outcomes.filter((outcome) => !(outcome instanceof Error)) as TopicMetadata[]
}

/** Creates topics, tolerating another worker that creates them at the same time. */
export async function createTopics({ admin }: Client, topics: readonly NewTopic[]): Promise<void> {
  if (topics.length === 0) return
  await admin.createTopics(topics).catch((error: unknown) => throwUnless(ErrorCode.TOPIC_ALREADY_EXISTS, error))
}

function throwUnless(code: ErrorCode, error: unknown): void {
  const errors =
    error instanceof BatchError ? error.outcomes.filter((outcome) => outcome instanceof Error) : [error as Error]
  const failure = errors.find((candidate) => !(candidate instanceof KafkaError && candidate.code === code))
  if (failure !== undefined) throw failure
}

/**
 * Checks the application's input topics. Rejects if an input does not exist, or if its partition count does not match
 * the existing state or the other inputs of a join. Returns the partition counts of the inputs, the internal topics and
 * the topics in `others`.
 */
export async function checkTopics(
  client: Client,
  topology: Topology,
  {
    others = [],
    placements,
  }: { readonly others?: readonly string[]; readonly placements: TopicPlacements | undefined },
): Promise<TopicCounts> {
  const sources = topology.nodes.flatMap((node) => (node.kind === 'source' ? [node.topic] : []))
  const changelogs = topology.parts.flatMap(({ stores }) => stores.map((store) => changelogTopic(topology.name, store)))
  const found = await findTopics(client, [...sources, ...changelogs, ...others])
  const existing = new Map(found.map(({ name, partitions }) => [name, partitions.length]))
  const counts = partitionCounts(topology, existing, placements)
  for (const group of keyGroups(topology.parts)) {
    checkState(topology, group, { existing, counts })
    checkPlacedAlike(
      topology.name,
      placedSources(topology, group, counts.get(topicsOf(group)[0] ?? '') ?? 1),
      placements,
    )
    for (const { topic } of inputsOfGroup(group))
      checkGrowth(topology.name, { topic, size: existing.get(topic) ?? 0, placement: placementOf(placements, topic) })
  }
  return { existing, counts }
}

/**
 * Creates the missing internal, output and dead letter topics. Rejects if `checkTopics` fails, or if a repartition
 * topic of the `stored` application version has been deleted.
 */
export async function prepareTopics(
  client: Client,
  topology: Topology,
  settings: Pick<RunSettings, 'deadLetterTopic' | 'strictGuards' | 'log'>,
  { stored, placements }: { readonly stored: Description | undefined; readonly placements: TopicPlacements },
): Promise<Map<string, number>> {
  const { deadLetterTopic, log } = settings
  if (topology.nodes.some((node) => node.kind === 'source' && node.topic === deadLetterTopic))
    throw new MillraceError(
      'CONFIG_INVALID',
      `${topology.name} would read its own dead letter topic ${deadLetterTopic}`,
      {
        fix: 'A record that keeps failing would be copied without end. Set onError.deadLetter to another topic.',
      },
    )
  const deadLetters =
    deadLetterTopic === null
      ? []
      : [{ name: deadLetterTopic, configs: { ...DEAD_LETTER_CONFIGS, ...ANY_TIME, ...LARGE } }]
  const outputs = [...resultTopics(topology), ...deadLetters]
  const hasState = topology.parts.some(({ stores }) => stores.length > 0)
  const others = [...outputs, ...(hasState ? [processedTopic(topology.name)] : [])].map(({ name }) => name)
  const { existing, counts } = await checkTopics(client, topology, { others, placements })
  const { refusals, warnings } = findMisaligned(topology, counts, settings)
  if (refusals.length > 0) throw incompatibleError(`The inputs of ${topology.name} are not co-partitioned`, refusals)
  for (const { why, fix } of warnings) log.warn({}, `${why}. ${fix}`)
  const missing = [...internalTopics(topology, counts), ...outputs].filter(
    ({ name }, at, all) => !existing.has(name) && all.findIndex((other) => other.name === name) === at,
  )
  if (stored !== undefined) await checkNotDeleted(client, stored, missing)
  const awaited = stored === undefined ? [] : await findAwaited(client, stored, missing, settings)
  await createTopics(
    client,
    missing.filter(({ name }) => !awaited.includes(name)),
  )
  return counts
}

/**
 * Returns the deleted changelogs and outputs for which the tasks must wait. A new topic would block the undelete of the
 * old one, so none is created if the cluster has backups. The standard ACLs do not reveal whether it has. In that case
 * only outputs are created, because tasks can continue with a new output, but refuse a new changelog.
 */
async function findAwaited(
  { admin }: Client,
  { application, parts, internalTopics }: Description,
  missing: readonly NewTopic[],
  { strictGuards, log }: Pick<RunSettings, 'strictGuards' | 'log'>,
): Promise<string[]> {
  const known = [
    ...internalTopics.map(({ name }) => name),
    ...parts.flatMap(({ nodes }) => nodes.map(({ topic }) => topic)),
  ]
  const deleted = missing.map(({ name }) => name).filter((name) => known.includes(name))
  const commits = deleted.length === 0 ? [] : await admin.groups.offsets(application)
  // An operator who has also reset the offsets wants the application to start over.
  if (commits.every((commit) => commit.offset === 0 || wasSetManually(commit))) return []
  const backups = await admin.backupStatus().then(
    (status) => (status === null ? 'none' : 'some'),
    () => 'unknown',
  )
  const awaited: string[] = []
  for (const topic of deleted) {
    const isInternal = internalTopics.some(({ name }) => name === topic)
    const waits = strictGuards || backups === 'some' || (backups === 'unknown' && isInternal)
    const otherwise = isInternal ? 'rename its step and add the old name to dropState' : 'create it yourself'
    const advice = `its tasks wait for it: run "millrace topic undelete ${topic}", or ${otherwise}`
    log.warn({}, `the topic ${topic} was deleted, and ${waits ? advice : 'is created again without its records'}`)
    if (waits) awaited.push(topic)
  }
  return awaited
}

/**
 * Rejects if a repartition topic was deleted, because it may have held unprocessed records. Tasks could not detect the
 * loss later, since the topic's committed offsets were deleted with it.
 */
async function checkNotDeleted({ admin }: Client, stored: Description, missing: readonly NewTopic[]): Promise<void> {
  const { application, internalTopics } = stored
  const deleted = missing.find(({ name }) =>
    internalTopics.some((topic) => topic.kind === 'repartition' && topic.name === name),
  )
  if (deleted === undefined) return
  // If the group has no committed offset above 0, the application is starting over. It will produce the deleted records
  // again, so nothing is lost.
  if ((await admin.groups.offsets(application)).every(({ offset }) => offset === 0)) return
  throw new MillraceError(
    'CONFIG_INVALID',
    `The repartition topic ${deleted.name} was deleted, and may have held records that ${application} has not processed.`,
    {
      fix: `Undelete it. To continue without its records, create it with ${deleted.partitions} partitions, and run "millrace group reset-offsets ${application} --topic ${deleted.name} --to-earliest".`,
    },
  )
}

/**
 * Applies the required configs to internal topics that an earlier library release created with the cluster's defaults.
 * Configs that are explicitly set on a topic are left alone.
 *
 * Rejects if a config is wrong and the user is not authorized to change it, because the default retention would delete
 * state. Other errors are only logged.
 */
export async function completeConfigs({ admin }: Client, topology: Topology, log: Logger): Promise<void> {
  const topics = describe(topology).internalTopics
  const present = await admin.configs
    .describe(topics.map(({ name }) => ({ type: 'topic', name })))
    .catch((error: unknown) => {
      log.warn({ error }, 'cannot check the settings of internal topics')
      return []
    })
  for (const [at, { name, config }] of topics.entries()) {
    const inherited = new Map(
      (present[at] ?? []).filter(({ source }) => source !== 'topic').map((entry) => [entry.name, entry.value]),
    )
    const changes = Object.entries(config).filter(([key, value]) => (inherited.get(key) ?? value) !== value)
    if (changes.length === 0) continue
    await admin.alterTopicConfigs(name, Object.fromEntries(changes)).catch((error: unknown) => {
      if (isAuthorizationError(error)) throw error
      log.warn({ error }, 'cannot update the settings of internal topics')
    })
  }
}

/**
 * Warns at startup if the user may not read the configs of a table's topic. Those configs matter only after a downtime,
 * so a missing ACL would otherwise go unnoticed until then.
 */
export async function checkTableAccess({ admin }: Client, { parts, globals }: Topology, log: Logger): Promise<void> {
  const stores = [...parts, globals].flatMap((subTopology) => subTopology.stores)
  for (const topic of new Set(stores.flatMap((store) => store.topic ?? store.source ?? [])))
    await admin.topicConfigs(topic).catch((error: unknown) => {
      log.warn({ error }, 'cannot read the settings of a table, which are needed after a downtime')
    })
}

/** Returns a sub-topology's task count, which is the highest partition count among its inputs. */
export function countTasks({ sources }: SubTopology, counts: PartitionCounts): number {
  return Math.max(...sources.map(({ topic }) => counts.get(topic) ?? 0))
}

/** Returns the task IDs of a sub-topology, in partition order. */
export function taskIds(subTopology: SubTopology, counts: PartitionCounts): string[] {
  return Array.from({ length: countTasks(subTopology, counts) }, (_, partition) => taskId(subTopology, partition))
}

function internalTopics(topology: Topology, counts: PartitionCounts): NewTopic[] {
  const changelogs = new Map<string, number>()
  for (const subTopology of topology.parts)
    for (const store of subTopology.stores)
      changelogs.set(changelogTopic(topology.name, store), countTasks(subTopology, counts))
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
 * Determines the partition count of every topic. A new repartition topic gets the same count as the topics that it must
 * be co-partitioned with. If none of these topics has a count yet, they all get the highest task count among the
 * sub-topologies that write to them.
 */
function partitionCounts(
  topology: Topology,
  existing: PartitionCounts,
  placements?: TopicPlacements,
): Map<string, number> {
  const counts = knownCounts(topology, existing)
  const limit = (topic: string, count: number): void => void counts.set(topic, Math.min(counts.get(topic) ?? 0, count))
  for (const [topic, { partitions, isScattered }] of Object.entries(placements ?? {}))
    if (isScattered === true && topology.parts.some((part) => readsTopic(part, topic))) limit(topic, partitions)
  for (const group of keyGroups(topology.parts)) {
    const own = (topic: string): number | undefined => placementOf(placements, topic)?.partitions
    const count = topicsOf(group).map(own).find(Boolean) ?? firstCount(topology.name, group, { existing, counts })
    for (const { topic } of inputsOfGroup(group)) limit(topic, own(topic) ?? count)
  }
  const groups = keyGroups(topology.parts).map(topicsOf)
  const decide = (topic: string): number => {
    const known = counts.get(topic)
    if (known !== undefined) return known
    const joined = groups.find((group) => group.includes(topic)) ?? [topic]
    const open = joined.filter((member) => !counts.has(member))
    const fixed = Math.max(0, ...joined.map((member) => counts.get(member) ?? 0))
    // A temporary count of 0 prevents infinite recursion if sub-topologies write to each other in a cycle.
    for (const member of open) counts.set(member, 0)
    const read = open.flatMap((member) => writersOf(topology, member)).flatMap(({ sources }) => sources)
    const count = fixed > 0 ? fixed : Math.max(1, ...read.map((source) => decide(source.topic)))
    for (const member of open) counts.set(member, count)
    return count
  }
  for (const { sources } of topology.parts) for (const source of sources) decide(source.topic)
  for (const group of groups) checkGroup(group, counts)
  return counts
}

/**
 * Returns the partition counts that are already fixed: those of existing topics, and those that the application sets.
 */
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

/** Returns the number of tasks for a key group without a placement: the lowest partition count among its topics. */
function firstCount(application: string, group: KeyGroup, { existing, counts }: TopicCounts): number {
  const changelogs = group.steps.flatMap(({ stores }) => stores.map((store) => changelogTopic(application, store)))
  return Math.min(
    ...topicsOf(group).flatMap((topic) => counts.get(topic) ?? []),
    ...changelogs.flatMap((topic) => existing.get(topic) ?? []),
  )
}

/** Throws if partitions were added to a repartition topic. Keys would then map to partitions that lack their state. */
function checkState({ name }: Topology, group: KeyGroup, { existing, counts }: TopicCounts): void {
  const tasks = counts.get(topicsOf(group)[0] ?? '') ?? 0
  for (const store of group.steps.flatMap(({ stores }) => stores)) {
    const before = existing.get(changelogTopic(name, store)) ?? tasks
    if (before < tasks) throw stateLeftBehind(name, { before, after: tasks, topics: topicsOf(group).join(' and ') }, '')
  }
}

/** Throws if a new version needs equal keys in one task, although their placements can put them in different ones. */
function checkPlacedAlike(
  application: string,
  sources: readonly PlacedSource[],
  placements: TopicPlacements | undefined,
): void {
  const [first, ...others] = sources.flatMap(({ topic, key, placedAs }) => {
    const { partitioner = 'unknown', encoding, fields, isForOrder } = placementOf(placements, placedAs) ?? {}
    if (isForOrder === true && key.schemaIds !== undefined)
      throw misplaced(
        `The tasks of ${application} divide ${topic} by the bytes of its keys, so a new key schema would split their state`,
      )
    return partitioner === 'unknown' ? [] : { topic, rule: JSON.stringify([partitioner, encoding, fields]) }
  })
  const other = others.find(({ rule }) => rule !== first?.rule)
  if (first === undefined || other === undefined) return
  throw misplaced(
    `${application} joins ${first.topic} with ${other.topic}, whose state was placed by another partitioner or key schema, so the join would miss rows`,
  )
}

function misplaced(problem: string): MillraceError {
  return new MillraceError('CONFIG_INVALID', `${problem}.`, {
    fix: `Give the new step its stream through a repartition(name) of its own. A join of two tables needs a new start. ${START_AGAIN}`,
  })
}

/** Throws if partitions were added to an input whose keys cannot be followed. */
export function checkGrowth(
  application: string,
  {
    topic,
    size,
    placement,
  }: { readonly topic: string; readonly size: number; readonly placement: Placement | undefined },
): void {
  if (placement?.partitioner !== 'unknown' || size <= placement.partitions) return
  const counts = { before: placement.partitions, after: size, topics: topic }
  throw stateLeftBehind(application, counts, ', and no known partitioner tells which partition that is')
}

function stateLeftBehind(
  application: string,
  { before, after, topics }: { readonly before: number; readonly after: number; readonly topics: string },
  reason: string,
): MillraceError {
  return new MillraceError(
    'CONFIG_INVALID',
    `${application} has state for ${before} of the ${after} partitions of ${topics}: since partitions were added, keys are no longer in the partition that has their state${reason}.`,
    { fix: START_AGAIN },
  )
}

function missingInput(application: string, topic: string): never {
  throw new MillraceError('CONFIG_INVALID', `The topic ${topic}, which ${application} reads, does not exist.`, {
    fix: 'Create it, or correct its name.',
  })
}

/** Throws if the application itself gives different partition counts to topics that are joined. */
export function checkChosenCounts({ parts }: Topology): void {
  const sinks = parts.flatMap((subTopology) => subTopology.sinks)
  const counts = new Map(sinks.flatMap(({ topic, partitions }) => (partitions ? [[topic, partitions] as const] : [])))
  for (const group of keyGroups(parts).map(topicsOf))
    checkGroup(
      group.filter((topic) => counts.has(topic)),
      counts,
    )
}

function checkGroup(group: readonly string[], counts: PartitionCounts): void {
  if (new Set(group.map((topic) => counts.get(topic))).size <= 1) return
  const each = group.map((topic) => `${topic} has ${counts.get(topic)}`).join(', ')
  throw new MillraceError('CONFIG_INVALID', `Topics that are joined need the same number of partitions: ${each}.`, {
    fix: 'Read one of them through `repartition(name, { partitions })`, or use a globalTable.',
  })
}
