import type { ReplicaContext } from './replica-context.ts'
import { newSession } from './session.ts'
import { truncationTarget } from './log-prefix.ts'
import { Backoff } from './tick-clock.ts'
import type { AppendHeader, EpochRange, FromLeader, PartitionState } from './types.ts'

const FIRST_RETRY_US = 20_000
const MAX_RETRY_US = 1_000_000
/**
 * The timeout of a Follow request, which starts a replication session with the leader. After it, the request is resent.
 */
const RESPONSE_TIMEOUT_US = 2_000_000
/**
 * The interval at which an idle follower resends its ack. A leader that has lost the session rejects the ack, which
 * makes the follower start a new session.
 */
const ACK_RESEND_US = 5_000_000

/**
 * The phases of a follower:
 *
 * - `requested`: a Follow was sent and has no response yet.
 * - `accepted`: the log is a prefix of the leader's, and batches are arriving.
 * - `truncating`: the node is truncating the log.
 * - `waiting`: the next Follow is sent when the backoff ends.
 * - `stopped`: this replica's disk cannot accept records.
 */
type Phase = 'requested' | 'accepted' | 'truncating' | 'waiting' | 'stopped'

/** This replica as the follower of one leader in one leader epoch. */
export class Follower {
  readonly epoch: number
  readonly leader: number
  private readonly replica: ReplicaContext
  private state: PartitionState
  private phase: Phase = 'stopped'
  private session = 0
  private readonly backoff = new Backoff(FIRST_RETRY_US, MAX_RETRY_US)
  private followSentAtUs = 0
  /** The leader epoch of the last record in the log. */
  private lastEpoch = -1
  /** The highest offset acknowledged to the leader in this leader epoch, over all sessions. */
  highestAckedEnd = -1
  private ackedEnd = -1
  private ackedLogStart = -1
  private ackedAtUs = 0
  /**
   * The log end offset when this follower last received an append that did not start at its log end. If that happens
   * again at the same offset, the follower backs off before sending its next Follow request.
   */
  private gapAt = -1

  constructor(replica: ReplicaContext, state: PartitionState) {
    this.replica = replica
    this.leader = state.leader
    this.epoch = state.leaderEpoch
    this.state = state
    const { log, out } = replica
    if (log.lastBegunEpoch() > log.lastEpoch()) {
      // When this replica was the leader, it began an epoch but wrote no records. Remove the empty epoch from its
      // history, because the records that it copies next may have a lower epoch.
      this.phase = 'truncating'
      out.truncateTo = log.endOffset
    } else this.follow()
  }

  metadata(state: PartitionState): void {
    this.state = state
    // New metadata has arrived, so retry without waiting for the backoff. The last Follow request may have been
    // rejected only because one side's metadata was out of date.
    if (this.phase === 'waiting') this.follow()
  }

  /** Begins a new session. Messages of earlier ones are ignored from now on. */
  follow(): void {
    if (!this.replica.unwritable) this.sendFollow()
  }

  /** Compares logs with the leader while this replica cannot append. The session ends with the leader's response. */
  probe(): void {
    if (this.replica.unwritable) this.sendFollow()
  }

  private sendFollow(): void {
    const { log, unwritable } = this.replica
    this.phase = 'requested'
    this.session = newSession(this.replica.random)
    this.followSentAtUs = this.replica.clock.nowUs
    this.ackedEnd = -1
    this.lastEpoch = log.lastEpoch()
    this.replica.out.message({
      kind: 'follow',
      to: this.leader,
      leaderEpoch: this.epoch,
      session: this.session,
      endOffset: log.endOffset,
      lastEpoch: this.lastEpoch,
      logStart: log.logStart,
      ...(unwritable && { isProbe: true }),
    })
  }

  peerOpened(): void {
    this.backoff.succeeded()
    this.follow()
  }

  /**
   * Called when a stream to the leader closes. Sends a new Follow request after the backoff, or sooner if a stream
   * opens.
   *
   * The timed retry is needed because `peerOpened` may never be called. Each pair of brokers has two streams, and the
   * one that this follower uses may have stayed open.
   */
  peerClosed(): void {
    if (this.phase !== 'stopped') this.retryLater()
  }

