// An empty repartition topic is not a complete one: its records may still be on their way through the upstream tasks.
import { getOrInsert, isRetriable } from '@millrace/base'
import type { Client, NewOffset, TopicPartition } from '@millrace/client'
import { sleep } from '@millrace/client/internal'
import type { SourceNode } from '../../graph/node.ts'
import type { SubTopology, Topology } from '../../graph/topology.ts'
import { coalesce } from '../coalesce.ts'
import type { RunSettings } from '../options.ts'
import type { PartitionCounts } from '../partitions/counts.ts'
import type { World } from '../world.ts'
import { awaitedSources, foreignKeySources, sourcesOf } from './lookup-order.ts'

/** How long a repartition topic whose records have no order to others counts as caught up after a check. */
const CHECKED_MS = 100
const MAX_POLL_MS = 100
/** A wait that has lasted this long polls only this often. */
const SLOW_MS = 1_000

/**
 * Returns the time as of which a task must have read a repartition topic before it processes a record that was written
 * by `time`. That is Infinity while it is unknown. The task has read the topic as of `readAsOf` so far.
 */
export type UpstreamWait = (time: number, readAsOf: number) => number

interface WorkerDeps {
  readonly world: World
  readonly client: Client
  readonly topology: Topology
  readonly counts: PartitionCounts
  readonly settings: Pick<RunSettings, 'log' | 'commitMs'>
  /** After this long without an upstream commit, a task warns. */
  readonly idleMs: number
}

/** What the tasks of a worker share. Without it, a task does not wait for others. */
interface Shared {
  readonly placements: { size(topic: string): number }
  readonly shared: {
    readonly readers: { endOffsets(partitions: readonly TopicPartition[]): Promise<readonly (number | null)[]> }
  }
}

interface Events {
  /** Ends the waits. */
  readonly signal: AbortSignal
  /** Called when a wait may have another result. */
  readonly changed: () => void
}

/** Returns the wait for each repartition topic that a task reads. */
export function upstreamWaits(
  deps: WorkerDeps & Partial<Shared> & { readonly subTopology: SubTopology },
  events: Events,
): Map<string, UpstreamWait> {
  const { world, topology, subTopology, placements, shared } = deps
  const awaited = awaitedSources(topology, subTopology)
  const waitFor = (topic: string): UpstreamWait => {
    const sources = awaited.get(topic)
    if (!sources || !placements || !shared) return (time) => Math.min(time, world.now() - CHECKED_MS)
    const commits = new UpstreamCommits({ ...deps, ...events, placements, shared }, sources)
    // The task's own end offsets come first, so that one check covers all records up to them.
    return (time, readAsOf) => (readAsOf > time ? commits.writtenBy(time) : time)
  }
  const repartitions = subTopology.sources.filter(({ role }) => role === 'repartition')
  return new Map(repartitions.map(({ topic }) => [topic, waitFor(topic)]))
}

/**
 * Returns, for each repartition topic that a task reads, the time by which it had the results of the backlog with which
 * the task started. That is Infinity while it is unknown. Until then, an upstream task that was idle at the last commit
 * may only be slow to start, so the topic must not count as idle.
 */
export function upstreamBacklogs(
  deps: WorkerDeps & Partial<Shared> & { readonly subTopology: SubTopology },
  events: Events,
): Map<string, () => number> {
  const { topology, subTopology, placements, shared } = deps
  const backlogs = new Map<string, () => number>()
  if (!placements || !shared) return backlogs
  for (const source of subTopology.sources.filter(({ role }) => role === 'repartition')) {
    const sources = sourcesOf(topology.nodes, [source]).filter(({ topic }) => topic !== source.topic)
    const commits = new UpstreamCommits({ ...deps, ...events, placements, shared }, sources)
    backlogs.set(source.topic, () => commits.writtenBy(-Infinity))
  }
  return backlogs
}

/**
 * Returns, for each topic that is joined with the result of a foreign-key join, whether that result has all rows that
 * were written before a time. The other topics that feed no such result are listed too, because they wait with it.
 */
export function foreignKeyWaits(
  deps: WorkerDeps & Partial<Shared> & { readonly subTopology: SubTopology },
  events: Events,
): Map<string, (time: number) => boolean> {
  const { topology, subTopology, placements, shared } = deps
  const waits = new Map<string, (time: number) => boolean>()
  if (!placements || !shared) return waits
  for (const [topic, sources] of foreignKeySources(topology, subTopology)) {
    const commits = new UpstreamCommits({ ...deps, ...events, placements, shared }, sources)
    waits.set(topic, (time) => sources.length === 0 || commits.writtenBy(time) < Infinity)
  }
  return waits
}

/** The poll of each worker, which all its waiting tasks share. */
const polls = new WeakMap<Shared['shared'], () => Promise<readonly NewOffset[]>>()

/** Fetches the group's offsets, at most twice in a commit interval. */
function pollOffsets({
  world,
  client,
  topology,
  settings,
  shared,
}: WorkerDeps & Shared): Promise<readonly NewOffset[]> {
  const pauseMs = Math.min(settings.commitMs / 2, MAX_POLL_MS)
  const fetch = () => sleep(world, pauseMs).then(() => client.admin.groups.offsets(topology.name))
  return getOrInsert(polls, shared, () => coalesce(fetch))()
}

