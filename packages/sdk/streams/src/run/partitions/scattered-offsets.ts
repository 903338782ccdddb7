// Each task of a scattered topic has its own offset in every partition. It commits them in the metadata of the offset
// of its own partition. It also commits the group's offset for each partition that has the same remainder as its own,
// so that tools see the lag and can reset it.
import { MillraceError } from '@millrace/base'
import type { Client, NewOffset } from '@millrace/client'
import { sleep } from '@millrace/client/internal'
import type { InputPosition } from '../input/input.ts'
import { leaderless } from '../input/logs.ts'
import { type Fork, isAbridged, readCommitMetadata, wasSetManually } from '../resume/offset-metadata.ts'
import { processedTopic, readBackups } from '../resume/processed-offsets.ts'
import { countingSteps, isOfDeletedTopic, type ResumeFacts, type Resumption, withinLog } from '../resume/resume.ts'
import { isCandidate } from './choose-placement.ts'
import { OutdatedTask, type Placements, type PlacementsDeps } from './placements.ts'

const FORKS_POLL_MS = 200
const FORKS_TIMEOUT_MS = 30_000

interface ScatteredDeps {
  readonly client: Client
  readonly placements: Placements
  /** All offsets of the group. */
  readonly committed: readonly NewOffset[]
}

/** Adds the offsets of the other partitions to the position of each scattered input. */
export async function resumeScattered(
  deps: ScatteredDeps,
  facts: ResumeFacts,
  decided: Resumption,
): Promise<Resumption> {
  const warnings = [...decided.warnings]
  const offsets: InputPosition[] = []
  for (const position of decided.offsets) {
    const { topic, partition } = position
    const placement = deps.placements.of(topic)
    const commit = deps.committed.find((own) => own.topic === topic && own.partition === partition)
    // If the topology's topic was deleted, only the commits still show that the tasks are at different offsets.
    if (placement && isCandidate(placement) && !placement.isScattered && commit && readCommitMetadata(commit).scattered)
      await deps.placements.scatter(topic, placement)
    offsets.push(placement?.isScattered === true ? await findOffsets(deps, { facts, position, warnings }) : position)
  }
  return { ...decided, offsets, warnings }
}

async function findOffsets(
  { client, placements, committed }: ScatteredDeps,
  { facts, position, warnings }: { facts: ResumeFacts; position: InputPosition; warnings: string[] },
): Promise<InputPosition> {
  const { topic, partition: own } = position
  const tasks = placements.of(topic)?.partitions ?? 1
  const all = Array.from({ length: facts.logs.get(topic)?.partitionCount ?? 0 }, (_, partition) => ({
    topic,
    partition,
  }))
  const ofTopic = committed.filter((commit) => commit.topic === topic)
  const needsBackups = ofTopic.every(({ partition }) => partition !== own) || ofTopic.some(wasSetManually)
  const backups = (
    needsBackups && facts.lineage.fedBy([topic]).length > 0 ? await readBackups(client, facts) : []
  ).filter((backup) => backup.topic === topic && !isOfDeletedTopic(facts, backup))
  // Other tasks may have committed meanwhile. A backup that is newer than the group's offset would look like a reset.
  const current = backups.length > 0 ? await client.admin.groups.offsets(facts.topology.name) : committed
  const commits = all.map(({ partition }) => current.find((at) => at.topic === topic && at.partition === partition))
  const backupOf = (partition: number) => backups.find((backup) => backup.partition === partition)
  const last = commits[own] === undefined || wasSetManually(commits[own]) ? backupOf(own) : inFull(facts, commits[own])
  const known = last && readCommitMetadata(last).scattered
  const version = (last && readCommitMetadata(last).version) ?? 0
  const states = backupOf(own)?.states ?? [...facts.ids.values()]
  const mustNotRewind = countingSteps(facts, { topic, states, version }).length > 0
  const [starts, ends] = await Promise.all([
    client.admin.partitionOffsets(all, 'earliest'),
    client.admin.partitionOffsets(all, 'latest'),
  ])
  const found = all.map(({ partition }) => {
    const [earliest, latest] = [starts[partition], ends[partition]]
    if (typeof earliest !== 'number' || typeof latest !== 'number') throw leaderless(topic, partition)
    // A partition that was added to an input of a running application must be read from its very first record.
    const unread = partition === own ? position.offset : last !== undefined && partition >= tasks ? 0 : earliest
    const fork = findFork(commits[partition], backupOf(partition)) ?? ([unread, 0] as const)
    if (partition === own) return { fork, offset: position.offset }
    const reached = known?.offsets[partition]
    const isReset = known?.resets[partition] !== fork[1]
    const wanted = reached === undefined ? fork[0] : isReset ? Math.max(fork[0], mustNotRewind ? reached : 0) : reached
    if (isReset && wanted > fork[0])
      warnings.push(
        `the task stays at offset ${wanted} of topic ${topic} partition ${partition}, up to which its state has the records`,
      )
    const { offset, warning } = withinLog({ ...facts, partition }, { topic, earliest, latest }, wanted, false)
    if (warning !== undefined) warnings.push(warning)
    return { fork, offset }
  })
  // A task that checks no keys takes all records of its partition, so its fork is certain only once it is committed.
  const mustWait = !placements.checksKeys(topic) && known === undefined && !hasAllForks(committed, topic, tasks)
  const offsets = mustWait ? [] : found.map(({ offset }) => offset)
  return { ...position, scattered: { tasks, offsets, forks: found.map(({ fork }) => fork) } }
}

