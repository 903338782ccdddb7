// Decides where a task resumes. A task's progress is recorded in three places, any of which can be missing:
//
// 1. The group's committed offsets. They are authoritative, but they can expire, and an operator can change or delete
//    them.
// 2. The input offsets saved with the local state. They are used if the group's offsets are missing and the local state
//    is caught up with the changelogs.
// 3. The "processed offsets": a backup of each commit in a compacted topic. Resuming before them would count records
//    twice. They are only a lower bound, because earlier library releases commit without writing the backup.
//
// All three record topic IDs, and do not apply to a topic that has since been recreated. Local state from before a
// cluster restore has already been deleted when this code runs (see `restore-counts.ts`).
import { hash } from 'node:crypto'
import { MillraceError, namedCommand } from '@millrace/base'
import type { NewOffset } from '@millrace/client'
import type { TopicOrigin } from '@millrace/client/internal'
import type { NodeDescription } from '../../graph/describe.ts'
import { formatList } from '../../graph/difference.ts'
import type { History } from '../../graph/history.ts'
import { type Lineage, topicsReadBy } from '../../graph/lineage.ts'
import { changelogTopic, storesOf, topologyTopic } from '../../graph/topology.ts'
import { type StoreStartOffsets, resolveStartOffsets } from './changelog-start-offsets.ts'
import { inputTopics, type Log, type Logs, type TaskScope } from '../input/logs.ts'
import {
  readCommitMetadata,
  type ChangelogHashes,
  encodeMetadata,
  readWatermarks,
  wasSetManually,
} from './offset-metadata.ts'
import type { ProcessedOffset } from './processed-offsets.ts'
import { committedState, type Progress } from './progress.ts'
import type { StatePosition } from '../state/state.ts'

/** The input of `decideResumption`. */
export interface ResumeFacts extends TaskScope {
  readonly lineage: Lineage
  readonly since: History['since']
  readonly onOutOfRange: 'fail' | 'earliest' | 'latest'
  readonly logs: Logs
  /** The topic IDs of the task's inputs, its internal topics and all changelogs downstream of it, by name. */
  readonly ids: ReadonlyMap<string, string>
  /**
   * The origin of each topic that was migrated from another cluster. It is needed because a migrated topic has a new
   * ID, while the migrated commits still refer to the old ID.
   */
  readonly origins: ReadonlyMap<string, TopicOrigin | null>
  /** The offsets of the whole group. */
  readonly committed: readonly NewOffset[]
  readonly processed: ReadonlyMap<string, ProcessedOffset>
  readonly position: StatePosition
  /** Whether the topology's topic was created after the local state was written. */
  readonly isTopologyNew: boolean
  /** The name of a changelog that is ahead of the input offsets saved in the local state, or null if there is none. */
  readonly unapplied: string | null
}

export interface Resumption extends Progress {
  readonly storeStarts: StoreStartOffsets
  /** Describes each input whose offset `onOutOfRange` has replaced. */
  readonly warnings: readonly string[]
  /** The IDs of the changelogs that each input feeds, or null if no input feeds a changelog. */
  readonly states: ReadonlyMap<string, readonly string[]> | null
}

interface Input extends Log {
  readonly topic: string
  readonly commit: NewOffset | undefined
  /** Whether the group's offset is missing or was set by an operator. */
  readonly isLost: boolean
  /**
   * The backup of this input's last commit, if the state still reflects that commit. If the input topic was recreated,
   * the backup may refer to the deleted topic.
   */
  readonly last: ProcessedOffset | undefined
  /** The stateful steps that this input feeds. */
  readonly steps: readonly NodeDescription[]
}

interface Start {
  readonly offset: number
  readonly warning?: string
}

const SET_OFFSETS =
  'Set the offsets of the group to where the application should resume, for example with admin.groups.alterOffsets.'
const START_OVER = 'the group and all internal topics of the application: it then starts over.'

