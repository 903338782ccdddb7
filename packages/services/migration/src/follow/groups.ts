import { ErrorCode, OFFSETS_TOPIC, partitionKey } from '@millrace/base'
import {
  type Client,
  type CommittedOffset,
  type GroupListing,
  KafkaError,
  type MarkedOffset,
  type NewOffset,
  type OffsetCopy,
} from '@millrace/client'
import { type Clusters, outcomes } from '../clusters.ts'
import { GroupOrigins, type MirrorReader } from './group-origins.ts'

/**
 * The group types whose offsets are copied. Share groups are excluded, because their offsets are not read positions.
 */
export const GROUPS_WITH_OFFSETS = ['classic', 'consumer', 'streams']
const CHUNK_SIZE = 20
/**
 * The maximum number of passes for the final copy of group offsets. A group that is still consuming at the source has
 * new offsets on every pass, so the copy would otherwise never end.
 */
const LAST_PASSES = 3
const TOO_EARLY =
  'its consumers started here before its offsets were copied: stop them, delete its offsets here, and wait until it is ready'

/**
 * The notice about the group with the empty ID. Kafka uses that ID for the commits of old consumers without a
 * `group.id`. Millrace rejects an empty group ID, so those offsets cannot be copied.
 */
export const UNNAMED_GROUP = {
  problem: 'The offsets of the group with the empty id are not copied.',
  fix: 'If its consumers still run, give them a group.id, and set its offsets here: millrace group reset-offsets.',
}

export function isUnnamed({ groupId }: GroupListing): boolean {
  return groupId === ''
}

/** Lists the source's groups whose offsets can be copied. */
export async function copyableGroups({ admin }: Client): Promise<readonly GroupListing[]> {
  return (await admin.groups.list({ types: GROUPS_WITH_OFFSETS })).filter((group) => !isUnnamed(group))
}

/** Returns a note for the operator about the groups that `copyableGroups` skips, or null if it skips none. */
export async function skippedGroupsNote({ admin }: Client): Promise<string | null> {
  const groups = await admin.groups.list({ types: GROUPS_WITH_OFFSETS })
  return groups.some(isUnnamed) ? `${UNNAMED_GROUP.problem} ${UNNAMED_GROUP.fix}` : null
}

export interface CopiedGroups {
  /**
   * The groups that read mirrored topics. At the target, each group now has either the source's offsets (capped at the
   * end of the mirror) or offsets that it committed itself.
   */
  readonly copied: readonly string[]
  /** Groups that could not be read or written, each with the reason. */
  readonly failed: readonly { readonly group: string; readonly problem: string }[]
}

/** The offsets that a group has in the new cluster. */
export class TargetOffsets {
  private readonly byPartition: ReadonlyMap<string, MarkedOffset>
  private readonly hasRun: boolean
  /** The topics in which the group has offsets that were not copied. */
  private readonly own: ReadonlySet<string>

  constructor(offsets: readonly MarkedOffset[], listing: GroupListing | undefined) {
    this.hasRun = listing !== undefined && hasHadMembers(listing)
    this.byPartition = new Map(offsets.map((offset) => [partitionKey(offset), offset]))
    this.own = new Set(offsets.filter(isOwn).map(({ topic }) => topic))
  }

  /** What the group has done in this cluster with a topic. */
  activity(topic: string): Pick<MirrorReader, 'topic' | 'hasRun' | 'hasOwnOffsets'> {
    return { topic, hasRun: this.hasRun, hasOwnOffsets: this.own.has(topic) }
  }

  get(topicPartition: PartitionId): MarkedOffset | undefined {
    return this.byPartition.get(partitionKey(topicPartition))
  }

  /**
   * Whether the group's offset for this partition is still copied from the source. Copying stops once a client commits
   * an offset for the partition at the target, or once the group consumes the topic at the target.
   */
  follows(topicPartition: PartitionId): boolean {
    const offset = this.get(topicPartition)
    return !(this.hasRun && this.own.has(topicPartition.topic)) && (offset === undefined || !isOwn(offset))
  }
}

/** Whether a group has ever had members. A group that only stores offsets has no protocol type. */
export function hasHadMembers({ protocolType }: GroupListing): boolean {
  return protocolType !== ''
}

