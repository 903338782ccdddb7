// A record of a stream-table join sees the rows that were written before it, and no later ones. This file and
// `upstream-wait.ts` keep that order if a side is behind a repartition topic. See docs/internals/streams-time.md.
import type { ConsumedRecord } from '@millrace/client'
import type { Node, SourceNode } from '../../graph/node.ts'
import { inputsOf, readsTopic, storesOf, type SubTopology, type Topology } from '../../graph/topology.ts'
import { readMarker } from '../../task/event-time.ts'
import { isForeign } from '../../task/merged-watermark.ts'
import type { OutputRecord } from '../../task/task-options.ts'
import type { Task } from '../../task/task.ts'
import { NO_LIMITS, ownTime, rejectionReason, type TopicLimits, withAnyTime } from '../../task/topic-limits.ts'
import type { WrittenTopics } from '../commit/written-topics.ts'

/** Returns the sources from which rows reach the last nodes, through any repartition topics, in topological order. */
export function sourcesOf(nodes: readonly Node[], last: readonly Node[]): SourceNode[] {
  const names = new Set(last.map(({ name }) => name))
  const repartitions = new Set<string>()
  for (const node of nodes.toReversed()) {
    if (!names.has(node.name) && !(node.kind === 'sink' && repartitions.has(node.topic))) continue
    if (node.kind === 'source' && node.role === 'repartition') repartitions.add(node.topic)
    for (const input of inputsOf(node)) names.add(input.node)
  }
  return nodes.filter((node): node is SourceNode => node.kind === 'source' && names.has(node.name))
}

type JoinSides = Record<'streams' | 'tables', SourceNode[]>

/** Returns the sources of both sides of each stream-table join that reads a repartition topic and another topic. */
function joinsOf({ nodes, steps }: SubTopology): JoinSides[] {
  // Without the sinks, the search ends at the topics that the task reads.
  const own = nodes.filter(({ kind }) => kind !== 'sink')
  return steps.flatMap((step) => {
    const owners = steps.filter((other) => storesOf(other).some(({ name }) => step.reads.includes(name)))
    if (step.type !== 'lookup' || owners.length === 0) return []
    const [streams, tables] = [sourcesOf(own, [step]), sourcesOf(own, owners)]
    const all = [...streams, ...tables]
    return all.some(isRepartition) && new Set(topicsOf(all)).size > 1 ? { streams, tables } : []
  })
}

function joinedSources(subTopology: SubTopology): JoinSides {
  const joins = joinsOf(subTopology)
  return { streams: joins.flatMap(({ streams }) => streams), tables: joins.flatMap(({ tables }) => tables) }
}

/**
 * For each repartition topic of a sub-topology's stream-table joins, returns the upstream sources for whose tasks the
 * joins wait. Tasks that read what the sub-topology writes are left out, because they may be waiting for it.
 */
export function awaitedSources({ nodes, parts }: Topology, subTopology: SubTopology): Map<string, SourceNode[]> {
  const downstream = new Set([subTopology])
  for (const { sinks } of downstream)
    for (const part of parts)
      if (sinks.some(({ role, topic }) => role === 'repartition' && readsTopic(part, topic))) downstream.add(part)
  const isAwaited = ({ topic }: SourceNode): boolean => !downstream.values().some((part) => readsTopic(part, topic))
  const { streams, tables } = joinedSources(subTopology)
  const repartitions = [...streams, ...tables].filter(isRepartition)
  return new Map(repartitions.map((source) => [source.topic, sourcesOf(nodes, [source]).filter(isAwaited)]))
}

/**
 * For each topic that is joined with the result of a foreign-key join, returns all sources that the result's rows pass,
 * in topological order. They include the task's own, so the task must read these while this topic waits. A topic that
 * feeds such a result is left out, because it could wait for itself. The task's other topics get no sources.
 */
export function foreignKeySources({ nodes, parts }: Topology, subTopology: SubTopology): Map<string, SourceNode[]> {
  const joinsIn = (part: SubTopology): JoinSides[] => {
    const answers = part.steps.flatMap(({ settings, inputs }) =>
      settings['by'] === 'foreign key' ? inputs[0]?.node : [],
    )
    return joinsOf(part).filter(({ tables }) => tables.some(({ name }) => answers.includes(name)))
  }
  const upstreamOf = (joins: readonly JoinSides[]): SourceNode[] =>
    sourcesOf(
      nodes,
      joins.flatMap(({ tables }) => tables),
    )
  const joins = joinsIn(subTopology)
  if (joins.length === 0) return new Map()
  const feeding = topicsOf(upstreamOf(parts.flatMap(joinsIn)))
  const joined = topicsOf(joins.flatMap(({ streams }) => streams))
  const waiting = topicsOf(subTopology.sources).filter((topic) => !feeding.includes(topic))
  return new Map(waiting.map((topic) => [topic, joined.includes(topic) ? upstreamOf(joins) : []]))
}

