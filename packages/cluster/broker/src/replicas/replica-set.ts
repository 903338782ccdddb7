import { ErrorCode, type Steps, type Uuid } from '@millrace/base'
import { isElectedUncleanly, type PartitionImage, UNASSIGNED, topicIncarnation } from '@millrace/metadata'
import type { MetadataDelta } from '../controller-link/metadata-delta.ts'
import type { DirectoryGenerations } from '../directories/directory-generations.ts'
import type { Disks } from '../directories/disks.ts'
import type { LogDirectories } from '../directories/log-directories.ts'
import type { FoundLog, LogDirectory } from '../directories/log-directory.ts'
import type { MoveList } from '../disk-moves/move-list.ts'
import type { BrokerEnv } from '../env.ts'
import { affectedReplicas } from './affected-replicas.ts'
import { assignedDirectory, hasAcceptedLoss, isReliedOn, isStaleCopy } from './partition-state.ts'
import { ReplicaFactory } from './replica-factory.ts'
import { LOG_MISSING, logQuarantine, NOT_IN_BACKUP, REPAIRED, ReplicaReports } from './replica-reports.ts'
import type { Quarantine, ReplicaSlot, ReplicaSlots } from './replica-slots.ts'
import type { BrokerReplica, ReplicaOwner, ReplicaDeps } from './replica.ts'
import { TierAlignment } from './tier-alignment.ts'
import type { RetiredLogs } from '../integrity/retired-logs.ts'

interface ReplicaSetDeps {
  readonly slots: ReplicaSlots
  readonly disks: Disks
  readonly retired: RetiredLogs
  readonly replicaDeps: ReplicaDeps
}

/** A replica whose log could not be truncated is created again after this time. */
const RESTART_US = 1_000_000
/**
 * After an unclean election a damaged log is kept for this time before it is replaced. The new leader may turn out to
 * be damaged too, and then this log may still be needed.
 */
const KEPT_AFTER_UNCLEAN_ELECTION_US = 2_000_000

/** Creates, replaces and removes the replicas of this broker, according to the committed metadata. */
export class ReplicaSet implements ReplicaOwner {
  private readonly nodeId: number
  private readonly slots: ReplicaSlots
  private readonly directories: LogDirectories
  private readonly generations: DirectoryGenerations
  private readonly retired: RetiredLogs
  private readonly moveList: MoveList
  private readonly replicaDeps: ReplicaDeps
  private readonly factory: ReplicaFactory
  private readonly reports: ReplicaReports
  private readonly alignment: TierAlignment
  /** How many logs are being created. */
  private creating = 0
  /**
   * The slots whose replicas will start once the current metadata change has been applied. Null if no change is in
   * progress.
   */
  private postponed: Set<ReplicaSlot> | null = null
  private started = false
  private ended = false

  constructor({ config }: BrokerEnv, { slots, disks, retired, replicaDeps }: ReplicaSetDeps) {
    this.nodeId = config.nodeId
    this.slots = slots
    this.directories = disks.directories
    this.generations = disks.generations
    this.retired = retired
    this.moveList = disks.moveList
    this.replicaDeps = replicaDeps
    this.factory = new ReplicaFactory(config, replicaDeps)
    this.alignment = new TierAlignment(replicaDeps)
    this.reports = new ReplicaReports(config.nodeId, disks.directories, replicaDeps.membership.quarantines)
  }

  /** Whether any logs are still being created. */
  get isCreating(): boolean {
    return this.creating > 0
  }

  /** Whether a metadata change is still being applied to the slots. */
  get isFollowing(): boolean {
    return this.postponed !== null
  }

  /** Whether the controller has yet to remove a quarantined replica from the ISR or ELR. */
  get hasUnresolvedQuarantine(): boolean {
    for (const { quarantine, image } of this.slots.slots())
      if (quarantine !== null && isReliedOn(image, this.nodeId)) return true
    return false
  }

  // Metadata changes.

  /**
   * Applies a metadata change in steps. The image must contain this broker's current registration, and must not change
   * until the last step.
   */
  *imageChanged(changes: MetadataDelta): Steps {
    this.postponed = new Set()
    try {
      yield* this.applyChanges(changes, this.postponed)
    } finally {
      this.postponed = null
    }
  }

