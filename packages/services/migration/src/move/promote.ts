import { setTimeout as sleep } from 'node:timers/promises'
import { MIRRORED_PRODUCER_ID_BASE, toChunks } from '@millrace/base'
import type { Client } from '@millrace/client'
import { type Clusters, topicSettings } from '../clusters.ts'
import { type AccessProblem, checkAccess, copyAccess } from '../follow/access.ts'
import { copyLastOffsets, copyOffsets, skippedGroupsNote, unlistedGroups } from '../follow/groups.ts'
import { copySettings } from '../follow/settings.ts'
import {
  type Ends,
  readEnds,
  movedPartitionName,
  targetPartition,
  type PartitionEnds,
  partitionsOf,
  sourcePartition,
} from './ends.ts'
import { fenceSource, unfenceSource } from './fence.ts'
import { type MovedTopic, movedTopics, offsetsText, PROMOTED_OFFSETS } from './moved-topics.ts'
import { QUIET_MS, PartitionReaders, type Sleep } from './partition-readers.ts'
import { withRelated } from './related-topics.ts'
import { checkSourceSchedulers, findUncopied } from './schedulers.ts'
import { groupProgress } from './status.ts'

export interface PromoteOptions {
  /**
   * The local topics to promote, or an empty list for all mirrors. Related schedule and retry topics are included
   * automatically.
   */
  readonly topics: readonly string[]
  /** Only reports what blocks the promotion. */
  readonly isDryRun?: boolean
  /** Promotes even if ACLs or quotas cannot be copied. The result's `note` then says why. */
  readonly ignoresAclErrors?: boolean
  /**
   * How long to watch the source topics for new records, to detect producers that are still writing to the source.
   * Default: 3 seconds.
   */
  readonly quietMs?: number
  /** Makes the source topics reject records from then on. */
  readonly fencesSource?: boolean
  /** Replaces the default timer. */
  readonly sleep?: Sleep
  /** Runs once the mirrors have caught up and nothing else blocks them. Returns what still blocks the promotion. */
  readonly prepare?: (move: Move) => Promise<readonly string[]>
}

export interface Promotion {
  /** What blocks the promotion. If non-empty, nothing was promoted. */
  readonly problems: readonly string[]
  readonly promoted: readonly string[]
  /** Groups that resume here at the offsets of the source. */
  readonly groups: readonly string[]
  /** A description of failures that did not block the promotion, such as copying quotas, or null. */
  readonly note: string | null
  /** Set if the topics were promoted but the command must be run again. `note` says why. */
  readonly isUnfinished?: true
}

const NOTHING: Promotion = { problems: [], promoted: [], groups: [], note: null }
const OVERRIDE = 'If you manage ACLs and quotas on this cluster yourself, promote with --ignore-acl-errors.'
/** The maximum number of topics per request. */
const CHUNK_SIZE = 2_000

/** Makes mirror topics writable, provided that they are fully caught up. Idempotent. */
export async function promote(source: Client, target: Client, options: PromoteOptions): Promise<Promotion> {
  const all = await selectTopics(target, options.topics, source)
  const topics = all.filter(({ isPromoted }) => !isPromoted)
  const done = topics.length === 0 ? NOTHING : await promoteCopies({ source, target, topics }, options)
  if (done.problems.length > 0 || options.isDryRun === true) return done
  // Abort the transactions that are still open in the mirror. They have all ended at the source, but the source may
  // have removed a transaction's records and marker before the marker was copied.
  return abortCopiedTransactions(target, all).then(
    () => done,
    ({ message }: Error) => {
      const note = `Run this again, or read_committed consumers may stall. Open transactions could not be aborted: ${message}`
      return { ...done, note: joinNotes(done.note, note), isUnfinished: true }
    },
  )
}

function joinNotes(first: string | null, second: string | null): string | null {
  return first === null || second === null ? (first ?? second) : `${first} ${second}`
}

