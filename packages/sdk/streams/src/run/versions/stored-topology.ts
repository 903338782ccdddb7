import { type Logger, MillraceError, restoreCount } from '@millrace/base'
import { AuthorizationError, type Client, type RecordHeader } from '@millrace/client'
import { describe, type Description } from '../../graph/describe.ts'
import { bypassDetours } from '../../graph/detours.ts'
import { compareTopologies, differenceAsText } from '../../graph/difference.ts'
import {
  findEarlierVersion,
  type History,
  historyUntil,
  isRollback,
  nextVersion,
  NO_HISTORY,
  type StoredVersion,
  versionNumber,
  withGracePeriods,
  withNames,
} from '../../graph/history.ts'
import { topicsReadBy } from '../../graph/lineage.ts'
import {
  abandonedTopics,
  type Incompatibility,
  findIncompatibilities,
  incompatibleError,
} from '../../graph/incompatibilities.ts'
import { type Placement, placementOf, type TopicPlacements } from '../../graph/placement.ts'
import type { Topology } from '../../graph/topology.ts'
import { readMarker } from '../../task/event-time.ts'
import { withSortedKeys } from '../../task/sorted-keys.ts'
import { SCHEMAS_HEADER } from './stored-schemas.ts'
import { withReleasedProposal } from '../released-state/formats.ts'
import { findLastActiveVersion, readCommitMetadata, wasSetManually } from '../resume/offset-metadata.ts'
import { createTopics, findTopics } from '../topics.ts'

const KEY = 'topology'
const SUFFIX = '-topology'
/**
 * The record header that holds the application's version history. The history is not part of the topology description,
 * because earlier library releases would mistake an unknown field for a topology change.
 */
const HISTORY = 'millrace-history'
/** The record header that holds a proposal of placements. See `storeProposal`. */
const PROPOSAL = 'millrace-placements'
/** The record header that holds a proposal of `StoredVersion.secret`. The first one wins. */
const SECRET = 'millrace-secret'

/** What a worker must know of the other versions of its application. */
export interface Versions {
  /** The topology, with the sub-topology names that it inherits from earlier versions. */
  readonly topology: Topology
  /** The application version. Tasks are assigned to the workers with the highest version. */
  readonly version: number
  readonly history: History
}

export interface StartOptions {
  readonly dropState: readonly string[]
  readonly log: Logger
  /**
   * Called after the compatibility check has passed, and before the new version is stored. If the callback rejects, the
   * version is not stored.
   */
  readonly prepare?: (topology: Topology, stored: Description | undefined) => Promise<void>
}

/** The topology to start, together with the version stored in the cluster. */
export interface Comparison {
  readonly stored: StoredVersion | null
  /** The topology, including what it inherits from the stored version, such as sub-topology names. */
  readonly topology: Topology
  readonly description: Description
  readonly isSame: boolean
}

/**
 * Checks that this topology is compatible with the topology that wrote the existing state, and then stores it as the
 * current version. Rejects if it is incompatible. Topologies are stored in a topic, because the state may be on other
 * workers.
 *
 * The check is skipped if a worker of an older version restarts while newer workers are running. Each of that worker's
 * tasks then does its own check.
 */
export async function checkTopology(client: Client, given: Topology, options: StartOptions): Promise<Versions> {
  const { dropState, log, prepare } = options
  const comparison = await compareWithStored(client, given)
  const { stored, topology, description, isSame } = comparison
  const own = await knownVersion(client, comparison, dropState)
  if (stored !== null && own !== undefined) {
    if (!isSame)
      log.info(
        { version: own, newest: versionNumber(stored) },
        'a newer version of the application is running, and keeps its tasks',
      )
    else await completeStored(client, stored, description)
    await prepare?.(topology, stored.description)
    return { topology, version: own, history: historyUntil(own, stored.history) }
  }
  const refusals = await startupIncompatibilities(client, comparison, dropState)
  if (refusals.length > 0) throw incompatibleError(`This version of ${given.name} would lose state`, refusals)
  await prepare?.(topology, stored?.description)
  const next = await buildSuccessor(client, comparison)
  await store(client, next)
  const changes = stored === null ? '' : differenceAsText(compareTopologies(stored.description, description))
  log.info({ version: versionNumber(next), changes }, 'starting a new version of the application')
  return { topology, version: versionNumber(next), history: next.history }
}

