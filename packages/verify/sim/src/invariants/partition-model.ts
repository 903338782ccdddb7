import { isReassigning, neededInSync, type PartitionImage } from '@millrace/metadata'
import { BatchList, batchText } from './batch-list.ts'
import type { EndedTransaction } from './coordinated-transactions.ts'
import { assertInvariant } from './assert-invariant.ts'
import { MissingOffsetChecks } from './missing-offset-checks.ts'
import { checkNoBetterCopy, isLost, lostToCrash, lostToLeader } from './lost-batches.ts'
import { partitionText } from './metadata-checks.ts'
import { FollowerAcks } from './follower-acks.ts'
import { countChange, type PartitionCheckDeps } from './partition-check-deps.ts'
import type { ReplicaMirror } from './replica-mirror.ts'
import type { ReplicaWatch } from './replica-watch.ts'
import { WrittenBatches } from './written-batches.ts'

/** One leader's tenure. */
interface Leadership {
  readonly incarnation: string
  highWatermark: number
  /** The end of the committed log when the leadership began. */
  readonly committedBefore: number
}

/** The offsets in [from, to). */
interface OffsetRange {
  readonly from: number
  readonly to: number
}

export const ALL: OffsetRange = { from: 0, to: Number.POSITIVE_INFINITY }

/**
 * Models one partition's committed log, and tracks which replicas must have that log. A record is committed once it is
 * below a leader's high watermark. From then on, only a permitted unclean election may remove or replace the record.
 */
export class PartitionModel {
  readonly name: string
  state: PartitionImage
  readonly committed = new BatchList()
  /** The leader epoch in which each batch was committed. */
  readonly by: number[] = []
  readonly mirrors = new Map<number, ReplicaMirror>()
  readonly watches = new Set<ReplicaWatch>()
  readonly followerAcks: FollowerAcks
  readonly written = new WrittenBatches()
  readonly denials = new MissingOffsetChecks(this)
  /** The leader epoch that began with the last unclean election, or -1 if there was none. */
  uncleanEpoch = -1
  private readonly leaderships = new Map<number, Leadership>()
  private readonly elected = new Map<number, number>()
  /** For each leader epoch, the offset below which records had been deleted when the epoch began. */
  private readonly deletedBefore = new Map<number, number>()
  private readonly deps: PartitionCheckDeps
  /** Nodes that were removed from the replicas and have not been in sync since. They may have deleted their log. */
  private readonly left = new Set<number>()
  /**
   * The end of the remote tier at the last unclean election. The records below it stay committed, even if no replica
   * has them.
   */
  private uploadedAtLoss = 0
  private lastComplete: readonly number[] = []

  constructor(state: PartitionImage, deps: PartitionCheckDeps) {
    this.state = state
    this.deps = deps
    this.name = `${state.topic}-${state.partition}`
    this.followerAcks = new FollowerAcks(this.name)
    this.elected.set(state.leaderEpoch, state.leader)
  }

  /**
   * The offset after the last committed record. This is the highest high watermark that any leader has reached, but a
   * permitted data loss moves it back.
   */
  end = 0

  /** Whether nothing was ever committed. */
  get isEmpty(): boolean {
    return this.committed.length === 0 && this.uncleanEpoch < 0
  }

  /**
   * Whether all complete replicas have since lost data. A replica counts as complete if it had all committed records
   * when the partition last had a leader.
   */
  get hasLostAllComplete(): boolean {
    return this.lastComplete.every((id) => this.mirrors.get(id)?.damaged ?? true)
  }

  // Decisions of the controller.

