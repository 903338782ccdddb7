import type { Client, NewOffset } from '@millrace/client'
import { type Duration, durationMs } from '../../duration.ts'
import { describe, type Description } from '../../graph/describe.ts'
import { readersByTopic, type StoredVersion, versionNumber, withGracePeriods } from '../../graph/history.ts'
import { Lineage, topicsReadBy } from '../../graph/lineage.ts'
import {
  abandonedTopics,
  type Incompatibility,
  findIncompatibilities,
  incompatibleError,
} from '../../graph/incompatibilities.ts'
import { subTopologyName, readsTopic, taskId } from '../../graph/topology.ts'
import type { GracePeriodHistory } from '../../task/task-options.ts'
import type { TaskScope } from '../input/logs.ts'
import type { Placements } from '../partitions/placements.ts'
import { readCommitMetadata } from '../resume/offset-metadata.ts'
import { findUndrainedTopics, storedVersion, type Versions } from './stored-topology.ts'

export interface TaskVersionDeps extends Versions, TaskScope {
  readonly client: Client
  readonly placements: Pick<Placements, 'of' | 'size'>
  readonly settings: { readonly dropState: readonly string[] }
}

/** What a task inherits from the application versions that ran it earlier. */
export interface TaskVersion {
  readonly gracePeriods: GracePeriodHistory
  readonly committed: readonly NewOffset[]
}

/**
 * Checks that the task can resume from its last commit, and rejects if it cannot. The worker's check at startup is not
 * enough, because a newer application version may have run the task since then. The callback `fence` aborts any open
 * transaction of the named task.
 */
export async function checkTask(deps: TaskVersionDeps, fence: (task: string) => Promise<void>): Promise<TaskVersion> {
  const { client, topology, subTopology, partition, version } = deps
  const own = describe(topology)
  const committed = await client.admin.groups.offsets(topology.name)
  const last = lastCommittedVersion(deps, committed)
  const hasLate = subTopology.steps.some(({ settings }) => settings['late'] !== undefined)
  const stored = last > version || hasLate ? await storedVersion(client, topology.name) : null
  const newer = last > version && stored !== null && versionNumber(stored) > version ? stored : null
  const refusals = newer === null ? [] : await taskIncompatibilities(deps, own, newer)
  if (refusals.length > 0)
    throw incompatibleError(
      `A newer version of ${topology.name} has run the task ${taskId(subTopology, partition)}, and this one would lose state`,
      refusals,
      'Start the newer version again, or stop all workers and then start this one.',
    )
  const others = [
    ...otherReaders(deps, last, newer).map((name) => `${name}-${partition}`),
    ...replaced(deps, committed),
  ]
  for (const task of others) await fence(task)
  return {
    gracePeriods: gracePeriodHistory(withGracePeriods(own, stored?.description)),
    committed: others.length === 0 ? committed : await client.admin.groups.offsets(topology.name),
  }
}

/** The newest application version named in the task's committed offsets, or 0 if they name none. */
function lastCommittedVersion({ subTopology, partition }: TaskVersionDeps, committed: readonly NewOffset[]): number {
  const own = committed.filter((commit) => commit.partition === partition && readsTopic(subTopology, commit.topic))
  return Math.max(0, ...own.map((commit) => readCommitMetadata(commit).version ?? 0))
}

/**
 * Returns the names of the other sub-topologies that read this task's input topics in the application version that
 * committed last. Their tasks must be fenced, because a stalled task may still have an open transaction.
 */
function otherReaders({ subTopology, history }: TaskVersionDeps, last: number, newer: StoredVersion | null): string[] {
  const readers =
    newer !== null ? readersByTopic(newer.description) : last < history.sharesTasksFrom ? history.formerReaders : {}
  return [...new Set(subTopology.sources.flatMap(({ topic }) => readers[topic] ?? []))].filter(
    (name) => name !== subTopologyName(subTopology),
  )
}

/** Returns the tasks that may still be reading the partitions that this task takes over. */
function replaced(
  { subTopology, partition: own, placements, version }: TaskVersionDeps,
  committed: readonly NewOffset[],
): string[] {
  return subTopology.sources.flatMap(({ topic }) => {
    const { isNarrowed, partitions: tasks = 1 } = placements.of(topic) ?? {}
    if (isNarrowed !== true) return []
    const found: string[] = []
    for (let partition = own + tasks; partition < placements.size(topic); partition += tasks) {
      const commit = committed.find((other) => other.topic === topic && other.partition === partition)
      const { start, task } = commit ? readCommitMetadata(commit) : {}
      if (commit ? start === undefined || task !== undefined : version > 1) found.push(taskId(subTopology, partition))
    }
    return found
  })
}

/** Repeats the startup compatibility check, limited to the steps that the task's inputs feed in either version. */
async function taskIncompatibilities(
  { client, subTopology, version, settings: { dropState } }: TaskVersionDeps,
  own: Description,
  stored: StoredVersion,
): Promise<Incompatibility[]> {
  const topics = subTopology.sources.map(({ topic }) => topic)
  const newer = new Lineage(stored.description)
  const fed = new Lineage(own).fedBy(topics).map(({ name }) => name)
  const affected = new Set([...fed, ...newer.fedBy(topics).map(({ name }) => name)])
  const dropped = fed.filter((step) => !newer.steps.has(step) || (stored.history.since[step] ?? 0) > version)
  const written = topicsReadBy(newer.downstream(topics))
  const abandoned = abandonedTopics(stored.description, own).filter((topic) => written.includes(topic))
  return [
    ...(await findUndrainedTopics(client, own.application, { topics: abandoned, dropState, mayGetMore: false })),
    ...findIncompatibilities(stored.description, own, dropState).filter(({ step }) => affected.has(step ?? '')),
    ...dropped.map((step) => ({ step, why: `${step} was dropped, and its state lacks records`, fix: '' })),
  ]
}

export function gracePeriodHistory({ parts }: Description): GracePeriodHistory {
  const nodes = parts.flatMap((subTopology) => subTopology.nodes)
  const ms = (gracePeriods: readonly string[]): number[] =>
    gracePeriods.map((late) => durationMs(late as Duration, 'late'))
  return Object.fromEntries(nodes.flatMap(({ name, lates }) => (lates === undefined ? [] : [[name, ms(lates)]])))
}
