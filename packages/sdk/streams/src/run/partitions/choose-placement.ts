// Decides the placement of each topic when a worker starts. It follows from the topology and the partition counts
// alone. A topic gets another one only if that moves neither state nor a record that some of its tasks have passed.
import { isDeepStrictEqual } from 'node:util'
import type { Logger, MillraceError } from '@millrace/base'
import type { Client, NewOffset, TopicMetadata } from '@millrace/client'
import { describe } from '../../graph/describe.ts'
import { findMisaligned } from '../../graph/detours.ts'
import { formatList } from '../../graph/difference.ts'
import { Lineage } from '../../graph/lineage.ts'
import type { SourceNode, StepNode } from '../../graph/node.ts'
import {
  inputsOfGroup,
  isPerPartition,
  type KeyFunction,
  keyFunctionOf,
  type KeyGroup,
  keyGroups,
  type PlacedSource,
  placedSources,
  type Placement,
  placementOf,
  topicsOf,
  type TopicPlacements,
} from '../../graph/placement.ts'
import { changelogTopic, type Topology } from '../../graph/topology.ts'
import { readCommitMetadata } from '../resume/offset-metadata.ts'
import { feedsLookup } from '../tasks/lookup-order.ts'
import { findSizes } from '../topics.ts'
import { isRunning, storedVersion } from '../versions/stored-topology.ts'
import { countPartitions, knownCounts, type Plan, refusal, START_AGAIN } from './counts.ts'
import { canonicalEncoding } from './key-encoder.ts'
import { upgradePlacement } from '../released-state/formats.ts'
import { releasedFunctions } from '../released-state/key-functions.ts'
import { checkPartitionOrder } from '../released-state/partition-order.ts'
import { explainingState, keepingTasks } from '../released-state/proofs.ts'
import { type PartitionOffsets, readLag, readTopicOffsets } from './topic-offsets.ts'

export interface PlanDeps {
  readonly client: Client
  readonly topology: Topology
  readonly settings: { readonly log: Logger }
}

/** A key group, with the placement that each of its `members` has had so far. */
interface Facts extends Plan {
  readonly group: KeyGroup
  readonly lineage: Lineage
  readonly members: readonly (PlacedSource & { readonly before: Placement | undefined })[]
  /** The highest number of tasks that the topics and changelogs of the group allow. */
  readonly limit: number
  /** The topics that the application has begun to read. */
  readonly started: ReadonlySet<string>
  readonly isOrdered: boolean
}

export async function readPlacements({ client, topology }: PlanDeps): Promise<TopicPlacements> {
  return (await storedVersion(client, topology.name))?.description.placements ?? {}
}

/** Completes the stored placements for this version, without storing anything. */
export async function planPlacements(deps: PlanDeps, stored: TopicPlacements = {}): Promise<Plan> {
  try {
    return await plan(deps, stored)
  } catch (error) {
    // Another worker that starts at the same time may have decided first, and may already have written state.
    const placements = await readPlacements(deps)
    if (isDeepStrictEqual(placements, stored)) throw error
    return plan(deps, placements)
  }
}