  /**
   * Stops following in this epoch: the disk cannot accept records, the log is quarantined, or the replica was removed.
   */
  unfollow(): void {
    if (this.session !== 0) this.replica.out.message({ kind: 'unfollow', to: this.leader, session: this.session })
    this.phase = 'stopped'
    this.session = 0
  }

  message(from: number, message: FromLeader): void {
    if (from !== this.leader || message.session !== this.session || this.session === 0) return
    switch (message.kind) {
      case 'accepted':
        if (this.phase === 'requested' && message.leaderEpoch === this.epoch) this.handleAccepted(message)
        break
      case 'diverging':
        if (this.phase === 'requested') this.handleDiverging(message)
        break
      case 'refused':
        this.handleRefused(message)
        break
      case 'progress':
        if (this.phase === 'accepted') this.applyLeaderOffsets(message.highWatermark, message.logStart)
        break
      case 'append':
        if (this.phase === 'accepted') this.handleAppend(from, message)
        break
    }
  }

  private handleAccepted(message: FromLeader & { readonly kind: 'accepted' }): void {
    if (this.beginsTooLate(message.logStart) || this.endsTooEarly(message.logStart) || this.mayMissKeys()) {
      this.phase = 'truncating'
      this.replica.out.restartAt = message.logStart
      return
    }
    this.phase = 'accepted'
    // After an unclean election the new leader determines which records are committed.
    if (this.state.uncleanlyElected) this.replica.log.lowerHighWatermark(message.highWatermark)
    this.applyLeaderOffsets(message.highWatermark, message.logStart)
    if (this.replica.unwritable) return this.unfollow()
    this.replica.out.adoptPurge = message.purgedEnd ?? null
    this.ack()
  }

  /**
   * Whether this compacted log may be missing keys and must be copied again. For example, compaction keeps only a key's
   * newest record, and an election then discards that record. The key is now gone from this log, but the leader may
   * still have its older records.
   *
   * The log is kept if its last leader epoch is higher than that of the leader that had the discarded records. That
   * shows that this version of the log won an election after the loss, so its set of keys is now authoritative.
   */
  private mayMissKeys(): boolean {
    const epoch = this.replica.log.incompleteEpoch()
    if (epoch === null || this.mayBeElected || this.highestAckedEnd !== -1) return false
    return this.lastEpoch <= epoch && this.isLost(epoch)
  }

  /**
   * Whether this log is empty and starts after the leader's log, so that its start offset must be moved back. This
   * matters only if the leader may have lost records. Such a leader may have written new records at offsets that this
   * replica has already deleted. An empty log has no epoch that would reveal the divergence.
   *
   * A replica that is electable or may be proposed for the ISR is exempt, because its log has already been compared
   * with the leader's.
   */
  private beginsTooLate(leaderLogStart: number): boolean {
    const { uncleanlyElected, staleLeaderEpoch = 0 } = this.state
    if (!(uncleanlyElected || staleLeaderEpoch > 0) || this.mayBeElected || this.highestAckedEnd !== -1) return false
    return this.lastEpoch === -1 && this.replica.log.logStart > leaderLogStart
  }

  /**
   * Whether this log must be discarded because it ends exactly where the leader's log starts. The two logs then have no
   * records to compare. The last local batches may have diverged and left bad producer state, such as a transaction
   * that never gets a marker.
   *
   * A replica in the ISR or ELR normally keeps its log. But the metadata that lists it as a member may be stale. So in
   * a tiered partition, even a member discards its log if the log extends past its high watermark.
   */
  private endsTooEarly(leaderLogStart: number): boolean {
    const { logStart, endOffset, highWatermark } = this.replica.log
    if (this.highestAckedEnd !== -1 || logStart === endOffset || endOffset !== leaderLogStart) return false
    const isTiered = (this.state.uploaded?.endOffset ?? 0) > 0
    return !this.mayBeElected || (isTiered && highWatermark < endOffset)
  }

