// The console reads the cluster once, with its own permissions. This file alone decides what a user sees of that
// reading: a fact is shown only if the brokers would answer the user's own request for it.
//
// | Fact                                             | Request                   | Permission                        |
// | A topic, its partitions and offsets              | Metadata, ListOffsets     | Describe on the topic             |
// | Its settings                                     | DescribeConfigs           | DescribeConfigs on the topic      |
// | The writers of its invalid records               | /invalid-records          | Describe on it and the cluster    |
// | A group                                          | DescribeGroups            | Describe on the group             |
// | Its lag in a topic                               | OffsetFetch               | Describe on both                  |
// | Its retries with their error message             | Fetch                     | Read on the retry topic           |
// | Brokers, sizes, traffic, and counts of retries   | DescribeLogDirs, /metrics | Describe on the cluster           |
import { sum } from '@millrace/base'
import { type Acl, type Admin, isAuthorizationError } from '@millrace/client'
import { withoutErrorMessage } from '@millrace/client/internal'
import {
  type ClusterSnapshot,
  diagnoseRetries,
  type Finding,
  findingsAbout,
  type Gap,
  type GroupState,
  type History,
  rankFindings,
  type Series,
  type TopicState,
} from '@millrace/diagnostics'
import { listAcls } from '@millrace/http-auth'
import type { ConnectCluster } from '../connect/connect-watch.ts'
import { groupsGap } from '../pages/groups/unknown-groups.ts'

export interface Permissions {
  /** The topics and groups that the user may describe. */
  readonly topics: ReadonlySet<string>
  readonly groups: ReadonlySet<string>
  /** Whether `groups` is empty because they could not be listed. */
  readonly lacksGroups?: boolean
  /** The operations besides Describe that the user may perform on each topic. Unlisted operations are denied. */
  readonly operations?: ReadonlyMap<string, readonly Acl['operation'][]>
  /** Whether the user may describe the cluster. */
  readonly seesCluster: boolean
}

const UNLISTED: Gap = { what: 'Groups', why: 'A broker does not respond.' }

type Resources = Pick<ClusterSnapshot, 'topics' | 'groups'>

/** Groups cannot be listed while a broker does not respond. That must not keep users from the other pages. */
const GROUPS_IN_OUTAGE = { describableOnly: true, timeoutMs: 2_000 }

/** Reads a user's permissions from the brokers, with that user's client. The console does not evaluate ACLs itself. */
export async function readPermissions(admin: Admin, { hasSilentBroker = false } = {}): Promise<Permissions> {
  const [topics, groups, seesCluster] = await Promise.all([
    admin.listTopics({ authorizedOperations: true }),
    hasSilentBroker
      ? admin.groups.list(GROUPS_IN_OUTAGE).catch(() => null)
      : admin.groups.list({ describableOnly: true }),
    // Listing ACLs requires Describe on the cluster.
    listAcls(admin, { resourceType: 'cluster' }).then(() => true, falseIfDenied),
  ])
  return {
    topics: new Set(topics.map(({ name }) => name)),
    groups: new Set(groups?.map(({ groupId }) => groupId)),
    ...(groups === null && { lacksGroups: true }),
    operations: new Map(topics.map(({ name, authorizedOperations }) => [name, authorizedOperations ?? []])),
    seesCluster,
  }
}

