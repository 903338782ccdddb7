import { assertInvariant } from '../assert-invariant.ts'
import type { TierModel } from './tier-model.ts'

/**
 * Describes an idle partition's outstanding uploads or deletions, or returns null if there are none. Retention is
 * evaluated at `nowMs`, which every node's clock must eventually reach.
 */
export function unfinishedWork(model: TierModel, nowMs: number): string | null {
  const work = model.isTiered ? (remoteWork(model, nowMs) ?? localWork(model, nowMs)) : null
  return work === null ? null : `${work}; ${model.text}`
}

function remoteWork(model: TierModel, nowMs: number): string | null {
  const { head, log, segments, leader } = model
  const done = Math.max(head.endOffset, leader?.logStart ?? 0)
  if (done < log.end) return `[${done},${log.end}) is not uploaded`
  const [oldest] = segments
  if (oldest === undefined) return null
  const isDue =
    oldest.endOffset <= head.startOffset ||
    nowMs - oldest.maxTimestamp > model.limit('retention.ms') ||
    head.bytes - oldest.bytes > model.limit('retention.bytes')
  return isDue ? `${oldest.name} is not deleted` : null
}

/**
 * Describes pending local deletions. Replicas roll at different offsets, so a follower may keep one segment that starts
 * below the leader's local log start.
 */
function localWork(model: TierModel, nowMs: number): string | null {
  const { leader, log, content } = model
  if (leader === undefined) return 'there is no leader'
  const [oldest, ...newer] = leader.replica.log.inspection.segments
  const batches = [...content.between(oldest?.baseOffset ?? 0, newer[0]?.baseOffset)]
  const isDue =
    (batches.length > 0 &&
      batches.every(({ maxTimestamp }) => nowMs - maxTimestamp > model.limit('local.retention.ms'))) ||
    newer.reduce((sum, { size }) => sum + size, 0) > model.limit('local.retention.bytes')
  if (isDue) return `${leader.name} keeps its segment at ${oldest?.baseOffset}`
  for (const { replica, name } of log.watches) {
    const [first, second] = replica.log.inspection.segments
    if (first !== undefined && first.size > 0 && (second?.baseOffset ?? replica.log.endOffset) <= leader.logStart)
      return `${name} keeps its segment at ${first.baseOffset}, although its leader starts at ${leader.logStart}`
  }
  return null
}

/**
 * Checks that no retained record is duplicated. All producers are idempotent, and a broker may forget a producer only
 * after its records are deleted.
 */
export function checkNoDuplicates({ content, deletedBelow, log }: TierModel): void {
  const offsets = new Map<string, number>()
  // Duplicates are possible after an unclean election, because the new leader lacks some producer state.
  if (log.uncleanEpoch >= 0) return
  for (const { name, offset } of content.records(deletedBelow)) {
    assertInvariant(
      !offsets.has(name),
      'no-duplicates',
      () => `${log.name} has ${name} at ${offsets.get(name)} and at ${offset}`,
    )
    offsets.set(name, offset)
  }
}