/** Decides where a task resumes. Throws if resuming would count records twice, skip records or lose state. */
export function decideResumption(facts: ResumeFacts): Resumption {
  const { subTopology, partition, committed, since, ids } = facts
  const inputs = inputTopics(subTopology).flatMap((topic) => describeInput(facts, topic) ?? [])
  const migrated = inputs.filter((input) => isMigrated(facts, input))
  for (const input of migrated) checkMigration(facts, input)
  const local = localOffsets(facts, inputs)
  const starts = inputs.map((input) => ({ ...input, ...findStart(facts, input, local) }))
  const recalled = starts.flatMap((start) => (start.isLost ? (recallCommit(facts, start) ?? []) : []))
  const kept = committed.filter(
    (commit) => commit.partition !== partition || !recalled.some((to) => to.topic === commit.topic),
  )
  const found = {
    ...committedState(subTopology, partition, [...kept, ...recalled], since),
    committed: committedState(subTopology, partition, committed).committed,
  }
  const feedsState = inputs.some(({ steps }) => steps.length > 0)
  const isOfEarlierRelease = inputs.some(({ commit }) => commit && readCommitMetadata(commit).offset === undefined)
  const topics = [topologyTopic(facts.topology.name), ...ownTopics(facts), ...inputs.map(({ topic }) => topic)]
  return {
    ...found,
    offsets: starts.map(({ topic, offset }) => ({ topic, partition, offset })),
    ...(Object.keys(local).length === 0 && inputs.every(isUnread) && { adopting: [] }),
    warnings: starts.flatMap(({ warning }) => warning ?? []),
    storeStarts: resolveStartOffsets({ ...facts, ...found }),
    unchecked: starts.filter(({ isUnchecked }) => isUnchecked).map(({ topic }) => topic),
    topicIds: Object.fromEntries(topics.map((topic) => [topic, ids.get(topic) ?? ''])),
    changelogs: Object.fromEntries(inputs.map(({ topic }) => [topic, changelogHashes(facts, topic)])),
    states: feedsState ? new Map(inputs.map(({ topic, steps }) => [topic, changelogIds(facts, steps)])) : null,
    // After a migration, the commits still hold the old cluster's topic IDs, so commit again with the new IDs. A topic
    // remembers only its latest origin, so the old IDs would not be recognized after a second migration.
    isCommitMissing: migrated.length > 0 || inputs.some(({ isLost }) => isLost) || (feedsState && isOfEarlierRelease),
  }
}

function isUnread({ commit, last }: Input): boolean {
  return commit === undefined && last === undefined
}

/** The internal topics that a task reads or writes. */
export function ownTopics({ topology, subTopology }: TaskScope): string[] {
  const repartitions = [...subTopology.sources, ...subTopology.sinks].filter(({ role }) => role === 'repartition')
  const changelogs = subTopology.stores.map((store) => changelogTopic(topology.name, store))
  return [...new Set([...changelogs, ...repartitions.map(({ topic }) => topic)])]
}

/** Returns all changelogs downstream of these topics, including those behind repartition topics. */
export function reachedChangelogs(
  { topology, lineage }: Pick<ResumeFacts, 'topology' | 'lineage'>,
  inputs: readonly string[],
): string[] {
  const reached = new Set(lineage.downstream(inputs).map(({ name }) => name))
  const stores = topology.nodes.filter(({ name }) => reached.has(name)).flatMap(storesOf)
  return stores.map((store) => changelogTopic(topology.name, store))
}

/** Returns a step's first changelog, whose topic ID identifies the step's state. */
function firstChangelog({ topology }: TaskScope, { stores: [first] }: NodeDescription): string {
  return `${topology.name}-${first}-changelog`
}

function describeInput(facts: ResumeFacts, topic: string): Input | undefined {
  const log = facts.logs.get(topic)
  const commit = facts.committed.find(
    (candidate) => candidate.topic === topic && candidate.partition === facts.partition,
  )
  const steps = facts.lineage.fedBy([topic])
  const own = steps.filter(({ name }) => facts.subTopology.steps.some((step) => step.name === name))
  const copy = facts.processed.get(topic)
  // Use the backup of the committed offset only if a changelog that it refers to still exists. If this input feeds
  // stateful steps in this task, check their changelogs. Otherwise check the changelogs of downstream tasks.
  const last = (own.length > 0 ? own : steps).some((step) => hasReached(facts, copy?.states, step)) ? copy : undefined
  return log && { ...log, topic, commit, steps, last, isLost: commit === undefined || wasSetManually(commit) }
}

/**
 * Returns the input offsets that are saved with the local state. Returns no offsets if the user has deleted the group
 * and all internal topics in order to start over.
 */