function forkedPartitions(committed: readonly NewOffset[], topic: string): number[] {
  const own = committed.filter((commit) => commit.topic === topic && !wasSetManually(commit))
  return own.filter((commit) => readCommitMetadata(commit).fork !== undefined).map(({ partition }) => partition)
}

function hasAllForks(committed: readonly NewOffset[], topic: string, tasks: number): boolean {
  return forkedPartitions(committed, topic).filter((partition) => partition < tasks).length === tasks
}

/**
 * Whether the group lacks the fork of a partition for which this task commits. The task must commit it before it
 * processes anything, because other tasks wait for it, or tell one reset from the next by it.
 */
export function owesFork(committed: readonly NewOffset[], { topic, partition, scattered }: InputPosition): boolean {
  if (scattered === undefined) return false
  const forked = new Set(forkedPartitions(committed, topic))
  return scattered.forks.some((_, other) => other % scattered.tasks === partition && !forked.has(other))
}

/** Rejects if a position lacks the offsets of the other partitions: with `OutdatedTask` as soon as these are known. */
export async function awaitForks(
  { world, client, topology }: Pick<PlacementsDeps, 'world' | 'client' | 'topology'>,
  positions: readonly InputPosition[],
  signal: AbortSignal,
): Promise<void> {
  const { topic = '', scattered } = positions.find((position) => position.scattered?.offsets.length === 0) ?? {}
  if (scattered === undefined) return
  for (
    const deadline = world.now() + FORKS_TIMEOUT_MS;
    world.now() < deadline;
    await sleep(world, FORKS_POLL_MS, signal)
  )
    if (signal.aborted || hasAllForks(await client.admin.groups.offsets(topology.name), topic, scattered.tasks))
      throw new OutdatedTask()
  const message = `The task waits until the other tasks of ${topic} have started, and have committed how far they had read.`
  throw new MillraceError('REQUEST_REFUSED', message, { retriable: true })
}

/** Returns a commit with the task's offsets in all partitions, which is its backup if it was abridged. */
function inFull({ topology, processed }: ResumeFacts, commit: NewOffset): NewOffset {
  const full = isAbridged(commit) ? processed.get(commit.topic) : commit
  if (full !== undefined) return full
  const { name } = processedTopic(topology.name)
  throw new MillraceError('CONFIG_INVALID', `${name} has lost the offsets of the task in ${commit.topic}.`, {
    fix: 'Set the offsets of the group in all partitions of that input to where the application should resume.',
  })
}

/** Returns the `Fork` of a partition, or undefined if no task has ever read it. */
function findFork(commit: NewOffset | undefined, backup: NewOffset | undefined): Fork | undefined {
  const forkOf = (own: NewOffset): Fork => readCommitMetadata(own).fork ?? [own.offset, 0]
  if (commit !== undefined && !wasSetManually(commit)) return forkOf(commit)
  if (backup !== undefined && backup.offset === (commit ?? backup).offset) return forkOf(backup)
  return commit && [commit.offset, (backup === undefined ? 0 : forkOf(backup)[1]) + 1]
}
