import type { Client, NewOffset } from '@millrace/client'
import { type Duration, durationMs } from '../duration.ts'
import { describe, type Description } from '../graph/describe.ts'
import { readersOf, type StoredVersion, versionOf, withLates } from '../graph/history.ts'
import { Lineage, topicsIn } from '../graph/lineage.ts'
import { abandonedTopics, type Refusal, refusalsOf, refused } from '../graph/refusals.ts'
import { nameOfPart } from '../graph/topology.ts'
import type { Lates } from '../task/task-options.ts'
import type { TaskScope } from './logs.ts'
import { aboutIn } from './offset-metadata.ts'
import { lostOnTheWay, storedVersion, type Versions } from './stored-topology.ts'

export interface TaskVersionParts extends Versions, TaskScope {
  readonly client: Client
  readonly dropState: readonly string[]
  /** Aborts the transaction that the worker of another task has left open. */
  readonly fence: (task: string) => Promise<void>
}

/** What the application versions that ran a task earlier have left behind. */
export interface TaskVersion {
  readonly lates: Lates
  /** The offsets of the group. */
  readonly committed: readonly NewOffset[]
}

/**
 * A newer version may have started, and run the task, since this worker compared its topology with the stored one. Rejects if the task cannot resume
 * from what that version has committed.
 */
export async function checkTask(parts: TaskVersionParts): Promise<TaskVersion> {
  const { client, topology, part, partition, version } = parts
  const own = describe(topology)
  const committed = await client.admin.groups.offsets(topology.name)
  const last = lastVersionOf(parts, committed)
  const hasLate = part.steps.some(({ settings }) => settings['late'] !== undefined)
  const stored = last > version || hasLate ? await storedVersion(client, topology.name) : null
  const newer = last > version && stored !== null && versionOf(stored) > version ? stored : null
  const refusals = newer === null ? [] : await refusalsOfTask(parts, own, newer)
  if (refusals.length > 0)
    throw refused(
      `A newer version of ${topology.name} has run the task ${nameOfPart(part)}-${partition}, and this one would lose state`,
      refusals,
      'Start the newer version again, or stop all workers and then start this one.',
    )
  const others = otherReaders(parts, last, newer)
  for (const name of others) await parts.fence(`${name}-${partition}`)
  return {
    lates: latesOf(withLates(own, stored?.description)),
    committed: others.length === 0 ? committed : await client.admin.groups.offsets(topology.name),
  }
}

/** The newest application version that has committed an input of the task; 0 if the offsets do not record it. */
function lastVersionOf({ part, partition }: TaskVersionParts, committed: readonly NewOffset[]): number {
  const own = committed.filter(
    (one) => one.partition === partition && part.sources.some(({ topic }) => topic === one.topic),
  )
  return Math.max(0, ...own.map((one) => aboutIn(one).version ?? 0))
}

/** The other sub-topologies that read inputs of the task in the version that ran it last. A worker of that version may be stalled in an open transaction. */
function otherReaders({ part, history }: TaskVersionParts, last: number, newer: StoredVersion | null): string[] {
  const readers =
    newer !== null ? readersOf(newer.description) : last < history.sharesTasksFrom ? history.formerReaders : {}
  return [...new Set(part.sources.flatMap(({ topic }) => readers[topic] ?? []))].filter(
    (name) => name !== nameOfPart(part),
  )
}

/** The same check as at the start of a worker, for the steps that the task's inputs feed in either version. */
async function refusalsOfTask(
  { client, part, version, dropState }: TaskVersionParts,
  own: Description,
  stored: StoredVersion,
): Promise<Refusal[]> {
  const topics = part.sources.map(({ topic }) => topic)
  const newer = new Lineage(stored.description)
  const fed = new Lineage(own).fedBy(topics).map(({ name }) => name)
  const affected = new Set([...fed, ...newer.fedBy(topics).map(({ name }) => name)])
  const dropped = fed.filter((step) => !newer.steps.has(step) || (stored.history.since[step] ?? 0) > version)
  const written = topicsIn(newer.downFrom(topics))
  const abandoned = abandonedTopics(stored.description, own).filter((topic) => written.includes(topic))
  return [
    ...(await lostOnTheWay(client, own.application, { topics: abandoned, dropState, mayGetMore: false })),
    ...refusalsOf(stored.description, own, dropState).filter(({ step }) => affected.has(step ?? '')),
    ...dropped.map((step) => ({ step, why: `${step} was dropped, and its state lacks records`, fix: '' })),
  ]
}

function latesOf({ parts }: Description): Lates {
  const nodes = parts.flatMap((part) => part.nodes)
  const ms = (lates: readonly string[]): number[] => lates.map((late) => durationMs(late as Duration, 'late'))
  return Object.fromEntries(nodes.flatMap(({ name, lates }) => (lates === undefined ? [] : [[name, ms(lates)]])))
}