function localOffsets(facts: ResumeFacts, inputs: readonly Input[]): StatePosition['offsets'] {
  const { topology, subTopology, partition, position, since, ids, unapplied } = facts
  const own = ownTopics(facts)
  const kept = own.filter((topic) => position.topicIds[topic] === ids.get(topic))
  const deleted = own.filter((topic) => position.topicIds[topic] !== undefined && !kept.includes(topic))
  const offsets = kept.length === 0 && (facts.isTopologyNew || deleted.length > 0) ? {} : position.offsets
  // A task without offsets has either lost them or is new. A new task skips the checks below, because its changelogs
  // may hold records of dropped steps with the same names. A task is new only if all of these are true:
  // - Other tasks still have offsets.
  // - The task has no local state.
  // - All its stateful steps were added after the first application version.
  const mayHaveRun =
    facts.committed.every((commit) => commit.partition !== partition) ||
    Object.keys(position.changelogs).length > 0 ||
    subTopology.steps.some(({ name, stores }) => stores.length > 0 && since[name] === undefined)
  if (!mayHaveRun || inputs.some(({ commit }) => commit !== undefined)) return offsets
  const expired = `The group ${topology.name} has no offsets for partition ${partition} any more`
  const fix = `${SET_OFFSETS} Or delete ${START_OVER}`
  if (deleted.length > 0 && kept.length > 0)
    refuse(`${expired}, and ${deleted.join(' and ')} was deleted, but not ${kept.join(' and ')}.`, fix)
  // A recreated input can safely be read from the start, because the state contains none of its records.
  const isNew = ({ topic, topicId, last }: Input): boolean =>
    !own.includes(topic) && isOfDeletedTopic(facts, last) && position.topicIds[topic] !== topicId
  const problem = `the state in ${unapplied} contains records that it has processed. They would be counted twice.`
  if (unapplied !== null && !inputs.every(isNew)) refuse(`${expired}, but ${problem}`, fix)
  return offsets
}

function findStart(
  facts: ResumeFacts,
  input: Input,
  local: StatePosition['offsets'],
): Start & { readonly isUnchecked: boolean } {
  const { topology, subTopology, position, ids } = facts
  const { topic, topicId, commit, isLost, last } = input
  // Detect whether the input topic was recreated. Deleting a topic also deletes its committed offsets, so if there is
  // no commit, compare the current topic ID with the ID saved in the local state. That comparison is valid only if the
  // local state was written against this cluster.
  const changelog = subTopology.stores[0] && changelogTopic(topology.name, subTopology.stores[0])
  const isOfCluster = changelog !== undefined && position.topicIds[changelog] === ids.get(changelog)
  const localId = commit === undefined && isOfCluster ? position.topicIds[topic] : undefined
  const isRecreated = localId === undefined ? isOfDeletedTopic(facts, commit ?? last) : localId !== topicId
  if (commit !== undefined && !isLost && !isRecreated) checkChangelogs(facts, commit, input.steps)
  const stored = (position.topicIds[topic] ?? topicId) === topicId ? local[topic] : undefined
  const wanted = commit?.offset ?? (isRecreated ? (position.offsets[topic] ?? last?.offset ?? 0) : stored)
  const wasUnchecked = commit !== undefined && readCommitMetadata(commit).isUnchecked === true
  return {
    ...withinLog(facts, input, wanted ?? input.earliest, isRecreated),
    isUnchecked: isRecreated || wasUnchecked || (isLost && isOfDeletedTopic(facts, last)),
  }
}

export function withinLog(
  facts: ResumeFacts,
  input: Pick<Input, 'topic' | 'earliest' | 'latest'>,
  wanted: number,
  isRecreated: boolean,
): Start {
  const { topic, earliest, latest } = input
  if (!isRecreated && wanted >= earliest && wanted <= latest) return { offset: wanted }
  const problem = isRecreated
    ? `has offsets from ${earliest} to ${latest} now: the topic was deleted and recreated`
    : wanted < earliest
      ? `begins at offset ${earliest} now: records were deleted before they were processed`
      : `ends at offset ${latest} now: the topic was recreated or has lost records`
  const place = `offset ${wanted} of topic ${topic} partition ${facts.partition}, which ${problem}`
  if (facts.onOutOfRange !== 'fail') {
    const offset = input[facts.onOutOfRange]
    return { offset, warning: `onOutOfRange resumes the task at offset ${offset} instead of ${place}` }
  }
  return refuse(
    `The task must resume at ${place}.`,
    isRecreated
      ? `To get the old topic back, see "${namedCommand('topic undelete', topic)}". If the new one is a copy with the same offsets, set the group to offset ${wanted} of this partition with "millrace group reset-offsets". Only if all its records are new, set onOutOfRange to 'earliest' to process them, or to 'latest' to skip them.`
      : "Set onOutOfRange to 'earliest' to resume at the first remaining record, or to 'latest' to resume with new records.",
  )
}

