import type { Client, GroupListing, MarkedOffset } from '@millrace/client'
import { outcomes } from '../clusters.ts'
import { copyableGroups, isOwn, readTargetOffsets, type TargetOffsets } from '../follow/groups.ts'
import { readEnds, movedPartitionName, findOrigins, type PartitionEnds } from './ends.ts'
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
  const found = source === null ? null : await readEnds(source, target, copied)
  const byTopic = Map.groupBy(found?.ends ?? [], ({ topic }) => topic)
  return moved.map((topic) => {
    const [ends, orphan] = [byTopic.get(topic), found?.orphans.get(topic)]
    const problems = orphan === undefined ? (ends ?? []).flatMap(lossAtSource) : [`${topic.name}: ${orphan}`]
    return { ...topic, missing: topic.isPromoted ? 0 : countMissing(ends), problems }
  })
}

function lossAtSource(ends: PartitionEnds): readonly string[] {
  const lost = (ends.own ?? 0) - (ends.source ?? Infinity)
  return lost > 0 ? [`${movedPartitionName(ends)}: the source has lost ${lost} records that were copied`] : []
}

function countMissing(ends: readonly PartitionEnds[] | undefined): number | null {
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
   * `at the source`: it has members there. `copying`: it has none, but not all its offsets are here. `ready`: it would resume here exactly where it has stopped.
   * `moved`: it has committed offsets here, or reads here. `further at the source`: it has advanced there since its offsets were last copied, and they are not
   * copied any more. `set back at the source`: the same, but there it is behind them now. `unknown`: its offsets cannot be read.
   */
  readonly state:
    | 'at the source'
    | 'copying'
    | 'ready'
    | 'moved'
    | 'further at the source'
    | 'set back at the source'
    | 'unknown'
  /** Why its state is unknown. */
  readonly problem?: string
}

const WITHOUT_MEMBERS: ReadonlySet<string> = new Set(['Empty', 'Dead'])

export function hasMembers({ state }: Pick<GroupListing, 'state'>): boolean {
  return !WITHOUT_MEMBERS.has(state)
}

/** The groups that have offsets for these topics at the source, or may have, sorted by name. */
export async function groupProgress(
  source: Client,
  target: Client,
  topics: readonly MovedTopic[],
): Promise<readonly GroupProgress[]> {
  // Members first: the offsets that a group has after its last member has left are final.
  const groups = await groupsWithStates(source)
  const ids = groups.map(({ groupId }) => groupId)
  const [theirs, own] = await Promise.all([
    outcomes(source.admin.groups.markedOffsets(ids)),
    readTargetOffsets(target, ids),
  ])
  const originOf = await findOrigins(source, topics)
  const fromThere = topics.filter((topic) => typeof originOf(topic) !== 'string')
  const copies = Map.groupBy(fromThere, (topic) => topic.source)
  return groups.flatMap((listing, at): readonly GroupProgress[] => {
    const [group, there, here] = [listing.groupId, theirs[at] ?? [], own[at] as TargetOffsets | Error]
    if (there instanceof Error) return [{ group, state: 'unknown', problem: there.message }]
    const read = there.flatMap((offset) => (copies.get(offset.topic) ?? []).map((copy) => ({ offset, copy })))
    if (read.length === 0) return []
    if (here instanceof Error) return [{ group, state: 'unknown', problem: here.message }]
    if (hasMembers(listing)) return [{ group, state: 'at the source' }]
    const states = new Set(read.map(({ offset, copy }) => groupState(offset, copy, here)))
    return [{ group, state: WORST_FIRST.find((state) => states.has(state)) ?? 'ready' }]
  })
}

const WORST_FIRST = ['set back at the source', 'further at the source', 'copying', 'moved'] as const

/** The state of a group without members at the source in one partition. */
function groupState(
  there: MarkedOffset,
  { name, isPromoted }: MovedTopic,
  here: TargetOffsets,
): GroupProgress['state'] {
  const topicPartition = { topic: name, partition: there.partition }
  const own = here.get(topicPartition)
  if (!isPromoted && here.follows(topicPartition)) return there.offset === own?.offset ? 'ready' : 'copying'
  if (there.isPending || (own?.isPending !== true && there.offset > (own?.offset ?? -1))) return 'further at the source'
  if (own !== undefined && isOwn(own)) return 'moved'
  return here.follows(topicPartition) && there.offset < (own?.offset ?? -1) ? 'set back at the source' : 'ready'
}

/** Kafka before 2.6 lists groups without their states. */
async function groupsWithStates(source: Client): Promise<readonly Pick<GroupListing, 'groupId' | 'state'>[]> {
  const groups = await copyableGroups(source)
  if (groups.every(({ state }) => state !== '')) return groups
  return source.admin.groups.describe(groups.map(({ groupId }) => groupId))
}
