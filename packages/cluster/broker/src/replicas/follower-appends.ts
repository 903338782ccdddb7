import { ErrorCode, type World, assert, totalLength } from '@millrace/base'
import { lastOffsetDelta, leaderEpoch, nextOffset, recordCount } from '@millrace/records'
import type { AppendMessage, TypeOf } from '@millrace/rpc'
import type { PartitionLog } from '@millrace/storage'
import type { BrokerCounters } from '../metrics.ts'
import type { PartitionLogger } from '../partition-logger.ts'
import type { PendingReplicas } from '../turn.ts'
import { admittedCount } from './admitted-batches.ts'
import { checkReplicatedBatches } from './batch-check.ts'
import type { GuardedLog } from './guarded-log.ts'
import { logProducers } from './replica-producers.ts'
import type { WritableReplica } from './replica-state.ts'
import type { KnownErasures } from '../erasure/known-erasures.ts'
import type { FoundLog } from '../directories/log-directory.ts'

type Append = TypeOf<typeof AppendMessage>

export interface FollowerAppendsDeps {
  readonly world: World
  readonly counters: BrokerCounters
  readonly partitionLogger: PartitionLogger
  readonly pending: PendingReplicas
  readonly erasures: KnownErasures
  readonly diskErasure: { forget(log: PartitionLog): void; mayServe(found: FoundLog): boolean }
}

/** A session in which this replica follows a leader. */
export interface FollowedSession {
  /** The leader's broker id. */
  readonly leader: number
  readonly session: number
  readonly leaderEpoch: number
  /** This broker's metadata index when the session began. */
  readonly metadataIndex: number
}

/** Consecutive batches from one session, checked but not written yet. */
interface StagedAppend {
  readonly from: FollowedSession
  readonly batches: Uint8Array[]
  readonly baseOffset: number
  endOffset: number
  lastEpoch: number
  highWatermark: number
  logStart: number
  bytes: number
  /** The offset below which compaction may have removed records from these batches, or 0 if they have no gaps. */
  compactedEnd: number
  /** Whether the batches are delayed because the log could not accept them yet. */
  isDelayed: boolean
}

/**
 * Handles the batches that a follower receives from its leader. They are validated on arrival, and written together at
 * the end of the event loop turn.
 */
export class FollowerAppends {
  private readonly replica: WritableReplica
  private readonly deps: FollowerAppendsDeps
  private readonly log: GuardedLog
  private staged: StagedAppend | null = null
  private batchCount = 0

  constructor(replica: WritableReplica, deps: FollowerAppendsDeps, log: GuardedLog) {
    this.replica = replica
    this.deps = deps
    this.log = log
  }

  /** Whether staged batches wait for the disk, and not just for the end of the turn. */
  get isWaiting(): boolean {
    return this.log.appendsBlocked || this.staged?.isDelayed === true
  }

  /** The number of batches that were ever staged. */
  get stagedCount(): number {
    return this.batchCount
  }

  /**
   * The total number of batches that were staged and have since been written or dropped. The memory of those batches
   * can be reused.
   */
  get releasedCount(): number {
    return this.batchCount - (this.staged?.batches.length ?? 0)
  }

  /**
   * Validates and stages the batches of a message. Returns a description of the problem if they are invalid, or else
   * null.
   */
  stage(from: FollowedSession, message: Append): string | null {
    if (this.replica.outOfService !== ErrorCode.NONE) return null
    if (this.staged !== null && (this.staged.from !== from || this.staged.endOffset !== message.baseOffset)) {
      this.write()
      // Drop the unwritten batches of the previous session. The new session continues from the current log end.
      this.drop()
    }
    const isFirst = this.staged === null
    const problem = this.checkAndStage(from, message)
    if (isFirst && problem === null) this.deps.pending.addWriter(this)
    return problem
  }