/**
 * Recovers an input's last commit from its backup, after the group's offset was lost or changed. Throws if resuming at
 * `start.offset` would make a step count records twice.
 */
function recallCommit(facts: ResumeFacts, start: Input & { readonly offset: number }): NewOffset | undefined {
  const { partition, position } = facts
  const { topic, topicId, offset, last } = start
  const copy = facts.processed.get(topic)
  const bounds =
    copy && !isOfDeletedTopic(facts, copy) ? [{ ...copy, version: readCommitMetadata(copy).version ?? 0 }] : []
  // The task must not resume before the local state's offset either. That offset can be ahead of the backup in
  // `facts.processed`, because earlier library releases commit without writing the backup.
  const states = Object.values(position.topicIds)
  if (position.topicIds[topic] === topicId)
    bounds.push({ topic, partition, offset: position.offsets[topic] ?? 0, states, version: 0 })
  checkRewind(facts, { offset, bounds })
  if (last === undefined || (offset >= last.offset && !isOfDeletedTopic(facts, last))) return last
  // Drop the stored watermark, which would make the replayed records late.
  return { ...last, metadata: encodeMetadata([], readCommitMetadata(last)) }
}

/** Throws if a step would count records twice, or take them for late, when a partition is resumed at `offset`. */
export function checkRewind(
  facts: ResumeFacts,
  {
    offset,
    bounds,
  }: { readonly offset: number; readonly bounds: readonly (ProcessedOffset & { readonly version: number })[] },
): void {
  const passed = bounds.filter((bound) => offset < bound.offset).toSorted((a, b) => b.offset - a.offset)
  for (const bound of passed) {
    const counting = countingSteps(facts, bound)
    if (counting.length > 0)
      refuse(
        `The offsets of the group were reset or have expired. The task would resume at offset ${offset} of topic ${bound.topic} partition ${bound.partition}, but the state of ${formatList(counting.map(({ name }) => name))} contains the records before offset ${bound.offset}. They would be counted twice.`,
        `Set the offset of the group to ${bound.offset} or more. To recompute a step from earlier records, rename it and add the old name to dropState.`,
      )
  }
  if (passed[0] !== undefined) checkRepartitions(facts, passed[0].topic)
}

/** Returns the steps that have counted the records before a commit, and would count them again. */
export function countingSteps(
  facts: ResumeFacts,
  { topic, states, version }: Pick<ProcessedOffset, 'topic' | 'states'> & { readonly version: number },
): NodeDescription[] {
  const steps = facts.lineage.countingFrom(topic)
  return steps.filter((step) => hasReached(facts, states, step) && (facts.since[step.name] ?? 0) <= version)
}

/**
 * Throws if replaying a topic would send its records through a repartition topic to a step that depends on event time.
 * The repartition topic's watermark never moves back, so that step would treat the records as late. An unused
 * repartition topic is safe, because it has no watermark yet.
 */
function checkRepartitions(facts: ResumeFacts, topic: string): void {
  const { repartitions: kept, steps } = findWatermarked(facts, topic)
  if (kept.length === 0) return
  const names = formatList(steps)
  refuse(
    `The offsets of topic ${topic} were reset, but the replayed records would be late for ${names}, because of the watermark of ${formatList(kept)}.`,
    `Rename each step that gives its name to ${formatList(kept)}. Also rename ${names} again, and add the old names of stateful steps to dropState. Or undo the reset.`,
  )
}

/** Returns the repartition topics behind an input that already have a watermark, and the steps that depend on it. */
function findWatermarked(
  { topology, lineage, committed }: Pick<ResumeFacts, 'topology' | 'lineage' | 'committed'>,
  topic: string,
): Record<'repartitions' | 'steps', string[]> {
  const steps = topology.parts.flatMap((subTopology) => subTopology.steps)
  const timed = new Set(
    steps.filter((step) => (step.lateMs ?? step.keepMs ?? step.delayMs) !== undefined).map(({ name }) => name),
  )
  const timedFrom = (from: string): string[] =>
    lineage
      .countingFrom(from)
      .map(({ name }) => name)
      .filter((name) => timed.has(name))
  const isUsed = (commit: NewOffset): boolean =>
    wasSetManually(commit) || readWatermarks(commit).some(([, times]) => '' in times)
  const fed = timedFrom(topic)
  const kept = topicsReadBy(lineage.downstream([topic]))
    .filter((repartition) => repartition !== topic && timedFrom(repartition).some((name) => fed.includes(name)))
    .filter((repartition) => committed.some((commit) => commit.topic === repartition && isUsed(commit)))
  return { repartitions: kept, steps: fed.filter((name) => kept.some((own) => timedFrom(own).includes(name))) }
}

