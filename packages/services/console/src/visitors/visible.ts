import { type ClusterSnapshot, findingsAbout, type GroupState } from '@millrace/diagnostics'
import { groupsGap } from '../pages/groups/unknown-groups.ts'

/** What a person may see. */
export interface Rights {
  readonly topics: ReadonlySet<string>
  readonly groups: ReadonlySet<string>
  /** Brokers, clients, changes and rights. */
  readonly seesCluster: boolean
}

/** The part of a snapshot that these rights allow to see. Names in what is left tell nothing about the rest. */
export function visibleTo(snapshot: ClusterSnapshot, rights: Rights): ClusterSnapshot {
  const { seesCluster } = rights
  const topics = new Map(
    [...snapshot.topics]
      .filter(([name]) => rights.topics.has(name))
      .map(([name, topic]) => [name, { ...topic, groups: topic.groups.filter((group) => rights.groups.has(group)) }]),
  )
  const groups = new Map(
    [...snapshot.groups]
      .filter(([name]) => rights.groups.has(name))
      .map(([name, group]) => [name, visibleGroup(group, rights)]),
  )
  const gap = groupsGap(snapshot)
  const gaps = gap === null ? [] : [{ ...gap, why: 'The console cannot read them.' }]
  return {
    ...snapshot,
    brokers: seesCluster ? snapshot.brokers : [],
    topics,
    groups,
    // A finding about many topics names some that this person may not see, and must not be missing where it is about visible ones.
    findings: seesCluster ? snapshot.findings : findingsAbout({ topics, groups }),
    gaps: seesCluster ? snapshot.gaps : gaps,
  }
}

/** What is wrong with a group can name the topic and the record at which it stands still. */
function visibleGroup(group: GroupState, { topics, seesCluster }: Rights): GroupState {
  const topic = group.risk?.subject?.topic
  const isNamed = seesCluster || topic === undefined || topics.has(topic)
  return { ...group, topics: group.topics.filter((name) => topics.has(name)), risk: isNamed ? group.risk : null }
}