  /** Applies the changes, yielding after each replica. */
  private *applyChanges(changes: MetadataDelta, postponed: ReadonlySet<ReplicaSlot>): Steps {
    const { nodeId, slots } = this
    const { image } = this.replicaDeps.membership
    const brokers = this.factory.imageChanged(changes)
    if (changes.all) yield* this.reconcileAll()
    else {
      for (const id of changes.deletedTopics.keys()) for (const slot of slots.slotsOf(id)) yield this.remove(slot)
      for (const partition of affectedReplicas(changes, { nodeId, image, slots, brokers }))
        yield this.reconcile(partition)
    }
    for (const slot of postponed) yield this.resume(slot)
  }

  /** Reconciles all replicas with the metadata. Runs after registration and after loading a snapshot. */
  private *reconcileAll(): Steps {
    const { image } = this.replicaDeps.membership
    // The topic may have been deleted and then undeleted without this broker noticing. `topicIncarnation` lets us
    // recognize replicas from before the deletion.
    const isOwn = ({ topicId, partition }: { topicId: Uuid; partition: number }, epoch: number): boolean =>
      image.partition(topicId, partition)?.replicas.includes(this.nodeId) === true &&
      epoch >= topicIncarnation(image, topicId)
    for (const slot of this.slots.slots()) if (!isOwn(slot.image, slot.image.leaderEpoch)) yield this.remove(slot)
    // Move stray logs aside before creating new ones, because a recreated topic uses the same directory names.
    this.directories.moveAsideIf(({ log }) => !isOwn(log, log.incarnation))
    for (const partition of image.partitionsOf(this.nodeId)) yield this.reconcile(partition)
    // Any logs still unclaimed are duplicates of logs that are in use in another directory.
    this.directories.deleteIf((duplicate) => this.isLeftByMove(duplicate))
    this.directories.moveAsideIf(() => true)
    this.started = true
  }

  private reconcile(image: PartitionImage): void {
    const slot = this.slots.get(image.topicId, image.partition)
    if (!image.replicas.includes(this.nodeId)) {
      if (slot !== undefined) this.remove(slot)
      return
    }
    if (slot === undefined) return this.add(image)
    // If the controller has replaced an offline directory with another one, start the replica there with an empty log.
    const isMoved = assignedDirectory(slot.image, this.nodeId) !== assignedDirectory(image, this.nodeId)
    if (slot.phase === 'offline' && isMoved && slot.move === null) return this.add(image)
    // When the ISR shrinks, new records depend on fewer replicas. Give the log directories new generation numbers, so
    // that the controller can detect a disk that is restored from a backup taken before the shrink.
    const isrShrank = slot.image.isr.some((id) => !image.isr.includes(id))
    if (isrShrank && image.isr.includes(this.nodeId)) this.generations.advance()
    slot.image = image
    if (slot.move?.isSwitching === true) return slot.move.partitionChanged()
    if (slot.phase === 'offline' && !isReliedOn(image, this.nodeId)) this.reports.done(image)
    else if (slot.phase === 'offline' && slot.found !== null) this.reports.reportMisplaced(image, slot.found.directory)
    if (this.alignment.isDue(slot)) this.slots.endReplica(slot, ErrorCode.NOT_LEADER_OR_FOLLOWER)
    if (slot.phase === 'quarantined') this.tryReplace(slot)
    else if (slot.replica !== null) {
      this.factory.update(slot.replica, image)
      this.reports.reportIfEmpty(slot)
    } else if (slot.phase === 'serving' && slot.found !== null) this.serve(slot, slot.found)
  }