async function plan(deps: PlanDeps, stored: TopicPlacements): Promise<Plan> {
  const { client, topology } = deps
  const sizes = await findSizes(client, topology)
  const lineage = new Lineage(describe(topology))
  const started = new Set((await client.admin.groups.offsets(topology.name)).map(({ topic }) => topic))
  let placements = stored
  // The count of a new repartition topic follows from the tasks of the inputs, so these come first.
  const groups = placedGroups(topology, lineage, stored).toSorted(
    (a, b) => inputsOfGroup(b).length - inputsOfGroup(a).length,
  )
  for (const group of groups) {
    const inputs = inputsOfGroup(group)
    const counts = inputs.length > 0 ? knownCounts(topology, sizes) : countPartitions(topology, { placements, sizes })
    const changelogs = changelogsOf(topology, group.steps)
    // Only one task can keep both the order of each partition and that of each key. Existing state cannot move to it.
    const isOrdered = inputs.some(
      ({ topic, partitioner }) => partitioner === undefined && lineage.dependsOnPartitionOrder(topic),
    )
    // A join behind a repartition topic needs the records in the order of their times, which only one writer keeps.
    const isFree = inputs.every(({ topic, partitioner }) => !partitioner && !placementOf(stored, topic)?.partitioner)
    const isJoined = isFree && inputs.some(({ topic }) => feedsLookup(topology, topic))
    // Without state, keys are hashed as bytes, so a new key schema would move a key to another task.
    const hasSchemas = isFree && group.steps.length === 0 && inputs.some(({ key }) => key.schemaIds !== undefined)
    const isFixed =
      changelogs.some((topic) => sizes.has(topic)) ||
      group.sources.some(({ role, topic }) => role === 'repartition' && counts.has(topic))
    const limit = Math.min(
      (isOrdered || isJoined || hasSchemas) && !isFixed ? 1 : Infinity,
      ...[...topicsOf(group), ...changelogs].flatMap((own) => counts.get(own) ?? sizes.get(own) ?? []),
    )
    const members = placedSources(topology, group, limit).map((source) => ({
      ...source,
      before: upgradePlacement(topology, source, placementOf(stored, source.placedAs)),
    }))
    const facts = { placements: stored, sizes, group, lineage, members, limit, started, isOrdered }
    placements = { ...placements, ...(await placeGroup(deps, facts)) }
    await checkPartitionOrder(deps, facts, placements)
  }
  return { placements, sizes }
}

/** Returns the key groups, and a group without steps for each other input whose keys the tasks must share. */
function placedGroups(topology: Topology, lineage: Lineage, stored: TopicPlacements): KeyGroup[] {
  const keyed = keyGroups(topology.parts)
  const sources = topology.parts.flatMap((part) => part.sources).filter(({ role }) => role !== 'repartition')
  const others = sources.filter(
    (source) =>
      source === sources.find(({ topic }) => topic === source.topic) &&
      keyed.every((group) => !topicsOf(group).includes(source.topic)) &&
      // An input keeps its placement, because its tasks are at different offsets in each partition.
      (lineage.dependsOnOrder(source.topic) ||
        feedsLookup(topology, source.topic) ||
        (source.partitioner ?? placementOf(stored, source.topic)?.partitioner) !== undefined),
  )
  return [...keyed, ...others.map((source) => ({ sources: [source], steps: [], storing: [] }))]
}

async function placeGroup(deps: PlanDeps, facts: Facts): Promise<TopicPlacements> {
  const { topology, settings } = deps
  const { group, members, sizes } = facts
  const inputs = members.filter(({ role }) => role !== 'repartition')
  const [kept, ...others] = members.flatMap(({ before }) => (before ? [keyFunctionOf(before)] : []))
  const isKept = kept !== undefined && others.every((other) => isSame(other, kept)) && suits(kept, facts)
  const isDeclaredAnew = inputs.some(
    ({ partitioner, before }) =>
      partitioner !== undefined && before !== undefined && (!before.isDeclared || before.partitioner !== partitioner),
  )
  const found = isKept && !isDeclaredAnew ? null : await choose(deps, facts)
  if (found instanceof Error && !isKept) throw found
  const isChosen = found !== null && !(found instanceof Error)
  const chosen = isChosen ? found : (kept as KeyFunction)
  const hasProducersState = !isRecorded(facts) && changelogsOf(topology, group.steps).some((own) => sizes.has(own))
  const place = ({ topic, placedAs, partitioner, role, before }: Facts['members'][number]): [string, Placement] => {
    const size = role === 'repartition' || isPerPartition(chosen, group) ? 0 : (sizes.get(topic) ?? 0)
    const mayDeclare = (isChosen || before === undefined) && size <= chosen.partitions
    const isDeclared = partitioner === chosen.partitioner && (mayDeclare || before?.isDeclared === true)
    if (size > chosen.partitions && (isDeclared || chosen.partitioner === 'custom'))
      throw refusal(
        `${topology.name} has tasks for ${chosen.partitions} of the ${size} partitions of ${topic}: since partitions were added, keys are no longer in the partition of their task.`,
        `Remove the option partitioner from ${topic}: the tasks then read all partitions, and keep their state.`,
      )
    if (partitioner !== undefined && !isDeclared)
      settings.log.warn(
        { topic },
        `the tasks read all partitions of ${topic} although its partitioner is declared: ${found instanceof Error ? found.message : 'its state, or a topic that it is joined with, has another partitioner or number of tasks'}`,
      )
    const { generation = 0, ...last } = placementOf(facts.placements, placedAs) ?? {}
    const { partitions = size, isNarrowed: wasNarrowed = false }: Partial<Placement> = last
    const wasPerPartition =
      facts.started.has(topic) && !hasProducersState && (before?.partitioner ?? 'custom') === 'custom'
    const hasFewerTasks = size > chosen.partitions && partitions !== chosen.partitions
    const isNarrowed = size > 1 && !isDeclared && (wasNarrowed || wasPerPartition || hasFewerTasks)
    const next = { ...chosen, ...(isDeclared && { isDeclared }), ...(isNarrowed && { isNarrowed }) }
    return [placedAs, { ...next, generation: generation + Number(generation === 0 || !isDeepStrictEqual(next, last)) }]
  }
  return Object.fromEntries(members.map(place))
}

