import { isDeepStrictEqual } from 'node:util'
import type { Logger } from '@millrace/base'
import type { ConsumedRecord } from '@millrace/client'
import { describe } from '../../graph/describe.ts'
import { Lineage } from '../../graph/lineage.ts'
import { formatList } from '../../graph/difference.ts'
import type { SourceNode } from '../../graph/node.ts'
import {
  hashingSink,
  inputsOfGroup,
  type KeyGroup,
  keyGroups,
  placedSources,
  type Placement,
  placementOf,
  topicsOf,
  type TopicPlacements,
  withProposal,
} from '../../graph/placement.ts'
import { topologyTopic } from '../../graph/topology.ts'
import type { CommitRecord } from '../commit/outputs.ts'
import { checkGrowth, checkTopics, findTopics, type PartitionCounts } from '../topics.ts'
import { storedVersion, storeProposal } from '../versions/stored-topology.ts'
import type { World } from '../world.ts'
import { type ChoiceDeps, choosePlacements, isCandidate } from './choose-placement.ts'
import { type Keyed, KeyEncoder, partitionBy } from './key-encoder.ts'
import { checkMergedTasks } from './merged-tasks.ts'
import { orderedInputs, placeOrdered } from './ordered-inputs.ts'

/** How long a check waits for the end offset of the topology's topic. */
const CHECK_MS = 1_000
/** How long a commit waits for the partition counts. */
const CONFIRM_MS = 30_000

export interface PlacementsDeps extends ChoiceDeps {
  readonly world: World
  readonly settings: ChoiceDeps['settings'] & { readonly log: Logger }
}

/** The placements that a worker would use now, and the partition counts of the topics. */
export interface Plan {
  readonly placements: TopicPlacements
  readonly sizes: PartitionCounts
}

/** Stops a task whose uncommitted work may lack records, because its keys are now in other partitions too. */
export class OutdatedTask extends Error {
  override readonly name = 'OutdatedTask'
}

/** Completes the stored placements for the present topics, without storing anything. */
export async function planPlacements(deps: PlacementsDeps, stored: TopicPlacements = {}): Promise<Plan> {
  const { existing: sizes, counts } = await checkTopics(deps.client, deps.topology, { placements: stored })
  let placements = stored
  for (const group of keyGroups(deps.topology.parts)) {
    const partitions = counts.get(topicsOf(group)[0] ?? '')
    if (partitions === undefined) continue
    const facts = { group, stored, sizes, partitions }
    await checkMergedTasks(deps, facts)
    placements = withProposal(placements, await choosePlacements(deps, facts))
  }
  for (const topic of orderedInputs(describe(deps.topology), keyGroups(deps.topology.parts))) {
    const placement = await placeOrdered(deps, { topic, partitions: sizes.get(topic) ?? 1 }, stored)
    placements = withProposal(placements, { [topic]: placement })
  }
  return { placements, sizes }
}

/** A worker's copy of the stored placements, which decides for each record which task processes it. */
export class Placements {
  /** Counts the changes of the partitions that the tasks must read. A task commits only within one revision. */
  revision = 0
  /** Called after a topic has become scattered. */
  onScattered: () => void = () => {}
  private readonly deps: PlacementsDeps
  private readonly groups: readonly KeyGroup[]
  private readonly inputs: readonly string[]
  /** The inputs that feed state, directly or through repartition topics. */
  private readonly feeding: readonly string[]
  private readonly ordered: readonly string[]
  /** For each repartition topic, the name of the placement that its writers follow. See `route`. */
  private readonly routes = new Map<string, string>()
  private readonly warnedOf = new Set<string>()
  private readonly encoders = new Map<string, KeyEncoder>()
  private all: TopicPlacements = {}
  private sizes: PartitionCounts = new Map()
  /** The end offset of the topology's topic when it was last read. */
  private readUntil = -1
  private updating: Promise<unknown> = Promise.resolve()
  /** The last check for added partitions that has begun, and the one that waits for it. */
  private checking: Promise<unknown> = Promise.resolve()
  private nextCheck: Promise<boolean> | null = null