  decided(now: PartitionImage, old: PartitionImage): void {
    this.state = now
    this.elected.set(now.leaderEpoch, now.leader)
    if (now.leaderEpoch > old.leaderEpoch) this.deletedBefore.set(now.leaderEpoch, this.deps.deletedEnd(now))
    countChange(this.deps, now, old)
    if (old.leader !== -1) this.lastComplete = now.elr.length > 0 ? now.elr : [...old.isr, ...old.elr]
    // If all replicas are empty, any of them may lead.
    const begins = now.leaderRecovery === 'recovered' && this.committed.length === 0
    // An entry may contain several decisions. Only the state after the last one is visible here.
    const several = now.partitionEpoch > old.partitionEpoch + 1
    const hasRecovered = several && now.leaderRecovery === 'recovered'
    // Completing a reassignment may add a replica to the ISR and elect it in a single change. Treat that election as
    // clean. The loop below checks that every new ISR member has all committed records.
    const arrives = isReassigning(old) && !isReassigning(now) && now.leaderRecovery === 'recovered'
    // If the leader's disk is full, a single change may add another replica to the ISR and make that replica the
    // leader. This election is clean too.
    const handsOver = now.leaderRecovery === 'recovered' && old.leader !== -1 && this.deps.isFull(old, old.leader)
    const known = old.isr.includes(now.leader) || old.elr.includes(now.leader)
    const clean = known || begins || hasRecovered || arrives || handsOver
    if (now.leader !== -1 && now.leaderEpoch !== old.leaderEpoch && !clean) this.electedUncleanly(now, old)
    else if (!several) this.checkElr(now, old)
    for (const id of [...now.isr, ...now.elr]) {
      if (old.isr.includes(id) || old.elr.includes(id)) continue
      this.left.delete(id)
      this.mustHold(id, ALL, () => `it was added to ISR or ELR: ${partitionText(now)} after ${partitionText(old)}`)
    }
    for (const id of old.replicas) if (!now.replicas.includes(id)) this.left.add(id)
    const leader = [...this.watches].find(({ leads }) => leads === now.leaderEpoch)
    this.followerAcks.decided(now, old, { leader, brokerEpoch: (id) => this.deps.brokerEpoch(id) })
  }

  /**
   * Checks the ELR rule of KIP-966. A replica whose removal shrinks the ISR below `min.insync.replicas` has all
   * committed records, so it must be in the ELR unless it may have lost data.
   */
  private checkElr(now: PartitionImage, old: PartitionImage): void {
    const enough = neededInSync(now, this.deps.minInsyncReplicas(now.topic))
    if (now.isr.length >= enough || this.committed.length === 0 || !this.deps.fsync) return
    // Lowering `min.insync.replicas` can take several metadata entries. The controller then empties the ELR before it
    // writes the new value.
    const isSameIsr = now.leader !== -1 && now.isr.join() === old.isr.join()
    const isMet = (minimum: number): boolean => now.isr.length >= minimum
    if (isSameIsr && now.elr.length === 0 && this.deps.nextMinimums(now.topic).some(isMet)) return
    for (const id of [...old.isr, ...old.elr]) {
      if (now.isr.includes(id) || now.elr.includes(id) || !now.replicas.includes(id)) continue
      const mirror = this.mirrors.get(id)
      assertInvariant(
        mirror === undefined || !mirror.counts || mirror.damaged,
        'ElrIsKept',
        () => `${this.name}: n${id} is missing in the ELR: ${partitionText(now)} after ${partitionText(old)}`,
      )
    }
  }

  /** Records an unclean election. Which records are lost is known only once the new leader starts leading. */
  private electedUncleanly(now: PartitionImage, old: PartitionImage): void {
    this.deps.counts.uncleanElections++
    const excused =
      this.deps.uncleanElection(now.topic) ||
      [...this.mirrors.values()].some((mirror) => mirror.damaged || !mirror.counts)
    assertInvariant(
      excused || !this.deps.fsync || this.committed.length === 0,
      'NoUncleanElection',
      () =>
        `the new leader of ${this.name} was in neither ISR nor ELR: ${partitionText(now)}; before: ${partitionText(old)}`,
    )
    this.uncleanEpoch = now.leaderEpoch
    const mirror = this.mirrors.get(now.leader)
    this.acceptLoss(mirror, mirror?.list.end ?? 0)
  }