/** Whether a topic feeds a stream-table join through a repartition topic, which only a single writer keeps in order. */
export function feedsLookup(topology: Topology, topic: string): boolean {
  return topology.parts.some((part) => topicsOf([...awaitedSources(topology, part).values()].flat()).includes(topic))
}

interface LookupOrderDeps {
  readonly topology: Topology
  readonly subTopology: SubTopology
  readonly counts: ReadonlyMap<string, number>
  readonly written: Pick<WrittenTopics, 'limits'>
  readonly now: () => number
  readonly task: Pick<Task, 'eventTimes'>
}

/** Orders the records of a task that runs such a join, or that writes the stream of one to a repartition topic. */
export class LookupOrder {
  private readonly deps: LookupOrderDeps
  private readonly streams: ReadonlySet<string>
  private readonly tables: ReadonlySet<string>
  /** The `tables` with several writers, whose records are not sorted by time. */
  private readonly unsorted: ReadonlySet<string>
  /** The repartition topics whose timestamps must be write times. */
  private readonly stamped: ReadonlySet<string>
  /** The timestamp of the last input record, which stands in for that of a timer's results. */
  private writtenAt = -Infinity

  private constructor(deps: LookupOrderDeps) {
    const { topology, subTopology, counts } = deps
    const { streams, tables } = joinedSources(subTopology)
    const hasSeveralWriters = (table: SourceNode): boolean =>
      sourcesOf(topology.nodes, [table]).some((source) => source !== table && (counts.get(source.topic) ?? 1) > 1)
    const allStreams = topology.parts.flatMap((part) => joinedSources(part).streams)
    const stamped = topicsOf(sourcesOf(topology.nodes, allStreams).filter(isRepartition))
    this.deps = deps
    this.tables = new Set(topicsOf(tables))
    this.streams = new Set(topicsOf(streams)).difference(this.tables)
    this.unsorted = new Set(topicsOf(tables.filter(hasSeveralWriters)))
    this.stamped = new Set(stamped.filter((topic) => subTopology.sinks.some((sink) => sink.topic === topic)))
  }

  /** Returns null if the task has no part in such a join. */
  static create(deps: LookupOrderDeps): LookupOrder | null {
    const order = new LookupOrder(deps)
    return order.streams.size > 0 || order.stamped.size > 0 ? order : null
  }

  /** Returns the record to process next: `first`, which is the first by event time, unless it needs another's row. */
  next(first: ConsumedRecord, heads: readonly ConsumedRecord[]): ConsumedRecord {
    if (isForeign(first) || (first.value === null && readMarker(first.headers) !== null)) return first
    const goesBefore = ({ topic, timestamp }: ConsumedRecord): boolean =>
      (this.tables.has(topic) && timestamp <= first.timestamp) ||
      // Until the watermark has passed the record, an earlier row of another writer can follow this one.
      (this.unsorted.has(topic) && (this.deps.task.eventTimes().get(topic) ?? -Infinity) <= first.timestamp)
    const next = (this.streams.has(first.topic) ? heads.find(goesBefore) : undefined) ?? first
    this.writtenAt = next.timestamp
    return next
  }

  /** Gives a result the timestamp of its input record, if that is later. Its event time then moves into a header. */
  withWriteTime(record: OutputRecord, writtenAt = this.writtenAt): OutputRecord {
    if (writtenAt <= record.timestamp || !this.stamped.has(record.topic)) return record
    const hasHeader = ownTime(record) !== record
    const stamped = hasHeader ? { ...record, timestamp: writtenAt } : withAnyTime(record, NO_PAST, writtenAt)
    return rejectionReason(this.deps.written.limits(record.topic), stamped, this.deps.now()) === null ? stamped : record
  }
}

const NO_PAST: TopicLimits = { ...NO_LIMITS, beforeMs: 0 }

function isRepartition({ role }: SourceNode): boolean {
  return role === 'repartition'
}

function topicsOf(sources: readonly SourceNode[]): string[] {
  return sources.map(({ topic }) => topic)
}