/**
 * Adds what earlier library releases did not store: the key formats and the bypassed detours. A change of either in the
 * next application version can then be detected.
 */
async function completeStored(client: Client, stored: StoredVersion, own: Description): Promise<void> {
  const { keyFormats, bypassed = [] } = own
  if (stored.description.bypassed !== undefined) return
  const description = { ...(keyFormats && { keyFormats }), ...stored.description, bypassed, isUpgraded: true }
  await store(client, { ...stored, description })
}

/**
 * Stores the running application version again after a cluster restore, if the backup predates that version. Rejects if
 * the application's state was lost in the restore.
 */
export async function storeAgain(client: Client, { topology, version, history }: Versions): Promise<void> {
  const { stored, description } = await compareWithStored(client, topology)
  const refusals = stored === null ? await lostInRestore(client, description) : []
  if (refusals.length > 0) throw incompatibleError(`${topology.name} cannot continue`, refusals)
  if (stored !== null && versionNumber(stored) >= version) return
  // Keep the version number, because the history and the commits of running workers refer to it.
  const next = nextVersion(description, stored, () => Infinity)
  await store(client, { description: { ...next.description, version }, history })
}

/**
 * Detects a cluster restore whose backup did not include the application's internal topics. Call it when no stored
 * version is found. Topics that were not backed up are restored empty, but with their old IDs, so the tasks would not
 * notice that their state is gone.
 */
async function lostInRestore(client: Client, { application, internalTopics }: Description): Promise<Incompatibility[]> {
  const [topic] = await findTopics(client, [`${application}${SUFFIX}`])
  if (topic === undefined || restoreCount(topic) === 0 || internalTopics.length === 0) return []
  if ((await client.admin.groups.offsets(application)).every(({ offset }) => offset === 0)) return []
  const why = `the cluster was restored without the records of its internal topics, but the group ${application} still has offsets`
  const fix = `To start over, delete the group and all internal topics. To continue without the lost state, delete only the topic ${topic.name}.`
  return [{ step: null, why, fix }]
}

/**
 * Returns the topology's existing version number, or undefined if the topology must be stored as a new version. A
 * topology that ran earlier keeps its old number while other workers are running. It becomes a new version (a rollback)
 * if no worker is running, if `dropState` names a step of the newer version, or if it brings dropped steps back.
 */
async function knownVersion(
  client: Client,
  { stored, description, isSame }: Comparison,
  dropState: readonly string[],
): Promise<number | undefined> {
  if (stored === null) return undefined
  if (isSame) return versionNumber(stored)
  const own = findEarlierVersion(description, stored)
  const { added, losesState } = compareTopologies(stored.description, description)
  if (own === undefined || losesState.some(({ step }) => dropState.includes(step))) return undefined
  // With its old number, a version whose steps were dropped could not take over any task that has run without them.
  const restoresSteps = added.length > 0 && losesState.length === 0
  if (restoresSteps && (isRollback(stored) || (await hasLeftAllTasks(client, stored, own)))) return undefined
  return (await isRunning(client, description.application)) ? own : undefined
}

/** Whether the rollout that replaced a version is complete. */
async function hasLeftAllTasks(client: Client, { description }: StoredVersion, version: number): Promise<boolean> {
  const topics = description.parts.flatMap(({ nodes }) => topicsReadBy(nodes))
  const commits = (await client.admin.groups.offsets(description.application)).filter(({ topic }) =>
    topics.includes(topic),
  )
  return commits.length > 0 && commits.every((commit) => (readCommitMetadata(commit).version ?? 0) > version)
}

export async function compareWithStored(client: Client, given: Topology): Promise<Comparison> {
  const stored = await storedVersion(client, given.name)
  const before = stored?.description
  const isSorted = before === undefined || before.hasSortedKeys === true
  const routed = bypassDetours(given, before)
  const { from } = before ?? given
  const topology = withNames({ ...routed, ...(isSorted && withSortedKeys(routed, before)), from }, before)
  const description = withGracePeriods(describe(topology), before)
  const isSame =
    JSON.stringify(before?.parts) === JSON.stringify(description.parts) &&
    compareTopologies(before ?? description, description).losesState.length === 0
  if (before !== undefined && !isSame) await checkOffsetsVisible(client, before)
  return { stored, topology, description, isSame }
}