  private checkAndStage(
    from: FollowedSession,
    { batches, baseOffset, highWatermark, logStart }: Append,
  ): string | null {
    const { staged } = this
    const { log } = this.replica
    const checked = checkReplicatedBatches(batches, {
      endOffset: baseOffset,
      lastEpoch: staged?.lastEpoch ?? 0,
      maxEpoch: from.leaderEpoch,
      empty: staged === null && log.endOffset === log.logStart,
    })
    if (checked.problem !== null) return checked.problem
    const { endOffset, lastEpoch, bytes } = checked
    // Look for compaction gaps only below the leader's high watermark, because nothing above it is compacted.
    const isCompacted = baseOffset < highWatermark && checked.batches.some(hasOffsetGaps)
    const compactedEnd = isCompacted ? highWatermark : (staged?.compactedEnd ?? 0)
    this.batchCount += checked.batches.length
    if (staged === null) {
      const copy = [...checked.batches]
      this.staged = {
        from,
        batches: copy,
        baseOffset,
        endOffset,
        lastEpoch,
        highWatermark,
        logStart,
        bytes,
        compactedEnd,
        isDelayed: false,
      }
      return null
    }
    for (const batch of checked.batches) staged.batches.push(batch)
    Object.assign(staged, { endOffset, lastEpoch, highWatermark, logStart, bytes: staged.bytes + bytes, compactedEnd })
    return null
  }

  /**
   * Attaches the leader's new high watermark and log start to the staged batches, so that both take effect when the
   * batches are written. Returns false if no batches from this session are staged.
   */
  stageProgress(leader: number, progress: Pick<Append, 'session' | 'highWatermark' | 'logStart'>): boolean {
    const { staged } = this
    if (staged?.from.leader !== leader || staged.from.session !== progress.session) return false
    staged.highWatermark = progress.highWatermark
    staged.logStart = progress.logStart
    return true
  }

  /**
   * Writes as many staged batches as the log accepts now. The rest stay staged. This backlog is bounded, because the
   * leader limits how much unacknowledged data it sends.
   */
  writeAdmitted(): void {
    for (let hasWritten = false; this.staged !== null && !this.log.appendsBlocked; hasWritten = true) {
      const { batches, bytes } = this.staged
      if (bytes === 0 || !this.mayWrite(this.staged)) return this.write()
      const count = admittedCount(this.replica.log, batches, bytes)
      this.staged.isDelayed = count === 0
      if (count === 0) return this.deps.pending.delay(this, hasWritten)
      this.write(count)
    }
  }

  /** Writes the first `count` staged batches, unless the state machine finds that they do not continue this log. */
  write(count = Infinity): void {
    const { replica, deps, staged: all } = this
    if (all !== null && !this.log.appendsBlocked && this.mayWrite(all))
      this.log.adoptCompaction(all.compactedEnd, all.from.leaderEpoch)
    if (this.log.appendsBlocked) return
    this.staged = null
    if (all === null || replica.outOfService !== ErrorCode.NONE) return
    const [staged, rest] = split(all, count)
    const { baseOffset, lastEpoch, highWatermark, logStart, bytes } = staged
    const { leader, session } = staged.from
    if (this.mayWrite(staged)) {
      // A failed append needs no further handling. If the disk is full, the state machine has already stopped following
      // the leader.
      if (!this.log.tryAppend(this.withoutErased(staged), deps.world.clock.wallMs())) return
      assert(replica.log.endOffset === staged.endOffset, 'the log does not end with the replicated batches')
      if (!replica.settings.hasFollowerFetching) replica.log.evictOldPages()
      deps.counters.followerAppends++
      deps.counters.followerBytes += bytes
      this.staged = rest
    }
    const { endOffset } = replica.log
    const message = { kind: 'append', session, baseOffset, endOffset, lastEpoch, highWatermark, logStart } as const
    replica.step({ kind: 'fromLeader', from: leader, message })
  }

