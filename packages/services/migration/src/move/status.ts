import { estimateRecords, restoreCount } from '@millrace/base'
import { type Client, type GroupListing, isAuthorizationError, type MarkedOffset } from '@millrace/client'
import { outcomes } from '../clusters.ts'
import { GroupOrigins } from '../follow/group-origins.ts'
import { copyableGroups, isOwn, readTargetOffsets, type TargetOffsets } from '../follow/groups.ts'
import { readEnds, movedPartitionName, findOrigins, type PartitionEnds } from './ends.ts'
import { returningId } from './copy-back.ts'
import { type MovedTopic, movedTopics } from './moved-topics.ts'
import { PartitionReaders } from './partition-readers.ts'

/** The progress of a mirror topic, compared with its source. */
export interface TopicProgress extends MovedTopic {
  /** The number of source records not yet copied, or null if the source or a leader is unavailable. */
  readonly missing: number | null
  /** The problems found by comparing with the source. */
  readonly problems: readonly string[]
}

/** Compares the end offsets of all mirror topics with the end offsets of their source topics. */
export async function moveProgress(source: Client | null, target: Client): Promise<readonly TopicProgress[]> {
  const moved = await movedTopics(target)
  const found = source === null ? null : await readEnds(source, target, moved)
  const byTopic = Map.groupBy(found?.ends ?? [], ({ topic }) => topic)
  using readers = source === null ? null : new PartitionReaders(source, target)
  const progress: TopicProgress[] = []
  for (const topic of moved) {
    const [ends, orphan] = [byTopic.get(topic), found?.orphans.get(topic)]
    const problems = orphan === undefined ? (ends ?? []).flatMap(lossAtSource) : [`${topic.name}: ${orphan}`]
    const restores = restoreCount(source?.cachedMetadata(topic.source))
    if (!topic.isPromoted) progress.push({ ...topic, missing: countMissing(ends, restores), problems })
    else
      progress.push({ ...topic, missing: 0, problems: readers === null ? [] : await findStrays(readers, ends ?? []) })
  }
  return progress
}

/** Reports the partitions of a promoted topic whose source has received other records, unless it was rolled back. */
async function findStrays(readers: PartitionReaders, all: readonly PartitionEnds[]): Promise<readonly string[]> {
  const problems: string[] = []
  for (const ends of all) {
    const { source, own } = ends
    const promotedAt = ends.topic.promotedAt[ends.partition] ?? null
    if (promotedAt === null || source === null || own === null || source <= promotedAt) continue
    try {
      const first = await readers.source(ends).recordAt(promotedAt)
      if (first !== 'deleted' && first?.producerId === returningId(ends)) return []
      // A promotion without the source stores its offsets while records may still be copied.
      if (source <= own && (await readers.agreeBefore(ends, source))) continue
    } catch (error) {
      if (!isAuthorizationError(error)) throw error
    }
    problems.push(
      `${movedPartitionName(ends)}: the source has records from offset ${promotedAt} on that are missing here: move their producer, and send them again. After a rollback, delete this topic`,
    )
  }
  return problems
}

function lossAtSource(ends: PartitionEnds): readonly string[] {
  const lost = (ends.own ?? 0) - (ends.source ?? Infinity)
  return lost > 0 ? [`${movedPartitionName(ends)}: the source has lost ${lost} records that were copied`] : []
}

function countMissing(ends: readonly PartitionEnds[] | undefined, restores: number): number | null {
  if (ends === undefined) return null
  let missing = 0
  for (const { source, own } of ends) {
    if (source === null || own === null) return null
    missing += estimateRecords([{ start: own, end: source, restores }])
  }
  return missing
}

/** The migration progress of a group that reads mirror topics. */
export interface GroupProgress {
  readonly group: string
  /**
   * How far the group has migrated:
   * - `at the source`: the group has members at the source.
   * - `copying`: it has no members at the source, but some offsets have not been copied yet.
   * - `ready`: it would resume at the target exactly where it stopped.
   * - `moved`: it consumes or has committed offsets at the target.
   * - `rewound`: it had moved, but a mirror topic was recreated, so it has the source's offsets again.
   * - `further at the source`: it has advanced at the source since the copying of its offsets ended.
   * - `set back at the source`: it has been rewound at the source since the copying of its offsets ended.
   * - `unknown`: its offsets cannot be read.
   */
  readonly state:
    | 'at the source'
    | 'copying'
    | 'ready'
    | 'moved'
    | 'rewound'
    | 'further at the source'
    | 'set back at the source'
    | 'unknown'
  /** The reason why the state is `unknown`. */
  readonly problem?: string
}

const WITHOUT_MEMBERS: ReadonlySet<string> = new Set(['Empty', 'Dead'])

export function hasMembers({ state }: Pick<GroupListing, 'state'>): boolean {
  return !WITHOUT_MEMBERS.has(state)
}

/** Returns the progress of each group that has, or may have, offsets for these topics at the source, sorted by name. */
export async function groupProgress(
  source: Client,
  target: Client,
  topics: readonly MovedTopic[],
): Promise<readonly GroupProgress[]> {
  // Read the group states before the offsets, so that the offsets of a group without members are final.
  const groups = await copyableGroups(source)
  const ids = groups.map(({ groupId }) => groupId)
  const [theirs, own] = await Promise.all([
    outcomes(source.admin.groups.markedOffsets(ids)),
    readTargetOffsets(target, ids),
  ])
  const origins = await GroupOrigins.read(target)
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
    if (read.some(({ copy }) => origins.isRewound({ group, ...copy, ...here.activity(copy.name) })))
      states.add('rewound')
    return [{ group, state: WORST_FIRST.find((state) => states.has(state)) ?? 'ready' }]
  })
}

const WORST_FIRST = ['set back at the source', 'further at the source', 'copying', 'rewound', 'moved'] as const

/** Returns the migration state of one partition, for a group that has no members at the source. */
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
