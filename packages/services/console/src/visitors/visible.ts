import { type ClusterSnapshot, type Finding, findingsAbout, type GroupState } from '@millrace/diagnostics'
import { groupsGap } from '../pages/groups/unknown-groups.ts'

/** What a user may see. */
export interface Permissions {
  readonly topics: ReadonlySet<string>
  readonly groups: ReadonlySet<string>
  /** Brokers, clients, changes and ACLs. */
  readonly seesCluster: boolean
}

/** The part of a snapshot that these permissions allow. The names in it reveal nothing about the rest. */
export function visibleTo(snapshot: ClusterSnapshot, permissions: Permissions): ClusterSnapshot {
  const { seesCluster } = permissions
  const topics = new Map(
    [...snapshot.topics]
      .filter(([name]) => permissions.topics.has(name))
      .map(([name, topic]) => [
        name,
        { ...topic, groups: topic.groups.filter((group) => permissions.groups.has(group)) },
      ]),
  )
  const groups = new Map(
    [...snapshot.groups]
      .filter(([name]) => permissions.groups.has(name))
      .map(([name, group]) => [name, visibleGroup(group, permissions)]),
  )
  const gap = groupsGap(snapshot)
  const gaps = gap === null ? [] : [{ ...gap, why: 'The console cannot read them.' }]
  // They name no resource, and say why the console itself leaves something out.
  const ownAcls = snapshot.findings.filter(({ kind }) => kind === 'acl-missing')
  return {
    ...snapshot,
    brokers: seesCluster ? snapshot.brokers : [],
    backup: seesCluster ? snapshot.backup : undefined,
    topics,
    groups,
    // A finding about many topics names some that this user may not see, and must not be missing where it is about visible ones.
    findings: seesCluster ? snapshot.findings : [...findingsAbout({ topics, groups }), ...ownAcls],
    gaps: seesCluster ? snapshot.gaps : gaps,
  }
}

/** A finding about a group can name the topic and the record at which it is stuck. */
function visibleGroup(group: GroupState, { topics, seesCluster }: Permissions): GroupState {
  const topic = group.risk?.subject?.topic
  const isNamed = seesCluster || topic === undefined || topics.has(topic)
  return {
    ...group,
    topics: group.topics.filter((name) => topics.has(name)),
    risk: isNamed ? group.risk : withoutTopic(group),
  }
}

/** No user has a missing topic among the visible ones, but the users of the group must see its outage. */
function withoutTopic({ name, risk }: GroupState): Finding | null {
  if (risk?.kind !== 'topic-missing') return null
  const fix = 'See which topic it is, and how to bring it back: millrace doctor'
  return { ...risk, message: `Group ${name} ${risk.brief}.`, fix, subject: { type: 'group', name } }
}