  /**
   * Cuts the committed log back to what the new leader has. `end` is that leader's log end, even if part of its log is
   * unreadable.
   */
  private acceptLoss(survivor: ReplicaMirror | undefined, end: number): void {
    let kept = 0
    if (survivor !== undefined) while (kept < this.committed.length && !isLost(this, kept, survivor, end)) kept++
    this.uploadedAtLoss = this.deps.tierHead(this.state)?.endOffset ?? 0
    kept = Math.max(kept, this.committed.above(this.uploadedAtLoss))
    if (kept < this.committed.length) checkNoBetterCopy(this, kept, this.deps)
    if (kept < this.committed.length && survivor?.damaged === true) this.deps.damageCost(this.name)
    // The new leader's unsynced records can still be lost, so they count as committed only once its high watermark
    // passes them.
    if (this.deps.fsync && survivor?.damaged === false)
      kept = Math.min(kept, this.committed.above(Math.max(survivor.durableEnd, this.uploadedAtLoss)))
    this.committed.keep(kept)
    this.by.length = kept
    this.end = this.committed.end
  }

  // Log content.

  /** Checks the batches that a replica has written since the last check. */
  wrote(watch: ReplicaWatch): void {
    this.deps.counts.batches += this.written.check(watch)
  }

  /**
   * Checks a log that was truncated, reopened by a new process, created in another directory, or replaced. `before` is
   * its former content.
   */
  reread(watch: ReplicaWatch, before: BatchList, how: 'cut' | 'opened' | 'elsewhere' | 'anew'): void {
    const { mirror } = watch
    watch.checked = 0
    if (mirror.damaged || how === 'anew' || this.left.has(mirror.node)) return
    let lost = 0
    for (let at = 0; at < before.length; at++) {
      const held = mirror.list.find(before.bases[at] as number)
      if (held !== -1 && mirror.list.same(held, before, at)) continue
      lost++
      if ((before.bases[at] as number) < mirror.logStart) continue
      if (how === 'cut') lostToLeader(watch, before, at)
      else if (how === 'opened') lostToCrash(watch, before, at)
    }
    if (lost > 0) this.deps.counts.truncations++
    const { isr, elr } = this.state
    if (isr.includes(mirror.node) || elr.includes(mirror.node))
      this.mustHold(
        mirror.node,
        { from: mirror.logStart, to: this.end },
        () => `its log was changed (${how}) while it is in ISR ${isr.join()} or ELR ${elr.join()}`,
      )
  }

  /**
   * Whether the committed log has this transaction's marker, or a later marker of its producer. Assumed true after data
   * loss or damage.
   */
  hasMarkerOf({ producerId, producerEpoch }: EndedTransaction): boolean {
    if (this.uncleanEpoch >= 0) return true
    for (const mirror of this.mirrors.values()) {
      if (mirror.damaged || mirror.logStart > 0) return true
      for (const marker of mirror.transactions.markersOf(producerId))
        if (marker.producerEpoch >= producerEpoch && this.isCommitted(mirror, marker.offset)) return true
    }
    return false
  }

  private isCommitted({ list }: ReplicaMirror, offset: number): boolean {
    const committed = this.committed.find(offset)
    const held = list.find(offset)
    return committed !== -1 && held !== -1 && list.same(held, this.committed, committed)
  }

  // Leaders and followers.

  /** Checks a leader's state, on which all responses to producers and consumers depend. */
  checkLeader(watch: ReplicaWatch): void {
    const { machine } = watch.replica
    const { leaderEpoch: epoch, highWatermark } = machine
    const checkLeader = this.leaderships.get(epoch) ?? this.begins(watch, epoch)
    assertInvariant(
      checkLeader.incarnation === watch.incarnation,
      'OneLeaderPerEpoch',
      () => `epoch ${epoch} of ${this.name} has two leaders, ${checkLeader.incarnation} and ${watch.incarnation}`,
    )
    assertInvariant(
      highWatermark >= checkLeader.highWatermark,
      'HighWatermarkMonotonic',
      () =>
        `the high watermark of leader ${watch.name} went back from ${checkLeader.highWatermark} to ${highWatermark}`,
    )
    assertInvariant(
      !machine.canServeLatest || highWatermark >= checkLeader.committedBefore || epoch <= this.uncleanEpoch,
      'LatestIsCommitted',
      () =>
        `${watch.name} returns ${highWatermark} as the latest offset, but ${checkLeader.committedBefore} was committed before its epoch`,
    )
    if (highWatermark > checkLeader.highWatermark) {
      if (epoch >= this.uncleanEpoch) this.checkAdvance(watch, checkLeader.highWatermark)
      checkLeader.highWatermark = highWatermark
    }
    watch.hadMinInSync = watch.hasMinInSync
  }