/** Whether this version can compute a function, and all keys that its steps take for equal get the same task by it. */
function suits(keyFunction: KeyFunction, { group, limit }: Pick<Facts, 'group' | 'limit'>): boolean {
  const { partitions, partitioner, encoding } = keyFunction
  const inputs = inputsOfGroup(group)
  if (partitions > limit && !isPerPartition(keyFunction, group)) return false
  if (partitioner === 'custom') return inputs.every((input) => input.partitioner === 'custom')
  if (partitions === 1) return true
  return group.sources.every(({ key, role }) => {
    const needed = canonicalEncoding(key).encoding
    if (typeof encoding === 'number') return key.schemaIds !== undefined
    if (encoding === 'decoded' || encoding === needed) return encoding === needed
    // The application spells the keys of its own topics alike, unless a registry gives them schema IDs.
    return needed === undefined || group.steps.length === 0 || (role === 'repartition' && key.schemaIds === undefined)
  })
}

/** Returns the first function under which the state and the offsets stay valid, or the reason why there is none. */
async function choose(deps: PlanDeps, facts: Facts): Promise<KeyFunction | MillraceError> {
  const { client, topology } = deps
  const { group, members, limit } = facts
  const inputs = members.filter(({ role }) => role !== 'repartition')
  const [source] = [...inputs, ...group.sources] as [SourceNode]
  const declared = inputs.find(({ partitioner }) => partitioner !== undefined)?.partitioner
  const { encoding } = canonicalEncoding(source.key)
  // Without state, only an encoding that needs no key format is safe from a later change of that format.
  const usual = encoding === 'decoded' && group.steps.length === 0 ? {} : canonicalEncoding(source.key)
  const own: KeyFunction = { partitions: limit, partitioner: declared ?? 'murmur2', ...usual }
  // Such a join is refused under any placement, with advice of its own.
  const misaligned = findMisaligned(topology, new Map(topicsOf(group).map((topic) => [topic, limit])))
  if (group.steps.some(({ name }) => misaligned.some(({ step }) => step === name))) return own
  const known = members.flatMap(({ before }) => (before ? [keyFunctionOf(before)] : []))
  const released = isRecorded(facts) ? [] : await releasedFunctions(client, { topology, ...facts })
  const candidates = (group.steps.length === 0 ? [own, ...known] : [...known, ...released, own]).filter(
    (candidate) =>
      suits(candidate, facts) &&
      (declared !== undefined && known.length > 0 ? candidate.partitioner === declared : true) &&
      (declared === 'custom') === (candidate.partitioner === 'custom'),
  )
  const names = formatList(topicsOf(group))
  if (candidates.length === 0)
    return refusal(
      `${topology.name} joins ${names}, but not all of its inputs have the partitioner 'custom'.`,
      'Declare it for all of them, or for none.',
    )
  const state = isRecorded(facts)
    ? await keepingState(deps, candidates, facts)
    : await explainingState(client, candidates, { application: topology.name, group, source, members })
  let left = state.candidates
  if (left.length === 0) return misplaced(topology.name, facts)
  let isMoving = state.exists || released[0]?.partitions === 1
  for (const input of inputs) {
    const offsets = await readOffsets(deps, input.topic)
    const before: Placement | undefined = input.before ?? offsets.find(({ task }) => task?.placement)?.task?.placement
    if (before === undefined || isPerPartition(before, group)) continue
    isMoving = true
    for await (const records of readLag(client, input.topic, offsets)) {
      // A task that reads only its own partition resumes at the group's offset, which is that of the slowest task.
      if (input.partitioner !== undefined) left = []
      else if (before.generation !== undefined) left = left.filter((candidate) => isSame(candidate, before))
      else left = await keepingTasks(left, { input, before }, records)
      if (left.length === 0) break
    }
  }
  if (left.length === 0)
    return refusal(
      `This version of ${topology.name} divides ${names} among its tasks in another way, but these are at different offsets.`,
      'Give a new step its stream through a repartition(name) of its own. Or pause the producers until the last version has no lag, and stop it.',
    )
  if (isMoving && (await isRunning(client, topology.name)))
    return refusal(
      `This version of ${topology.name} divides ${names} among its tasks in another way than the running workers may.`,
      'Stop all workers, and then start this version.',
    )
  return left[0] as KeyFunction
}

