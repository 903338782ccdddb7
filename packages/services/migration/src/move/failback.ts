import { setTimeout } from 'node:timers/promises'
import { toChunks } from '@millrace/base'
import { AuthorizationError, type Client, type NewOffset } from '@millrace/client'
import { outcomes } from '../clusters.ts'
import { GROUPS_WITH_OFFSETS, hasHadMembers, TargetOffsets, findShareGroups, unlistedGroups } from '../follow/groups.ts'
import { readEnds, type MovedPartition, movedPartitionName, targetPartition, type PartitionEnds } from './ends.ts'
import { unfenceSource } from './fence.ts'
import type { MovedTopic } from './moved-topics.ts'
import { returningId, copyRecordsBack } from './copy-back.ts'
import { QUIET_MS, PartitionReaders, type Sleep } from './partition-readers.ts'
import { checkFailback, failbackAdvice } from './schedulers.ts'
import { hasMembers } from './status.ts'

/** What was copied back to the source. */
export interface FailbackResult {
  /** How many of the records written since the promotion are now at the source too, at the same offsets. */
  readonly records: number
  /** The groups whose offsets were copied back to the source. */
  readonly groups: readonly string[]
  /** The groups that still have members here. Their offsets are not copied until those members stop. */
  readonly reading: readonly string[]
  readonly problems: readonly string[]
}

export interface FailbackOptions {
  /** Called with the number of records each time some are copied back. */
  readonly onRecords?: (records: number) => void
  /**
   * How long to watch the promoted topics for new records, to detect producers that are still writing to the target
   * cluster. Default: 3 seconds.
   */
  readonly quietMs?: number
  /** Replaces the default timer. */
  readonly sleep?: Sleep
}

const CONCURRENCY = 16
const SHARE_GROUP =
  'the progress of a share group is not copied: set its start offsets at the source, then delete it here'

/**
 * Reverses a migration. The records written since the promotion and the migrated groups' offsets are copied back to the
 * source. No producer may write to the source during the copy.
 *
 * The call can safely be repeated, even after producers have moved back, as long as the source has the target's last
 * record. `topics` must include the related topics; see `withRelated`.
 */
export async function failBack(
  { source, target }: { readonly source: Client; readonly target: Client },
  topics: readonly MovedTopic[],
  { onRecords = () => undefined, quietMs = QUIET_MS, sleep = setTimeout }: FailbackOptions = {},
): Promise<FailbackResult> {
  // Refuse several mirrors of one source topic, because their records and group offsets would be mixed at the source.
  const twins = [...Map.groupBy(topics, (topic) => topic.source).values()].filter(({ length }) => length > 1)
  const problems = twins.map(
    (all) => `${all.map(({ name }) => name).join(' and ')} are copies of one topic: name one of them`,
  )
  if (problems.length > 0) return { records: 0, groups: [], reading: [], problems }
  using readers = new PartitionReaders(source, target, sleep)
  const { ends, orphans } = await readEnds(source, target, topics)
  const blockers = await checkFailback(source, target, ends)
  if (blockers.length > 0) return { records: 0, groups: [], reading: [], problems: blockers }
  const promoted = ends.filter(({ topic }) => topic.isPromoted)
  const quiet = promoted.length === 0 ? null : sleep(quietMs)
  const back = new Failback({ source, target, readers, onRecords })
  for (const [{ name }, problem] of orphans) back.problems.push(`${name}: ${problem}`)
  const withSource = topics.filter((topic) => !orphans.has(topic))
  back.problems.push(...(await unfenceSource(source, withSource)))
  for (const some of toChunks(ends, CONCURRENCY)) await Promise.all(some.map((moved) => back.copyPartitionBack(moved)))
  await quiet
  await back.findProducers(promoted)
  await back.copyGroupsBack(topics)
  back.problems.push(...(await failbackAdvice(target, topics, back.incomplete)))
  return { records: back.records, groups: back.groups, reading: back.reading, problems: back.problems }
}