  constructor(deps: PlacementsDeps) {
    this.deps = deps
    this.groups = keyGroups(deps.topology.parts)
    const lineage = new Lineage(describe(deps.topology))
    this.inputs = lineage.topics.filter((topic) => !lineage.repartitions.has(topic))
    this.feeding = this.inputs.filter((topic) => this.groupOf(topic) !== undefined || lineage.fedBy([topic]).length > 0)
    this.ordered = orderedInputs(describe(deps.topology), this.groups)
  }

  /**
   * Returns the placement that applies to an input. A topic stays scattered when it no longer feeds state, because its
   * tasks are at different offsets in each partition. A topic that was recreated with fewer partitions has none.
   */
  of(topic: string): Placement | undefined {
    const placement = placementOf(this.all, topic)
    if (placement === undefined || this.size(topic) < placement.partitions) return undefined
    return placement.isScattered === true || this.groupOf(topic) !== undefined ? placement : undefined
  }

  /** Whether a task that reads a topic must not commit records that were written after the topic grew. */
  watches(topic: string): boolean {
    return this.of(topic) !== undefined || this.ordered.includes(topic)
  }

  /** Whether the tasks check the keys of an input even before it is scattered. */
  checksKeys(topic: string): boolean {
    return this.groupOf(topic) !== undefined
  }

  /** The number of partitions that a topic had at the last `adopt`. */
  size(topic: string): number {
    return this.sizes.get(topic) ?? 0
  }

  /**
   * Stores what a plan adds. Another worker may have decided first, so this returns the plan's `counts` with those of
   * the stored placements.
   */
  async adopt({ placements, sizes }: Plan, counts: PartitionCounts): Promise<Map<string, number>> {
    await this.update(async (stored) => {
      const all = await this.propose(stored, placements)
      // If another worker saw fewer partitions, pretend to see as few. The next check then finds the growth.
      const isBehind = (topic: string): boolean => all[topic]?.partitions !== placements[topic]?.partitions
      const behind = Object.entries(all).filter(
        ([topic, own]) => isBehind(topic) && sizes.has(topic) && !own.isProvisional,
      )
      this.sizes = new Map([
        ...sizes,
        ...behind.map(([topic, own]) => [topic, Math.min(own.partitions, sizes.get(topic) ?? 0)] as const),
      ])
      this.revision++
      return all
    })
    const { topology } = this.deps
    for (const group of this.groups)
      for (const topic of topicsOf(group).filter((own) => hashingSink(topology, own) !== undefined)) {
        const sources = placedSources(topology, group, counts.get(topic) ?? 1)
        const followed = sources.find((source) => source.topic === topic) ?? sources[0]
        if (followed !== undefined) this.routes.set(topic, followed.placedAs)
      }
    return new Map(Array.from(counts, ([topic, count]) => [topic, this.of(topic)?.partitions ?? count]))
  }

  /** Applies the decisions of other workers. A failed check is repeated by the next call. */
  async refresh(): Promise<void> {
    const { client, topology } = this.deps
    const partitions = [{ topic: topologyTopic(topology.name), partition: 0 }]
    const [end] = await client.admin.partitionOffsets(partitions, 'latest', { timeoutMs: CHECK_MS }).catch(() => [])
    if (typeof end !== 'number' || end === this.readUntil) return
    await this.update(async (stored) => withProposal(stored, this.all))
    this.readUntil = end
  }

  /**
   * Rejects with `OutdatedTask` unless the inputs are still as they were in a revision. The check begins after the
   * call, so no record that a task has read by then can have overtaken one in a partition that it does not know of.
   * Unless the worker `isAlone`, the check also asks whether another one has scattered a topic.
   */
  async confirm(revision: number, { isAlone }: { readonly isAlone: boolean }): Promise<void> {
    this.nextCheck ??= this.checking.then(() => {
      const mayScatter = (topic: string): boolean => this.decidesOn(topic) && this.of(topic)?.isScattered !== true
      const refreshed = !isAlone && this.inputs.some(mayScatter) ? this.refresh() : undefined
      const check = Promise.all([this.hasGrown(), refreshed]).then(([hasGrown]) => hasGrown)
      this.nextCheck = null
      this.checking = check.catch(() => undefined)
      return check
    })
    if ((await this.nextCheck) || revision !== this.revision) throw new OutdatedTask()
  }

  /** The inputs whose records the tasks of this worker process without looking at their keys. */
  get unplaced(): string[] {
    return this.inputs.filter((topic) => !this.watches(topic))
  }

