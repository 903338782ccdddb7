import type { Client, CommittedOffset, GroupListing } from '@millrace/client'
import { outcomes } from '../clusters.ts'
import { hasHadMembers } from '../follow/groups.ts'
import { endsOf, nameOf, type PartitionEnds } from './ends.ts'
import { type MovedTopic, movedTopics } from './moved-topics.ts'

/** How far the copy of a topic is. */
export interface TopicProgress extends MovedTopic {
  /** Records of the source that are missing here; null if the source or a leader cannot be asked. */
  readonly missing: number | null
  /** What the comparison with the source shows to be wrong. */
  readonly problems: readonly string[]
}

/** Compares the ends of all copied topics with those at the source. */
export async function moveProgress(source: Client | null, target: Client): Promise<readonly TopicProgress[]> {
  const moved = await movedTopics(target)
  const copied = moved.filter(({ isPromoted }) => !isPromoted)
  const found = source === null ? null : await endsOf(source, target, copied)
  const byTopic = Map.groupBy(found?.ends ?? [], ({ topic }) => topic)
  return moved.map((topic) => {
    const [ends, orphan] = [byTopic.get(topic), found?.orphans.get(topic)]
    const problems = orphan === undefined ? (ends ?? []).flatMap(lossAtSource) : [`${topic.name}: ${orphan}`]
    return { ...topic, missing: topic.isPromoted ? 0 : missingIn(ends), problems }
  })
}

function lossAtSource(ends: PartitionEnds): readonly string[] {
  const lost = (ends.own ?? 0) - (ends.source ?? Infinity)
  return lost > 0 ? [`${nameOf(ends)}: the source has lost ${lost} records that were copied`] : []
}

function missingIn(ends: readonly PartitionEnds[] | undefined): number | null {
  if (ends === undefined) return null
  let missing = 0
  for (const { source, own } of ends) {
    if (source === null || own === null) return null
    missing += Math.max(0, source - own)
  }
  return missing
}

/** Where a group is that reads copied topics. */
export interface GroupProgress {
  readonly group: string
  /**
   * `at the source`: it has members there. `copying`: it has none, but not all its offsets are here. `ready`: it would go on here exactly where it has stopped.
   * `moved`: it has had members here. `further at the source`: it has read on there since its offsets were last copied, and they are not copied any more.
   */
  readonly state: 'at the source' | 'copying' | 'ready' | 'moved' | 'further at the source'
}

/** Those of share groups are no positions. */
export const GROUPS_WITH_OFFSETS = ['classic', 'consumer', 'streams']
const WITHOUT_MEMBERS: ReadonlySet<string> = new Set(['Empty', 'Dead', ''])

export function hasMembers({ state }: GroupListing): boolean {
  return !WITHOUT_MEMBERS.has(state)
}

/** The groups that have offsets for these topics at the source, sorted by name. Groups whose offsets cannot be read there are left out. */
export async function groupProgress(
  source: Client,
  target: Client,
  topics: readonly MovedTopic[],
): Promise<readonly GroupProgress[]> {
  // Members first: the offsets that a group has after its last member has left are final.
  const groups = await source.admin.groups.list({ types: GROUPS_WITH_OFFSETS })
  const ids = groups.map(({ groupId }) => groupId)
  const [theirs, own, here] = await Promise.all([
    outcomes(source.admin.groups.offsetsOfAll(ids)),
    outcomes(target.admin.groups.offsetsOfAll(ids)),
    target.admin.groups.list(),
  ])
  const moved = new Set(here.filter(hasHadMembers).map(({ groupId }) => groupId))
  const copies = Map.groupBy(topics, (topic) => topic.source)
  return groups.flatMap((listing, at): readonly GroupProgress[] => {
    const group = listing.groupId
    const committed = new Map(offsetsIn(own[at]).map((one) => [`${one.topic}/${one.partition}`, one.offset]))
    const leads = offsetsIn(theirs[at]).flatMap(({ topic, partition, offset }) =>
      (copies.get(topic) ?? []).map(({ name, isPromoted }) => ({
        lead: offset - (committed.get(`${name}/${partition}`) ?? -1),
        isFollowed: !isPromoted && !moved.has(group),
      })),
    )
    if (leads.length === 0) return []
    if (hasMembers(listing)) return [{ group, state: 'at the source' }]
    if (leads.some(({ lead, isFollowed }) => lead > 0 && !isFollowed))
      return [{ group, state: 'further at the source' }]
    if (leads.some(({ lead, isFollowed }) => lead !== 0 && isFollowed)) return [{ group, state: 'copying' }]
    return [{ group, state: moved.has(group) ? 'moved' : 'ready' }]
  })
}

function offsetsIn(outcome: readonly CommittedOffset[] | Error | undefined): readonly CommittedOffset[] {
  return outcome === undefined || outcome instanceof Error ? [] : outcome
}
