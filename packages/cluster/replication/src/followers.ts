import type { InSyncSet } from './in-sync-set.ts'
import type { ReplicaContext } from './replica-context.ts'
import { FollowerState } from './session.ts'
import type { FollowerProgress } from './types.ts'

const EMPTY: readonly FollowerState[] = Object.freeze([])

/** The leader's view of the other replicas. Each has an entry even before it sends its first message. */
export class Followers {
  all: readonly FollowerState[] = EMPTY
  /** Accepted followers with an open stream. */
  streaming: readonly FollowerProgress[] = EMPTY
  private readonly replica: ReplicaContext

  constructor(replica: ReplicaContext) {
    this.replica = replica
  }

  get(id: number): FollowerState | undefined {
    for (const follower of this.all) if (follower.brokerId === id) return follower
    return undefined
  }

  /**
   * Updates the set of followers from new metadata. A newly tracked follower in the ISR counts as caught up now, so it
   * gets the full `replica.lag.time.max.ms`. Other new followers count as never caught up.
   */
  update(replicas: readonly number[], isr: InSyncSet): void {
    const others = new Set([...replicas, ...isr.maximal])
    others.delete(this.replica.brokerId)
    for (const follower of this.all) if (!others.has(follower.brokerId)) this.endSession(follower)
    const { nowUs } = this.replica.clock
    this.all = [...others].map(
      (id) => this.get(id) ?? new FollowerState(id, isr.latest.includes(id) ? nowUs : -Infinity),
    )
    this.updateMembership(isr)
    this.updateStreaming()
  }

  updateMembership(isr: InSyncSet): void {
    const { nowUs } = this.replica.clock
    for (const follower of this.all) {
      const inSync = isr.latest.includes(follower.brokerId)
      if (inSync && !follower.inSync) {
        follower.joinBackoff.succeeded()
        follower.caughtUpUs = Math.max(follower.caughtUpUs, nowUs)
      }
      follower.inSync = inSync
      follower.inMaximalIsr = isr.maximal.includes(follower.brokerId)
    }
  }

  forgetRestartedBrokers(): void {
    for (const follower of this.all) {
      const broker = this.replica.brokers.get(follower.brokerId)
      if (follower.brokerEpoch !== -1 && broker?.epoch !== follower.brokerEpoch) follower.forget()
    }
    this.updateStreaming()
  }

  /**
   * The offset from which compaction must keep tombstones for followers that are catching up. A follower that misses a
   * tombstone must copy the whole log again, so without this limit it might never finish. Followers that are
   * disconnected or have made no progress for `replica.lag.time.max.ms` are ignored.
   */
  get purgeLimit(): number {
    const { clock, lagTimeMaxUs } = this.replica
    let limit = Infinity
    for (const { connected, progressedUs, reachedEnd } of this.all)
      if (connected && clock.nowUs - progressedUs <= lagTimeMaxUs) limit = Math.min(limit, reachedEnd)
    return limit
  }

  /**
   * Handles a purge of tombstones below `end`. Followers that may not have reached that offset must send a new Follow.
   */
  purged(end: number): void {
    for (const follower of this.all) {
      if (follower.reachedEnd >= end) continue
      follower.isFreshCopy = false
      this.endSession(follower)
    }
  }

  /** Ends the session from the leader's side. A follower that is still connected then begins a new one. */
  endSession(follower: FollowerState): void {
    if (!follower.connected) return
    follower.end()
    this.replica.out.message({ kind: 'refused', to: follower.brokerId, session: follower.session, code: 'retry' })
    this.updateStreaming()
  }

  /** Tells a follower the high watermark and the log start offset, if they have changed. */
  sendProgress(follower: FollowerState): void {
    const { log, out } = this.replica
    if (follower.sentHighWatermark === log.highWatermark && follower.sentLogStart === log.logStart) return
    follower.sentOffsets(log.highWatermark, log.logStart)
    out.message({
      kind: 'progress',
      to: follower.brokerId,
      session: follower.session,
      highWatermark: log.highWatermark,
      logStart: log.logStart,
    })
  }

  offsetsSent(session: number): void {
    const { log } = this.replica
    for (const follower of this.all)
      if (follower.session === session) follower.sentOffsets(log.highWatermark, log.logStart)
  }

  updateStreaming(): void {
    const streaming = this.all.filter((follower) => follower.connected)
    this.streaming = streaming.length === 0 ? EMPTY : streaming
  }
}
