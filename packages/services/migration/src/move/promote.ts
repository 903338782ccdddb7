import { setTimeout as sleep } from 'node:timers/promises'
import { MIRRORED_PRODUCER_ID_BASE } from '@millrace/base'
import type { Client } from '@millrace/client'
import { type Clusters, outcomes } from '../clusters.ts'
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
import { isUnknownSetting } from './identity.ts'
import { type MovedTopic, movedTopics, offsetsText, PROMOTED_OFFSETS } from './moved-topics.ts'
import { QUIET_MS, PartitionReaders, type Sleep } from './partition-readers.ts'
import { withRelated } from './related-topics.ts'
import { checkSourceSchedulers, findUncopied } from './schedulers.ts'
import { groupProgress } from './status.ts'

export interface PromoteOptions {
  /** The names of topics here; none for all that are still copied. Their schedules and the retry topics of their groups are included. */
  readonly topics: readonly string[]
  /** Only reports what blocks the promotion. */
  readonly isDryRun?: boolean
  /** Promotes even if ACLs or quotas cannot be copied. The result's `note` then says why. */
  readonly ignoresAclErrors?: boolean
  /** For how long the source must stay unchanged, so that a producer that still writes there is noticed. Default 3 s. */
  readonly quietMs?: number
  /** Replaces the default timer. */
  readonly sleep?: Sleep
}

export interface Promotion {
  /** What blocks the promotion. If non-empty, nothing was promoted. */
  readonly problems: readonly string[]
  readonly promoted: readonly string[]
  /** Groups that resume here at the offsets of the source. */
  readonly groups: readonly string[]
  /** What has failed without preventing the promotion, such as the copy of quotas; null if nothing has. */
  readonly note: string | null
  /** The topics are promoted, but the command must be rerun: `note` says why. */
  readonly isUnfinished?: true
}

const NOTHING: Promotion = { problems: [], promoted: [], groups: [], note: null }
const OVERRIDE = 'If you manage ACLs and quotas on this cluster yourself, promote with --ignore-acl-errors.'
/** Topics in one request. */
const CHUNK_SIZE = 2_000

/** Promotes the copies, so that clients can write, if nothing is missing here. Idempotent. */
export async function promote(source: Client, target: Client, options: PromoteOptions): Promise<Promotion> {
  const all = await selectTopics(target, options.topics, source)
  const topics = all.filter(({ isPromoted }) => !isPromoted)
  const done = topics.length === 0 ? NOTHING : await promoteCopies({ source, target, topics }, options)
  if (done.problems.length > 0 || options.isDryRun === true) return done
  // The source has no open transaction. One is open here if the source had removed its records and its marker before that was copied.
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
  const { quietMs = QUIET_MS, sleep: wait = sleep, isDryRun = false, ignoresAclErrors = false } = options
  const { source, target, topics } = move
  const first = await readEnds(source, target, topics)
  // Settings and offsets of a wrong source must not get here.
  if (first.orphans.size > 0) return { ...NOTHING, problems: orphanProblems(first) }
  const names = new Map<string, string[]>()
  for (const { source: name, name: copy } of topics) names.set(name, [...(names.get(name) ?? []), copy])
  const clusters = { source, target, topics: names }
  // Before the quiet period, in which a scheduler that was just stopped ends its transaction.
  const schedulers = await checkSourceSchedulers(source, topics)
  // Producers wait, so new partitions of the source are not left to the next poll of the brokers.
  const [refused] = await Promise.all([isDryRun ? tryRest(move) : copyRest(clusters), wait(quietMs)])
  const problems = [
    ...schedulers.problems,
    ...refused,
    ...(await findUncopied(source, target, topics)),
    ...(await findBlockers(move, first, wait)),
    ...(await unlistedGroups(source, 'at the source')),
  ]
  const skipped = joinNotes(await skippedGroupsNote(source), schedulers.note)
  if (problems.length > 0 || isDryRun) {
    const { blocking, note } = classifyProblems(await checkAccess(clusters), ignoresAclErrors)
    return { ...NOTHING, problems: [...problems, ...blocking], note: joinNotes(skipped, note) }
  }
  // After the checks, which a wrong source fails unless its topics are empty: its ACLs would stay here for ever.
  const { blocking, note } = classifyProblems((await copyAccess(clusters)).problems, ignoresAclErrors)
  if (blocking.length > 0) return { ...NOTHING, problems: blocking, note }
  const { copied, failed } = await copyLastOffsets(clusters)
  // Many groups take long, and a producer may have written meanwhile.
  const last = await readEnds(source, target, topics)
  const late = [...failed.map(({ group, problem }) => `group ${group}: ${problem}`), ...endProblems(first, last)]
  late.push(...(await findUncopied(source, target, topics)))
  if (late.length > 0) return { ...NOTHING, problems: late }
  await markPromoted(target, topics, last.ends)
  return { problems: [], promoted: topics.map(({ name }) => name), groups: copied, note: joinNotes(skipped, note) }
}