  /** Truncates the log by leader epochs, never to the high watermark (KIP-101). */
  private handleDiverging(leaderEpochEnd: FromLeader & { readonly kind: 'diverging' }): void {
    const { log, out } = this.replica
    const target = truncationTarget(log, leaderEpochEnd)
    const { nextEpoch = null } = leaderEpochEnd
    const acknowledged = this.possiblyCommittedEnd(nextEpoch)
    if (target < acknowledged && !this.resolveConflict(target, acknowledged, nextEpoch)) return
    if (target === log.endOffset) {
      // The leader reported a divergence, but there is nothing to truncate. Back off, because an immediate retry would
      // get the same invalid response.
      this.retryLater()
      return
    }
    this.phase = 'truncating'
    out.losesRecords = target < log.logStart
    if (target > log.endOffset) out.restartAt = target
    else if (target < log.logStart) out.restartAt = 0
    else out.truncateTo = target
  }

  /**
   * Returns the offset below which this replica's records may have been acknowledged to producers. Normally that is the
   * high watermark.
   *
   * A crash can leave the local high watermark too low. So if the leader may have a stale log, the log end is returned
   * to be safe. That precaution is skipped if the logs diverged before the stale replica became leader. In that case, a
   * leader with a complete log had already replaced this log's last records.
   */
  private possiblyCommittedEnd(nextEpoch: number | null): number {
    const { log } = this.replica
    const { staleLeaderEpoch = 0 } = this.state
    const leaderMayBeOutdated =
      this.lastEpoch < staleLeaderEpoch && (nextEpoch ?? -1) >= staleLeaderEpoch && !this.isLost(this.lastEpoch)
    return leaderMayBeOutdated ? log.endOffset : log.highWatermark
  }

  /**
   * Handles a leader that lacks the acknowledged records [from, to). Returns true if this follower may truncate them,
   * which is allowed only after an unclean election.
   *
   * Without an unclean election, one of the two logs must be stale or damaged. We assume that it is the leader's log if
   * this replica is in the ISR or ELR, or if the missing records predate `lastNonIsrElectionEpoch`. This replica then
   * keeps its log and asks the controller for another leader. Otherwise, this replica is quarantined.
   *
   * This replica is always quarantined if an election has already chosen to keep the leader's newer records. That
   * happens to C in this example:
   *
   * 1. A leads in epoch 1 and commits up to offset 100. B is restored from a backup that ends at 80.
   * 2. A crashes, and B is elected from the ELR in epoch 2, which sets `lastNonIsrElectionEpoch` to 2.
   * 3. A returns and is told to truncate to 80. Its records predate epoch 2, so it keeps them and reports B.
   * 4. The controller elects A in epoch 3 and marks epoch 2 as lost. B is quarantined if it has committed records.
   * 5. C returns with records of epoch 0 where A has records of epoch 1. Step 4 kept epoch 1, so C is quarantined.
   *
   * C's records also predate the last non-ISR election. But letting C replace A would lose A's newer records.
   */
  private resolveConflict(from: number, to: number, nextEpoch: number | null): boolean {
    const { log, out } = this.replica
    const { uncleanlyElected, lastNonIsrElectionEpoch, lostEpochs, uploaded = null } = this.state
    const writtenEpoch = log.epochAt(to - 1)
    const isLost = this.isLost(writtenEpoch)
    if (isLost && uncleanlyElected) return true
    const isOverruled = nextEpoch !== null && nextEpoch < lostEpochs.to && !this.isLost(nextEpoch)
    const records = `leader ${this.leader} does not have the acknowledged records at offsets ${from} to ${to - 1}`
    if (isLost) out.quarantine = `${records}, whose loss an unclean election accepted`
    else if (uploaded !== null && writtenEpoch >= 0 && (from < uploaded.endOffset || writtenEpoch < uploaded.lastEpoch))
      out.quarantine = `${records}, and other records were uploaded in their place`
    else if (!isOverruled && (writtenEpoch < lastNonIsrElectionEpoch || this.mayBeElected)) {
      out.missingAtLeader = {
        leaderEpoch: this.epoch,
        from,
        to,
        writtenEpoch,
        ...(nextEpoch !== null && { nextEpoch }),
      }
      this.retryLater()
    } else out.quarantine = `${records}; this replica's copy is outdated or damaged`
    return false
  }

  /** Whether an election has accepted the loss of this leader epoch's records. The epoch of an empty log is -1. */
  private isLost(epoch: number): boolean {
    const { lostEpochs, keptEpochs = [], uncleanlyElected } = this.state
    if (epoch === -1) return uncleanlyElected
    const has = ({ from, to }: EpochRange): boolean => epoch >= from && epoch < to
    return has(lostEpochs) && !keptEpochs.some(has)
  }