async function promoteCopies(move: Move, options: PromoteOptions): Promise<Promotion> {
  const { quietMs = QUIET_MS, sleep: wait = sleep, isDryRun = false, ignoresAclErrors = false, fencesSource } = options
  const { source, target, topics } = move
  const first = await readEnds(source, target, topics)
  // Stop before copying settings and offsets from what may be the wrong source.
  if (first.orphans.size > 0) return { ...NOTHING, problems: orphanProblems(first) }
  const names = new Map<string, string[]>()
  for (const { source: name, name: copy } of topics) names.set(name, [...(names.get(name) ?? []), copy])
  const clusters = { source, target, topics: names }
  // Check the source's schedulers before waiting for `quietMs`, so that a scheduler that was just stopped can end its
  // transaction during the wait.
  const schedulers = await checkSourceSchedulers(source, topics)
  // Copy new partitions now instead of waiting for the brokers' next poll. Producers are stopped during a promotion, so
  // waiting would extend their downtime.
  const [refused] = await Promise.all([isDryRun ? tryRest(move) : copyRest(clusters), wait(quietMs)])
  const problems = [
    ...schedulers.problems,
    ...refused,
    ...(await findUncopied(source, target, topics)),
    ...(await findBlockers(move, first, wait)),
    ...(await unlistedGroups(source, 'at the source')),
    ...(fencesSource === true ? await fenceSource(source, topics, { validateOnly: true }) : []),
  ]
  if (problems.length === 0 && options.prepare !== undefined) problems.push(...(await options.prepare(move)))
  const skipped = joinNotes(await skippedGroupsNote(source), schedulers.note)
  if (problems.length > 0 || isDryRun) {
    const { blocking, note } = classifyProblems(await checkAccess(clusters), ignoresAclErrors)
    return { ...NOTHING, problems: [...problems, ...blocking], note: joinNotes(skipped, note) }
  }
  // Copy the ACLs only after the checks above have passed, because ACLs copied from the wrong source cluster would
  // never be removed. The checks miss a wrong cluster only if its topics are empty.
  const { blocking, note } = classifyProblems((await copyAccess(clusters)).problems, ignoresAclErrors)
  if (blocking.length > 0) return { ...NOTHING, problems: blocking, note }
  const { copied, failed } = await copyLastOffsets(clusters)
  const open = fencesSource === true ? await fenceSource(source, topics) : []
  // Check the ends again, because copying many groups is slow and a producer may have written meanwhile.
  const last = await readEnds(source, target, topics)
  const late = [...failed.map(({ group, problem }) => `group ${group}: ${problem}`), ...endProblems(first, last)]
  late.push(...open, ...(await findUncopied(source, target, topics)))
  if (late.length > 0) return { ...NOTHING, problems: [...late, ...(await unfenceSource(source, topics))] }
  await markPromoted(target, topics, last.ends)
  return { problems: [], promoted: topics.map(({ name }) => name), groups: copied, note: joinNotes(skipped, note) }
}

/**
 * Splits the ACL and quota problems into a list that blocks the promotion and a note about the rest. The operator must
 * see all of them, because copying is not retried once the last topic is promoted.
 */
function classifyProblems(
  problems: readonly AccessProblem[],
  ignoresAclErrors: boolean,
): { readonly blocking: readonly string[]; readonly note: string | null } {
  const blocks = ({ blocksPromotion }: AccessProblem): boolean => blocksPromotion && !ignoresAclErrors
  const others = problems.filter((problem) => !blocks(problem)).map(({ message }) => message)
  const blocking = problems.filter(blocks).map(({ message }) => message)
  return { blocking, note: blocking.length > 0 ? OVERRIDE : others.length > 0 ? others.join('; ') : null }
}

/**
 * Copies topic settings, partition counts and group offsets, and returns the problems with rejected settings. Those
 * problems matter because a topic with the wrong settings might delete records that the source would keep.
 */
async function copyRest(clusters: Clusters): Promise<readonly string[]> {
  const problems = await copySettings(clusters)
  // Rewrite all group offsets, even unchanged ones, to fence any broker that is about to write stale offsets from an
  // earlier poll. After this, only offsets that were read from the source since this command began can be written.
  await copyOffsets(clusters, true)
  return problems
}

/** The read-only counterpart of `copyRest`, for a dry run. */
async function tryRest({ source, target, topics }: Move): Promise<readonly string[]> {
  const groups = await groupProgress(source, target, topics)
  const names = topics.map((topic) => topic.source)
  const settings = await topicSettings(source, names)
  return [
    ...settings.flatMap((outcome, at) =>
      outcome instanceof Error ? `topic ${topics[at]?.name}: ${outcome.message}` : [],
    ),
    ...groups.flatMap(({ group, problem }) => (problem === undefined ? [] : `group ${group}: ${problem}`)),
  ]
}

/**
 * Promotes mirror topics when the source is lost. Records that were not copied are missing, and open transactions are
 * aborted.
 */
export async function promoteWithoutSource(target: Client, names: readonly string[]): Promise<readonly string[]> {
  const topicPartitions = partitionsOf((await selectTopics(target, names)).filter(({ isPromoted }) => !isPromoted))
  // Use the log end offset, because records above the high watermark came from the source too.
  const offsets = await target.admin.partitionOffsets(topicPartitions.map(targetPartition), 'log-end')
  // Select the topics again, to exclude any topic that another command has promoted in the meantime. The end offsets
  // just read for such a topic may already include records written by clients.
  const topics = await selectTopics(target, names)
  const copied = topics.filter(({ isPromoted }) => !isPromoted)
  await markPromoted(
    target,
    copied,
    topicPartitions.map((moved, at) => ({ ...moved, own: offsets[at] ?? null })),
  )
  await abortCopiedTransactions(target, topics)
  return copied.map(({ name }) => name)
}

