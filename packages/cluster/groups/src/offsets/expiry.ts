import { LIMITS, LONG_MAX } from '@millrace/base'
import type { GroupDecisionBuilder } from '../decision.ts'
import type { OffsetGroup, GroupRegistry } from '../registry.ts'
import type { ValueOf } from '../records/kinds.ts'
import { isConsumed } from './mirrored-offsets.ts'
import type { Commit } from './group-offsets.ts'

/** The tolerated skew between the two clocks of a coordinator. */
const TOLERANCE_MS = 3_600_000

/** The monotonic time, used for timeouts, and the latest and earliest that the true time can be. */
interface Clocks {
  readonly nowMs: number
  readonly wallMs: number
  readonly earliestMs: number
}

/** What a round does with an offset. `unread` starts its retention period, `dated` restarts it. */
type ExpiryAction = 'kept' | 'unread' | 'dated' | 'removed'

interface Budget {
  checks: number
  changes: number
}

/**
 * Periodically removes expired offsets, and groups that are empty afterwards, except share groups. A round over all groups takes several
 * calls.
 *
 * While a group has members, the retention period of an offset starts when a round finds that nobody reads its topic. That is written with the offset, and reverted
 * as soon as a member subscribes, so a member that restarts finds its offsets under any coordinator, however old they are.
 *
 * The timestamp of an offset is wrong if the clock of the coordinator that accepted it was wrong, which cannot be detected later. So an offset is removed only by a
 * coordinator that has seen it expire. One that seems to have expired earlier gets a new timestamp, and so a full retention period: a running coordinator removes
 * what expires, so with correct clocks this happens only after all of them were down.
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

  /** The coordinator has loaded its state. */
  loaded(clocks: Omit<Clocks, 'earliestMs'>): void {
    this.loadedAt = clocks
    this.begin(clocks.nowMs)
  }

  /** Calls `changed` for each group that lost offsets. */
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
      // The limit may have been reached in the middle of this group. Check it again in the next call.
      if (budget.changes === 0) this.left.push(groupId)
      const isBudgetSpent = budget.checks <= 0 || budget.changes === 0
      if (isBudgetSpent && this.left.length > 0) return
    }
    this.begin(clocks.nowMs)
  }

  /** Call this when members or subscriptions of a group may have changed. It cancels the retention period of offsets that are read again. */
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
        // A record would also undo the one that the transaction is about to commit.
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

  /** Whether an offset seems older than this coordinator, which accepted it: the wall clock was behind, and has been corrected since. */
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
 * When the retention period of an offset starts. In an empty group that is the last commit, or the time when it lost its last member, if that is later.
 * In others it is `unreadMs`, and Infinity while that is missing. Null while the group's offsets must not expire, because its subscriptions are not known.
 */
function retainedSince(group: OffsetGroup): Since | null {
  if (group.state === 'Empty') return ({ commitMs }) => Math.max(commitMs, group.emptyMs)
  const isKnown = group.type === 'consumer' || group.state === 'Stable'
  return isKnown && group.knowsSubscriptions ? ({ unreadMs }) => (unreadMs === -1 ? Infinity : unreadMs) : null
}