/**
 * Rethrows an error from fetching a group's offsets. An authorization error is rewritten to name READ as the missing
 * permission, because the next step, altering the offsets, requires READ.
 */
function needingRead(error: unknown): never {
  throw error instanceof AuthorizationError ? error.needing('read') : error
}

interface FailbackDeps extends Required<Pick<FailbackOptions, 'onRecords'>> {
  readonly source: Client
  readonly target: Client
  readonly readers: PartitionReaders
}

class Failback implements FailbackResult {
  records = 0
  readonly groups: string[] = []
  readonly reading: string[] = []
  readonly problems: string[] = []
  /** The names of the topics that have a partition with a problem. */
  readonly incomplete = new Set<string>()
  private readonly deps: FailbackDeps
  /**
   * The offset up to which both sides have the same records, keyed by local partition name. Diverged partitions are
   * omitted.
   */
  private readonly common = new Map<string, number>()
  /** The names of the partitions that have a problem. */
  private readonly stuck = new Set<string>()

  constructor(deps: FailbackDeps) {
    this.deps = deps
  }

  async copyPartitionBack(ends: PartitionEnds): Promise<void> {
    await this.continueSource(ends).catch(({ message }: Error) => this.report(ends, message))
  }

  private report(ends: PartitionEnds, problem: string): void {
    this.stuck.add(movedPartitionName(ends))
    this.incomplete.add(ends.topic.name)
    this.problems.push(`${movedPartitionName(ends)}: ${problem}`)
  }

  private async continueSource(ends: PartitionEnds): Promise<void> {
    const { source, readers, onRecords } = this.deps
    const { topic, partition, source: from, own: to } = ends
    if (partition >= topic.partitions) return
    if (from === null || to === null) throw new Error(`it has no leader ${from === null ? 'at the source' : 'here'}`)
    if (ends.isOnlyHere && to > 0) throw new Error('the source does not have this partition: add it there')
    let common = Math.min(from, to)
    await this.checkCommon(ends, { from, to })
    this.common.set(movedPartitionName(ends), common)
    if (from >= to) return
    if (!topic.isPromoted) throw new Error(`the source has lost ${to - from} records that were copied`)
    if ((await readers.own(ends).recordAt(from)) === 'deleted')
      throw new Error(`the source ends at offset ${from} and not at ${to}, because the record there was deleted here`)
    for await (const records of copyRecordsBack(source, { topic, partition, own: readers.own(ends), from, to })) {
      common += records
      this.common.set(movedPartitionName(ends), common)
      this.records += records
      onRecords(records)
    }
  }

  /** Throws unless the shorter log is a prefix of the longer one. */
  private async checkCommon(moved: MovedPartition, { from, to }: { from: number; to: number }): Promise<void> {
    const { readers } = this.deps
    const last = Math.min(from, to) - 1
    if (!(await readers.agreeBefore(moved, last + 1)))
      throw new Error(`the two sides have diverged: offset ${last} is not the same record`)
    const promotedAt = moved.topic.promotedAt[moved.partition] ?? null
    if (promotedAt === null) {
      if (moved.topic.isPromoted && from > to && (await readers.isGoneAtSource(moved, last)))
        throw new Error(
          `the source has received other records, and has removed offset ${last}: it is unknown whether it had those from here`,
        )
    } else if (last >= promotedAt && !(await this.wasCopiedBack(moved, last)))
      throw new Error(
        `both sides have received records since the promotion at offset ${promotedAt}, and one has removed offset ${last}: it is unknown whether the source had those from here`,
      )
  }

  /**
   * Whether the record at `offset`, which was written after the promotion, is known to have been copied back to the
   * source. Comparing the two records is not enough, because either cluster may have removed its copy.
   */
  private async wasCopiedBack(moved: MovedPartition, offset: number): Promise<boolean> {
    const { readers } = this.deps
    const [theirs, ours] = await Promise.all([
      readers.source(moved).recordAt(offset),
      readers.own(moved).recordAt(offset),
    ])
    // If this side has deleted the record too, nothing up to this offset remains to be copied back.
    if (theirs === null || theirs === 'deleted') return ours === 'deleted'
    return (ours !== null && ours !== 'deleted') || theirs.producerId === returningId(moved)
  }