/**
 * Aborts the open transactions that were mirrored from the source. Transactions of local clients are not affected.
 * `topics` includes topics that are already promoted, in case their promotion was interrupted before this step.
 */
async function abortCopiedTransactions({ admin }: Client, topics: readonly MovedTopic[]): Promise<void> {
  const open = await admin.transactions.openIn(partitionsOf(topics).map(targetPartition))
  const left = open.filter(({ producerId }) => producerId >= MIRRORED_PRODUCER_ID_BASE)
  if (left.length > 0) await admin.transactions.abort(left)
}

/**
 * Selects the topics to promote, with their related topics. These include the retry topics of the groups that read
 * them. The groups are looked up at the source if it is available, because share groups reach the target only later.
 */
async function selectTopics(target: Client, names: readonly string[], source?: Client): Promise<readonly MovedTopic[]> {
  const all = await movedTopics(target)
  if (names.length === 0) return all
  const topics = { all, chosen: all.filter(({ name }) => names.includes(name)) }
  return source === undefined ? withRelated(target, topics) : withRelated(source, topics, (topic) => topic.source)
}

/**
 * Marks topics as promoted. Their end offsets are stored in the same config change, so that a crash cannot leave a
 * topic promoted without its offsets.
 */
async function markPromoted(
  { admin }: Client,
  topics: readonly MovedTopic[],
  ends: readonly Pick<PartitionEnds, 'topic' | 'own'>[],
): Promise<void> {
  const byTopic = Map.groupBy(ends, ({ topic }) => topic.topicId)
  for (const some of toChunks(topics, CHUNK_SIZE)) {
    const withOffsets = some.map(({ name, topicId }) => {
      const offsets = offsetsText((byTopic.get(topicId) ?? []).map(({ own }) => own))
      return { type: 'topic' as const, name, changes: { 'mirror.promoted': 'true', [PROMOTED_OFFSETS]: offsets } }
    })
    await admin.configs.alter(withOffsets)
  }
}

export interface Move {
  readonly source: Client
  readonly target: Client
  readonly topics: readonly MovedTopic[]
}

async function findBlockers({ source, target, topics }: Move, first: Ends, wait: Sleep): Promise<readonly string[]> {
  const second = await readEnds(source, target, topics)
  const { ends } = second
  const stable = await source.admin.partitionOffsets(ends.map(sourcePartition), 'last-stable')
  const problems = endProblems(first, second, stable)
  if (problems.length > 0) return problems
  const starts = await source.admin.partitionOffsets(ends.map(sourcePartition), 'earliest')
  const ownStarts = await target.admin.partitionOffsets(ends.map(targetPartition), 'earliest')
  using readers = new PartitionReaders(source, target, wait)
  // Equal end offsets are not enough, because a source that lost records may have received as many new ones.
  const agree = await Promise.all(ends.map((now) => readers.agreeBefore(now, Math.min(now.own ?? 0, now.source ?? 0))))
  return ends.flatMap((now, at) => {
    if (agree[at] === false)
      return [
        `${movedPartitionName(now)}: the source has other records than the copy: delete the copy, and start again`,
      ]
    // Block the promotion until records that the source has deleted are deleted from the mirror too. After the
    // promotion, deletions are no longer mirrored.
    const hasDeleted = (ownStarts[at] ?? 0) < (starts[at] ?? 0)
    return hasDeleted
      ? [`${movedPartitionName(now)}: records that the source has deleted are still here; try again in a second`]
      : []
  })
}

/**
 * Reports partitions whose source end offset changed between two polls, or whose mirror is missing records. If `stable`
 * provides the source's last stable offsets, open transactions are reported too.
 */
function endProblems(before: Ends, after: Ends, stable: readonly (number | null)[] = []): readonly string[] {
  const seen = new Map(before.ends.map((one) => [movedPartitionName(one), one.source]))
  const problems = after.ends.flatMap((now, at) =>
    partitionProblems(
      now,
      seen.get(movedPartitionName(now)) ?? null,
      now.isOnlyHere || stable.length === 0 ? now.source : (stable[at] ?? null),
    ),
  )
  return [...orphanProblems(after), ...problems]
}

function orphanProblems({ orphans }: Ends): readonly string[] {
  return [...orphans].map(([{ name }, problem]) => `${name}: ${problem}`)
}

function partitionProblems(now: PartitionEnds, before: number | null, stable: number | null): readonly string[] {
  const { source, own } = now
  const name = movedPartitionName(now)
  // Require an end offset from both polls, or a producer that is still writing would go undetected.
  if (source === null || before === null || stable === null) return [`${name} has no leader at the source`]
  if (own === null) return [`${name} has no leader here, or was not created yet`]
  if (source > before) return [`${name}: a producer still writes to the source`]
  if ((stable ?? 0) < source) return [`${name}: a transaction is open at the source`]
  if (own < source) return [`${name}: ${source - own} records are not copied yet`]
  return own > source ? [`${name}: the source has lost ${own - source} records that were copied`] : []
}