/**
 * Checks that the user is authorized for all input topics, including those that the new version no longer reads.
 * Brokers silently omit a group's offsets for unauthorized topics, and the metadata of those offsets is needed to tell
 * which state belongs to which step.
 */
async function checkOffsetsVisible(client: Client, { parts, internalTopics }: Description): Promise<void> {
  if (internalTopics.length === 0) return
  const topics = parts.flatMap(({ nodes }) => topicsReadBy(nodes))
  await findTopics(client, topics)
}

/** Builds the description and history to store if this version starts. */
export async function buildSuccessor(client: Client, { stored, description }: Comparison): Promise<StoredVersion> {
  const offsets = stored === null ? [] : await client.admin.groups.offsets(description.application)
  return nextVersion(description, stored, (topics) => findLastActiveVersion(offsets, topics))
}

/** Returns the reasons why this version cannot replace the stored one. */
export async function startupIncompatibilities(
  client: Client,
  { stored, description }: Comparison,
  dropState: readonly string[],
): Promise<Incompatibility[]> {
  if (stored === null) return lostInRestore(client, description)
  const { application } = description
  const offsets = await client.admin.groups.offsets(application)
  const next = nextVersion(description, stored, (topics) => findLastActiveVersion(offsets, topics))
  const commits = offsets.filter((commit) => commit.offset > 0 && !wasSetManually(commit))
  const refusals = findIncompatibilities(stored.description, description, dropState, {
    isReused: (step) => Object.hasOwn(stored.history.dropped, step) && next.history.since[step] === versionNumber(next),
    isAdopting: (topics) =>
      commits.some((commit) => topics.includes(commit.topic) && readCommitMetadata(commit).adopting?.length !== 0),
  })
  if (refusals.length > 0) return refusals
  const topics = abandonedTopics(stored.description, description)
  const mayGetMore = topics.length > 0 && (await isRunning(client, application))
  return findUndrainedTopics(client, application, { topics, dropState, mayGetMore })
}

/** Returns an incompatibility for each of these internal topics that has unprocessed records, or may receive more. */
export async function findUndrainedTopics(
  client: Client,
  application: string,
  options: { readonly topics: readonly string[]; readonly dropState: readonly string[]; readonly mayGetMore: boolean },
): Promise<Incompatibility[]> {
  const { topics, dropState, mayGetMore } = options
  const refusals: Incompatibility[] = []
  for (const topic of topics) {
    const step = topic.slice(`${application}-`.length, -'-repartition'.length)
    if (dropState.includes(step) || !(mayGetMore || (await hasUnread(client, application, topic)))) continue
    refusals.push({
      step,
      why: `${step} loses the records that are still in ${topic}, which is no longer read`,
      fix: `Let the version that has ${step} process them, and stop all of its workers first. To discard the records, add ${step} to dropState.`,
    })
  }
  return refusals
}

async function hasUnread(client: Client, group: string, topic: string): Promise<boolean> {
  const [found] = await findTopics(client, [topic])
  if (found === undefined) return false
  const committed = (await client.admin.groups.offsets(group)).filter((commit) => commit.topic === topic)
  const assign = found.partitions.map((_, partition) => {
    const offset = committed.find((commit) => commit.partition === partition)?.offset
    return { topic, partition, ...(offset === undefined ? {} : { from: { offset } }) }
  })
  for await (const { headers } of client.consumer({ assign, until: 'end' }))
    if (readMarker(headers) === null) return true
  return false
}

/**
 * Rejects if an internal topic or transactional ID collides with another application's. For example, application `shop`
 * with store `eu-totals` collides with application `shop-eu` with store `totals`.
 *
 * Transactional IDs are checked only at an application's first start. Existing applications with colliding IDs may be
 * running fine, because `atLeastOnce` does not use the IDs.
 */
