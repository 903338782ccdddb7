import { isDeepStrictEqual } from 'node:util'
import type { CallOptions, ConsumedRecord } from '@millrace/client'
import type { SourceNode } from '../../graph/node.ts'
import {
  hashingSink,
  isPerPartition,
  type KeyGroup,
  keyGroups,
  placedSources,
  type Placement,
  placementOf,
  topicsOf,
  type TopicPlacements,
} from '../../graph/placement.ts'
import { type SubTopology, topologyTopic } from '../../graph/topology.ts'
import type { CommitRecord } from '../commit/outputs.ts'
import { coalesce } from '../coalesce.ts'
import { leaderless } from '../input/logs.ts'
import { findTopics } from '../topics.ts'
import { storeProposal, withProposal } from '../versions/stored-topology.ts'
import type { World } from '../world.ts'
import { type PlanDeps, readPlacements } from './choose-placement.ts'
import { countPartitions, type Plan, refusal } from './counts.ts'
import { canonicalEncoding, findTasks, keyEncoder, partitionBy } from './key-encoder.ts'

/** How long a commit waits for the partition counts. */
const CONFIRM_MS = 30_000

/** Stops a task whose uncommitted work may lack records, because its keys are now in other partitions too. */
export class OutdatedTask extends Error {
  override readonly name = 'OutdatedTask'
}

/** A worker's copy of the stored placements, which decides for each record which task processes it. */
export class Placements {
  /** Counts the changes of the partitions that the tasks must read. A task commits only within one revision. */
  revision = 0
  private readonly deps: PlanDeps & { readonly world: World }
  private readonly groups: ReadonlyMap<string, KeyGroup>
  private readonly inputs: readonly string[]
  /** For each repartition topic whose records the producer would misplace, the placement that they follow instead. */
  private readonly routes = new Map<string, Placement>()
  private readonly findInputs = coalesce(() => findTopics(this.deps.client, this.inputs, { timeoutMs: CONFIRM_MS }))
  private plan: Plan = { placements: {}, sizes: new Map() }
  /** The end offset of the topology's topic when it was last read. */
  private readUntil = -1

  constructor(deps: PlanDeps & { readonly world: World }) {
    this.deps = deps
    this.groups = new Map(keyGroups(deps.topology.parts).flatMap((own) => topicsOf(own).map((topic) => [topic, own])))
    const sources = deps.topology.parts.flatMap((part) => part.sources)
    this.inputs = sources.flatMap(({ role, topic }) => (role === 'repartition' ? [] : topic))
  }

  get all(): TopicPlacements {
    return this.plan.placements
  }

  /** Returns the placement of an input, unless each of its partitions has a task of its own. */
  of(topic: string): Placement | undefined {
    const placement = placementOf(this.plan.placements, topic)
    return placement?.generation === undefined || isPerPartition(placement, this.groups.get(topic))
      ? undefined
      : placement
  }

  /** Whether each task reads all partitions of an input, and there are several. */
  isMerged(topic: string): boolean {
    const placement = this.of(topic)
    return placement !== undefined && placement.isDeclared !== true && this.size(topic) > 1
  }

  /** Tasks that have taken over the partitions of others mark their watermarks with new IDs, which start afresh. */
  markerSuffix({ sources }: SubTopology): string {
    const counts = sources.map(({ topic }) => this.of(topic)).flatMap((own) => (own?.isNarrowed ? own.partitions : []))
    return counts.length === 0 ? '' : `/${counts.join()}`
  }

  /** The number of partitions that a topic had at the last `adopt`, or Infinity if the worker does not read it. */
  size(topic: string): number {
    return this.plan.sizes.get(topic) ?? Infinity
  }

  /** Stores what a plan adds, unless another worker has decided first. Returns the resulting count of each topic. */
  async adopt({ placements: proposal, sizes }: Plan): Promise<Map<string, number>> {
    const { world, client, topology } = this.deps
    const stored = await readPlacements(this.deps)
    const isNew = !isDeepStrictEqual(withProposal(stored, proposal), stored)
    const placements = isNew ? await storeProposal(client, topology.name, { id: world.uuid(), proposal }) : stored
    const counts = countPartitions(topology, { placements, sizes })
    this.plan = { placements, sizes }
    this.revision++
    this.routes.clear()
    for (const [topic, group] of this.groups) {
      const [first] = placedSources(topology, group, counts.get(topicsOf(group)[0] ?? '') ?? 1)
      const placement = placementOf(placements, first?.placedAs ?? '')
      if (placement !== undefined && this.needsRouting(topic, placement)) this.routes.set(topic, placement)
    }
    return counts
  }