  /**
   * Reports producers that are still writing to the target cluster. If they moved back to the source now, their latest
   * records would be left behind at the target.
   */
  async findProducers(before: readonly PartitionEnds[]): Promise<void> {
    const now = await this.deps.target.admin.partitionOffsets(before.map(targetPartition), 'latest')
    for (const [at, ends] of before.entries()) {
      const end = now[at] ?? null
      if (ends.own === null) continue
      if (end === null) this.report(ends, 'it has no leader here')
      else if (end > ends.own) this.report(ends, 'a producer still writes here: stop it, and run this again')
    }
  }

  async copyGroupsBack(topics: readonly MovedTopic[]): Promise<void> {
    const { target } = this.deps
    const names = new Map(topics.map(({ name, source }) => [name, source]))
    const groups = await target.admin.groups.list({ types: GROUPS_WITH_OFFSETS })
    this.problems.push(...(await unlistedGroups(target, 'here')))
    for (const group of await findShareGroups(target, [...names.keys()]))
      this.problems.push(`group ${group}: ${SHARE_GROUP}`)
    const committed = await outcomes(target.admin.groups.markedOffsets(groups.map(({ groupId }) => groupId)))
    for (const [at, group] of groups.entries()) {
      const { groupId } = group
      const all = committed[at] ?? []
      try {
        if (all instanceof Error) throw all
        const here = new TargetOffsets(all, group)
        const offsets = all.filter(({ topic }) => names.has(topic))
        const own = offsets.filter((commit) => !here.follows(commit))
        const isIdle = !hasMembers(group) && !own.some(({ isPending }) => isPending)
        if (own.length > 0 && !isIdle) this.reading.push(groupId)
        else if (own.length > 0 || (offsets.length > 0 && isIdle && hasHadMembers(group)))
          await this.copyOffsetsBack(groupId, { offsets, here }, names)
      } catch (error) {
        this.problems.push(`group ${groupId}: ${(error as Error).message}`)
      }
    }
  }

  private async copyOffsetsBack(
    group: string,
    { offsets: all, here }: { readonly offsets: readonly NewOffset[]; readonly here: TargetOffsets },
    names: ReadonlyMap<string, string>,
  ): Promise<void> {
    const { groups } = this.deps.source.admin
    const there = new Map(
      (await groups.offsets(group).catch(needingRead)).map((commit) => [
        `${commit.topic}/${commit.partition}`,
        commit.offset,
      ]),
    )
    // Skip offsets that were merely mirrored from the source, because the source's own offset is more recent, even if
    // it is lower. Copy such an offset back only if the source's has expired.
    const own = all.filter(
      (commit) => !here.follows(commit) || !there.has(`${names.get(commit.topic)}/${commit.partition}`),
    )
    const left: string[] = []
    const beyond: string[] = []
    const offsets = own.flatMap(({ topic: name, partition, offset: wanted, metadata = '' }) => {
      const topicPartition = `${name}-${partition}`
      const common = this.common.get(topicPartition)
      if (common === undefined) left.push(topicPartition)
      else if (wanted > common && !this.stuck.has(topicPartition)) beyond.push(topicPartition)
      const topic = names.get(name) ?? name
      // Cap the offset at the end of the range in which the two logs are known to match. Beyond that range the source
      // may have different records, which the group would skip.
      const offset = Math.min(wanted, common ?? -1)
      // Never move an offset back, because the group may have advanced at the source since an earlier failback.
      return offset > (there.get(`${topic}/${partition}`) ?? -1) ? [{ topic, partition, offset, metadata }] : []
    })
    if (offsets.length > 0) await groups.alterOffsets(group, offsets)
    if (left.length > 0) throw new Error(`the source keeps its own offsets for ${left.join(', ')}`)
    if (beyond.length > 0)
      throw new Error(`it is beyond the records that were compared in ${beyond.join(', ')}: run this again`)
    this.groups.push(group)
  }
}