/**
 * Throws if a step's changelog has been replaced since the commit. Workers recreate missing changelogs, so the step
 * would otherwise resume with empty state.
 */
function checkChangelogs(facts: ResumeFacts, commit: NewOffset, steps: readonly NodeDescription[]): void {
  const { changelogs: before, version = 0 } = readCommitMetadata(commit)
  const present = changelogHashes(facts, commit.topic)
  if (before === undefined || before[0] !== present?.[0]) return
  const former = changelogHashes(facts, commit.topic, (topic) => formerId(facts, topic))
  const isKept = (at: number): boolean => before[at] === present[at] || before[at] === former?.[at]
  if (isKept(1) && (before[2] !== present[2] || isKept(3))) return
  if (steps.every(({ name }) => (facts.since[name] ?? 0) <= version))
    refuse(
      `A changelog of ${steps.map(({ name }) => name).join(' or ')} was deleted, but the group still has offsets of topic ${commit.topic}. The state would lack the records before them.`,
      `To get it back, stop the workers and see "millrace topic undelete". To continue without that state, rename the step and add the old name to dropState. Or delete ${START_OVER}`,
    )
}

function isMigrated(facts: ResumeFacts, { topicId, commit }: Input): boolean {
  return (
    commit !== undefined && (readCommitMetadata(commit).id ?? topicId) !== topicId && !isOfDeletedTopic(facts, commit)
  )
}

/**
 * Throws if the migration from another cluster may be incomplete. There are two such cases. A mirror topic that is not
 * yet promoted may still lack records. And after a failover, the copied offsets and changelogs may end at different
 * points in time.
 */
function checkMigration(facts: ResumeFacts, { topic, commit, isLost, last }: Input): void {
  const mirror = ownTopics(facts).find((name) => facts.origins.get(name)?.isPromoted === false)
  if (mirror !== undefined)
    throw new MillraceError('REQUEST_REFUSED', `The task waits until the mirror topic ${mirror} is promoted.`, {
      retriable: true,
      fix: 'Stop the workers on the source cluster, and run: millrace migrate promote',
    })
  if (!isLost && last !== undefined && last.offset !== commit?.offset)
    refuse(
      `The offsets and the state of the application were copied from another cluster at different moments, as in a failover. The task would resume at offset ${commit?.offset} of topic ${topic} partition ${facts.partition}, but its state ends at offset ${last.offset}.`,
      `Delete ${START_OVER}`,
    )
}

export function isOfDeletedTopic(facts: ResumeFacts, commit: NewOffset | undefined): boolean {
  if (commit === undefined) return false
  return ![undefined, facts.ids.get(commit.topic), formerId(facts, commit.topic)].includes(
    readCommitMetadata(commit).id,
  )
}

/** Whether a step's current changelog is among the changelog IDs that a commit recorded (`states`). */
function hasReached(facts: ResumeFacts, states: readonly string[] | undefined, step: NodeDescription): boolean {
  const topic = firstChangelog(facts, step)
  return states?.some((id) => id === facts.ids.get(topic) || id === formerId(facts, topic)) === true
}

function formerId({ origins, ids }: ResumeFacts, topic: string): string {
  return origins.get(topic)?.topicId ?? ids.get(topic) ?? ''
}

function changelogIds(facts: ResumeFacts, steps: readonly NodeDescription[]): string[] {
  return steps.map((step) => facts.ids.get(firstChangelog(facts, step)) ?? '')
}

function changelogHashes(
  facts: ResumeFacts,
  input: string,
  findId = (topic: string): string => facts.ids.get(topic) ?? '',
): ChangelogHashes | undefined {
  const steps = facts.lineage.fedBy([input])
  if (steps.length === 0) return undefined
  const first = steps.map((step) => firstChangelog(facts, step))
  const further = reachedChangelogs(facts, [input]).filter((topic) => !first.includes(topic))
  const hashes = [shortHash(steps.map(({ name }) => name)), shortHash(first.map(findId))] as const
  return further.length === 0 ? hashes : [...hashes, shortHash(further), shortHash(further.map(findId))]
}

function shortHash(texts: readonly string[]): string {
  return hash('sha256', texts.toSorted().join(), 'base64url').slice(0, 8)
}

export function refuse(message: string, fix: string): never {
  throw new MillraceError('REQUEST_REFUSED', message, { fix })
}