  private begins(watch: ReplicaWatch, epoch: number): Leadership {
    const { mirror, replica, name } = watch
    this.deps.counts.elections++
    assertInvariant(
      this.elected.get(epoch) === mirror.node,
      'LeaderIsElected',
      () => `${name} leads epoch ${epoch}, but the controller has elected ${this.elected.get(epoch) ?? 'no replica'}`,
    )
    watch.checkDeleted(this.deletedBefore.get(epoch) ?? 0)
    if (epoch === this.uncleanEpoch) this.acceptLoss(mirror, replica.log.endOffset)
    if (this.uncleanEpoch >= 0 && epoch >= this.uncleanEpoch) this.adopt(watch, epoch)
    let committedBefore = 0
    for (let at = 0; at < this.committed.length; at++)
      if ((this.by[at] as number) < epoch) committedBefore = this.committed.nexts[at] as number
    if (epoch >= this.uncleanEpoch)
      for (let at = this.committed.above(mirror.logStart); at < this.committed.length; at++)
        if ((this.by[at] as number) < epoch) this.holds(watch, at, 'LeaderCompleteness')
    const checkLeader: Leadership = {
      incarnation: watch.incarnation,
      highWatermark: Math.min(replica.machine.highWatermark, Math.max(this.end, mirror.logStart)),
      committedBefore,
    }
    this.leaderships.set(epoch, checkLeader)
    watch.hadMinInSync = watch.hasMinInSync
    return checkLeader
  }

  /**
   * After an accepted loss, marks the records below the new leader's high watermark as committed again. That high
   * watermark may be lower than the one it had as a follower, because a leader's covers only what is on its disk.
   */
  private adopt({ mirror, replica }: ReplicaWatch, epoch: number): void {
    const { highWatermark } = replica.machine
    for (let at = mirror.list.above(this.committed.end); at < mirror.list.length; at++) {
      if ((mirror.list.nexts[at] as number) > highWatermark) return
      this.commit(mirror.list, at, epoch)
      this.end = this.committed.end
    }
  }

  private checkAdvance(watch: ReplicaWatch, from: number): void {
    const { mirror, replica, name } = watch
    const { highWatermark: to, leaderEpoch: epoch, inspection } = replica.machine
    // Skip the minimum ISR check if the high watermark only advances over deleted records, because that commits nothing
    // new.
    const isDeleted = to <= Math.min(this.end, this.deps.deletedEnd(this.state))
    assertInvariant(
      watch.hadMinInSync || watch.hasMinInSync || isDeleted,
      'MinIsr',
      () =>
        `${name} commits up to ${to} although only ${inspection.confirmedIsr.join()} are in sync and min.insync.replicas is ${inspection.minInsyncReplicas}`,
    )
    const source = this.sourceOf(watch)
    assertInvariant(
      !this.deps.fsync || mirror.durableEnd >= to,
      'CommittedIsDurable',
      () => `${name} commits up to ${to}, but its log is durable only up to ${mirror.durableEnd}`,
    )
    const { list } = source
    assertInvariant(
      list.end >= to || source.damaged,
      'CommittedIsHeld',
      () => `${name} commits up to ${to}, but its log ends at ${list.end}`,
    )
    for (let at = list.above(from); at < list.length && (list.nexts[at] as number) <= to; at++) {
      const base = list.bases[at] as number
      if (base >= this.committed.end) {
        this.commit(list, at, epoch)
        continue
      }
      const known = this.committed.find(base)
      assertInvariant(
        (known !== -1 && list.same(at, this.committed, known)) || base < source.logStart || source.damaged,
        'CommittedIsFinal',
        () => `${name} commits ${batchText(list, at)}, but ${batchText(this.committed, known)} was committed there`,
      )
    }
    if (to > this.end) this.end = to
    const why = (): string => `${name} commits up to ${to} in epoch ${epoch}; ${partitionText(this.state)}`
    // Check only the range that this leader commits. If the leader was paused, newer leaders may have committed more.
    const part = { from, to }
    for (const id of inspection.maximalIsr) if (id !== mirror.node && !this.wentAway(id)) this.mustHold(id, part, why)
    for (const id of this.state.isr) if (!inspection.maximalIsr.includes(id)) this.mustHold(id, part, why)
    for (const id of this.state.elr) this.mustHold(id, part, why)
    for (const other of this.watches)
      if (other.leads > epoch)
        this.mustHold(other.mirror.node, part, () => `it leads epoch ${other.leads} while ${why()}`)
  }

