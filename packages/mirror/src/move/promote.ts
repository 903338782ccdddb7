import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from '@millrace/client'
import type { Clusters } from '../clusters.ts'
import { COPIED_IDS } from '../copy/take-batches.ts'
import { tryCopyAccess } from '../follow/access.ts'
import { copyOffsets } from '../follow/groups.ts'
import { copySettings } from '../follow/settings.ts'
import { type Ends, endsOf, nameOf, ownPlace, type PartitionEnds, partitionsOf, sourcePlace } from './ends.ts'
import { type MovedTopic, movedTopics } from './moved-topics.ts'
import { Sides, type Sleep } from './sides.ts'

export interface PromoteOptions {
  /** The names of topics here; none for all that are still copied. */
  readonly topics: readonly string[]
  /** Only finds out what is in the way. */
  readonly isDryRun?: boolean
  /** For how long the source must stay unchanged, so that a producer that still writes there is noticed. Default 3 s. */
  readonly quietMs?: number
  /** Waits in another way than with a timer of this process. */
  readonly sleep?: Sleep
}

export interface Promotion {
  /** What is in the way. Nothing was promoted if there is anything. */
  readonly problems: readonly string[]
  readonly promoted: readonly string[]
  /** Groups that go on here at the offsets of the source. */
  readonly groups: readonly string[]
  /** Which settings, rules or quotas could not be copied, and why; null if all were. */
  readonly note: string | null
}

const NOTHING: Promotion = { problems: [], promoted: [], groups: [], note: null }
const QUIET_MS = 3_000
/** Topics in one request. */
const AT_ONCE = 2_000

/** Ends the copies, so that clients can write, if nothing is missing here. It can be repeated. */
export async function promote(source: Client, target: Client, options: PromoteOptions): Promise<Promotion> {
  const { quietMs = QUIET_MS, sleep: wait = sleep, isDryRun = false } = options
  const topics = await chosen(target, options.topics)
  if (topics.length === 0) return NOTHING
  const move = { source, target, topics }
  const first = await endsOf(source, target, topics)
  // Settings, rules and offsets of a wrong source must not get here.
  if (first.orphans.size > 0) return { ...NOTHING, problems: orphanProblems(first) }
  const names = new Map<string, string[]>()
  for (const { source: name, name: copy } of topics) names.set(name, [...(names.get(name) ?? []), copy])
  const clusters = { source, target, topics: names }
  // Producers wait, so new partitions of the source are not left to the next look of the brokers.
  const [note] = await Promise.all([isDryRun ? null : copyRest(clusters), wait(quietMs)])
  const problems = await obstacles(move, first, wait)
  if (problems.length > 0 || isDryRun) return { ...NOTHING, problems }
  const { copied, moved, failed } = await copyOffsets(clusters)
  // Many groups take long, and a producer may have written meanwhile.
  const late = [
    ...failed.map(({ group, problem }) => `group ${group}: ${problem}`),
    ...endProblems(first, await endsOf(source, target, topics)),
  ]
  if (late.length > 0) return { ...NOTHING, problems: late }
  await end(target, topics)
  return { problems: [], promoted: topics.map(({ name }) => name), groups: [...copied, ...moved], note }
}

/** Settings, partitions, rules and quotas. Returns what could not be copied, or null. */
async function copyRest(clusters: Clusters): Promise<string | null> {
  const refused = await copySettings(clusters)
  const access = await tryCopyAccess(clusters.source, clusters.target)
  return [...refused, ...(access === null ? [] : [access])].join(' ') || null
}

/**
 * The same when the source is lost: what it had not sent is missing. Ends the transactions that are open in the copies, also in those that an earlier call has
 * promoted, because that may have been cut off. Those of clients here go on.
 */
export async function promoteWithoutSource(target: Client, names: readonly string[]): Promise<readonly string[]> {
  const topics = (await movedTopics(target)).filter(({ name }) => names.length === 0 || names.includes(name))
  const copied = topics.filter(({ isPromoted }) => !isPromoted)
  await end(target, copied)
  const open = await target.admin.transactions.openIn(partitionsOf(topics).map(ownPlace))
  const left = open.filter(({ producerId }) => producerId >= COPIED_IDS)
  if (left.length > 0) await target.admin.transactions.abort(left)
  return copied.map(({ name }) => name)
}

async function chosen(target: Client, names: readonly string[]): Promise<readonly MovedTopic[]> {
  const copied = (await movedTopics(target)).filter(({ isPromoted }) => !isPromoted)
  return names.length === 0 ? copied : copied.filter(({ name }) => names.includes(name))
}

async function end({ admin }: Client, topics: readonly MovedTopic[]): Promise<void> {
  const changes = { 'mirror.promoted': 'true' }
  for (let from = 0; from < topics.length; from += AT_ONCE)
    await admin.configs.alter(topics.slice(from, from + AT_ONCE).map(({ name }) => ({ type: 'topic', name, changes })))
}

interface Move {
  readonly source: Client
  readonly target: Client
  readonly topics: readonly MovedTopic[]
}

async function obstacles({ source, target, topics }: Move, first: Ends, wait: Sleep): Promise<readonly string[]> {
  const second = await endsOf(source, target, topics)
  const { ends } = second
  const stable = await source.admin.partitionOffsets(ends.map(sourcePlace), 'last-stable')
  const problems = endProblems(first, second, stable)
  if (problems.length > 0) return problems
  const starts = await source.admin.partitionOffsets(ends.map(sourcePlace), 'earliest')
  const ownStarts = await target.admin.partitionOffsets(ends.map(ownPlace), 'earliest')
  using sides = new Sides(source, target, wait)
  // A source that has lost records may have got as many new ones.
  const agree = await Promise.all(ends.map((now) => sides.agreeBefore(now, Math.min(now.own ?? 0, now.source ?? 0))))
  return ends.flatMap((now, at) => {
    if (agree[at] === false)
      return [`${nameOf(now)}: the source has other records than the copy: delete the copy, and begin anew`]
    // After the promotion they would be here for ever.
    const hasDeleted = (ownStarts[at] ?? 0) < (starts[at] ?? 0)
    return hasDeleted
      ? [`${nameOf(now)}: records that the source has deleted are still here; try again in a second`]
      : []
  })
}

/** What has changed between two looks, or is missing. Without `stable`, transactions are not looked at. */
function endProblems(before: Ends, after: Ends, stable: readonly (number | null)[] = []): readonly string[] {
  const seen = new Map(before.ends.map((one) => [nameOf(one), one.source]))
  const problems = after.ends.flatMap((now, at) =>
    problemOf(
      now,
      seen.get(nameOf(now)) ?? null,
      now.isOnlyHere || stable.length === 0 ? now.source : (stable[at] ?? null),
    ),
  )
  return [...orphanProblems(after), ...problems]
}

function orphanProblems({ orphans }: Ends): readonly string[] {
  return [...orphans].map(([{ name }, problem]) => `${name}: ${problem}`)
}

function problemOf(now: PartitionEnds, before: number | null, stable: number | null): readonly string[] {
  const { source, own } = now
  const name = nameOf(now)
  // Without the first look nobody knows whether a producer still writes.
  if (source === null || before === null || stable === null) return [`${name} has no leader at the source`]
  if (own === null) return [`${name} has no leader here, or was not created yet`]
  if (source > before) return [`${name}: a producer still writes to the source`]
  if ((stable ?? 0) < source) return [`${name}: a transaction is open at the source`]
  if (own < source) return [`${name}: ${source - own} records are not copied yet`]
  return own > source ? [`${name}: the source has lost ${own - source} records that were copied`] : []
}
