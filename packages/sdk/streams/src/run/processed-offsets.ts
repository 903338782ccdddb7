import { hash } from 'node:crypto'
import { MillraceError } from '@millrace/base'
import type { Client, NewOffset, NewTopic } from '@millrace/client'
import { ANY_TIME, describe, type NodeDescription } from '../graph/describe.ts'
import { listed } from '../graph/difference.ts'
import type { History } from '../graph/history.ts'
import { Lineage } from '../graph/lineage.ts'
import type { Part, Topology } from '../graph/topology.ts'
import type { InputPlace } from './input.ts'
import { type About, aboutIn, type ChangelogHashes, metadataOf } from './offset-metadata.ts'
import type { CommitRecord, Outputs } from './outputs.ts'
import type { StatePosition } from './state.ts'
import type { TopicOrigins } from './topic-origins.ts'

/** The topic that has a copy of each committed offset whose records reach a state store. A task may have to read all of it, so its segments are small. */
export function processedTopic(application: string): NewTopic {
  const configs = { 'cleanup.policy': 'compact', 'segment.bytes': String(8 * 1024 * 1024), ...ANY_TIME }
  return { name: `${application}-topology-offsets`, partitions: 1, configs }
}

interface Processed extends NewOffset {
  /** The IDs of the changelogs that the records before the offset have reached. It does not cover changelogs created since. */
  readonly states: readonly string[]
}

export interface ProcessedParts {
  readonly client: Client
  readonly topology: Topology
  readonly part: Part
  readonly partition: number
  readonly since: History['since']
  readonly origins: TopicOrigins
}

/**
 * Which input records a task has applied to the application's state: to its own, or through internal topics to that of other tasks. The group's offsets
 * record the same, until they are reset, are deleted or expire.
 *
 * Workers of earlier versions of this library commit without it. So these offsets are only a lower bound for where a task resumes.
 */
export class ProcessedOffsets {
  private readonly parts: ProcessedParts
  private readonly lineage: Lineage
  /** By step that the task feeds: the id of its first changelog. */
  private readonly ids: ReadonlyMap<string, string>
  private readonly topic: string
  private written: Promise<ReadonlyMap<string, Processed>> | undefined

  private constructor(parts: ProcessedParts, lineage: Lineage, ids: ReadonlyMap<string, string>) {
    this.parts = parts
    this.lineage = lineage
    this.ids = ids
    this.topic = processedTopic(parts.topology.name).name
  }

  static async open(parts: ProcessedParts): Promise<ProcessedOffsets> {
    const { client, topology, part } = parts
    const lineage = new Lineage(describe(topology))
    const steps = lineage.fedBy(part.sources.map(({ topic }) => topic))
    const changelogs = steps.map((step) => firstChangelog(topology, step))
    const found = steps.length === 0 ? [] : await client.admin.describeTopics(changelogs)
    const ids = new Map(found.map(({ name, topicId }) => [name, topicId]))
    return new ProcessedOffsets(
      parts,
      lineage,
      new Map(steps.map(({ name }, at) => [name, ids.get(changelogs[at] ?? '') ?? ''])),
    )
  }

  /** Whether the records of the task reach a state store. */
  get feedsState(): boolean {
    return this.ids.size > 0
  }

  /** The last commit of an input whose records are in the current state. It can belong to an earlier topic with that name. */
  async lastOf(topic: string): Promise<NewOffset | undefined> {
    const last = this.feedsState ? (await (this.written ??= this.read())).get(topic) : undefined
    return last !== undefined && this.isOfPresentState(last) ? last : undefined
  }

  /** For the commits of an input. Undefined if its records reach no state. */
  changelogsOf(topic: string): ChangelogHashes | undefined {
    const steps = this.lineage.fedBy([topic])
    return steps.length === 0 ? undefined : [hashOf(steps.map(({ name }) => name)), hashOf(this.idsOf(steps))]
  }

  /** Throws if the last commit of an input had the same steps with different changelogs. A worker recreates missing ones, so their state would be empty. */
  async checkChangelogs(topic: string, { changelogs: before, version = 0 }: About): Promise<void> {
    const present = this.changelogsOf(topic)
    if (before === undefined || before[0] !== present?.[0] || before[1] === present[1]) return
    const fed = this.lineage.fedBy([topic])
    if (before[1] === hashOf([...(await this.idsByFormerId(fed)).keys()])) return
    const steps = fed.map(({ name }) => name)
    if (steps.every((step) => (this.parts.since[step] ?? 0) <= version)) throw lostChangelog(topic, steps)
  }