  /** Whether another worker has changed the placement of an input. Rejects if that cannot be told. */
  async isOutdated(options?: CallOptions): Promise<boolean> {
    const { client, topology } = this.deps
    const topic = topologyTopic(topology.name)
    const [end] = await client.admin.partitionOffsets([{ topic, partition: 0 }], 'latest', options)
    if (typeof end !== 'number') throw leaderless(topic, 0)
    if (end === this.readUntil) return false
    const stored = await readPlacements(this.deps)
    const generation = (all: TopicPlacements, input: string): number => placementOf(all, input)?.generation ?? 0
    if (this.inputs.some((input) => generation(stored, input) > generation(this.all, input))) return true
    this.readUntil = end
    return false
  }

  /**
   * Rejects with `OutdatedTask` unless the inputs are still as they were in a revision. The check begins after the
   * call, so no record that a task has read by then can have overtaken one in a partition that it does not know of.
   */
  async confirm(revision: number): Promise<void> {
    const hasGrown = (await this.findInputs()).some(({ name, partitions }) => partitions.length > this.size(name))
    if (hasGrown || revision !== this.revision) throw new OutdatedTask()
  }

  /** Returns the partition of the task that has a key's state, or undefined if the producer's choice decides. */
  async partitionOfKey({ topic }: SourceNode, key: unknown): Promise<number | undefined> {
    const placement = this.of(topic) ?? this.routes.get(topic)
    if (placement === undefined) return undefined
    const encode = await keyEncoder(this.sourceOf(topic), placement)
    return partitionBy(placement.partitioner, encode(key), placement.partitions)
  }

  /** Returns the task of each record of a topic that has a placement. */
  async tasksOf(topic: string, records: Parameters<typeof findTasks>[2]): Promise<number[]> {
    const placement = this.of(topic) ?? this.routes.get(topic)
    if (placement === undefined) throw new OutdatedTask()
    return findTasks(this.sourceOf(topic), placement, records)
  }

  /** Rejects if a key is not where the declared partitioner of an input puts it. */
  async check(topic: string, records: readonly ConsumedRecord[]): Promise<void> {
    const { isDeclared, partitioner, partitions } = this.of(topic) ?? {}
    if (isDeclared !== true || partitioner === 'custom' || partitions === 1) return
    const tasks = await this.tasksOf(topic, records)
    const stray = records.find(({ partition }, at) => tasks[at] !== partition)
    if (stray === undefined) return
    throw refusal(
      `The key at offset ${stray.offset} of topic ${topic} partition ${stray.partition} is not where the declared partitioner ${partitioner} puts it. A JSON key must have no spaces, and its fields must be sorted.`,
      `Remove the option partitioner from ${topic}: the tasks then read all partitions, and keep their state.`,
    )
  }

  /** Sends the records of repartition topics to the tasks that have the state of their keys. */
  async route(records: readonly CommitRecord[]): Promise<readonly CommitRecord[]> {
    let all = records
    for (const topic of this.routes.keys()) {
      const isRouted = (record: CommitRecord): boolean => record.topic === topic && record.key !== null
      const own = all.filter(isRouted).map((record) => ({ ...record, partition: 0 }))
      if (own.length === 0) continue
      const tasks = (await this.tasksOf(topic, own)).values()
      all = all.map((record) => (isRouted(record) ? { ...record, partition: tasks.next().value as number } : record))
    }
    return all
  }

  /** A sink leaves the partition to murmur2, of a key's bytes or of its `partitionKey`, which has sorted fields. */
  private needsRouting(topic: string, placement: Placement): boolean {
    const { partitions, partitioner, encoding, fields, isSpaced, isAscii } = placement
    const sink = hashingSink(this.deps.topology, topic)
    if (sink === undefined || partitions === 1 || partitioner === 'custom') return false
    if (partitioner !== 'murmur2' || (fields ?? isSpaced ?? isAscii) !== undefined) return true
    const canonical = canonicalEncoding(this.sourceOf(topic).key).encoding
    return encoding !== undefined && (sink.partitionKey === undefined || encoding !== canonical)
  }

  /** Returns the source whose format decodes the keys of a topic for its placement. */
  private sourceOf(topic: string): SourceNode {
    const sources = this.groups.get(topic)?.sources ?? this.deps.topology.parts.flatMap((part) => part.sources)
    return sources.find((source) => source.topic === topic) as SourceNode
  }
}
