import { partitionKey } from '@millrace/base'
import type { Client } from '@millrace/client'
import { findShareGroups } from '../follow/groups.ts'
import { partitionsOf } from './ends.ts'
import { type Move, promote, type PromoteOptions, type Promotion } from './promote.ts'
import { hasMembers } from './status.ts'
import { verifyMove, type VerifyOptions } from './verify.ts'

export interface CutoverOptions extends Omit<PromoteOptions, 'prepare'>, Pick<VerifyOptions, 'onRecords'> {
  /** The mirror topics that are promoted without a comparison. */
  readonly acceptedTopics?: readonly string[]
  /** The share groups whose start offsets are not copied. */
  readonly ignoredGroups?: readonly string[]
}

/** How many offsets are compared in all uncompacted partitions together. Producers wait meanwhile. */
const LAST_OFFSETS = 100_000

/** Promotes mirror topics that equal their sources, and lets the share groups that read them resume here. */
export function cutOver(source: Client, target: Client, options: CutoverOptions): Promise<Promotion> {
  const prepare = async (move: Move): Promise<readonly string[]> => {
    const differences = await findDifferences(move, options)
    return differences.length > 0 ? differences : copyShareGroups(move, options)
  }
  return promote(source, target, { fencesSource: true, ...options, prepare })
}

/**
 * Compares compacted topics completely, because a missed tombstone leaves no trace, and compaction can hide that the
 * source has lost records. Other logs diverge from some offset on, so their ends tell.
 */
async function findDifferences(move: Move, options: CutoverOptions): Promise<readonly string[]> {
  const { compacted = [], others = [] } = Object.groupBy(
    move.topics.filter(({ name }) => options.acceptedTopics?.includes(name) !== true),
    ({ isCompacted }) => (isCompacted ? 'compacted' : 'others'),
  )
  const lastOffsets = Math.ceil(LAST_OFFSETS / partitionsOf(others).length)
  const problems: string[] = []
  for (const results of [verifyMove(move, others, { ...options, lastOffsets }), verifyMove(move, compacted, options)])
    for await (const { topic, partition, difference } of results)
      if (difference !== null)
        problems.push(
          `${topic}-${partition}: ${difference}. If that persists, delete the copy and start again, or promote with --accept-differences ${topic}`,
        )
  return problems
}

async function copyShareGroups(move: Move, options: CutoverOptions): Promise<readonly string[]> {
  const names = move.topics.map((topic) => topic.source)
  const problems: string[] = []
  for (const group of await findShareGroups(move.source, names))
    if (options.ignoredGroups?.includes(group) !== true)
      await copyStartOffsets(move, group, options).catch(({ message }: Error) =>
        problems.push(`share group ${group}: ${message}. To promote without its progress: --ignore-group ${group}`),
      )
  return problems
}

/** Advances a share group to its start offsets at the source. They never move back, so a second call does no harm. */
async function copyStartOffsets(
  { source, target, topics }: Move,
  group: string,
  options: CutoverOptions,
): Promise<void> {
  // Read the members before the offsets, so that the offsets of a group without members are final.
  const [runsThere, runsHere] = await Promise.all([isRunning(source, group), isRunning(target, group)])
  const copies = Map.groupBy(topics, (topic) => topic.source)
  const theirs = (await source.admin.shareGroups.offsets(group)).flatMap((start) =>
    (copies.get(start.topic) ?? []).map(({ name }) => ({ ...start, topic: name })),
  )
  if (runsThere && theirs.some(({ lag }) => lag !== 0))
    throw new Error('it has members and unfinished records at the source: stop the members')
  const own = new Map(
    (await target.admin.shareGroups.offsets(group)).map((start) => [partitionKey(start), start.offset]),
  )
  const behind = theirs.filter((start) => {
    const offset = own.get(partitionKey(start))
    return offset === undefined || (!runsHere && offset < start.offset)
  })
  if (behind.length === 0) return
  if (runsHere) throw new Error('its start offsets cannot be set while it has members here: stop them')
  const offsets = behind.map(({ topic, partition, offset }) => ({ topic, partition, offset }))
  if (options.isDryRun !== true) await target.admin.shareGroups.alterOffsets(group, offsets)
}

async function isRunning({ admin }: Client, group: string): Promise<boolean> {
  const groups = await admin.groups.list({ types: ['share'] })
  return groups.some((listing) => listing.groupId === group && hasMembers(listing))
}