  /**
   * Ends all replicas, because their state machines are tied to the old broker epoch. `imageChanged` recreates them.
   */
  epochLost(): void {
    for (const slot of this.slots.slots()) this.slots.endReplica(slot, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  }

  end(): void {
    this.ended = true
    for (const replica of this.slots.all()) replica.end(ErrorCode.NOT_LEADER_OR_FOLLOWER)
  }

  // Creation.

  private add(image: PartitionImage): void {
    const slot: ReplicaSlot = {
      pendingSinceUs: this.replicaDeps.world.clock.monotonicUs(),
      image,
      phase: 'creating',
      found: null,
      replica: null,
      quarantine: null,
      move: null,
      removed: false,
    }
    this.slots.add(slot)
    const found = this.directories.claim(image, assignedDirectory(image, this.nodeId))
    if (found === null) return this.addWithoutLog(slot)
    found.directory.replicas++
    slot.found = found
    if (found.directory.failure !== null) {
      slot.phase = 'offline'
      return
    }
    const { repaired } = found.log
    const reason = found.log.quarantined ?? (repaired && image.replicas.length > 1 ? REPAIRED : null)
    if (reason === null) return repaired ? this.acceptRepair(slot, found) : this.serve(slot, found)
    // Configure the log, so that `file.delete.delay.ms` applies if the topic is deleted during the quarantine.
    found.log.configure(this.factory.settingsFor(image).log)
    this.enterQuarantine(slot, { reason, blank: false })
  }

  /**
   * Puts a repaired log into service. Used when no other replica has the missing records, or their loss has been
   * accepted.
   */
  private acceptRepair(slot: ReplicaSlot, found: FoundLog): void {
    const { topic, partition } = slot.image
    slot.phase = 'creating'
    this.creating++
    this.directories.acceptRepair(found, () => {
      this.creating--
      if (found.directory.failure === null)
        this.replicaDeps.partitionLogger.warn({ topic, partition }, 'the repaired log is used from now on')
      this.created(slot, found.directory, found)
    })
  }

  private addWithoutLog(slot: ReplicaSlot): void {
    const { image } = slot
    const directory = assignedDirectory(image, this.nodeId)
    const isUnassigned = directory === UNASSIGNED
    const hiddenIn = this.started ? null : this.directories.findUnreadable(image)
    // If the assigned directory is offline or was removed, keep the replica offline until that directory returns or
    // another is assigned.
    if (directory !== null && !isUnassigned && !this.directories.has(directory)) slot.phase = 'offline'
    else if (hiddenIn !== null && image.replicas.length === 1) this.leaveOffline(slot, hiddenIn)
    else if (this.isLogMissing(image) && isStaleCopy(image, this.nodeId, this.replicaDeps.membership.image))
      this.enterQuarantine(slot, { reason: NOT_IN_BACKUP, blank: false })
    else if (this.isLogMissing(image) && image.replicas.length > 1)
      this.enterQuarantine(slot, { reason: LOG_MISSING, blank: this.directories.areAllOnline && hiddenIn === null })
    // If the partition's directory exists but is unreadable, do not create a log until there is a leader to copy from.
    // An empty log would hide that this replica once had records.
    else if (!isUnassigned && hiddenIn === null) this.create(slot)
    else {
      slot.phase = 'quarantined'
      this.tryReplace(slot)
    }
  }

  /**
   * Keeps a replica offline because its partition directory is unreadable. That directory may hold the only copy of the
   * records, so we must not start with an empty log instead.
   */
  private leaveOffline(slot: ReplicaSlot, directory: string): void {
    const { topic, partition } = slot.image
    slot.phase = 'offline'
    const event = `replica is offline: its partition directory in ${directory} cannot be read; fix its permissions or move it away, and restart the node`
    this.replicaDeps.partitionLogger.error({ topic, partition }, event)
  }

  /**
   * Whether a replica that has no log may have lost it. This is true if the broker is starting and the replica is in
   * the ISR or ELR. Simply creating an empty log could then lose data:
   *
   * 1. All brokers stop, and an in-sync replica's partition directory is deleted.
   * 2. That replica's broker starts first, creates an empty log, and is elected.
   * 3. The other replicas return, and truncate acknowledged records to match the empty log.
   *
   * The broker cannot tell whether the log was deleted or never created, so the controller decides whether the replica
   * may lead. If the disk was restored from a backup, the replica must wait for an unclean election, even if the
   * partition has no other replica.
   */
  private isLogMissing(image: PartitionImage): boolean {
    return !this.started && isReliedOn(image, this.nodeId)
  }

  private create(slot: ReplicaSlot): void {
    const { topic, topicId, partition } = slot.image
    const directory = this.directories.choose(assignedDirectory(slot.image, this.nodeId))
    if (directory === null) {
      slot.phase = 'offline'
      return
    }
    this.creating++
    directory.replicas++
    const config = this.factory.settingsFor(slot.image).log
    const incarnation = Math.min(slot.image.leaderEpoch, topicIncarnation(this.replicaDeps.membership.image, topicId))
    const request = { topic, topicId, incarnation, partition, config, startOffset: this.alignment.initialOffset(slot) }
    const wanted = (): boolean => !slot.removed
    this.directories.create(directory, request, wanted, (found) => {
      this.creating--
      this.created(slot, directory, found)
    })
  }

  private created(slot: ReplicaSlot, directory: LogDirectory, found: FoundLog | null): void {
    if (this.ended) return
    if (found === null) {
      directory.replicas--
      slot.phase = 'offline'
      return
    }
    slot.found = found
    if (slot.removed) this.directories.delete(found)
    else if (directory.failure !== null) slot.phase = 'offline'
    else {
      slot.phase = 'serving'
      slot.quarantine = null
      this.resumeSoon(slot)
    }
  }

  /**
   * Starts a slot's replica once the current metadata change is fully applied, so that it never combines old partition
   * state with new settings.
   */
  private resumeSoon(slot: ReplicaSlot): void {
    if (this.postponed === null) return this.resume(slot)
    this.postponed.delete(slot)
    this.postponed.add(slot)
  }

  private resume(slot: ReplicaSlot): void {
    const isDue = !this.ended && !slot.removed && slot.replica === null && slot.phase === 'serving'
    if (isDue && slot.found !== null && slot.move?.isSwitching !== true) this.serve(slot, slot.found)
  }

  private serve(slot: ReplicaSlot, found: FoundLog): void {
    const { image } = slot
    slot.phase = 'serving'
    slot.quarantine = null
    // A replica's state machine needs a valid broker epoch. If we have none, `imageChanged` starts the replica after
    // the next registration.
    if (!this.replicaDeps.membership.applied) return
    // `resumeTopic` starts the replica once its log is erased.
    if (!this.replicaDeps.diskErasure.mayServe(found)) return
    if (!this.alignment.align(slot, found.log)) return this.replace(slot)
    const replica = this.factory.create(image, found, this)
    this.slots.setReplica(slot, replica)
    replica.tick(this.replicaDeps.world.clock.monotonicUs())
    if (found.directory.lastUnwritableReason !== null) replica.setUnwritable(true)
    this.factory.update(replica, image)
    this.reports.reportIfEmpty(slot)
  }

  /** Starts the replicas that have waited for an erasure. It may have found their logs damaged. */
  resumeTopic(topicId: Uuid): void {
    for (const slot of this.slots.slotsOf(topicId)) {
      if (this.ended || slot.replica !== null || slot.phase !== 'serving' || slot.move !== null) continue
      const reason = slot.found?.log.quarantined ?? null
      if (reason === null) this.resumeSoon(slot)
      else this.enterQuarantine(slot, { reason, blank: false })
    }
  }

  // Moves between log directories.

  suspend(slot: ReplicaSlot): void {
    slot.pendingSinceUs = this.replicaDeps.world.clock.monotonicUs()
    this.slots.endReplica(slot, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  }

  /** Puts a suspended replica back into service, with the log that the metadata has chosen. */
  resumeWith(slot: ReplicaSlot, found: FoundLog): void {
    slot.found = found
    // Give the log directories new generation numbers, so that the controller can detect a disk that is restored from a
    // backup taken before the move.
    this.generations.advance()
    const reason = found.log.quarantined
    if (found.directory.failure !== null) slot.phase = 'offline'
    else if (reason !== null) this.enterQuarantine(slot, { reason, blank: false })
    else this.serve(slot, found)
  }

  /**
   * Whether this log is a leftover of a disk move that a restart interrupted, and the assigned directory has an intact
   * copy.
   */
  private isLeftByMove({ log }: FoundLog): boolean {
    const slot = this.slots.get(log.topicId, log.partition)
    if (slot === undefined || this.moveList.get(log) === undefined) return false
    if (slot.replica?.directory.directoryId !== assignedDirectory(slot.image, this.nodeId)) return false
    // Compare the end offsets, because the assigned log may be the older one if its disk was restored from a backup.
    return slot.replica.log.endOffset >= log.endOffset
  }

  // Failures.

  /** Takes a replica with a damaged log out of service until the controller has removed it from ISR and ELR. */
  quarantine(replica: BrokerReplica, reason: string, hasAcked = false): void {
    const slot = this.slots.slotOf(replica)
    if (slot === null) return
    this.slots.endReplica(slot, ErrorCode.KAFKA_STORAGE_ERROR)
    this.enterQuarantine(slot, { reason, blank: false, hasAcked })
  }

  /**
   * Restarts a replica after a delay when its truncation failed on a full disk. The new state machine will request the
   * truncation again.
   */
  restartLater(replica: BrokerReplica): void {
    const slot = this.slots.slotOf(replica)
    if (slot === null) return
    this.slots.endReplica(slot, ErrorCode.KAFKA_STORAGE_ERROR)
    this.replicaDeps.world.timers.after(RESTART_US, () => this.resumeSoon(slot))
  }

  directoryFailed(directory: LogDirectory): void {
    for (const slot of this.slots.slots()) {
      if (slot.found?.directory !== directory) continue
      slot.phase = 'offline'
      this.slots.endReplica(slot, ErrorCode.KAFKA_STORAGE_ERROR)
      this.reports.reportMisplaced(slot.image, directory)
    }
  }

  private enterQuarantine(slot: ReplicaSlot, quarantine: Omit<Quarantine, 'leaderEpoch'>): void {
    slot.phase = 'quarantined'
    slot.quarantine = { ...quarantine, leaderEpoch: slot.image.leaderEpoch }
    this.replicaDeps.counters.quarantines++
    logQuarantine(this.replicaDeps.partitionLogger, slot, slot.quarantine)
    this.reports.quarantine(slot.image, quarantine)
    this.tryReplace(slot)
  }

  /**
   * Replaces a quarantined log with an empty one, once the replica has left the ISR and ELR and the partition has a
   * leader. That leader is normally another broker, from which the records are copied. It may be this broker if the
   * replica never had a log.
   */
  private tryReplace(slot: ReplicaSlot): void {
    const { leader } = slot.image
    if (slot.quarantine !== null && isReliedOn(slot.image, this.nodeId)) {
      if (slot.found?.log.repaired === true && hasAcceptedLoss(slot.image, this.nodeId, slot.quarantine.leaderEpoch))
        return this.acceptRepair(slot, slot.found)
      return this.reports.quarantine(slot.image, slot.quarantine, slot.quarantine.leaderEpoch)
    }
    if (slot.quarantine?.hasAcked === true && slot.quarantine.leaderEpoch === slot.image.leaderEpoch)
      return this.awaitLeaderEpoch(slot, slot.quarantine)
    if (slot.found === null) slot.quarantine = null
    this.reports.done(slot.image)
    if (leader === -1 || (leader === this.nodeId && slot.found !== null)) return
    // Wait for the controller to assign a directory when it unfences this broker. We cannot predict its choice, because
    // a disk may fill up or recover before then.
    if (slot.found === null && assignedDirectory(slot.image, this.nodeId) === UNASSIGNED) return
    if (slot.found === null || !isElectedUncleanly(slot.image)) return this.replace(slot)
    const { leaderEpoch } = slot.image
    this.replicaDeps.world.timers.after(KEPT_AFTER_UNCLEAN_ELECTION_US, () => {
      const isSame = slot.phase === 'quarantined' && slot.image.leaderEpoch === leaderEpoch
      if (isSame && !this.ended && !slot.removed) this.replace(slot)
    })
  }

  /**
   * Delays replacing a quarantined log until the next leader epoch. In the current epoch, the leader could still add
   * the replica to the ISR on the basis of earlier acknowledgements. We report the quarantine, which makes the
   * controller bump the epoch. If the report changes nothing, we proceed without a new epoch.
   */
  private awaitLeaderEpoch(slot: ReplicaSlot, quarantine: Quarantine): void {
    const { image } = slot
    const isWaiting = (): boolean =>
      slot.image.partitionEpoch === image.partitionEpoch && slot.phase === 'quarantined' && !slot.removed && !this.ended
    this.reports.quarantine(image, quarantine)
    this.replicaDeps.membership.quarantines.onIgnored(isWaiting, () => {
      slot.quarantine = { ...quarantine, hasAcked: false }
      this.tryReplace(slot)
    })
  }

  private replace(slot: ReplicaSlot): void {
    const { topic, partition } = slot.image
    slot.phase = 'replacing'
    if (slot.found === null) return this.create(slot)
    this.creating++
    const { directory } = slot.found
    const wanted = (): boolean => !slot.removed
    const empty = { config: this.factory.settingsFor(slot.image).log, startOffset: this.alignment.initialOffset(slot) }
    this.directories.replace(slot.found, empty, wanted, (found) => {
      this.creating--
      const event = 'quarantined replica restarts with an empty log'
      if (found !== null && slot.quarantine !== null) this.replicaDeps.partitionLogger.warn({ topic, partition }, event)
      this.created(slot, directory, found)
    })
  }

  // Removal.

  /** Removes a replica after its topic was deleted or its partition was reassigned. */
  private remove(slot: ReplicaSlot): void {
    const { topicId, topic, partition, leaderEpoch } = slot.image
    if (this.slots.remove(slot)) this.factory.forgetTopic(topicId)
    slot.removed = true
    this.moveList.delete(slot.image)
    slot.move?.removed()
    this.reports.done(slot.image)
    const exists = this.replicaDeps.membership.image.topics.has(topicId)
    this.slots.endReplica(slot, exists ? ErrorCode.NOT_LEADER_OR_FOLLOWER : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    this.replicaDeps.partitionLogger.info({ topic, partition, epoch: leaderEpoch }, 'replica removed')
    // If the log is still being created, the creation callback will delete it.
    const isCreating = slot.phase === 'creating' || slot.phase === 'replacing'
    if (slot.found !== null && !isCreating) this.retired.retire(slot.found, slot.image)
  }
}