/** The part of a snapshot that these permissions allow. */
export function visibleTo(snapshot: ClusterSnapshot, permissions: Permissions): ClusterSnapshot {
  const { seesCluster } = permissions
  const topics = select(snapshot.topics, permissions.topics, (topic) => visibleTopic(topic, permissions))
  const groups = select(snapshot.groups, permissions.groups, (group) => visibleGroup(group, permissions, snapshot))
  const seesSettings = [...topics.values()].some(({ hasHiddenSettings }) => hasHiddenSettings !== true)
  const all =
    permissions.lacksGroups === true && groupsGap(snapshot) === null ? [...snapshot.gaps, UNLISTED] : snapshot.gaps
  const gap = groupsGap({ ...snapshot, gaps: all })
  const gaps = gap === null ? [] : [{ ...gap, why: 'The console cannot read them.' }]
  return {
    ...snapshot,
    brokers: seesCluster ? snapshot.brokers : [],
    backup: seesCluster ? snapshot.backup : undefined,
    topics,
    topicDefaults: seesSettings ? snapshot.topicDefaults : new Map(),
    groups,
    findings: visibleFindings(snapshot, { topics, groups }, permissions),
    gaps: seesCluster ? all : gaps,
    isPartial: !seesCluster || topics.size < snapshot.topics.size || groups.size < snapshot.groups.size,
  }
}

/**
 * Restricts the history to what the user may see. A group's lag history covers all of the group's topics, so it is
 * shown only if the user may see every one of those topics.
 */
export function visibleHistory(history: History, { brokers, groups }: ClusterSnapshot): History {
  const isWhole = (group: string): boolean => groups.has(group) && groups.get(group)?.hasHiddenTopics !== true
  const only = (series: Series, isVisible: boolean): Series => (isVisible ? series : { ...series, values: [] })
  return {
    ...history,
    offsetLag: (group) => only(history.offsetLag(group), isWhole(group)),
    timeLag: (group) => only(history.timeLag(group), isWhole(group)),
    writtenTo: (topic) => only(history.writtenTo(topic), brokers.length > 0),
  }
}

/**
 * Returns the Connect clusters that a user may see. Connect workers cannot authorize Kafka users, so the console
 * requires Describe on the workers' group or on the Kafka cluster.
 */
export function visibleWorkers(
  clusters: readonly ConnectCluster[],
  { topics, groups, seesCluster }: Permissions,
): readonly ConnectCluster[] {
  return clusters
    .filter(({ group }) => seesCluster || (group !== null && groups.has(group)))
    .map((cluster) => ({
      ...cluster,
      connectors: cluster.connectors.map((connector) => ({
        ...connector,
        topics: connector.topics.filter((topic) => topics.has(topic)),
        deadLetters: topics.has(connector.deadLetters ?? '') ? connector.deadLetters : null,
      })),
    }))
}

function visibleTopic(topic: TopicState, permissions: Permissions): TopicState {
  const { name, risk } = topic
  const seesSettings = may(permissions, 'describe-configs', name)
  const hidesRisk = risk !== null && !seesSettings && QUOTES_SETTINGS.has(risk.kind)
  const described = {
    ...topic,
    ...(!seesSettings && { settings: new Map<string, string>(), hasHiddenSettings: true }),
    groups: topic.groups.filter((group) => permissions.groups.has(group)),
    risk: hidesRisk ? { ...risk, message: `Topic ${name}: ${risk.brief}.`, fix: null } : risk,
  }
  return permissions.seesCluster ? described : { ...withoutSizes(described), invalidWrites: undefined }
}

/** The kinds of findings whose text reveals the value of `min.insync.replicas`. */
const QUOTES_SETTINGS: ReadonlySet<Finding['kind']> = new Set(['writes-refused', 'no-spare-replica'])

function withoutSizes(topic: TopicState): TopicState {
  const { partitions, risk } = topic
  return {
    ...topic,
    partitions: partitions.map((partition) => ({ ...partition, bytes: null, remote: undefined })),
    bytesOnDisks: null,
    writtenPerSecond: null,
    readPerSecond: null,
    risk: risk?.kind === 'disk-fills' || risk?.kind === 'uploads-behind' ? null : risk,
  }
}