/**
 * Finds out when a repartition topic has the results of all input records that were written before a time. A task
 * commits its offsets after its results, so that is when the group's offsets have reached the end offsets: first those
 * of the inputs, and then those of each repartition topic in between.
 */
class UpstreamCommits {
  private readonly deps: WorkerDeps & Shared & Events
  private readonly stages: readonly (readonly TopicPartition[])[]
  /** The end offset of each partition at the last check. A check whose ends are the same needs no commits. */
  private readonly reached = new Map<TopicPartition, number>()
  /** When the last complete check began. */
  private checkedAt = -Infinity
  /** When the commits were seen that completed that check. */
  private committedAt = -Infinity
  private isChecking = false
  private failure: { readonly error: unknown } | null = null

  /** `upstream` has the sources that feed the topic, in topological order. */
  constructor(deps: WorkerDeps & Shared & Events, upstream: readonly SourceNode[]) {
    const { counts, placements } = deps
    const stages = Map.groupBy(upstream, ({ role, topic }) => (role === 'repartition' ? topic : ''))
    const partitionsOf = (topic: string): TopicPartition[] => {
      const length = stages.has(topic) ? (counts.get(topic) ?? 0) : placements.size(topic)
      return Array.from({ length }, (_, partition) => ({ topic, partition }))
    }
    this.deps = deps
    this.stages = Array.from(stages.values(), (all) =>
      [...new Set(all.map(({ topic }) => topic))].flatMap(partitionsOf),
    )
  }

  /**
   * Returns a time by which the topic had the results of all records that were written before `time`. While that is
   * unknown, it returns Infinity, and checks in the background.
   */
  writtenBy(time: number): number {
    if (this.failure !== null) throw this.failure.error
    if (time < this.checkedAt) return this.committedAt
    if (!this.isChecking) void this.check()
    return Infinity
  }

  private async check(): Promise<void> {
    const { world, signal, changed } = this.deps
    const startedAt = world.now()
    this.isChecking = true
    try {
      for (const partitions of this.stages) await this.awaitCommits(partitions)
      this.checkedAt = startedAt
    } catch (error) {
      if (isRetriable(error)) await sleep(world, SLOW_MS, signal)
      else if (!signal.aborted) this.failure = { error }
    }
    this.isChecking = signal.aborted
    changed()
  }

  /** Resolves when the group's offsets have reached the present end offsets of partitions. */
  private async awaitCommits(partitions: readonly TopicPartition[]): Promise<void> {
    const { world, shared, settings, idleMs, signal } = this.deps
    const latest = await shared.readers.endOffsets(partitions)
    const ends = new Map(partitions.map((partition, at) => [partition, latest[at] ?? Infinity]))
    for (const [partition, end] of ends) if (this.reached.get(partition) === end) ends.delete(partition)
    const startedAt = world.now()
    let [position, warnAt] = ['', Infinity]
    while (ends.size > 0) {
      if (world.now() - startedAt > SLOW_MS) await this.pause(ends)
      signal.throwIfAborted()
      const commits = new Map((await pollOffsets(this.deps)).map((commit) => [nameOf(commit), commit.offset]))
      const offsetOf = (partition: TopicPartition): number => commits.get(nameOf(partition)) ?? 0
      for (const [partition, end] of ends) if (offsetOf(partition) >= end) this.reach(ends, partition)
      const lagging = Array.from(ends.keys(), (partition) => ({ ...partition, offset: offsetOf(partition) }))
      if (JSON.stringify(lagging) !== position) [position, warnAt] = [JSON.stringify(lagging), world.now() + idleMs]
      else if (world.now() >= warnAt) {
        warnAt = Infinity
        settings.log.warn(
          { ...lagging[0] },
          'a step waits for the task that processes earlier records of this partition',
        )
      }
    }
  }

  /** Sleeps, and then gives up the records that no longer exist, because no task will commit their offsets. */
  private async pause(ends: Map<TopicPartition, number>): Promise<void> {
    const { world, client, signal } = this.deps
    await sleep(world, SLOW_MS, signal)
    signal.throwIfAborted()
    const partitions = [...ends.keys()]
    const earliest = await client.admin.partitionOffsets(partitions, 'earliest')
    const latest = await client.admin.partitionOffsets(partitions, 'latest')
    for (const [at, partition] of partitions.entries()) {
      const end = Math.min(ends.get(partition) as number, latest[at] ?? Infinity)
      ends.set(partition, end)
      if ((earliest[at] ?? 0) >= end) this.reach(ends, partition)
    }
  }

  private reach(ends: Map<TopicPartition, number>, partition: TopicPartition): void {
    this.reached.set(partition, ends.get(partition) as number)
    this.committedAt = this.deps.world.now()
    ends.delete(partition)
  }
}

function nameOf({ topic, partition }: TopicPartition): string {
  return `${topic} ${partition}`
}