  /** Whether the records of a topic must pass `select`. */
  decidesOn(topic: string): boolean {
    if (this.routes.has(topic))
      return this.routeOf(topic) !== undefined && inputsOfGroup(this.groupOf(topic) as KeyGroup).length > 0
    return this.size(topic) > 1 && (this.of(topic) ?? { partitioner: 'unknown' }).partitioner !== 'unknown'
  }

  /** Returns the partition of the task that has a key's state, or undefined if the topic has no such placement. */
  async partitionOfKey(source: SourceNode, key: unknown): Promise<number | undefined> {
    const find = (): Placement | undefined => this.of(source.topic) ?? this.routeOf(source.topic)
    if (isOpen(find())) await this.refresh()
    const placement = find()
    if (placement === undefined || !isCandidate(placement)) return undefined
    const bytes = await (await this.encoder(source, placement)).ofKey(key)
    return partitionBy(placement.partitioner, bytes, placement.partitions)
  }

  /**
   * Returns the records of one partition that belong to the task of `partition`. If the task reads only that partition
   * and finds a record of another task, all tasks must read all partitions, and this one is outdated.
   */
  async select(
    topic: string,
    records: readonly ConsumedRecord[],
    { partition, readsAll }: { readonly partition: number; readonly readsAll: boolean },
  ): Promise<readonly ConsumedRecord[]> {
    if (this.routes.has(topic)) return this.checkRouted(topic, records)
    await this.decide(topic, this.of(topic), records)
    const placement = this.of(topic)
    if (placement === undefined) throw new OutdatedTask()
    const tasks = await this.findTasks(topic, placement, records)
    const isOwn = (record: ConsumedRecord, at: number): boolean =>
      (tasks[at] ?? record.partition % placement.partitions) === partition
    if (readsAll) return records.filter(isOwn)
    return records.every(isOwn) ? records : this.scatter(topic, placement)
  }

  /** Sends the records of repartition topics to the tasks that have the state of their keys. */
  async route(records: readonly CommitRecord[]): Promise<readonly CommitRecord[]> {
    let all = records
    for (const topic of this.routes.keys()) {
      const before = this.routeOf(topic)
      if (before === undefined) continue
      const own = all.filter((record) => record.topic === topic)
      if (isOpen(before))
        await this.decide(
          topic,
          before,
          own.map((record) => asWritten(record, before)),
        )
      const tasks = await this.findTasks(topic, this.routeOf(topic), own)
      let at = 0
      all = all.map((record) => {
        const partition = record.topic === topic ? tasks[at++] : undefined
        return partition === undefined ? record : { ...record, partition }
      })
    }
    return all
  }

  /** Stores that a topic is scattered, which outdates the calling task. */
  async scatter(topic: string, placement: Placement): Promise<never> {
    await this.update((stored) => this.propose(stored, { [topic]: { ...placement, isScattered: true } }))
    throw new OutdatedTask()
  }

  /** Returns the source that decodes the keys of a topic for its placement. */
  keySource(topic: string): SourceNode {
    const sources = this.groupOf(topic)?.sources ?? this.deps.topology.parts.flatMap((part) => part.sources)
    return sources.find((source) => source.topic === topic) as SourceNode
  }

  /** Returns the placement for the records of a repartition topic, unless a producer's own choice is right. */
  private routeOf(topic: string): Placement | undefined {
    const placement = placementOf(this.all, this.routes.get(topic) ?? '')
    if (placement === undefined || placement.partitions === 1 || placement.partitioner === 'unknown') return undefined
    return placement.partitioner === 'murmur2' && placement.encoding === undefined ? undefined : placement
  }

  /** Returns the task of each record whose key decides on it. */
  private async findTasks(
    topic: string,
    placement: Placement | undefined,
    records: readonly Keyed[],
  ): Promise<(number | undefined)[]> {
    if (placement === undefined || !isCandidate(placement) || records.length === 0) return []
    const { partitioner, partitions } = placement
    const keys = await (await this.encoder(this.keySource(topic), placement)).ofRecords(records)
    return keys.map((key) => (key === null ? undefined : partitionBy(partitioner, key, partitions)))
  }

