import { pluralize, countText, durationText } from '@millrace/base'
import type { ClusterSnapshot, Gap, GroupState } from '@millrace/diagnostics'
import { type ConnectorState, failedTasks } from '../../connect/connector-state.ts'
import { type ApplicationTopics, topologyTopic } from '../../connect/topologies.ts'
import { buildUrl, type PageRequest } from '../page.ts'
import { recentAcls, withAclWrites } from './acl-programs.ts'
import { connectorUrl, connectorsFor, type FoundConnector } from './connectors.ts'
import type { Program } from './program.ts'

/** Returns all known programs, worst first. `gaps` lists the applications whose topology the user may not read. */
export async function programsFor(
  request: PageRequest,
): Promise<{ readonly programs: readonly Program[]; readonly gaps: readonly Gap[] }> {
  const { snapshot, programs, visitor } = request
  const connectors = await connectorsFor(request)
  const groups = [...snapshot.groups.values()]
  const stored = groups.filter(
    ({ name, protocolType }) => protocolType === 'streams' && snapshot.topics.has(topologyTopic(name)),
  )
  const names = stored.map(({ name }) => name)
  const { topics, denied } = await programs.topologies.of(visitor.client, names)
  const found = buildPrograms(snapshot, connectors, topics)
  const isShown = (topic: string): boolean => snapshot.topics.get(topic)?.isInternal === false
  const sorted = withAclWrites(found, await recentAcls(request), isShown).toSorted(
    (a, b) => sortWeight(b) - sortWeight(a) || (b.behindMs ?? 0) - (a.behindMs ?? 0) || (a.name < b.name ? -1 : 1),
  )
  const gaps = Array.from(denied, ([name, { message }]) => ({
    what: `The outputs of ${name}`,
    why: `Cannot read its topology: ${message}`,
  }))
  return { programs: sorted, gaps }
}

function sortWeight({ tone, kind }: Program): number {
  return (tone === 'err' ? 4 : tone === 'warn' ? 2 : 0) + (kind === 'readers' ? 0 : 1)
}

/** Builds the list of programs from the connectors, stream topologies and groups. */
export function buildPrograms(
  snapshot: ClusterSnapshot,
  connectors: readonly FoundConnector[],
  topologies: ReadonlyMap<string, ApplicationTopics>,
): readonly Program[] {
  const names = Map.groupBy(connectors, ({ connector }) => connector.name)
  const found = connectors.map((entry) =>
    connectorProgram(entry, snapshot, (names.get(entry.connector.name) ?? []).length > 1),
  )
  const ofConnectors = new Set(connectors.flatMap(({ connector }) => connector.group ?? []))
  const streams = findApplications(snapshot)
  const others = [...snapshot.groups.values()]
    .filter(({ name, protocolType }) => protocolType !== 'connect' && !ofConnectors.has(name))
    .map((group) => {
      const topics = topologies.get(group.name)
      const isApplication = topics !== undefined || streams.has(group.name) || group.type === 'streams'
      return groupProgram(group, { topics, isApplication })
    })
  const isThere = (topic: string): boolean => snapshot.topics.has(topic) && !snapshot.topics.get(topic)?.isInternal
  return [...found, ...others]
    .map((program) => ({ ...program, reads: program.reads.filter(isThere), writes: program.writes.filter(isThere) }))
    .filter(({ kind, reads, writes }) => kind !== 'readers' || reads.length + writes.length > 0)
}

function connectorProgram(
  { cluster, connector }: FoundConnector,
  snapshot: ClusterSnapshot,
  isAmbiguous: boolean,
): Program {
  const { name, kind, outside, topics } = connector
  const group = connector.group === null ? undefined : snapshot.groups.get(connector.group)
  const isSource = kind === 'source'
  return {
    id: `connector ${cluster.group ?? cluster.address.url.origin} ${name}`,
    name,
    kind: isSource ? 'source' : 'sink',
    ...connectorHealth(connector),
    about: outside,
    address: connectorUrl({ cluster, connector }, { workers: isAmbiguous }),
    reads: isSource ? [] : [...new Set([...topics, ...(group?.topics ?? [])])],
    writes: isSource ? topics : [],
    behindMs: group?.behindMs ?? null,
  }
}

/** Summarizes the health of a connector and its tasks. */
export function connectorHealth(connector: ConnectorState): Pick<Program, 'tone' | 'tasks'> {
  const { state, tasks } = connector
  const failed = failedTasks(connector).length
  if (state === 'FAILED') return { tone: 'err', tasks: 'failed' }
  if (failed > 0) return { tone: 'err', tasks: `${countText(failed)} of ${pluralize(tasks.length, 'task')} failed` }
  if (state === 'PAUSED' || state === 'STOPPED') return { tone: 'warn', tasks: state.toLowerCase() }
  const resting = tasks.filter((task) => task.state !== 'RUNNING')
  if (tasks.length === 0) return { tone: 'warn', tasks: 'no tasks' }
  if (resting.length > 0)
    return {
      tone: 'warn',
      tasks: `${countText(resting.length)} of ${pluralize(tasks.length, 'task')} ${resting[0]?.state.toLowerCase()}`,
    }
  return { tone: '', tasks: pluralize(tasks.length, 'task') }
}

interface GroupFacts {
  readonly topics: ApplicationTopics | undefined
  readonly isApplication: boolean
}

function groupProgram(group: GroupState, { topics, isApplication }: GroupFacts): Program {
  const { name, behindMs, members, risk } = group
  const isTroubled = risk?.severity === 'problem'
  const people = members === null ? '' : pluralize(members, isApplication ? 'worker' : 'member')
  return {
    id: `group ${name}`,
    name,
    kind: isApplication ? 'application' : 'readers',
    tone: isTroubled ? 'err' : isApplication && members === 0 ? 'warn' : '',
    tasks: isTroubled && behindMs !== null ? `${durationText(behindMs)} behind` : people,
    about: isApplication ? 'stream' : group.type === 'share' ? 'queue' : 'program',
    address: buildUrl(['groups', name]),
    reads: topics?.reads ?? group.topics.filter((topic) => !isOwn(topic, name)),
    writes: topics?.writes ?? [],
    behindMs,
  }
}

/** The suffixes of Kafka Streams' internal topics. */
const INTERNAL = /-(?:changelog|repartition)$/

function isOwn(topic: string, application: string): boolean {
  return topic.startsWith(`${application}-`) && INTERNAL.test(topic)
}

/** The groups that have internal topics of Kafka Streams. */
function findApplications({ topics, groups }: ClusterSnapshot): ReadonlySet<string> {
  const found = new Set<string>()
  for (const topic of topics.keys())
    if (INTERNAL.test(topic))
      for (let at = topic.indexOf('-'); at > 0; at = topic.indexOf('-', at + 1))
        if (groups.has(topic.slice(0, at))) found.add(topic.slice(0, at))
  return found
}