  /**
   * Returns the log from which to read newly committed batches: the leader's, or another replica's if the leader's is
   * damaged.
   */
  private sourceOf({ mirror, replica }: ReplicaWatch): ReplicaMirror {
    const { highWatermark, inspection } = replica.machine
    if (mirror.list.end >= highWatermark) return mirror
    for (const id of inspection.maximalIsr) {
      const other = this.mirrors.get(id)
      if (other !== undefined && other.list.end >= highWatermark && other.counts) return other
    }
    return mirror
  }

  private commit(list: BatchList, at: number, epoch: number): void {
    this.deps.counts.commits++
    this.committed.push(list.at(at))
    this.by.push(epoch)
  }

  /** Checks that a follower has every record below its high watermark. */
  checkFollower(watch: ReplicaWatch, from: number): void {
    if (this.uncleanEpoch >= 0) return
    const { mirror, replica, name } = watch
    const { highWatermark } = replica.machine
    assertInvariant(
      highWatermark <= Math.max(this.end, mirror.logStart),
      'FollowerKnowsCommitted',
      () => `the high watermark of ${name} is ${highWatermark}, but only the records up to ${this.end} are committed`,
    )
    const { nexts } = this.committed
    let at = this.committed.above(Math.max(from, mirror.logStart))
    for (; at < nexts.length && (nexts[at] as number) <= highWatermark; at++)
      this.holds(watch, at, 'FollowerKnowsCommitted')
  }

  // Which replicas must have the committed records.

  private holds({ mirror, replica, name }: ReplicaWatch, at: number, invariant: string): void {
    const missing = mirror.missing(this.committed, at)
    if (missing === null) return
    const { role, leaderEpoch, highWatermark } = replica.machine
    const as = `as ${role} in leader epoch ${leaderEpoch} with high watermark ${highWatermark}`
    assertInvariant(mirror.damaged, invariant, () => `${name} has ${missing}, ${as}`)
  }

  /**
   * Whether a replica has had its disk wiped and is now outside the ISR and ELR. The leader may still count the
   * replica's earlier acknowledgements, but the controller will not elect it, so it is allowed to lack committed
   * records.
   */
  private wentAway(id: number): boolean {
    const { isr, elr } = this.state
    return !isr.includes(id) && !elr.includes(id) && this.mirrors.get(id)?.everWiped === true
  }

  /**
   * Checks the StrongIsr invariant: a replica eligible for a clean election has all committed records in [from, to). In
   * fsync mode, they must be on disk.
   */
  mustHold(id: number, { from, to }: OffsetRange, why: () => string): void {
    const { committed } = this
    if (committed.length === 0 || committed.end <= Math.max(from, this.uploadedAtLoss)) return
    const mirror = this.mirrors.get(id)
    assertInvariant(
      mirror !== undefined,
      'StrongIsr',
      () => `${this.name}: n${id} has no log, but [0,${this.end}) is committed; ${why()}`,
    )
    if (!mirror.counts) return
    let at = committed.above(Math.max(from, mirror.logStart, this.uploadedAtLoss))
    for (; at < committed.length && (committed.bases[at] as number) < to; at++) {
      const missing = mirror.missing(this.committed, at)
      assertInvariant(
        missing === null || mirror.damaged,
        'StrongIsr',
        () => `${this.name}: n${id} has ${missing ?? ''}; ${why()}`,
      )
      assertInvariant(
        !this.deps.fsync || (committed.nexts[at] as number) <= mirror.durableEnd || mirror.damaged,
        'StrongIsr',
        () => `${this.name}: n${id} has only [${mirror.logStart},${mirror.durableEnd}) on disk; ${why()}`,
      )
    }
  }
}