  /**
   * Throws unless a commit that was copied from another cluster is the last one in the copied state. A failover leaves offsets and changelogs that
   * end at different moments.
   */
  async checkCopied(commit: NewOffset): Promise<void> {
    const last = await this.lastOf(commit.topic)
    if (last !== undefined && last.offset !== commit.offset) throw copiedApart(commit, last)
  }

  /** Wraps the outputs, so that they write the offsets of each commit after its changes. */
  writingTo(outputs: Outputs): Outputs {
    if (!this.feedsState) return outputs
    const { topic, parts, lineage } = this
    const states = new Map(
      parts.part.sources.map((source) => [source.topic, this.idsOf(lineage.fedBy([source.topic]))]),
    )
    const recordOf = (offset: NewOffset): CommitRecord => ({
      topic,
      partition: 0,
      key: Buffer.from(`${offset.topic}-${offset.partition}`),
      timestamp: Date.now(),
      value: Buffer.from(JSON.stringify({ ...offset, states: states.get(offset.topic) ?? [] } satisfies Processed)),
    })
    return {
      begin: () => outputs.begin(),
      close: () => outputs.close(),
      commit: async (commit) => {
        const sent = await outputs.commit({ ...commit, changes: [...commit.changes, commit.offsets.map(recordOf)] })
        return sent.filter((one) => one.topic !== topic)
      },
    }
  }

  /**
   * The last commits of the inputs for which the group has none, because their offsets were reset or have expired. `places` are where the task would resume.
   * Rejects if a step has already counted records from there on.
   */
  async recall(
    places: readonly InputPlace[],
    { topicIds, position }: { readonly topicIds: Readonly<Record<string, string>>; readonly position: StatePosition },
  ): Promise<NewOffset[]> {
    if (!this.feedsState || places.length === 0) return []
    const written = await (this.written ??= this.read())
    return places.flatMap((place) => {
      const last = written.get(place.topic)
      const isSame = (one: Processed): boolean => aboutIn(one).id === topicIds[place.topic]
      // After a worker of an earlier version of this library, the local state is ahead of the topic.
      const known = [last ?? [], onDisk(place, position) ?? []].flat().filter(isSame)
      for (const one of known.toSorted((a, b) => b.offset - a.offset)) {
        const counting = this.containing(one, this.lineage.countingFrom(place.topic))
        if (place.offset < one.offset && counting.length > 0) throw countsTwice(place, one, counting)
      }
      if (last === undefined || !this.isOfPresentState(last)) return []
      // With the stored watermark, the replayed records would be late.
      return [isSame(last) && place.offset >= last.offset ? last : { ...last, metadata: metadataOf([], aboutIn(last)) }]
    })
  }

  /** False if the changelogs were deleted since: those of the task, or if it has none, those downstream. */
  private isOfPresentState({ topic, states }: Processed): boolean {
    const fed = this.lineage.fedBy([topic])
    const own = fed.filter(({ name }) => this.parts.part.steps.some((step) => step.name === name))
    return this.idsOf(own.length > 0 ? own : fed).some((id) => states.includes(id))
  }

  /** The names of the steps whose current state includes the records. */
  private containing(last: Processed, steps: readonly NodeDescription[]): string[] {
    const { version = 0 } = aboutIn(last)
    const has = (step: string): boolean =>
      last.states.includes(this.ids.get(step) ?? '') && (this.parts.since[step] ?? 0) <= version
    return steps.map(({ name }) => name).filter(has)
  }

  private idsOf(steps: readonly NodeDescription[]): string[] {
    return steps.flatMap(({ name }) => this.ids.get(name) ?? [])
  }

  /** The IDs of the changelogs of these steps, by the IDs that they had before a migration. */
  private async idsByFormerId(steps: readonly NodeDescription[]): Promise<Map<string, string>> {
    const { origins, topology } = this.parts
    const ids = new Map<string, string>()
    for (const step of steps) {
      const id = this.ids.get(step.name) ?? ''
      ids.set((await origins.formerId(firstChangelog(topology, step))) ?? id, id)
    }
    return ids
  }