export async function checkNames(client: Client, topology: Topology, log: Logger): Promise<void> {
  const topics = (await client.admin.listTopics()).map(({ name }) => name)
  const isNew = !topics.includes(`${topology.name}${SUFFIX}`)
  const own = new Set(reservedNames(describe(topology), isNew))
  if (isNew) await checkHiddenOwner(client, topology, log)
  for (const topic of topics) {
    const other = topic.slice(0, -SUFFIX.length)
    const canClash = topic === `${other}${SUFFIX}` && [...own].some((name) => name.startsWith(`${other}-`))
    if (!canClash || other === topology.name) continue
    const stored = await readTopic(client, topic).catch((error: unknown) => {
      // Do not warn about invalid JSON. It means that this is an unrelated topic whose name only resembles that of a
      // topology topic.
      if (!(error instanceof SyntaxError))
        log.warn({ error }, `cannot check whether ${other} uses the same internal topics`)
      return null
    })
    const found = stored?.description
    const shared = found?.application === other ? reservedNames(found, isNew).find((name) => own.has(name)) : undefined
    if (shared === undefined) continue
    throw new MillraceError(
      'CONFIG_INVALID',
      `The applications ${topology.name} and ${other} would both use ${shared}, and destroy the state or stop the tasks of each other.`,
      {
        fix: `Rename a step of ${topology.name}, or the application. If ${other} is no longer in use, delete all of its internal topics, including ${topic}.`,
      },
    )
  }
}

/**
 * At an application's first start, checks for a name collision with an application whose stored topology this user may
 * not see. For example, the internal topics of `shop-eu` could already belong to `shop`. Rejects if such a collision
 * cannot be ruled out and the internal topics already have records.
 *
 * Empty topics are accepted, because an administrator or another starting worker may have created them.
 */
async function checkHiddenOwner(client: Client, topology: Topology, log: Logger): Promise<void> {
  const { name } = topology
  const owners = Array.from(name.matchAll(/(?<=.)-/g), ({ index }) => `${name.slice(0, index)}${SUFFIX}`)
  if (owners.length === 0) return
  const existing = await findTopics(client, reservedNames(describe(topology), false))
  if (existing.length === 0) return
  try {
    await findTopics(client, owners)
  } catch (error) {
    if (!(error instanceof AuthorizationError)) throw error
    const denial = error.needing('read')
    const partitions = existing.flatMap(({ name: topic, partitions }) =>
      partitions.map((_, partition) => ({ topic, partition })),
    )
    const ends = await client.admin.partitionOffsets(partitions, 'latest')
    // Another worker of this application may have just started and written the records. That worker would have stored
    // the topology first, so check for the topology topic again.
    if ((await findTopics(client, [`${name}${SUFFIX}`])).length > 0) return
    const used = partitions.find((_, at) => ends[at] !== 0)
    if (used === undefined)
      return log.warn(
        { error: denial },
        'cannot check whether the existing internal topics belong to another application',
      )
    throw new MillraceError(
      'CONFIG_INVALID',
      `${name} has never run, but its internal topic ${used.topic} has records, which may belong to another application. The check failed: ${denial.message}`,
      { fix: `Rename a step of ${name}, or the application. If no application uses ${used.topic}, delete it.` },
    )
  }
}

/** The internal topics, and the prefixes of the tasks' transactional IDs. */
function reservedNames({ application, parts, internalTopics }: Description, hasIds: boolean): string[] {
  const ids = parts.map(({ name, nodes }) => name ?? topicsReadBy(nodes)[0])
  return [...internalTopics.map(({ name }) => name), ...(hasIds ? ids.map((id) => `${application}-${id}`) : [])]
}

export async function isRunning(client: Client, group: string): Promise<boolean> {
  const [found] = await client.admin.groups.describe([group])
  return found !== undefined && found.members.length > 0
}

/** Reads the stored version, or returns null if the application has never started. */
export async function storedVersion(client: Client, application: string): Promise<StoredVersion | null> {
  const topic = `${application}${SUFFIX}`
  return (await findTopics(client, [topic])).length > 0 ? readTopic(client, topic) : null
}

