import type { Client, GroupListing, NewOffset } from '@millrace/client'
import { outcomes } from '../clusters.ts'
import { hasHadMembers } from '../follow/groups.ts'
import { endsOf, nameOf, ownPlace, type PartitionEnds } from './ends.ts'
import type { MovedTopic } from './moved-topics.ts'
import { returnRecords } from './return-records.ts'
import { Sides } from './sides.ts'
import { GROUPS_WITH_OFFSETS, hasMembers } from './status.ts'

/** What went back to the source. */
export interface GoneBack {
  /** New records of promoted topics, which have the same offsets there now. */
  readonly records: number
  /** Groups that go on at the source where they were here. */
  readonly groups: readonly string[]
  /** Groups that still have members here. Their offsets stay here until these have stopped. */
  readonly reading: readonly string[]
  readonly problems: readonly string[]
}

export interface BackOptions {
  /** Is told the number of records each time that some have gone back. */
  readonly onRecords?: (records: number) => void
}

const AT_ONCE = 16

/**
 * Brings a move back: the source gets the records that were written here after the promotion, and the offsets of the groups that have moved. No producer may write
 * to the source meanwhile. It can be repeated, also after the producers have gone back.
 */
export async function moveBack(
  { source, target }: { readonly source: Client; readonly target: Client },
  topics: readonly MovedTopic[],
  { onRecords = () => undefined }: BackOptions = {},
): Promise<GoneBack> {
  using sides = new Sides(source, target)
  const { ends, orphans } = await endsOf(source, target, topics)
  const back = new WayBack({ source, target, sides, onRecords })
  for (const [{ name }, problem] of orphans) back.problems.push(`${name}: ${problem}`)
  for (let from = 0; from < ends.length; from += AT_ONCE)
    await Promise.all(ends.slice(from, from + AT_ONCE).map((one) => back.returnPartition(one)))
  await back.findProducers(ends.filter(({ topic }) => topic.isPromoted))
  await back.returnGroups(topics)
  const { records, groups, reading, problems } = back
  return { records, groups, reading, problems }
}

interface WayBackParts extends Required<BackOptions> {
  readonly source: Client
  readonly target: Client
  readonly sides: Sides
}

class WayBack implements GoneBack {
  records = 0
  readonly groups: string[] = []
  readonly reading: string[] = []
  readonly problems: string[] = []
  private readonly parts: WayBackParts
  /** Up to where both sides have the same records, by the names of partitions here. A partition that has gone apart is not among them. */
  private readonly common = new Map<string, number>()

  constructor(parts: WayBackParts) {
    this.parts = parts
  }

  async returnPartition(ends: PartitionEnds): Promise<void> {
    await this.continueSource(ends).catch(({ message }: Error) => this.problems.push(`${nameOf(ends)}: ${message}`))
  }

  private async continueSource(ends: PartitionEnds): Promise<void> {
    const { source, sides, onRecords } = this.parts
    const { topic, partition, source: from, own: to } = ends
    if (partition >= topic.partitions) return
    if (from === null || to === null) throw new Error(`it has no leader ${from === null ? 'at the source' : 'here'}`)
    if (ends.isOnlyHere && to > 0) throw new Error('the source does not have this partition: add it there')
    let common = Math.min(from, to)
    if (!(await sides.agreeBefore(ends, common)))
      throw new Error(`the two sides have gone apart: offset ${common - 1} is not the same record`)
    this.common.set(nameOf(ends), common)
    if (from >= to) return
    if (!topic.isPromoted) throw new Error(`the source has lost ${to - from} records that were copied`)
    for await (const records of returnRecords(source, { topic, partition, own: sides.own(ends), from, to })) {
      common += records
      this.common.set(nameOf(ends), common)
      this.records += records
      onRecords(records)
    }
  }

  /** Whoever started the producers at the source now would leave their last records here. */
  async findProducers(before: readonly PartitionEnds[]): Promise<void> {
    const now = await this.parts.target.admin.partitionOffsets(before.map(ownPlace), 'latest')
    for (const [at, ends] of before.entries())
      if ((now[at] ?? 0) > (ends.own ?? Infinity))
        this.problems.push(`${nameOf(ends)}: a producer still writes here: stop it, and run this again`)
  }

  async returnGroups(topics: readonly MovedTopic[]): Promise<void> {
    const { admin } = this.parts.target
    const names = new Map(topics.map(({ name, source }) => [name, source]))
    const groups = await admin.groups.list({ types: GROUPS_WITH_OFFSETS })
    const committed = await outcomes(admin.groups.offsetsOfAll(groups.map(({ groupId }) => groupId)))
    for (const [at, group] of groups.entries()) {
      const { groupId } = group
      const all = committed[at] ?? []
      try {
        if (all instanceof Error) throw all
        const own = all.filter(({ topic }) => names.has(topic))
        if (own.length === 0) continue
        if (hasMembers(group)) this.reading.push(groupId)
        else await this.returnOffsets(group, own, names)
      } catch (error) {
        this.problems.push(`group ${groupId}: ${(error as Error).message}`)
      }
    }
  }

  private async returnOffsets(
    listing: GroupListing,
    own: readonly NewOffset[],
    names: ReadonlyMap<string, string>,
  ): Promise<void> {
    const { groups } = this.parts.source.admin
    const { groupId: group } = listing
    const there = new Map((await groups.offsets(group)).map((one) => [`${one.topic}/${one.partition}`, one.offset]))
    // Consumers that choose their partitions themselves are no members. Unlike copied offsets, theirs can be further than at the source.
    const isFurther = ({ topic, partition, offset }: NewOffset): boolean =>
      offset > (there.get(`${names.get(topic)}/${partition}`) ?? -1)
    if (!hasHadMembers(listing) && !own.some(isFurther)) return
    const left: string[] = []
    const offsets = own.flatMap(({ topic: name, partition, offset: wanted, metadata = '' }) => {
      const common = this.common.get(`${name}-${partition}`)
      if (common === undefined) left.push(`${name}-${partition}`)
      const topic = names.get(name) ?? name
      // Above the common records the group would skip others of the source.
      const offset = Math.min(wanted, common ?? -1)
      // Since an earlier call the group may have gone on at the source.
      return offset > (there.get(`${topic}/${partition}`) ?? -1) ? [{ topic, partition, offset, metadata }] : []
    })
    if (offsets.length > 0) await groups.alterOffsets(group, offsets)
    if (left.length > 0) throw new Error(`the source keeps its own offsets for ${left.join(', ')}`)
    this.groups.push(group)
  }
}
