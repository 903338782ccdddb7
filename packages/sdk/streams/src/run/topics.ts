import { DEAD_LETTER_CONFIGS, ErrorCode, type Logger, MillraceError, namedCommand } from '@millrace/base'
import {
  BatchError,
  type CallOptions,
  type Client,
  type ConfigEntry,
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
import { changelogTopic, keepsLate, lateTopic, type SubTopology, type Topology, taskId } from '../graph/topology.ts'
import { checkCounts, countPartitions, type PartitionCounts, type Plan } from './partitions/counts.ts'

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

/** Returns the partition counts of those inputs, repartition topics and changelogs that exist. */
export async function findSizes(client: Client, topology: Topology): Promise<PartitionCounts> {
  const sources = topology.nodes.flatMap((node) => (node.kind === 'source' ? [node.topic] : []))
  const changelogs = topology.parts.flatMap(({ stores }) => stores.map((store) => changelogTopic(topology.name, store)))
  const found = await findTopics(client, [...sources, ...changelogs])
  return new Map(found.map(({ name, partitions }) => [name, partitions.length]))
}

/**
 * Creates the missing internal, output and dead letter topics. Rejects if a partition count does not fit, or if a
 * repartition topic of the `stored` application version has been deleted.
 */
export async function prepareTopics(
  client: Client,
  topology: Topology,
  settings: Pick<RunSettings, 'deadLetterTopic' | 'log'>,
  { stored, plan }: { readonly stored: Description | undefined; readonly plan: Plan },
): Promise<void> {
  const { deadLetterTopic, log } = settings
  if (topology.nodes.some((node) => node.kind === 'source' && node.topic === deadLetterTopic))
    throw new MillraceError(
      'CONFIG_INVALID',
      `${topology.name} would read its own dead letter topic ${deadLetterTopic}`,
      {
        fix: 'A record that keeps failing would be copied without end. Set onError.deadLetter to another topic.',
      },
    )
  const late = keepsLate(topology, topology) ? lateTopic(topology.name) : null
  const deadLetters = [deadLetterTopic, late].flatMap((name) =>
    name === null ? [] : { name, configs: { ...DEAD_LETTER_CONFIGS, ...ANY_TIME, ...LARGE } },
  )
  const outputs = [...resultTopics(topology), ...deadLetters]
  const counts = countPartitions(topology, plan)
  checkCounts(topology, counts, plan.sizes)
  const refusals = findMisaligned(topology, counts)
  if (refusals.length > 0) throw incompatibleError(`The inputs of ${topology.name} are not co-partitioned`, refusals)
  const needsBackups =
    topology.parts.some(({ stores }) => stores.length > 0) ||
    Object.entries(plan.placements).some(([topic, { isDeclared }]) => !isDeclared && (plan.sizes.get(topic) ?? 0) > 1)
  const others = [...outputs, ...(needsBackups ? [processedTopic(topology.name)] : [])]
  const found = await findTopics(
    client,
    others.map(({ name }) => name),
  )
  const existing = new Set([...plan.sizes.keys(), ...found.map(({ name }) => name)])
  const missing = [...internalTopics(topology, counts), ...others].filter(
    ({ name }, at, all) => !existing.has(name) && all.findIndex((other) => other.name === name) === at,
  )
  if (stored !== undefined) await checkNotDeleted(client, stored, missing)
  const awaited = stored === undefined ? [] : await findAwaited(client, stored, missing, log)
  await createTopics(
    client,
    missing.filter(({ name }) => !awaited.includes(name)),
  )
}

/**
 * Returns the deleted changelogs and outputs for which the tasks must wait. A new topic would lack their records, and
 * would block their undelete.
 */
async function findAwaited(
  { admin }: Client,
  { application, parts, internalTopics }: Description,
  missing: readonly NewTopic[],
  log: Logger,
): Promise<string[]> {
  const known = [
    ...internalTopics.map(({ name }) => name),
    ...parts.flatMap(({ nodes }) => nodes.map(({ topic }) => topic)),
  ]
  const deleted = missing.map(({ name }) => name).filter((name) => known.includes(name))
  const commits = deleted.length === 0 ? [] : await admin.groups.offsets(application)
  // An operator who has also reset the offsets wants the application to start over.
  if (commits.every((commit) => commit.offset === 0 || wasSetManually(commit))) return []
  for (const topic of deleted) {
    const isInternal = internalTopics.some(({ name }) => name === topic)
    const otherwise = isInternal ? 'rename its step and add the old name to dropState' : 'create it yourself'
    const advice = `its tasks wait for it: run "${namedCommand('topic undelete', topic)}", or ${otherwise}`
    log.warn({}, `the topic ${topic} was deleted, and ${advice}`)
  }
  return deleted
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
      fix: `Undelete it. To continue without its records, create it with ${deleted.partitions} partitions, and run "${namedCommand('group reset-offsets', application, `--topic ${deleted.name} --to-earliest`)}".`,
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
 * Keeps the cluster's default retention from deleting the rows of tables, and dead letters, in topics that `run` has
 * not created. Compaction would suit a table better, but would remove changes that a consumer of the topic may need.
 */
export async function liftRetention(
  { admin }: Client,
  topology: Topology,
  { deadLetterTopic, log }: Pick<RunSettings, 'deadLetterTopic' | 'log'>,
): Promise<void> {
  const tables = findOutputs(topology).flatMap(({ name, isTable }) => (isTable ? name : []))
  for (const topic of tables.concat(deadLetterTopic ?? [])) {
    // The tasks report a topic that is missing, or whose settings they may not read.
    if (!hasDefaultRetention(await admin.topicConfigs(topic).catch(() => []))) continue
    const [what, setting] =
      topic === deadLetterTopic ? ['dead letters', 'retention.ms=-1'] : ['unchanged rows', 'cleanup.policy=compact']
    await admin.alterTopicConfigs(topic, { 'retention.ms': '-1' }).then(
      () => log.info({ topic }, `set retention.ms=-1 for the topic ${topic}, so that it keeps its ${what}`),
      () =>
        log.warn(
          { topic },
          `the topic ${topic} deletes ${what} after the cluster's default retention, and the worker cannot change that: run "${namedCommand('topic alter', topic, `--config ${setting}`)}", or give the topic a retention.ms of its own to accept the loss`,
        ),
    )
  }
}

/** Whether a topic deletes records by age, although none of its own settings says what it keeps. */
function hasDefaultRetention(configs: readonly ConfigEntry[]): boolean {
  const [policy, ms, bytes] = ['cleanup.policy', 'retention.ms', 'retention.bytes'].map((name) =>
    configs.find((entry) => entry.name === name),
  )
  const isInherited = [policy, ms, bytes].every((entry) => entry?.source !== 'topic')
  return isInherited && policy?.value?.includes('delete') === true && ms?.value !== '-1'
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
  return describe(topology).internalTopics.map(({ name, config }) => ({
    name,
    partitions: counts.get(name) ?? changelogs.get(name) ?? 1,
    configs: config,
  }))
}

/** Returns the outputs, and whether each gets only the rows of tables. */
function findOutputs({ nodes }: Topology): { readonly name: string; readonly isTable: boolean }[] {
  const sinks = nodes.flatMap((node) => (node.kind === 'sink' && node.role === 'topic' ? node : []))
  return Array.from(
    Map.groupBy(sinks, ({ topic }) => topic),
    ([name, own]) => ({ name, isTable: own.every(({ isTable }) => isTable) }),
  )
}

function resultTopics(topology: Topology): NewTopic[] {
  return findOutputs(topology).map(({ name, isTable }) => ({
    name,
    configs: { ...ANY_TIME, ...(isTable && { 'cleanup.policy': 'compact' }) },
  }))
}