export function isOwn({ copies }: MarkedOffset): boolean {
  return copies === 0
}

/** Reads these groups' offsets in the target cluster, in the order of `ids`. */
export async function readTargetOffsets(
  { admin }: Client,
  ids: readonly string[],
): Promise<readonly (TargetOffsets | Error)[]> {
  // Read the offsets first, and list the groups second. If a group gains its first member between the two requests, the
  // listing then shows that member.
  const found = await outcomes(admin.groups.markedOffsets(ids))
  const listings = new Map((await admin.groups.list()).map((listing) => [listing.groupId, listing]))
  return ids.map((id, at) => {
    const offsets = found[at] ?? []
    return offsets instanceof Error ? offsets : new TargetOffsets(offsets, listings.get(id))
  })
}

/**
 * Copies group offsets from the source, capped at the end of each mirror partition. Offsets written by a concurrent
 * call are not overwritten. `isRenewal` also rewrites unchanged offsets, so that they do not expire here.
 */
export async function copyOffsets(clusters: Clusters, isRenewal = false): Promise<CopiedGroups> {
  return (await copyOnce(clusters, isRenewal)).groups
}

/**
 * Copies the group offsets for the last time before a promotion. The copy is repeated until nothing changes, because a
 * node's periodic copy may concurrently write older offsets, which would not be corrected after the promotion.
 */
export async function copyLastOffsets(clusters: Clusters): Promise<CopiedGroups> {
  for (let pass = 1; ; pass++) {
    const { groups, hasWritten } = await copyOnce(clusters, false)
    if (!hasWritten || pass === LAST_PASSES) return groups
  }
}

async function copyOnce(
  { source, target, topics }: Clusters,
  isRenewal: boolean,
): Promise<{ readonly groups: CopiedGroups; readonly hasWritten: boolean }> {
  const ids = (await copyableGroups(source)).map(({ groupId }) => groupId)
  const mirrors = await readMirrorIds({ source, target, topics })
  // Read the target before the source, so that the source offsets are always at least as recent as the target offsets
  // that they replace.
  const present = await readTargetOffsets(target, ids)
  const wanted = await outcomes(source.admin.groups.offsetsOfAll(ids))
  const offsets = wanted.map((all) =>
    all instanceof Error ? [] : all.flatMap((commit) => toTargetOffsets(commit, topics)),
  )
  const ends = await readEndOffsets(target, offsets.flat())
  const failed: CopiedGroups['failed'][number][] = []
  const changes = ids.flatMap((group, at) => {
    const [there, here] = [wanted[at], present[at] as TargetOffsets | Error]
    if (there instanceof Error) failed.push({ group, problem: there.message })
    else if (here instanceof Error && offsets[at]?.length !== 0) failed.push({ group, problem: here.message })
    if (here instanceof Error) return []
    const followed = (offsets[at] ?? []).filter((commit) => here.follows(commit))
    const left = followed.find((commit) => !ends.has(partitionKey(commit)))
    if (left !== undefined)
      failed.push({ group, problem: `${left.topic}-${left.partition} has no leader here, or was not created yet` })
    const changed = followed
      .flatMap((commit) => nextCopy(commit, ends.get(partitionKey(commit)), here.get(commit)))
      .filter(
        (commit) =>
          isRenewal || here.get(commit)?.offset !== commit.offset || here.get(commit)?.metadata !== commit.metadata,
      )
    return changed.length === 0 ? [] : [{ group, changed }]
  })
  for (let from = 0; from < changes.length; from += CHUNK_SIZE)
    await Promise.all(
      changes.slice(from, from + CHUNK_SIZE).map(({ group, changed }) =>
        target.admin.groups.copyOffsets(group, changed).catch((error: Error) => {
          const isEarly = error instanceof KafkaError && error.code === ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC
          failed.push({ group, problem: isEarly ? TOO_EARLY : error.message })
        }),
      ),
    )
  const readers = ids.flatMap((group, at) =>
    mirrorReaders(mirrors, { group, here: present[at], offsets: offsets[at] ?? [] }),
  )
  if (readers.length > 0) await (await GroupOrigins.read(target)).write(readers)
  const problems = new Set(failed.map(({ group }) => group))
  const copied = ids.filter((group, at) => (offsets[at]?.length ?? 0) > 0 && !problems.has(group))
  return { groups: { copied, failed }, hasWritten: changes.length > 0 }
}