  private handleRefused({ code, restartAt = null }: FromLeader & { readonly kind: 'refused' }): void {
    const { log, out } = this.replica
    if (code !== 'outOfRange') this.retryLater()
    else if (restartAt !== null) this.restartLog(restartAt)
    else
      out.quarantine = `the log has records of leader epoch ${log.lastEpoch()}, but leader ${this.leader} is in epoch ${this.epoch}`
  }

  /**
   * Empties the log so that it is copied again, because this follower has missed tombstones that the leader has since
   * purged.
   *
   * A replica must never be empty while it could be elected. An ISR or ELR member is therefore quarantined instead,
   * which removes it from those sets first. Such a member can have missed tombstones only after an undetected restore
   * from a backup.
   */
  private restartLog(from: number): void {
    const { log, out } = this.replica
    if (this.mayBeElected) {
      out.quarantine = `the log ends at offset ${log.endOffset}, and leader ${this.leader} has removed later tombstones or transaction markers`
      return
    }
    this.phase = 'truncating'
    out.restartAt = from
  }

  private get mayBeElected(): boolean {
    const { isr, elr } = this.state
    return isr.includes(this.replica.brokerId) || elr.includes(this.replica.brokerId)
  }

  private retryLater(): void {
    this.phase = 'waiting'
    this.session = 0
    this.backoff.failed(this.replica.clock.nowUs)
  }

  mayWrite(from: number, append: Pick<AppendHeader, 'session' | 'baseOffset' | 'lastEpoch'>): boolean {
    const { log } = this.replica
    return (
      this.phase === 'accepted' &&
      from === this.leader &&
      append.session === this.session &&
      append.baseOffset === log.endOffset &&
      append.lastEpoch <= this.epoch &&
      append.lastEpoch >= Math.max(this.lastEpoch, 0)
    )
  }

  private handleAppend(from: number, header: AppendHeader): void {
    const { log, flushMode } = this.replica
    if (!this.mayWrite(from, header)) {
      const isSameGap = this.gapAt === log.endOffset
      this.gapAt = log.endOffset
      if (isSameGap) this.retryLater()
      else this.follow()
      return
    }
    // Reset the backoff only after a successful append. It would be too early to reset it when the leader accepts the
    // session, because the session's appends may still fail to line up with this log.
    this.backoff.succeeded()
    log.extend(header.endOffset)
    this.lastEpoch = header.lastEpoch
    this.applyLeaderOffsets(header.highWatermark, header.logStart)
    if (flushMode === 'pagecache') this.ack()
  }

  /**
   * Adopts the leader's log start and high watermark, capped at this log's end. The local high watermark never
   * decreases, even if a new leader's is lower at first.
   */
  private applyLeaderOffsets(highWatermark: number, logStart: number): void {
    const { log } = this.replica
    // The leader deleted the records that this log needs next. The response to a new Follow indicates where to restart.
    if (logStart > log.endOffset) {
      this.follow()
      return
    }
    log.raiseHighWatermark(Math.min(highWatermark, log.endOffset))
    log.raiseLogStart(logStart)
  }

  durable(): void {
    if (this.phase === 'accepted' && this.replica.flushMode === 'fsync') this.ack()
  }

  private ack(): void {
    const { clock, log, out } = this.replica
    const known = log.ackableEnd === this.ackedEnd && log.ackableStart === this.ackedLogStart
    if (known && clock.nowUs - this.ackedAtUs < ACK_RESEND_US) return
    this.ackedAtUs = clock.nowUs
    this.ackedEnd = log.ackableEnd
    if (this.ackedEnd > this.highestAckedEnd) this.highestAckedEnd = this.ackedEnd
    this.ackedLogStart = log.ackableStart
    out.message({
      kind: 'ack',
      to: this.leader,
      session: this.session,
      durableEnd: log.ackableEnd,
      logStart: this.ackedLogStart,
    })
  }

  tick(): void {
    const { nowUs } = this.replica.clock
    if (this.phase === 'accepted') this.ack()
    else if (this.phase === 'waiting' && nowUs >= this.backoff.retryAtUs) this.follow()
    else if (this.phase === 'requested' && nowUs - this.followSentAtUs >= RESPONSE_TIMEOUT_US) this.follow()
  }
}