/** Nothing copies ACLs and quotas after the last promotion. */
function classifyProblems(
  problems: readonly AccessProblem[],
  ignoresAclErrors: boolean,
): { readonly blocking: readonly string[]; readonly note: string | null } {
  const blocks = ({ blocksPromotion }: AccessProblem): boolean => blocksPromotion && !ignoresAclErrors
  const others = problems.filter((one) => !blocks(one)).map(({ message }) => message)
  const blocking = problems.filter(blocks).map(({ message }) => message)
  return { blocking, note: blocking.length > 0 ? OVERRIDE : others.length > 0 ? others.join('; ') : null }
}

/** Settings and partitions; returns what was rejected. A topic whose settings are rejected might delete what the source has kept. */
async function copyRest(clusters: Clusters): Promise<readonly string[]> {
  const problems = await copySettings(clusters)
  // A broker may be about to write offsets that it has read long ago. After this renewal, only those that were read since the command began can be written.
  await copyOffsets(clusters, true)
  return problems
}

/** What a dry run can find out instead, by only reading. */
async function tryRest({ source, target, topics }: Move): Promise<readonly string[]> {
  const groups = await groupProgress(source, target, topics)
  const resources = topics.map((topic) => ({ type: 'topic' as const, name: topic.source }))
  const settings = await outcomes(source.admin.configs.describe(resources, { documentation: false }))
  return [
    ...settings.flatMap((one, at) => (one instanceof Error ? `topic ${topics[at]?.name}: ${one.message}` : [])),
    ...groups.flatMap(({ group, problem }) => (problem === undefined ? [] : `group ${group}: ${problem}`)),
  ]
}

/** The same when the source is lost: what it had not sent is missing, and the transactions that are open in the copies are aborted. */
export async function promoteWithoutSource(target: Client, names: readonly string[]): Promise<readonly string[]> {
  const topicPartitions = partitionsOf((await selectTopics(target, names)).filter(({ isPromoted }) => !isPromoted))
  // Records above the high watermark came from the source, too.
  const offsets = await target.admin.partitionOffsets(topicPartitions.map(targetPartition), 'log-end')
  // Again, because the ends of a topic that another command has promoted meanwhile may be behind records of clients.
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

/** Also for topics that an earlier call has promoted, because that may have been interrupted. Transactions of local clients are not affected. */
async function abortCopiedTransactions({ admin }: Client, topics: readonly MovedTopic[]): Promise<void> {
  const open = await admin.transactions.openIn(partitionsOf(topics).map(targetPartition))
  const left = open.filter(({ producerId }) => producerId >= MIRRORED_PRODUCER_ID_BASE)
  if (left.length > 0) await admin.transactions.abort(left)
}

/** Only the source knows its share groups, so it decides about retry topics unless it is lost. */
async function selectTopics(target: Client, names: readonly string[], source?: Client): Promise<readonly MovedTopic[]> {
  const all = await movedTopics(target)
  if (names.length === 0) return all
  const topics = { all, chosen: all.filter(({ name }) => names.includes(name)) }
  return source === undefined ? withRelated(target, topics) : withRelated(source, topics, (topic) => topic.source)
}

/** The offsets are stored in the same change, so no crash leaves a promoted topic without them. */
async function markPromoted(
  { admin }: Client,
  topics: readonly MovedTopic[],
  ends: readonly Pick<PartitionEnds, 'topic' | 'own'>[],
): Promise<void> {
  const byTopic = Map.groupBy(ends, ({ topic }) => topic.topicId)
  const changes = { 'mirror.promoted': 'true' }
  for (let from = 0; from < topics.length; from += CHUNK_SIZE) {
    const some = topics.slice(from, from + CHUNK_SIZE)
    const withOffsets = some.map(({ name, topicId }) => {
      const offsets = offsetsText((byTopic.get(topicId) ?? []).map(({ own }) => own))
      return { type: 'topic' as const, name, changes: { ...changes, [PROMOTED_OFFSETS]: offsets } }
    })
    await admin.configs.alter(withOffsets).catch((error: unknown) => {
      if (!isUnknownSetting(error, PROMOTED_OFFSETS)) throw error
      return admin.configs.alter(some.map(({ name }) => ({ type: 'topic', name, changes })))
    })
  }
}

interface Move {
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
  // A source that has lost records may have got as many new ones.
  const agree = await Promise.all(ends.map((now) => readers.agreeBefore(now, Math.min(now.own ?? 0, now.source ?? 0))))
  return ends.flatMap((now, at) => {
    if (agree[at] === false)
      return [
        `${movedPartitionName(now)}: the source has other records than the copy: delete the copy, and start again`,
      ]
    // After the promotion they would be here for ever.
    const hasDeleted = (ownStarts[at] ?? 0) < (starts[at] ?? 0)
    return hasDeleted
      ? [`${movedPartitionName(now)}: records that the source has deleted are still here; try again in a second`]
      : []
  })
}

/** What has changed between two polls, or is missing. Without `stable`, transactions are not looked at. */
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
  // Without the first poll nobody knows whether a producer still writes.
  if (source === null || before === null || stable === null) return [`${name} has no leader at the source`]
  if (own === null) return [`${name} has no leader here, or was not created yet`]
  if (source > before) return [`${name}: a producer still writes to the source`]
  if ((stable ?? 0) < source) return [`${name}: a transaction is open at the source`]
  if (own < source) return [`${name}: ${source - own} records are not copied yet`]
  return own > source ? [`${name}: the source has lost ${own - source} records that were copied`] : []
}