  /** A commit from before a migration, with the present IDs of its topic and its changelogs. */
  private async translate(last: Processed): Promise<Processed> {
    const { client, origins, part } = this.parts
    if (!part.sources.some(({ topic }) => topic === last.topic) || this.isOfPresentState(last)) return last
    const ids = await this.idsByFormerId(this.lineage.fedBy([last.topic]))
    const { topicId } = await client.admin.describeTopic(last.topic)
    return origins.translate({ ...last, states: last.states.map((id) => ids.get(id) ?? id) }, topicId)
  }

  /** By topic. */
  private async read(): Promise<ReadonlyMap<string, Processed>> {
    const { client, partition } = this.parts
    await this.checkHidden()
    const found = new Map<string, Processed>()
    for await (const { key, value } of client.consumer({ assign: [{ topic: this.topic }], until: 'end' })) {
      if (key === null || value === null || !Buffer.from(key).toString().endsWith(`-${partition}`)) continue
      const last = JSON.parse(Buffer.from(value).toString()) as Processed
      found.set(last.topic, last)
    }
    for (const [topic, last] of found) found.set(topic, await this.translate(last))
    return found
  }

  /** All tasks share the partition, so a transaction that another one has left open hides the later commits of this one. Rejects until it completes. */
  private async checkHidden(): Promise<void> {
    const { client, part, partition } = this.parts
    const place = { topic: this.topic, partition: 0 }
    const [stable] = await client.admin.partitionOffsets([place], 'last-stable')
    if (typeof stable !== 'number') throw unreadable(this.topic, 'it has no leader')
    const keys = new Set(part.sources.map(({ topic }) => `${topic}-${partition}`))
    const assign = [{ ...place, from: { offset: stable } }]
    for await (const { key } of client.consumer({ assign, until: 'end', committedOnly: false }))
      if (key !== null && keys.has(Buffer.from(key).toString()))
        throw unreadable(this.topic, `a transaction at offset ${stable} is still open`)
  }
}

function firstChangelog({ name }: Topology, { stores: [first] }: NodeDescription): string {
  return `${name}-${first}-changelog`
}

function hashOf(texts: readonly string[]): string {
  return hash('sha256', texts.toSorted().join(), 'base64url').slice(0, 8)
}

function copiedApart({ topic, partition, offset }: NewOffset, last: NewOffset): MillraceError {
  return new MillraceError(
    'REQUEST_REFUSED',
    `The offsets and the state of the application were copied from another cluster at different moments, as in a failover. The task would resume at offset ${offset} of topic ${topic} partition ${partition}, but its state ends at offset ${last.offset}.`,
    { fix: 'Delete the group and all internal topics of the application: it then starts over.' },
  )
}

function unreadable(topic: string, why: string): MillraceError {
  return new MillraceError('REQUEST_REFUSED', `Cannot read the last commit of the task from ${topic}: ${why}.`, {
    retriable: true,
    fix: 'Wait: the task retries automatically.',
  })
}

/** Earlier versions of this library wrote it only to the local state. */
function onDisk({ topic, partition }: InputPlace, { offsets, topicIds }: StatePosition): Processed | null {
  const offset = offsets[topic]
  if (offset === undefined) return null
  return {
    topic,
    partition,
    offset,
    metadata: metadataOf([], { id: topicIds[topic] }),
    states: Object.values(topicIds),
  }
}

function lostChangelog(topic: string, steps: readonly string[]): MillraceError {
  return new MillraceError(
    'REQUEST_REFUSED',
    `A changelog of ${steps.join(' or ')} was deleted, but the group still has offsets of topic ${topic}. The state would lack the records before them.`,
    {
      fix: 'To continue without that state, rename the step and add the old name to dropState. Or delete the group and all internal topics of the application: it then starts over.',
    },
  )
}

function countsTwice(
  { topic, partition, offset }: InputPlace,
  last: NewOffset,
  steps: readonly string[],
): MillraceError {
  return new MillraceError(
    'REQUEST_REFUSED',
    `The offsets of the group were reset or have expired. The task would resume at offset ${offset} of topic ${topic} partition ${partition}, but the state of ${listed(steps)} contains the records before offset ${last.offset}. They would be counted twice.`,
    {
      fix: `Set the offset of the group to ${last.offset} or more. To recompute a step from earlier records, rename it and add the old name to dropState.`,
    },
  )
}
