// Decides where a task resumes in its merged inputs. An offset that no merging task has committed can still change: it
// is missing, an operator has set it, or a task of another version reads that partition alone. The task that commits
// for the partition therefore *claims* it first, and no task processes a record until all partitions are claimed.
import { MillraceError } from '@millrace/base'
import type { Client, NewOffset } from '@millrace/client'
import { sleep } from '@millrace/client/internal'
import { keyFunctionOf, type Placement } from '../../graph/placement.ts'
import type { InputPosition } from '../input/input.ts'
import { leaderless } from '../input/logs.ts'
import { readCommitMetadata, type Start, wasSetManually, withMetadata } from '../resume/offset-metadata.ts'
import {
  checkRewind,
  countingSteps,
  decideResumption,
  isOfDeletedTopic,
  refuse,
  type ResumeFacts,
  type Resumption,
  withinLog,
} from '../resume/resume.ts'
import type { World } from '../world.ts'
import type { Placements } from './placements.ts'
import { upgradeCommit } from '../released-state/formats.ts'
import { isClaim, type PartitionOffsets, positionOf, readTopicOffsets } from './topic-offsets.ts'

const CLAIMS_POLL_MS = 50
const CLAIMS_TIMEOUT_MS = 30_000

interface MergedInput {
  readonly topic: string
  readonly placement: Placement
  readonly partitions: readonly PartitionOffsets[]
}

export interface MergedResumption extends Resumption {
  /** The partitions that are not claimed. Unless it is empty, the task may only commit its `offsets`, and must wait. */
  readonly unclaimed: readonly { readonly topic: string; readonly partition: number }[]
}

/** Like `decideResumption`, for a task whose inputs can be merged. */
export async function resumeMerged(
  client: Client,
  placements: Placements,
  given: ResumeFacts,
): Promise<MergedResumption> {
  const inputs: MergedInput[] = []
  for (const [topic, { partitionCount: size }] of given.logs) {
    const placement = placements.of(topic)
    if (placement === undefined) continue
    if (size < placement.partitions)
      refuse(
        `The topic ${topic} was recreated with fewer partitions than it has tasks.`,
        `Give it ${placement.partitions} partitions, or restart all workers.`,
      )
    if (!placements.isMerged(topic)) continue
    const isCurrent = (commit: NewOffset): boolean => !isOfDeletedTopic(given, commit)
    const found = await readTopicOffsets(client, given.topology.name, {
      topic,
      size: placements.size(topic),
      isCurrent,
    })
    inputs.push({ topic, placement, partitions: found.map((own) => review(given, topic, own)) })
  }
  const facts = inputs.reduce(withOwnOffset, given)
  let decided = decideResumption(facts)
  for (const input of inputs) decided = await withAllOffsets(client, facts, { input, decided })
  const unclaimed = inputs.flatMap(({ topic, partitions }) =>
    partitions.flatMap(({ isClaimed }, partition) => (isClaimed ? [] : { topic, partition })),
  )
  return { ...decided, unclaimed }
}

/** Decides what a lost or changed offset means for the state. Throws if a step would count records twice. */
function review(facts: ResumeFacts, topic: string, found: PartitionOffsets): PartitionOffsets {
  const { last, manual, isClaimed, start } = found
  if (last?.states === undefined || start === undefined || isClaimed) return found
  const { version = 0, start: before = [0, 0] } = readCommitMetadata(last)
  const backup = { ...last, states: last.states, version }
  const isRewound = manual !== undefined && manual < last.offset
  if (isRewound) checkRewind(facts, { offset: manual, bounds: [backup] })
  // New steps need all records from the given offset on, even in the tasks that are already beyond it.
  const ids = new Set([...facts.ids.values(), ...facts.origins.values().map((origin) => origin?.topicId)])
  const hasNewState =
    last.states.some((id) => !ids.has(id)) ||
    facts.lineage.fedBy([topic]).some(({ name }) => (facts.since[name] ?? 0) > version)
  if (manual === undefined || !hasNewState || countingSteps(facts, backup).length > 0) return found
  return { ...found, start: [manual, before[1] + 1] }
}

/** Shows `decideResumption` the offset of the task in its own partition, instead of the lowest of all tasks. */
function withOwnOffset(facts: ResumeFacts, { topic, partitions }: MergedInput): ResumeFacts {
  const { partition } = facts
  const own = partitions[partition] as PartitionOffsets
  const offset = own.task === undefined ? undefined : positionOf(own.task, partition, own)
  if (offset === undefined) return facts
  const asOwn = <C extends NewOffset>(commit: C): C => {
    const upgraded = upgradeCommit(commit)
    return withMetadata(upgraded, { offset: readCommitMetadata(upgraded).task?.offsets[partition] ?? offset })
  }
  const isOwn = (commit: NewOffset): boolean => commit.topic === topic && commit.partition === partition
  const commit = facts.committed.find(isOwn)
  const view =
    commit === undefined || wasSetManually(commit)
      ? { topic, partition, offset }
      : withMetadata(asOwn(commit), { offset })
  return {
    ...facts,
    committed: [...facts.committed.filter((other) => !isOwn(other)), view],
    processed: new Map(Array.from(facts.processed, ([name, copy]) => [name, name === topic ? asOwn(copy) : copy])),
  }
}