  /** Warns of records that were written without `route`. A stop would be permanent, although later ones are right. */
  private async checkRouted(topic: string, records: readonly ConsumedRecord[]): Promise<readonly ConsumedRecord[]> {
    const tasks = this.warnedOf.has(topic) ? [] : await this.findTasks(topic, this.routeOf(topic), records)
    if (tasks.every((task, at) => task === undefined || task === records[at]?.partition)) return records
    this.warnedOf.add(topic)
    const message = `an earlier release or version wrote records to other partitions of ${topic} than those of their keys, so they miss their rows`
    this.deps.settings.log.warn({}, message)
    return records
  }

  private async hasGrown(): Promise<boolean> {
    if (this.feeding.length === 0) return false
    const present = await findTopics(this.deps.client, this.feeding, { timeoutMs: CONFIRM_MS })
    return present.some(({ name, partitions }) => partitions.length > this.size(name))
  }

  private groupOf(topic: string): KeyGroup | undefined {
    return this.groups.find((group) => topicsOf(group).includes(topic))
  }

  private async encoder(source: SourceNode, placement: Placement): Promise<KeyEncoder> {
    const id = JSON.stringify([source.name, placement.encoding, placement.fields])
    if (!this.encoders.has(id)) this.encoders.set(id, await KeyEncoder.load(source, placement))
    return this.encoders.get(id) as KeyEncoder
  }

  /** Chooses the partitioner of a topic's group, if it has none yet and these records have its first keys. */
  private async decide(from: string, open: Placement | undefined, seen: readonly ConsumedRecord[]): Promise<void> {
    const group = isOpen(open) && seen.some(({ key }) => key !== null) ? this.groupOf(from) : undefined
    if (open === undefined || group === undefined) return
    await this.update(async (stored) => {
      const { sizes } = this
      const known = withProposal(stored, this.all)
      const { partitions } = open
      const chosen = await choosePlacements(this.deps, { group, stored: known, sizes, partitions, seen })
      for (const [topic, placement] of Object.entries(chosen))
        checkGrowth(this.deps.topology.name, { topic, size: this.size(topic), placement })
      return this.propose(stored, withProposal(known, chosen))
    })
  }

  /** Replaces the placements. Updates run one at a time, and each starts from what is stored. */
  private update(next: (stored: TopicPlacements) => Promise<TopicPlacements>): Promise<void> {
    const { client, topology } = this.deps
    const updated = this.updating.then(async () => {
      const all = await next((await storedVersion(client, topology.name))?.description.placements ?? {})
      const isNews = (topic: string): boolean =>
        placementOf(all, topic)?.isScattered === true && placementOf(this.all, topic)?.isScattered !== true
      const hasScattered = this.inputs.some(isNews)
      this.all = all
      if (hasScattered) this.revision++
      if (hasScattered) this.onScattered()
    })
    this.updating = updated.catch(() => undefined)
    return updated
  }

  private async propose(stored: TopicPlacements, proposal: TopicPlacements): Promise<TopicPlacements> {
    const { world, client, topology, settings } = this.deps
    const next = withProposal(stored, proposal)
    if (isDeepStrictEqual(next, stored)) return stored
    const all = await storeProposal(client, topology.name, { id: world.uuid(), proposal })
    const having = (holds: (placement?: Placement) => boolean): string =>
      formatList(
        Object.keys(all)
          .filter((topic) => holds(all[topic]) && !holds(placementOf(stored, topic)))
          .map((name) => name.replace(/ .*/, '')),
      )
    const [scattered, unknown] = [having((own) => !!own?.isScattered), having((own) => own?.partitioner === 'unknown')]
    if (scattered !== '')
      settings.log.warn(
        {},
        `keys of ${scattered} are outside the partitions of their tasks, so each task now reads all partitions for its keys`,
      )
    if (unknown !== '')
      settings.log.warn(
        {},
        `no known partitioner explains the keys of ${unknown}, so their state is kept per partition: equal keys in different partitions do not meet, and partitions cannot be added`,
      )
    return all
  }
}

function isOpen(placement: Placement | undefined): boolean {
  return placement !== undefined && placement.partitioner === undefined
}

/** Returns a record as it would be read if a producer chose its partition. */
function asWritten(record: CommitRecord, { partitions }: Placement): ConsumedRecord {
  const partition = record.key === null ? 0 : partitionBy('murmur2', record.key, partitions)
  return { headers: [], ...record, partition, offset: Infinity }
}
