import { withoutRestoreGaps } from '@millrace/base'
import { type GroupMemberView, type GroupView, type LagStatus, type LogHistory, worstStatus } from '@millrace/groups'
import { findStop } from './group-stop.ts'
import { NO_REBALANCES } from './rebalance-counter.ts'
import type { GroupLag, PartitionLag, Position } from './types.ts'
import type { WatchedGroup } from './watched-group.ts'

/** The retention of a topic, in milliseconds and bytes; -1 is unlimited. */
export interface Retention {
  readonly ms: number
  readonly bytes: number
}

/** What is known about the log of a partition. */
export interface LogInfo {
  readonly history: LogHistory | null
  readonly retention: Retention
  /** The topic's `restoreCount`. */
  readonly restores: number
  /** Returns the first offset at or after `offset` that may have a readable record. */
  readonly firstRecord: (offset: number) => number
}

/**
 * Returns the offset of the next record that a group will read. `hasLost` is true if records were deleted before the
 * group could read them.
 */
export function computePosition(
  offset: number,
  logStart: number,
  firstRecord: LogInfo['firstRecord'],
): { readonly next: number; readonly hasLost: boolean } {
  const next = firstRecord(offset)
  return next < logStart ? { next: firstRecord(logStart), hasLost: true } : { next, hasLost: false }
}

/**
 * Returns how many offsets to exclude from the lag. Two kinds are excluded: offsets before the next readable record,
 * and records that a share group has already finished. The two can overlap, so we take the larger count instead of the
 * sum.
 */
export function skippedOffsets({ offset, share }: Position, next: number): number {
  return Math.max(next - offset, share?.finished ?? 0)
}

interface Sources {
  readonly positions: Iterable<Position>
  readonly watched: WatchedGroup | null
  readonly nowMs: number
  logInfo(topic: string, partition: number): LogInfo | null
}

/**
 * Computes a group's lag from its committed offsets and the log end offsets. For partitions on other brokers, the end
 * offsets come from the last scan.
 */
export function buildReport(group: GroupView, { positions, watched, nowMs, logInfo }: Sources): GroupLag {
  const owners = partitionOwners(group)
  const commits = [...positions]
  const stop = findStop(group, commits, nowMs)
  const failed = stop?.failure?.record
  const partitions: PartitionLag[] = []
  for (const commit of commits) {
    const { topic, partition } = commit
    const window = watched?.window(topic, partition) ?? null
    const member = owners.get(topic)?.get(partition) ?? null
    const status = window?.status(nowMs) ?? 'OK'
    const report = partitionLag({ commit, logInfo: logInfo(topic, partition), status, member, nowMs })
    const isStopped = group.isAbandoned || (failed?.topic === topic && failed.partition === partition)
    partitions.push(isStopped && (report.lag ?? 0) > 0 ? { ...report, status: 'STOP' } : report)
  }
  const { groupId, type, state, generation, members } = group
  return {
    groupId,
    type,
    state,
    generation,
    members,
    stop,
    status: stop?.failure ? 'STOP' : worstStatus(partitions.map(({ status }) => status)),
    sumLag: aggregate(partitions, 'lag', (a, b) => a + b),
    maxLag: aggregate(partitions, 'lag', Math.max),
    maxLagSeconds: aggregate(partitions, 'lagSeconds', Math.max),
    secondsToRetention: aggregate(partitions, 'secondsToRetention', Math.min),
    partitions,
    sinceMs: watched?.sinceMs ?? nowMs,
    rebalances: watched?.rebalances ?? NO_REBALANCES,
  }
}

interface CommitInfo {
  readonly commit: Position
  readonly logInfo: LogInfo | null
  readonly status: LagStatus
  readonly member: GroupMemberView | null
  readonly nowMs: number
}

function partitionLag({ commit, logInfo, status, member, nowMs }: CommitInfo): PartitionLag {
  const { topic, partition, offset, commitMs } = commit
  const last = logInfo?.history?.last ?? null
  const known = { topic, partition, offset, commitMs, status, member }
  const nothing = { logStart: null, logEnd: null, lag: null, lagSeconds: null, secondsToRetention: null }
  if (logInfo === null || logInfo.history === null || last === null) return { ...known, ...nothing }
  const { logStart } = last
  const logEnd = commit.share?.logEnd ?? last.logEnd
  // Report no lag for a negative offset. Clients commit -1 when they have no position in a partition.
  if (offset < 0) return { ...known, ...nothing, logStart, logEnd }
  const { next, hasLost } = computePosition(offset, logStart, logInfo.firstRecord)
  const lag = withoutRestoreGaps(Math.max(0, logEnd - offset - skippedOffsets(commit, next)), logInfo.restores)
  const seconds = lag === 0 ? 0 : logInfo.history.lagSeconds(next)
  // Add the time that has passed since the scan.
  const lagSeconds = seconds === null || lag === 0 ? seconds : seconds + Math.max(0, nowMs - last.nowMs) / 1000
  const secondsToRetention = hasLost
    ? 0
    : secondsUntilDeletion(logInfo.history, logInfo.retention, { offset: next, lag, lagSeconds })
  return { ...known, logStart, logEnd, lag, lagSeconds, secondsToRetention }
}

/**
 * Estimates the seconds until retention deletes the first unread record. Time-based retention is estimated from the
 * record's age, and size-based retention from the observed rate of deletion.
 */
function secondsUntilDeletion(
  history: LogHistory,
  { ms, bytes }: Retention,
  { offset, lag, lagSeconds }: { readonly offset: number; readonly lag: number; readonly lagSeconds: number | null },
): number | null {
  if (lag === 0) return Number.POSITIVE_INFINITY
  const byAge = ms < 0 ? Number.POSITIVE_INFINITY : lagSeconds === null ? null : Math.max(0, ms / 1000 - lagSeconds)
  const bySize = bytes < 0 ? Number.POSITIVE_INFINITY : history.secondsToRetention(offset)
  return byAge === null || bySize === null ? (byAge ?? bySize) : Math.min(byAge, bySize)
}

function partitionOwners(group: GroupView): Map<string, Map<number, GroupMemberView>> {
  const owners = new Map<string, Map<number, GroupMemberView>>()
  for (const member of group.describeMembers())
    for (const { topic, partitions } of member.assigned) {
      const known = owners.get(topic) ?? new Map<number, GroupMemberView>()
      for (const partition of partitions) known.set(partition, member)
      owners.set(topic, known)
    }
  return owners
}

function aggregate(
  partitions: readonly PartitionLag[],
  of: 'lag' | 'lagSeconds' | 'secondsToRetention',
  fold: (a: number, b: number) => number,
): number | null {
  let result: number | null = null
  for (const { [of]: value } of partitions) if (value !== null) result = result === null ? value : fold(result, value)
  return result
}
