import { LIMITS, LONG_MAX } from '@millrace/base'
import type { GroupDecisionBuilder } from '../decision.ts'
import type { OffsetGroup, GroupRegistry } from '../registry.ts'
import type { ValueOf } from '../records/kinds.ts'
import { isConsumed } from './mirrored-offsets.ts'
import type { Commit } from './group-offsets.ts'

/** The tolerated skew between the coordinator's monotonic clock and its wall clock. */
const TOLERANCE_MS = 3_600_000

/**
 * `nowMs` is the monotonic time, which drives timeouts. Clocks can be wrong, so the real time is given as a range, from
 * `earliestMs` to `wallMs`.
 */
interface Clocks {
  readonly nowMs: number
  readonly wallMs: number
  readonly earliestMs: number
}

/**
 * What an expiry round does with an offset. Besides keeping or removing the offset, it can:
 *
 * - start the retention period, because the topic has no subscriber (`unread`)
 * - restart the retention period by giving the offset a new timestamp (`dated`)
 */
type ExpiryAction = 'kept' | 'unread' | 'dated' | 'removed'

interface Budget {
  checks: number
  changes: number
}

/**
 * Periodically removes expired offsets, and then groups that have neither members nor offsets. Share groups are exempt.
 * A round over all groups is spread across several calls.
 *
 * In a group with members, an offset's retention period starts when a round finds that no member subscribes to the
 * topic. The start time is stored with the offset, and cleared as soon as a member subscribes. A restarting member
 * therefore finds its offsets, however old they are, even after a coordinator change.
 *
 * A stored timestamp may have come from a wrong clock, and there is no way to tell afterwards. So a coordinator removes
 * only offsets that expire while it is running. An offset that appears to have expired before the coordinator started
 * gets a new timestamp and a full retention period. With correct clocks, this affects only offsets that expired while
 * no coordinator was running.
 */
export class OffsetExpiry {
  dueMs = Number.POSITIVE_INFINITY
  private readonly registry: GroupRegistry
  private loadedAt = { nowMs: 0, wallMs: 0 }
  /** The groups that are still to be checked in this round; the last one is next. */
  private left: string[] = []

  constructor(registry: GroupRegistry) {
    this.registry = registry
  }

  /** Called once the coordinator has loaded its state. */
  loaded(clocks: Omit<Clocks, 'earliestMs'>): void {
    this.loadedAt = clocks
    this.begin(clocks.nowMs)
  }

  /** Continues the expiry round if it is due, and calls `changed` for each group that lost offsets. */
  tick(clocks: Clocks, out: GroupDecisionBuilder, changed: (groupId: string) => void): void {
    if (clocks.nowMs < this.dueMs) return
    if (this.left.length === 0) this.left = [...this.registry.ids()]
    const budget = { checks: LIMITS.offsetExpiryLooks, changes: LIMITS.offsetExpiryChanges }
    for (let groupId = this.left.pop(); groupId !== undefined; groupId = this.left.pop()) {
      const group = this.registry.offsetGroup(groupId)
      if (group === null) continue
      const before = budget.changes
      this.expire(group, clocks, out, budget)
      if (budget.changes < before) changed(groupId)
      // The change budget may have run out partway through this group, so visit the group again in the next call.
      if (budget.changes === 0) this.left.push(groupId)
      const isBudgetSpent = budget.checks <= 0 || budget.changes === 0
      if (isBudgetSpent && this.left.length > 0) return
    }
    this.begin(clocks.nowMs)
  }

  /**
   * Stops the retention period of offsets whose topic has a subscriber again. Call this whenever a group's members or
   * subscriptions may have changed.
   */
  retainSubscribed(groupId: string, out: GroupDecisionBuilder): void {
    const { registry } = this
    const offsets = registry.offsetsOf(groupId)
    if (offsets === null) return
    for (const topic of offsets.unread) {
      if (!isConsumed(registry.offsetGroup(groupId), topic)) continue
      let isLeft = false
      for (const commit of offsets.of(topic)) {
        const { partition, unreadMs } = commit
        if (unreadMs === -1) continue
        if (registry.pending.has(groupId, topic, partition)) isLeft = true
        else out.record({ name: 'offsetCommit', key: { groupId, topic, partition }, value: committedValue(commit) })
      }
      if (!isLeft) offsets.unread.delete(topic)
    }
  }

