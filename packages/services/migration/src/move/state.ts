// The state of a migration and its next step, for `millrace migrate status` and the console.
import type { CopyStatus } from '../copy/copied-partition.ts'
import type { MovedTopic } from './moved-topics.ts'
import type { GroupProgress, TopicProgress } from './status.ts'

/** What a node returns at `/migration`. */
export interface NodeCopies {
  readonly node: number
  /** The reason why this node is failing to copy records, groups or settings, or null. */
  readonly problem: string | null
  /** The partitions that this node leads and copies. */
  readonly copies: readonly CopyStatus[]
}

/** The progress of a mirror topic. */
export interface CopyState extends Pick<MovedTopic, 'name' | 'source' | 'partitions'> {
  /** The mirror's state. It is `unknown` if neither the source nor the leaders report how many records are missing. */
  readonly state: CopyStatus['state'] | 'promoted' | 'unknown'
  readonly missing: number | null
  /** The time since the mirror was last caught up, or null unless all leaders report it. */
  readonly behindMs: number | null
  /** The current problems, starting with those of stopped partitions. */
  readonly problems: readonly string[]
  /** Warnings about records that the source removed before they were copied. Copying continues regardless. */
  readonly warnings: readonly string[]
}

/** The state of all mirror topics. */
export interface MigrationState {
  readonly copies: readonly CopyState[]
  /** The progress of each group, or null if the source was not queried. */
  readonly groups: readonly GroupProgress[] | null
  /** The problems that affect the source or a whole node. */
  readonly problems: readonly string[]
}

/** A mirror topic. `missing` and `problems` are present only if the topic has been compared with its source. */
type Topic = Pick<MovedTopic, 'name' | 'source' | 'partitions' | 'isPromoted'> & Partial<TopicProgress>

/**
 * Builds the migration state from the nodes' `/migration` responses. An entry of `answers` is null if the node did not
 * respond, or `{}` if the node is still starting.
 */
export function migrationState(
  topics: readonly Topic[],
  answers: readonly (Partial<NodeCopies> | null)[],
): MigrationState {
  const nodes = answers.filter((response): response is NodeCopies => response?.copies !== undefined)
  const byTopic = Map.groupBy(
    nodes.flatMap(({ copies }) => copies),
    ({ topic }) => topic,
  )
  return {
    copies: topics.map((topic) => copyState(topic, latestReports(byTopic.get(topic.name) ?? []))),
    groups: null,
    problems: nodes.flatMap(({ node, problem }) => (problem === null ? [] : `Node ${node}: ${problem}`)),
  }
}

/**
 * Keeps one report per partition, and sorts stopped partitions first. Just after a leader change, both the old and the
 * new leader report a partition. The report with the higher end offset is kept.
 */
function latestReports(reported: readonly CopyStatus[]): readonly CopyStatus[] {
  const latest = new Map(
    reported.toSorted((a, b) => a.endOffset - b.endOffset).map((report) => [report.partition, report]),
  )
  return [...latest.values()].toSorted(
    (a, b) => Number(b.state === 'stopped') - Number(a.state === 'stopped') || a.partition - b.partition,
  )
}

function copyState(topic: Topic, led: readonly CopyStatus[]): CopyState {
  const { name, source, partitions } = topic
  const texts = (kind: 'problem' | 'warning'): readonly string[] =>
    led.flatMap((report) => (report[kind] === null ? [] : `${name}-${report.partition}: ${report[kind]}`))
  const copy = { name, source, partitions, warnings: texts('warning') }
  if (topic.isPromoted)
    return { ...copy, state: 'promoted', missing: null, behindMs: null, problems: topic.problems ?? [] }
  const isKnown = led.length >= partitions && led.every(({ sourceEnd }) => sourceEnd !== null)
  const reported = led.reduce((sum, report) => sum + Math.max(0, (report.sourceEnd ?? 0) - report.endOffset), 0)
  const { missing = isKnown ? reported : null } = topic
  const behindMs = isKnown ? led.reduce((max, report) => Math.max(max, report.behindMs), 0) : null
  const problems = [...texts('problem'), ...(topic.problems ?? [])]
  const found = { ...copy, missing, behindMs, problems }
  if (led[0]?.state === 'stopped') return { ...found, state: 'stopped' }
  if (missing === null) return { ...found, state: 'unknown' }
  // The mirror also counts as caught up if all its leaders say so, because `missing` never reaches 0 while producers
  // are writing.
  const isInStep = topic.missing === 0 || (led.length >= partitions && led.every(({ state }) => state === 'in step'))
  return { ...found, state: isInStep && problems.length === 0 ? 'in step' : 'copying' }
}

/** Returns all problems of the migration, as sentences. */
export function listProblems({ copies, groups, problems }: MigrationState): readonly string[] {
  const ofGroups = (groups ?? []).flatMap(({ group, problem }) =>
    problem === undefined ? [] : `Group ${group}: ${problem}`,
  )
  return [...problems, ...copies.flatMap((copy) => copy.problems), ...ofGroups]
}

/** Describes the operator's next step. Any command comes last, after a colon. */
export function nextStep(found: MigrationState): string {
  const states = new Set(found.copies.map(({ state }) => state))
  if (states.size === 0) return 'To begin: millrace migrate plan --from kafka.properties'
  if (states.has('stopped')) return 'Delete the copies that have stopped, and start again: millrace migrate start'
  if (states.size === 1 && states.has('promoted'))
    return 'To compare the promoted copies with the source: millrace migrate verify'
  if (listProblems(found).length > 0) return 'Fix these problems first.'
  if (states.has('unknown') && found.groups === null)
    return 'Not all nodes report their progress. To ask the source: millrace migrate status --from kafka.properties'
  if (states.has('copying') || states.has('unknown')) return 'Wait until all copies are in step.'
  if (found.groups?.every(({ state }) => state === 'moved') === true)
    return 'Point the producers at this cluster, and then: millrace migrate promote'
  return 'Move the groups: stop one, wait until it is ready, and start it here. Then the producers, and: millrace migrate promote'
}