async function readTopic(client: Client, topic: string): Promise<StoredVersion | null> {
  const parse = (bytes: Uint8Array): unknown => JSON.parse(Buffer.from(bytes).toString())
  let last: StoredVersion | null = null
  let placements: TopicPlacements | undefined
  let secret: Uint8Array | null | undefined
  for await (const { value, headers } of client.consumer({ assign: [{ topic }], until: 'end' })) {
    const proposal = headers.find(({ key }) => key === PROPOSAL)?.value
    if (proposal) placements = withProposal(placements ?? {}, parse(proposal) as TopicPlacements)
    secret ??= headers.find(({ key }) => key === SECRET)?.value
    if (last !== null && headers.some(({ key }) => key === PROPOSAL || key === SECRET)) continue
    const history = headers.find(({ key }) => key === HISTORY)?.value
    if (value !== null && headers.every(({ key }) => key !== SCHEMAS_HEADER))
      last = { description: parse(value) as Description, history: history ? (parse(history) as History) : NO_HISTORY }
  }
  if (last === null) return null
  const description = { ...last.description, ...(placements && { placements }) }
  return { ...last, description, ...(secret && { secret: Buffer.from(secret).toString() }) }
}

/** Applies a proposal. The first one of each generation wins, so all workers agree however they interleave. */
export function withProposal(placements: TopicPlacements, proposal: TopicPlacements): TopicPlacements {
  const decide = (first: Placement | undefined, proposed: Placement): Placement => {
    if ((first?.generation ?? proposed.generation) === undefined) return withReleasedProposal(first, proposed)
    return first !== undefined && (first.generation ?? 0) >= (proposed.generation ?? 0) ? first : proposed
  }
  const decided = Object.entries(proposal).map(
    ([topic, own]) => [topic, decide(placementOf(placements, topic), own)] as const,
  )
  return { ...placements, ...Object.fromEntries(decided) }
}

/**
 * Appends a proposal, and returns the placements that result from all proposals. Each has its own key, so compaction
 * keeps their order. The record repeats the stored topology, because earlier library releases and other tools take the
 * last record of the topic for it.
 */
export async function storeProposal(
  client: Client,
  application: string,
  { id, proposal }: { readonly id: string; readonly proposal: TopicPlacements },
): Promise<TopicPlacements> {
  const stored = await storedVersion(client, application)
  if (stored === null)
    throw new MillraceError('REQUEST_REFUSED', `The topic ${application}${SUFFIX} is missing or empty.`, {
      retriable: true,
      fix: 'Restart the worker, which stores the topology again.',
    })
  const description = { ...stored.description, placements: withProposal(stored.description.placements ?? {}, proposal) }
  const header = { key: PROPOSAL, value: Buffer.from(JSON.stringify(proposal)) }
  await store(client, { ...stored, description }, { key: `placements ${id}`, headers: [header] })
  return (await storedVersion(client, application))?.description.placements ?? description.placements
}

/** Returns the application's secret. If it has none yet, stores the proposed one, unless another worker is faster. */
export async function agreeOnSecret(
  client: Client,
  application: string,
  proposal: { readonly id: string; readonly secret: string } | null,
): Promise<string | undefined> {
  const stored = await storedVersion(client, application)
  if (stored === null || stored.secret !== undefined || proposal === null) return stored?.secret
  const header = { key: SECRET, value: Buffer.from(proposal.secret) }
  await store(client, stored, { key: `secret ${proposal.id}`, headers: [header] })
  return (await storedVersion(client, application))?.secret
}

async function store(
  client: Client,
  { description, history }: StoredVersion,
  { key, headers: others }: { readonly key: string; readonly headers: readonly RecordHeader[] } = {
    key: KEY,
    headers: [],
  },
): Promise<void> {
  const topic = `${description.application}${SUFFIX}`
  if ((await findTopics(client, [topic])).length === 0)
    await createTopics(client, [{ name: topic, partitions: 1, configs: { 'cleanup.policy': 'compact' } }])
  await using producer = client.producer({ lingerMs: 0, injectTraceContext: false })
  const headers = [{ key: HISTORY, value: Buffer.from(JSON.stringify(history)) }, ...others]
  await producer.send({ topic, key, value: JSON.stringify(description), headers })
}
