import type { Client, CommittedOffset, GroupListing, NewOffset } from '@millrace/client'
import { type Clusters, outcomes } from '../clusters.ts'

/** Offsets of these groups are committed by their members. Those of share groups are no positions. */
const TYPES = ['classic', 'consumer', 'streams']
const AT_ONCE = 20

export interface CopiedGroups {
  /** Groups whose offsets are now those of the source, as far as the records were copied. */
  readonly copied: readonly string[]
  /** Groups that have had members here. Their own offsets count from then on. */
  readonly moved: readonly string[]
  /** Groups that could not be read or written, each with the reason. */
  readonly failed: readonly { readonly group: string; readonly problem: string }[]
}

/**
 * Gives groups the offsets that they have at the source, but none above the end of a copy. A group that has had a member here is left alone for ever, whatever
 * its members at the source still commit. So is each offset that a consumer without membership has committed here.
 */
export async function copyOffsets({ source, target, topics }: Clusters): Promise<CopiedGroups> {
  const [theirs, own] = await Promise.all([source.admin.groups.list({ types: TYPES }), target.admin.groups.list()])
  const hasMoved = new Set(own.filter(hasHadMembers).map(({ groupId }) => groupId))
  const ids = theirs.map(({ groupId }) => groupId)
  const moved = ids.filter((id) => hasMoved.has(id))
  const waiting = ids.filter((id) => !hasMoved.has(id))
  const [wanted, committed] = await Promise.all([
    outcomes(source.admin.groups.offsetsOfAll(waiting)),
    outcomes(target.admin.groups.offsetsOfAll(waiting)),
  ])
  const offsets = wanted.map((all) => (all instanceof Error ? [] : all.flatMap((one) => renamed(one, topics))))
  const limited = await upToEnds(target, offsets)
  const failed: CopiedGroups['failed'][number][] = []
  const changes = waiting.flatMap((group, at) => {
    const [there, here] = [wanted[at] ?? [], committed[at] ?? []]
    const failure = [there, here].find((one) => one instanceof Error)
    if (failure !== undefined) failed.push({ group, problem: failure.message })
    const left = withoutEnd(offsets[at] ?? [], limited[at] ?? [])
    if (left !== undefined)
      failed.push({ group, problem: `${left.topic}-${left.partition} has no leader here, or was not created yet` })
    const changed = here instanceof Error ? [] : changedOffsets(limited[at] ?? [], here)
    return changed.length === 0 ? [] : [{ group, changed }]
  })
  for (let from = 0; from < changes.length; from += AT_ONCE)
    await Promise.all(
      changes.slice(from, from + AT_ONCE).map(({ group, changed }) =>
        // A member may just have joined.
        target.admin.groups.copyOffsets(group, changed).catch((error: Error) => {
          failed.push({ group, problem: error.message })
        }),
      ),
    )
  const problems = new Set(failed.map(({ group }) => group))
  const copied = waiting.filter((group, at) => (limited[at]?.length ?? 0) > 0 && !problems.has(group))
  return { copied, moved, failed }
}

/** A group that only has copied offsets has no protocol. */
export function hasHadMembers({ protocolType }: GroupListing): boolean {
  return protocolType !== ''
}

function renamed(
  { topic: source, partition, offset, metadata }: CommittedOffset,
  topics: Clusters['topics'],
): NewOffset[] {
  return offset < 0 ? [] : (topics.get(source) ?? []).map((topic) => ({ topic, partition, offset, metadata }))
}

/** The offsets of each group, but none above the end of its partition: a consumer would begin anew there, or skip what is written next. */
export async function upToEnds(
  { admin }: Client,
  groups: readonly (readonly NewOffset[])[],
): Promise<readonly (readonly NewOffset[])[]> {
  const places = new Map(groups.flat().map((one) => [placeOf(one), one]))
  const found = await admin.partitionOffsets([...places.values()], 'latest')
  const ends = new Map([...places.keys()].map((place, at) => [place, found[at] ?? null]))
  return groups.map((offsets) =>
    offsets.flatMap((one) => {
      const end = ends.get(placeOf(one)) ?? null
      return end === null ? [] : [{ ...one, offset: Math.min(one.offset, end) }]
    }),
  )
}

function withoutEnd(all: readonly NewOffset[], limited: readonly NewOffset[]): NewOffset | undefined {
  if (limited.length === all.length) return undefined
  const known = new Set(limited.map(placeOf))
  return all.find((one) => !known.has(placeOf(one)))
}

function changedOffsets(wanted: readonly NewOffset[], committed: readonly CommittedOffset[]): readonly NewOffset[] {
  const now = new Map(committed.map((one) => [placeOf(one), one]))
  return wanted.filter((one) => {
    const own = now.get(placeOf(one))
    if (own === undefined) return true
    // Copied offsets have no leader epoch. Many clients commit none either: then the coordinator knows the difference.
    return own.leaderEpoch < 0 && (own.offset !== one.offset || own.metadata !== (one.metadata ?? ''))
  })
}

function placeOf({ topic, partition }: Pick<NewOffset, 'topic' | 'partition'>): string {
  return `${topic}/${partition}`
}