type MirrorIds = ReadonlyMap<string, Pick<MirrorReader, 'topicId' | 'sourceId'>>

async function readMirrorIds({ source, target, topics }: Clusters): Promise<MirrorIds> {
  const [theirs, own] = await Promise.all([source.admin.listTopics(), target.admin.listTopics()])
  const sources = new Map(
    theirs.flatMap(({ name, topicId }) => (topics.get(name) ?? []).map((copy) => [copy, topicId])),
  )
  return new Map(
    own.flatMap(({ name, topicId }) => {
      const sourceId = sources.get(name)
      return sourceId === undefined ? [] : [[name, { topicId, sourceId }]]
    }),
  )
}

interface GroupOffsets {
  readonly group: string
  readonly here: TargetOffsets | Error | undefined
  /** The group's offsets at the source, with the names of the mirror topics. */
  readonly offsets: readonly PartitionId[]
}

function mirrorReaders(mirrors: MirrorIds, { group, here, offsets }: GroupOffsets): readonly MirrorReader[] {
  if (!(here instanceof TargetOffsets)) return []
  return [...new Set(offsets.map(({ topic }) => topic))].flatMap((topic) => {
    const ids = mirrors.get(topic)
    return ids === undefined ? [] : { group, ...ids, ...here.activity(topic) }
  })
}

/**
 * Returns the share groups that read any of these topics. A group whose offsets cannot be read is included too.
 */
export async function findShareGroups({ admin }: Client, topics: readonly string[]): Promise<readonly string[]> {
  const names = new Set(topics)
  const ids = (await admin.groups.list({ types: ['share'] })).map(({ groupId }) => groupId)
  if (ids.length === 0) return []
  const offsets = await outcomes(admin.shareGroups.offsetsOfAll(ids))
  return ids.filter((_, at) => {
    const all = offsets[at] ?? []
    return all instanceof Error || all.some(({ topic }) => names.has(topic))
  })
}

/**
 * Reports a problem if a group coordinator is unavailable, because group listings silently omit that coordinator's
 * groups. The check works only if the user may describe the offsets topic.
 */
export async function unlistedGroups({ admin }: Client, where: 'here' | 'at the source'): Promise<readonly string[]> {
  const topic = await admin.describeTopic(OFFSETS_TOPIC).catch((error: unknown) => {
    if (error instanceof KafkaError && UNSEEN.has(error.code)) return null
    throw error
  })
  const lost = topic?.partitions.find(({ leader }) => leader < 0)
  return lost === undefined
    ? []
    : [`${OFFSETS_TOPIC}-${lost.partition} has no leader ${where}, so its groups are unknown`]
}

const UNSEEN: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
])

function toTargetOffsets(
  { topic: source, partition, offset, metadata }: CommittedOffset,
  topics: Clusters['topics'],
): Required<NewOffset>[] {
  return (topics.get(source) ?? []).map((topic) => ({ topic, partition, offset, metadata }))
}

/** Returns the end offsets, omitting partitions without a leader. */
async function readEndOffsets({ admin }: Client, all: readonly PartitionId[]): Promise<ReadonlyMap<string, number>> {
  const topicPartitions = new Map(all.map((topicPartition) => [partitionKey(topicPartition), topicPartition]))
  const found = await admin.partitionOffsets([...topicPartitions.values()], 'latest')
  return new Map(
    [...topicPartitions.keys()].flatMap((topicPartition, at) =>
      typeof found[at] === 'number' ? [[topicPartition, found[at]]] : [],
    ),
  )
}

/** Returns the offset to commit in the target, or an empty list if the mirror's end is unknown. */
function nextCopy(
  wanted: Required<NewOffset>,
  end: number | undefined,
  present: MarkedOffset | undefined,
): OffsetCopy[] {
  if (end === undefined) return []
  // Cap the offset at the mirror's end offset. With a higher offset, a consumer would reset its position or skip
  // records.
  const offset = Math.min(wanted.offset, end)
  return [{ ...wanted, offset, copies: (present?.copies ?? 0) + 1 }]
}

type PartitionId = Pick<NewOffset, 'topic' | 'partition'>