async function withAllOffsets(
  client: Client,
  facts: ResumeFacts,
  { input, decided }: { readonly input: MergedInput; readonly decided: Resumption },
): Promise<Resumption> {
  const { topic, placement, partitions } = input
  const position = decided.offsets.find((own) => own.topic === topic) as InputPosition
  const { task, last, isClaimed: hasClaimed } = partitions[facts.partition] as PartitionOffsets
  if (task?.offsets.length === 0)
    refuse(
      `${facts.topology.name}-topology-offsets has lost the offsets of the task in ${topic}.`,
      'Set the offsets of the group in all partitions of that input to where the application should resume.',
    )
  const firsts = await client.admin.topicOffsets(topic, 'earliest')
  const ends = await client.admin.topicOffsets(topic, 'latest')
  const warnings = [...decided.warnings]
  const isRecreated = last === undefined && decided.unchecked.includes(topic)
  // A claim is a commit too, but the task has read nothing yet.
  const hasRun = task !== undefined || (last !== undefined && !hasClaimed)
  const found = partitions.map((own, partition) => {
    const [earliest, latest] = [firsts[partition], ends[partition]]
    if (typeof earliest !== 'number' || typeof latest !== 'number') throw leaderless(topic, partition)
    // A partition that was added to an input of a running application must be read from its very first record.
    const first = hasRun && partition >= placement.partitions ? 0 : earliest
    const wanted = positionOf(task, partition, own) ?? (isRecreated && facts.onOutOfRange === 'latest' ? latest : first)
    const { offset, warning } =
      partition === facts.partition
        ? { offset: position.offset }
        : withinLog({ ...facts, partition }, { topic, earliest, latest }, wanted, false)
    if (warning !== undefined) warnings.push(warning)
    const isNew = own.start === undefined || (partition === facts.partition && task === undefined && !own.isClaimed)
    const start: Start = isNew ? [offset, own.start?.[1] ?? 0] : own.start
    return { offset, start, shown: Math.min(isNew ? offset : (own.shown ?? offset), offset) }
  })
  const isReady = partitions.every(({ isClaimed }) => isClaimed)
  const starts = found.map(({ start }) => start)
  const offsets = found.map(({ offset }) => offset)
  const merged = {
    task: isReady
      ? { offsets, rewinds: starts.map(([, rewinds]) => rewinds), placement: keyFunctionOf(placement) }
      : task,
    starts,
    shown: new Map(
      found.flatMap(({ shown }, at) => (at % placement.partitions === facts.partition ? [[at, shown]] : [])),
    ),
  }
  // The stored watermark would make the replayed records late.
  const isRewound = offsets.some((offset, at) => offset < (task?.offsets[at] ?? 0))
  const sources = facts.subTopology.sources.filter((source) => source.topic === topic).map(({ name }) => name)
  const times = { ...decided.times }
  for (const name of sources)
    if (isRewound) delete times[name]
    // The watermark of one partition says nothing about those that the task takes over.
    else if (placement.isNarrowed && task === undefined) times[name] = { ...times[name], '': [null, null] }
  return {
    ...decided,
    warnings,
    times,
    offsets: decided.offsets.map((own) => (own === position ? { ...position, merged } : own)),
  }
}

/** Resolves when the partitions are claimed, or when the signal is aborted. */
export async function awaitClaims(
  { world, client, application }: { readonly world: World; readonly client: Client; readonly application: string },
  unclaimed: MergedResumption['unclaimed'],
  signal: AbortSignal,
): Promise<void> {
  const deadline = world.now() + CLAIMS_TIMEOUT_MS
  for (let pauseMs = CLAIMS_POLL_MS; !signal.aborted; pauseMs = Math.min(2 * pauseMs, 1_000)) {
    const claimed = (await client.admin.groups.offsets(application)).filter(isClaim)
    const left = unclaimed.find(
      (own) => !claimed.some(({ topic, partition }) => topic === own.topic && partition === own.partition),
    )
    if (left === undefined) return
    if (world.now() >= deadline)
      throw new MillraceError(
        'REQUEST_REFUSED',
        `The task waits until the task for partition ${left.partition} of ${left.topic} has started.`,
        { retriable: true },
      )
    await sleep(world, pauseMs, signal)
  }
}