/** Whether this release has recorded a hash for the group. Otherwise, any state is where its producers have put it. */
function isRecorded({ members }: Facts): boolean {
  return members.some(({ before }) => before?.generation !== undefined && before.partitioner !== 'custom')
}

function isSame(a: Placement, b: Placement): boolean {
  return isDeepStrictEqual(keyFunctionOf(a), keyFunctionOf(b))
}

function changelogsOf({ name }: Topology, steps: readonly StepNode[]): string[] {
  return steps.flatMap(({ stores }) => stores.map((store) => changelogTopic(name, store)))
}

/** Returns the functions that each topic with state already has, and whether there is any state. */
async function keepingState(
  { client, topology }: PlanDeps,
  given: readonly KeyFunction[],
  { group, lineage, members, sizes }: Facts,
): Promise<{ readonly candidates: KeyFunction[]; readonly exists: boolean }> {
  const fixed: Placement[] = []
  for (const { topic, before } of members) {
    const fed = lineage.downstream([topic], ({ type }) => type !== 'write').map(({ name }) => name)
    const steps = group.steps.filter(({ name }) => fed.includes(name))
    for (const changelog of changelogsOf(topology, steps).filter((own) => sizes.has(own)))
      if (before && (await client.admin.topicOffsets(changelog, 'latest')).some(Boolean)) fixed.push(before)
  }
  return { candidates: given.filter((own) => fixed.every((other) => isSame(own, other))), exists: fixed.length > 0 }
}

async function readOffsets({ client, topology }: PlanDeps, topic: string): Promise<PartitionOffsets[]> {
  const [{ topicId, partitions }] = (await client.admin.describeTopics([topic])) as [TopicMetadata]
  // The group loses its offsets with a deleted topic, whereas those of a migrated topic have its former ID.
  const isCurrent = (commit: NewOffset): boolean => !('states' in commit) || readCommitMetadata(commit).id === topicId
  return readTopicOffsets(client, topology.name, { topic, size: partitions.length, isCurrent })
}

function misplaced(application: string, { group, members, sizes }: Facts): MillraceError {
  const steps = formatList(group.steps.flatMap(({ name, stores }) => (stores.length > 0 ? name : [])))
  const shrunk = members.find(({ topic, before }) => (sizes.get(topic) ?? Infinity) < (before?.partitions ?? 0))
  if (shrunk !== undefined)
    return refusal(
      `The topic ${shrunk.topic} was recreated with fewer partitions than ${steps} has tasks.`,
      `Give it ${shrunk.before?.partitions} partitions, or rename the step and add the old name to dropState.`,
    )
  if (members.some(({ before }) => before !== undefined && before.partitioner !== 'custom') && members.length > 1)
    return refusal(
      `${application} joins ${formatList(topicsOf(group))}, whose keys are divided among the tasks in different ways, so the join would miss rows.`,
      `Give the new step its stream through a repartition(name) of its own. For a join of two tables, ${START_AGAIN}.`,
    )
  return refusal(
    `No hash of its keys explains which task has the state of ${steps}, so records would not find their state.`,
    `To keep state per partition, set partitioner: 'custom' for ${formatList(topicsOf(group))}. To keep it by key, ${START_AGAIN}.`,
  )
}