function visibleGroup(whole: GroupState, permissions: Permissions, { takenMs }: ClusterSnapshot): GroupState {
  const group = { ...withVisibleLag(whole, permissions), retries: visibleRetries(whole, permissions) }
  const { name, risk, retries } = group
  if (risk?.kind === 'retries-waiting' && retries !== whole.retries)
    return { ...group, risk: diagnoseRetries(retries, takenMs) }
  const topic = risk?.subject?.topic
  if (risk === null || topic === undefined || permissions.topics.has(topic)) return group
  if (risk.kind !== 'topic-missing') return { ...group, risk: null }
  if (permissions.seesCluster) return group
  // The group subscribes to a missing topic. Whether the user may see that topic's name is unknown, because
  // `permissions.topics` lists only existing topics. So report the group's outage without the name.
  const fix = 'See which topic it is, and how to bring it back: millrace doctor'
  return { ...group, risk: { ...risk, message: `Group ${name} ${risk.brief}.`, fix, subject: { type: 'group', name } } }
}

function withVisibleLag(group: GroupState, permissions: Permissions): GroupState {
  const topics = group.topics.filter((topic) => permissions.topics.has(topic))
  if (topics.length === group.topics.length) return group
  const lagByTopic = group.lagByTopic?.filter(({ topic }) => permissions.topics.has(topic))
  const partial = { ...group, topics, lagByTopic, hasHiddenTopics: true }
  // The hidden topics have no lag, so the totals need no adjustment.
  if (lagByTopic !== undefined && lagByTopic.length === group.lagByTopic?.length) return partial
  const known = group.unread === null ? undefined : lagByTopic
  return {
    ...partial,
    unread: known === undefined ? null : sum(known.map(({ unread }) => unread)),
    behindMs: known === undefined ? null : Math.max(0, ...known.map(({ behindMs }) => behindMs)),
    because: null,
    risk: group.risk?.kind === 'group-behind' ? null : group.risk,
  }
}

function visibleRetries({ retries }: GroupState, permissions: Permissions): GroupState['retries'] {
  if (retries === undefined || may(permissions, 'read', retries.topic)) return retries
  return permissions.seesCluster ? withoutErrorMessage(retries) : undefined
}

/**
 * Returns the findings that the user may see. If a merged finding includes hidden topics or groups, it is rebuilt from
 * only the visible topics and groups.
 */
function visibleFindings(whole: ClusterSnapshot, visible: Resources, { seesCluster }: Permissions): readonly Finding[] {
  const rebuilt = findingsAbout(visible)
  // These findings name no resource, and explain why data is missing or changes fail.
  const general = whole.findings.filter(({ kind }) => kind === 'acl-missing' || kind === 'no-controller')
  if (!seesCluster) return rankFindings([...rebuilt, ...general])
  const changed = new Set<Finding['kind']>()
  for (const type of ['topics', 'groups'] as const)
    for (const { name, risk } of whole[type].values())
      if (risk !== null && risk.subject?.type !== 'broker' && risk !== visible[type].get(name)?.risk)
        changed.add(risk.kind)
  const kept = whole.findings
    .filter(({ kind }) => !changed.has(kind))
    .filter(({ kind, subject }) => kind !== 'invalid-records' || visible.topics.has(subject?.name ?? ''))
    .map((finding) => {
      const { subject, brief } = finding
      if (subject?.type !== 'broker' || subject.topic === undefined) return finding
      if (visible.topics.has(subject.topic) || !whole.topics.has(subject.topic)) return finding
      const message = `Broker ${subject.name}: ${brief}. The details are about a topic that you may not see.`
      return { ...finding, message, fix: null, subject: { type: subject.type, name: subject.name } }
    })
  return rankFindings([...kept, ...rebuilt.filter(({ kind }) => changed.has(kind))])
}

function may({ operations }: Permissions, operation: Acl['operation'], topic: string): boolean {
  return operations?.get(topic)?.includes(operation) === true
}

function select<T>(all: ReadonlyMap<string, T>, names: ReadonlySet<string>, reduce: (state: T) => T): Map<string, T> {
  return new Map([...all].filter(([name]) => names.has(name)).map(([name, state]) => [name, reduce(state)]))
}

function falseIfDenied(error: unknown): boolean {
  if (isAuthorizationError(error)) return false
  throw error
}
