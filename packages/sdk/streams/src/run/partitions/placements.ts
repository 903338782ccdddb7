import { isDeepStrictEqual } from 'node:util'
import { type Logger, MillraceError } from '@millrace/base'
import type { ConsumedRecord } from '@millrace/client'
import { describe } from '../../graph/describe.ts'
import { Lineage } from '../../graph/lineage.ts'
import { formatList } from '../../graph/difference.ts'
import type { SourceNode } from '../../graph/node.ts'
import {
  inputsOfGroup,
  type KeyGroup,
  keyGroups,
  type Placement,
  placementOf,
  topicsOf,
  type TopicPlacements,
  withProposal,
} from '../../graph/placement.ts'
import { topologyTopic } from '../../graph/topology.ts'
import type { CommitRecord } from '../commit/outputs.ts'
import { checkGrowth, checkTopics, findTopics, misaligned, type PartitionCounts } from '../topics.ts'
import { storedVersion, storeProposal } from '../versions/stored-topology.ts'
import type { World } from '../world.ts'
import { type ChoiceDeps, choosePlacements, isCandidate, MAX_TASKS_FOR_STRAYS } from './choose-placement.ts'
import { hashOf, KeyEncoder } from './key-encoder.ts'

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
    const partitions = counts.get(inputsOfGroup(group)[0]?.topic ?? '')
    if (partitions === undefined) continue
    placements = withProposal(placements, await choosePlacements(deps, { group, stored, sizes, partitions }))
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
  /** The repartition topics whose writers follow the placement of an input. See `route`. */
  private readonly routed: readonly string[]
  private readonly warnings = new Set<string>()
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
    // State must stay where it is when a version adds or removes the join. Subscriptions exist only with their join.
    const placesState = (topic: string): boolean =>
      lineage
        .fedBy([topic])
        .some(({ name, type }) => type !== 'answer' && this.groupOf(topic)?.steps.some((step) => step.name === name))
    this.routed = lineage.topics.filter(
      (topic) => lineage.repartitions.has(topic) && this.placedInput(topic) !== undefined && !placesState(topic),
    )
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
      const behind = Object.entries(all).filter(([topic]) => isBehind(topic) && sizes.has(topic))
      this.sizes = new Map([
        ...sizes,
        ...behind.map(([topic, own]) => [topic, Math.min(own.partitions, sizes.get(topic) ?? 0)] as const),
      ])
      this.revision++
      return all
    })
    return new Map(Array.from(counts, ([topic, count]) => [topic, this.of(topic)?.partitions ?? count]))
  }

  /** Applies the decisions of other workers. A failed check is repeated by the next call. */
  async refresh(): Promise<void> {
    const { client, topology } = this.deps
    if (!this.inputs.some((topic) => this.size(topic) > 1 && this.of(topic)?.isScattered !== true)) return
    const partitions = [{ topic: topologyTopic(topology.name), partition: 0 }]
    const [end] = await client.admin.partitionOffsets(partitions, 'latest', { timeoutMs: CHECK_MS }).catch(() => [])
    if (typeof end !== 'number' || end === this.readUntil) return
    await this.update(async (stored) => withProposal(stored, this.all))
    this.readUntil = end
  }

  /**
   * Rejects with `OutdatedTask` unless the inputs are still as they were in a revision. The check begins after the
   * call, so no record that a task has read by then can have overtaken one in a partition that it does not know of.
   */
  async confirm(revision: number): Promise<void> {
    this.nextCheck ??= this.checking.then(() => {
      const check = this.hasGrown()
      this.nextCheck = null
      this.checking = check.catch(() => undefined)
      return check
    })
    if ((await this.nextCheck) || revision !== this.revision) throw new OutdatedTask()
  }

  /** The inputs whose records the tasks of this worker process without looking at their keys. */
  get unplaced(): string[] {
    return this.inputs.filter((topic) => this.of(topic) === undefined)
  }

  /** Whether the records of a topic must pass `select`. */
  decidesOn(topic: string): boolean {
    const placed = this.placedInput(topic)
    return (
      placed !== undefined &&
      this.size(placed) > 1 &&
      (this.of(placed) ?? { partitioner: 'unknown' }).partitioner !== 'unknown'
    )
  }

  /** Returns the partition of the task that has a key's state, or undefined if the topic has no such placement. */
  async partitionOfKey(source: SourceNode, key: unknown): Promise<number | undefined> {
    const placement = this.of(source.topic)
    if (placement === undefined || !isCandidate(placement)) return undefined
    return (
      hashOf(placement.partitioner, await (await this.encoder(source, placement)).ofKey(key)) % placement.partitions
    )
  }

  /**
   * Returns the records of one partition that belong to the task of `partition`. If the task reads only that partition
   * and finds a record of another task, all tasks must read all partitions, and this one is outdated.
   */
  async select(
    from: string,
    records: readonly ConsumedRecord[],
    { partition, readsAll }: { readonly partition: number; readonly readsAll: boolean },
  ): Promise<readonly ConsumedRecord[]> {
    const [source, group, topic = from] = [this.keySource(from), this.groupOf(from), this.placedInput(from)]
    const isOpen = topic === from && this.of(topic)?.partitioner === undefined
    if (group !== undefined && isOpen && records.some(({ key }) => key !== null)) await this.decide(group, records)
    const placement = this.of(topic)
    if (placement === undefined) throw new OutdatedTask()
    const { partitions } = placement
    if (!isCandidate(placement)) return records.filter((record) => record.partition % partitions === partition)
    const keys = await (await this.encoder(source, placement)).ofRecords(records)
    const own = records.filter((record, at) => {
      const key = keys[at]
      return (key ? hashOf(placement.partitioner, key) : record.partition) % partitions === partition
    })
    if (readsAll || own.length === records.length) return own
    if (source.role !== 'repartition') {
      if (partitions <= MAX_TASKS_FOR_STRAYS || (await this.hasGrown())) return this.scatter(topic, placement)
      const problem = `${topic} has records outside the partitions of their keys, and too many partitions for each task to read them all`
      if (this.deps.settings.strictGuards) throw tooManyTasks(problem)
      this.warnOnce(
        `${problem}, so these records do not meet the state of their keys: check the producers' partitioners`,
      )
    } else if (this.routed.includes(from))
      // These records were written without `route`. A stop would be permanent, although all later ones are right.
      this.warnOnce(
        `an earlier release or version wrote records to other partitions of ${from} than those of their keys in ${topic}, so they miss their rows`,
      )
    else throw misaligned(this.deps.topology.name, from, topic)
    return records
  }

  /**
   * Sends the records that look up the rows of an input through a repartition topic to the tasks that have these rows.
   */
  async route(records: readonly CommitRecord[]): Promise<readonly CommitRecord[]> {
    let all = records
    for (const topic of this.routed) {
      const placement = this.of(this.placedInput(topic) as string)
      if (placement === undefined || !isCandidate(placement) || placement.partitions === 1) continue
      // The producer chooses the same partitions.
      if (placement.partitioner === 'murmur2' && placement.encoding === undefined) continue
      const own = all.filter((record) => record.topic === topic)
      if (own.length === 0) continue
      const keys = await (await this.encoder(this.keySource(topic), placement)).ofRecords(own)
      let at = 0
      all = all.map((record) => {
        const key = record.topic === topic ? keys[at++] : null
        return key ? { ...record, partition: hashOf(placement.partitioner, key) % placement.partitions } : record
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

  /** Returns the input whose placement applies to a topic. For a repartition topic, that is an input that it joins. */
  private placedInput(topic: string): string | undefined {
    if (this.inputs.includes(topic)) return topic
    const hasChosenPartitions = this.deps.topology.nodes.some(
      (node) => node.kind === 'sink' && node.topic === topic && node.partitionOf !== undefined,
    )
    const group = hasChosenPartitions ? undefined : this.groupOf(topic)
    return group && inputsOfGroup(group)[0]?.topic
  }

  private warnOnce(message: string): void {
    if (!this.warnings.has(message)) this.deps.settings.log.warn({}, message)
    this.warnings.add(message)
  }

  private async hasGrown(): Promise<boolean> {
    if (this.feeding.length === 0) return false
    const [present] = await Promise.all([
      findTopics(this.deps.client, this.feeding, { timeoutMs: CONFIRM_MS }),
      this.refresh(),
    ])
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

  /** Chooses the partitioner of a group whose inputs had no keys when the worker started. */
  private decide(group: KeyGroup, seen: readonly ConsumedRecord[]): Promise<void> {
    return this.update(async (stored) => {
      const { sizes } = this
      const known = withProposal(stored, this.all)
      const { partitions } = placementOf(known, inputsOfGroup(group)[0]?.topic ?? '') as Placement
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
      formatList(Object.keys(all).filter((topic) => holds(all[topic]) && !holds(placementOf(stored, topic))))
    const [scattered, unknown] = [having((own) => !!own?.isScattered), having((own) => own?.partitioner === 'unknown')]
    if (scattered !== '')
      settings.log.warn(
        {},
        `keys of ${scattered} are outside the partitions that have their state, so each task now reads all partitions for its keys`,
      )
    if (unknown !== '')
      settings.log.warn(
        {},
        `no known partitioner explains the keys of ${unknown}, so their state is kept per partition: equal keys in different partitions do not meet, and partitions cannot be added`,
      )
    return all
  }
}

function tooManyTasks(problem: string): MillraceError {
  return new MillraceError('CONFIG_INVALID', `${problem}.`, {
    fix: 'For exact results, process the input again in a renamed application with `repartition` before its first stateful step. To process these records apart from the state of their keys, run without strictGuards.',
  })
}