  /** The leader may have read the batches before it erased its log, unless that was before the session began. */
  private withoutErased({ from, batches }: StagedAppend): readonly Uint8Array[] {
    const { log } = this.replica
    const erasures = this.deps.erasures.topics.get(log.topicId)
    if (erasures === undefined || from.metadataIndex >= erasures.logsCleanIndex) return batches
    return batches.map((batch) => {
      const erased = erasures.eraser.tryErase(log.partition, batch)
      if (erased === null) this.deps.diskErasure.forget(log)
      return erased ?? batch
    })
  }

  private mayWrite({ from: { leader, session }, baseOffset, lastEpoch }: StagedAppend): boolean {
    const { machine, outOfService } = this.replica
    return outOfService === ErrorCode.NONE && machine.mayWrite(leader, { session, baseOffset, lastEpoch })
  }

  /** Truncates the records that diverge from the leader's log. Returns false if that failed. */
  truncate(truncateTo: number | null, restartAt: number | null): boolean {
    const { deps } = this
    const { log, topic, partition, machine } = this.replica
    assert(machine.role !== 'leader', 'a leader truncates its log')
    const from = log.endOffset
    const wasEmpty = from === log.logStart
    this.drop()
    const done = this.log.change(() => {
      if (restartAt !== null) log.truncateFullyAt(restartAt)
      else if (truncateTo !== null) log.truncate(truncateTo)
    })
    if (!done) return false
    deps.counters.truncations++
    const truncation = { from, to: log.endOffset, restarted: restartAt !== null }
    const event = truncationMessage({ ...truncation, wasEmpty })
    const fields = { topic, partition, epoch: machine.leaderEpoch, ...truncation }
    if (event !== null) deps.partitionLogger.info(fields, event, 'log truncated')
    return true
  }

  /** Adopts the leader's producer state, but only if this log is empty and has no producer state of its own. */
  inheritProducers(state: Uint8Array): void {
    const { log, outOfService } = this.replica
    const isBlank = log.logStart === log.endOffset && logProducers(log).size === 0
    if (isBlank && outOfService === ErrorCode.NONE) this.log.inheritProducers(state)
  }

  drop(): void {
    this.staged = null
  }

  /** Schedules the staged batches once the log accepts writes again. */
  resume(): void {
    if (this.staged !== null) this.deps.pending.addWriter(this)
  }
}

/** Splits a staged append into its first `count` batches and the remainder, which is null if nothing is left. */
function split(all: StagedAppend, count: number): [StagedAppend, StagedAppend | null] {
  if (count >= all.batches.length) return [all, null]
  const batches = all.batches.slice(0, count)
  const last = batches.at(-1) as Uint8Array
  const bytes = totalLength(batches)
  const endOffset = nextOffset(last, 0)
  return [
    { ...all, batches, bytes, endOffset, lastEpoch: leaderEpoch(last, 0), logStart: Math.min(all.logStart, endOffset) },
    { ...all, batches: all.batches.slice(count), bytes: all.bytes - bytes, baseOffset: endOffset },
  ]
}

function hasOffsetGaps(batch: Uint8Array): boolean {
  return recordCount(batch, 0) <= lastOffsetDelta(batch, 0)
}

/** How a follower changed its log to match the leader's. */
export interface Truncation {
  /** The log end offset before and after the truncation. */
  readonly from: number
  readonly to: number
  /** Whether the whole log was deleted. */
  readonly restarted: boolean
  readonly wasEmpty: boolean
}

/** What to log about a truncation; null if no record was removed. */
export function truncationMessage({ from, to, restarted, wasEmpty }: Truncation): string | null {
  if (restarted && wasEmpty) return `log starts at ${to}, the leader's log start offset`
  if (restarted && to > from) return `log reset to ${to}: the leader no longer has the records after ${from}`
  if (restarted) return `log reset to ${to}: the leader has different records`
  return to < from ? `log truncated to ${to}: the leader does not have the records up to ${from - 1}` : null
}