  private begin(nowMs: number): void {
    this.dueMs = nowMs + this.registry.context.config.offsetsCheckMs
  }

  private expire(group: OffsetGroup, clocks: Clocks, out: GroupDecisionBuilder, budget: Budget): void {
    const { groupId } = group
    budget.checks--
    const offsets = this.registry.offsetsOf(groupId)
    for (const [topic, commits] of offsets?.byTopic() ?? []) {
      const since = group.isSubscribed(topic) ? null : retainedSince(group)
      for (const commit of commits.values()) {
        budget.checks--
        const action = offsets?.isCurrent(commit) === true ? this.chooseAction(commit, since, clocks) : 'removed'
        if (action === 'kept') continue
        // Skip partitions with a pending transactional offset. A record written now would come later in the log and
        // override that offset.
        if (this.registry.pending.has(groupId, topic, commit.partition)) continue
        if (budget.changes === 0) return
        budget.changes--
        const key = { groupId, topic, partition: commit.partition }
        out.record({ name: 'offsetCommit', key, value: valueAfter(action, commit, out.dateMs) })
      }
    }
    if (group.state !== 'Empty' || this.registry.hasOffsets(groupId)) return
    budget.changes = Math.max(budget.changes - 1, 0)
    if (group.type === 'classic') group.writeTombstone(out)
    else group.writeTombstones(out)
  }

  private chooseAction(commit: Commit, since: Since | null, clocks: Clocks): ExpiryAction {
    if (this.isDatedTooEarly(commit, clocks)) return 'dated'
    if (since === null) return 'kept'
    const sinceMs = since(commit)
    if (sinceMs === Infinity && commit.expireMs === -1) return 'unread'
    if (!this.isExpired(commit, sinceMs, clocks.earliestMs)) return 'kept'
    return this.isExpired(commit, sinceMs, this.loadedAt.wallMs) ? 'dated' : 'removed'
  }

  /**
   * Whether the offset got its timestamp from a wall clock that was behind and has since been corrected. Such an offset
   * was written by this coordinator, yet its apparent age exceeds the coordinator's uptime.
   */
  private isDatedTooEarly({ commitMs, unreadMs }: Commit, { nowMs, wallMs }: Clocks): boolean {
    const dateMs = Math.max(commitMs, unreadMs)
    return dateMs >= this.loadedAt.wallMs && wallMs - dateMs > nowMs - this.loadedAt.nowMs + TOLERANCE_MS
  }

  private isExpired(commit: Commit, sinceMs: number, nowMs: number): boolean {
    if (commit.expireMs !== -1) return nowMs >= commit.expireMs
    return nowMs - sinceMs >= this.registry.context.config.offsetsRetentionMs
  }
}

function valueAfter(
  action: Exclude<ExpiryAction, 'kept'>,
  commit: Commit,
  nowMs: number,
): ValueOf<'offsetCommit'> | null {
  if (action === 'removed') return null
  if (action === 'unread') return { ...committedValue(commit), unreadMs: nowMs }
  const expireMs = commit.expireMs === -1 ? -1 : Math.min(nowMs + commit.expireMs - commit.commitMs, LONG_MAX)
  return { ...committedValue(commit), commitMs: nowMs, expireMs }
}

/** The offset as it was committed. */
function committedValue({
  offset,
  leaderEpoch,
  metadata,
  topicId,
  commitMs,
  expireMs,
}: Commit): ValueOf<'offsetCommit'> {
  return { offset, leaderEpoch, metadata, topicId, commitMs, expireMs, ownExpireMs: -1 }
}

type Since = (commit: Commit) => number

/**
 * Returns a function that gives the start of an offset's retention period. In an empty group, the period starts at the
 * commit or when the group became empty, whichever is later. In a group with members, it starts at the offset's
 * `unreadMs`, or never (Infinity) if `unreadMs` is unset.
 *
 * Returns null if the group's subscriptions are unknown, in which case its offsets must not expire.
 */
function retainedSince(group: OffsetGroup): Since | null {
  if (group.state === 'Empty') return ({ commitMs }) => Math.max(commitMs, group.emptyMs)
  const isKnown = group.type === 'consumer' || group.state === 'Stable'
  return isKnown && group.knowsSubscriptions ? ({ unreadMs }) => (unreadMs === -1 ? Infinity : unreadMs) : null
}
