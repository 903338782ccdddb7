import { type Done, ErrorCode, type IoError, type Timer, type Uuid } from '@millrace/base'
import { logStartOf, type PartitionImage, type TierHead } from '@millrace/metadata'
import type {
  BrokerState,
  FromLeader,
  PartitionInput,
  PartitionMachine,
  PartitionMessage,
  PartitionOutput,
  PartitionState,
} from '@millrace/replication'
import type { LogEvents, PartitionLog, TimestampHit } from '@millrace/storage'
import { deletableEnd } from '@millrace/tiering'
import type { ProducerView } from '@millrace/transactions'
import type { Membership } from '../controller-link/membership.ts'
import type { LogDirectories } from '../directories/log-directories.ts'
import type { LogDirectory } from '../directories/log-directory.ts'
import type {
  AppendCallback,
  EpochEndResult,
  FetchState,
  OffsetResult,
  OffsetLimits,
  ReadLimits,
  Replica,
  ReplicaSlice,
  TierBoundary,
} from '../types.ts'
import { CopiedAppends } from './copied-appends.ts'
import { FollowerAppends, type FollowerReplica, type FollowerServices } from './follower-appends.ts'
import { GuardedLog, type GuardedLogOwner } from './guarded-log.ts'
import { LeaderAppends, type LeaderServices } from './leader-appends.ts'
import { LogStartCommits } from './log-start-commits.ts'
import { LogStartWaiters, lowWatermarkOf } from './log-start-waiters.ts'
import { producersOf, type ReplicaProducers } from './replica-producers.ts'
import type { ReplicaReads } from './replica-reads.ts'
import type { LeaderReplica } from './replica-state.ts'
import type { ReplicaTicks } from './replica-ticks.ts'
import type { TopicSettings } from './topic-settings.ts'
import { TransactionalAppends, type TransactionalServices } from './transactional-appends.ts'

/** A replica gets every tick for this many ticks after an event. That outlasts the maximum retry backoff of its state machine. */
const BUSY_TICKS = 30
const RESIGNS =
  'this leader reaches too few followers: offering them the leadership; check the network between the brokers'

/** The parts of the broker that all replicas share. */
export interface ReplicaServices extends LeaderServices, FollowerServices, TransactionalServices {
  readonly brokerId: number
  readonly reads: ReplicaReads
  readonly ticks: ReplicaTicks
  readonly membership: Membership
  readonly directories: LogDirectories
  /** Sends a message of the replica's state machine to another broker. */
  send(replica: BrokerReplica, message: PartitionMessage): void
  /** A write failed for lack of disk space, file descriptors or memory. */
  writeRefused(replica: BrokerReplica, error: IoError): void
  /** The replica may have another role, leader or leader epoch, or it is out of service. */
  roleChanged(replica: BrokerReplica): void
}

/** A follower's session with this leader. */
export interface FollowerSession {
  readonly session: number
  readonly brokerId: number
  /** The log has more to send. */
  wake(): void
  close(): void
}

/** Takes replicas out of service that cannot continue with their log. */
export interface ReplicaOwner {
  /** The log is damaged. `hasAcked`: its leader may assume that it is intact. */
  quarantine(replica: BrokerReplica, reason: string, hasAcked?: boolean): void
  /** The log could not be truncated because the disk is full. */
  restartLater(replica: BrokerReplica): void
}

/** Keeps a log as it was at the cut of a restore point, until that is uploaded or dropped. */
export interface CutPin {
  /** While it is active, the high watermark stands still. */
  readonly hold: { readonly isActive: boolean }
  /** The last stable offset at the cut. A transaction that was open then must not replace a value, because a restore may abort it. */
  readonly stableEnd: number
  /** The records that may have to be uploaded. */
  readonly tailOffset: number
  readonly endOffset: number
  /** The last generation of the log that has them all. */
  generation: number
  /** Until then their segments outlast their deletion. */
  readonly retainsUntilUs: number
  /** How far the upload has read; Infinity before it begins. A purge above it would void what was read. */
  readOffset: number
  /** Below this offset, tombstones or markers were purged after the cut. */
  purgedEnd: number
}

export interface ReplicaParts {
  readonly services: ReplicaServices
  readonly owner: ReplicaOwner
  readonly image: PartitionImage
  readonly directory: LogDirectory
  readonly log: PartitionLog
  readonly machine: PartitionMachine
  readonly settings: TopicSettings
}

/**
 * One replica on this broker: its log, its state machine, and the clients that wait for it. The state machine decides; the replica applies its
 * decisions in the documented order: truncate the log, change the ISR, send, respond.
 */
export class BrokerReplica implements Replica, LeaderReplica, FollowerReplica, LogEvents, GuardedLogOwner {
  readonly topicId: Uuid
  readonly topic: string
  readonly partition: number
  readonly directory: LogDirectory
  readonly log: PartitionLog
  readonly machine: PartitionMachine
  readonly producers: ReplicaProducers
  /** Batches from clients, and those from another cluster, while this replica leads. */
  readonly produced: LeaderAppends
  readonly copied: CopiedAppends
  /** Batches and markers of transactions, while this replica leads. */
  readonly transactions: TransactionalAppends
  /** Batches from the leader, while this replica follows. */
  readonly replicated: FollowerAppends
  /** The followers of this leader. */
  readonly sessions: FollowerSession[] = []
  image: PartitionImage
  settings: TopicSettings
  tierHead: TierHead | null = null
  deletedEnd = 0
  pin: CutPin | null = null
  /** While this is above 0 the replica gets every tick, else only a few: see `ReplicaTicks`. */
  dueTicks = BUSY_TICKS
  unfit = false
  readonly waits = (done: () => void): boolean => this.produced.waits(done)
  /** The leader whose stream this replica uses, or -1. Set by the streams. */
  followedLeader = -1
  /** The value of the broker's counter `replicaSteps` at the state machine's last input: while it stays the same, nothing about the replica has changed. */
  steps: number
  private readonly services: ReplicaServices
  private readonly owner: ReplicaOwner
  private readonly guardedLog: GuardedLog
  private readonly watchers = new Set<() => void>()
  private readonly logStartWaiters = new LogStartWaiters()
  private logStartCommits: LogStartCommits | null = null
  /** The number of the last `touch`, from the same counter as `steps`. What consumers see can change without an input of the state machine. */
  private touched = 0
  private knownWatermark: number
  private knownLogStart: number
  private knownEpoch = -1
  private ended: ErrorCode = ErrorCode.NONE

  constructor({ services, owner, image, directory, log, machine, settings }: ReplicaParts) {
    this.services = services
    this.owner = owner
    this.image = image
    this.topicId = image.topicId
    this.topic = image.topic
    this.partition = image.partition
    this.directory = directory
    this.log = log
    this.producers = producersOf(log)
    this.machine = machine
    this.settings = settings
    this.guardedLog = new GuardedLog(log, directory.logs, services.world.timers, this)
    this.produced = new LeaderAppends(this, services, this.guardedLog)
    this.transactions = new TransactionalAppends(this, services, this.produced)
    this.copied = new CopiedAppends(this, services, this.guardedLog)
    this.replicated = new FollowerAppends(this, services, this.guardedLog)
    this.knownWatermark = machine.highWatermark
    this.knownLogStart = machine.logStart
    this.steps = ++services.counters.replicaSteps
    services.ticks.add(this)
  }

  get sizeBytes(): number {
    return this.log.sizeBytes
  }

  get logStart(): number {
    return logStartOf(this.tierHead, this.machine.logStart)
  }

  get lag(): number {
    return Math.max(0, this.log.endOffset - this.machine.highWatermark)
  }

  get revision(): number | null {
    return this.serviceError() === ErrorCode.NONE ? Math.max(this.steps, this.touched) : null
  }

  /** Why the replica is out of service, or NONE. */
  get outOfService(): ErrorCode {
    return this.ended
  }

  // Requests of clients.

  // oxlint-disable-next-line max-params -- a batch, what the client wants, and how it sends.
  append(batch: Uint8Array, acks: 0 | 1 | -1, callback: AppendCallback, isSerial = false): void {
    this.produced.append(batch, acks, callback, isSerial ? 'serial' : 'client')
  }

  fetchState(offset: number, limits: ReadLimits): FetchState {
    return this.services.reads.fetchState(this, offset, limits)
  }

  read(offset: number, limits: ReadLimits, done: Done<ReplicaSlice>): ReplicaSlice | null {
    return this.services.reads.read(this, offset, limits, done)
  }

  latestOffset(currentLeaderEpoch: number, isolation: 0 | 1): OffsetResult {
    return this.services.reads.latestOffset(this, currentLeaderEpoch, isolation)
  }

  earliestOffset(currentLeaderEpoch: number): OffsetResult {
    return this.services.reads.earliestOffset(this, currentLeaderEpoch)
  }

  tierOffset(boundary: TierBoundary, currentLeaderEpoch: number): OffsetResult {
    return this.services.reads.tierOffset(this, boundary, currentLeaderEpoch)
  }

  estimateTimestamp(remoteOffset: number, found: (timestamp: number) => void): void {
    this.services.reads.estimateTimestamp(this, remoteOffset, found)
  }

  readRemoteBlock(offset: number, arrived: (slice: ReplicaSlice) => void): void {
    this.services.reads.readRemoteBlock(this, offset, arrived)
  }

  offsetForTimestamp(
    timestamp: number,
    limits: OffsetLimits,
    done: (error: ErrorCode, hit: TimestampHit | null) => void,
  ): void {
    this.services.reads.find(this, timestamp, limits, done)
  }

  maxTimestamp(limits: OffsetLimits, done: (error: ErrorCode, hit: TimestampHit | null) => void): void {
    this.services.reads.find(this, 'max', limits, done)
  }

  epochEnd(epoch: number, currentLeaderEpoch: number, done: (result: EpochEndResult) => void): void {
    this.services.reads.findEpochEnd(this, epoch, currentLeaderEpoch, done)
  }

  deleteRecords(offset: number, done: (error: ErrorCode, lowWatermark: number) => void): Timer {
    const target = offset === -1 ? this.machine.highWatermark : offset
    let error = this.leaderError()
    if (error === ErrorCode.NONE && (target < 0 || target > this.machine.highWatermark))
      error = ErrorCode.OFFSET_OUT_OF_RANGE
    if (error !== ErrorCode.NONE) return this.services.world.timers.after(0, () => done(error, -1))
    const start = Math.max(target, this.logStart)
    this.logStartCommits ??= new LogStartCommits(this, this.services, this.logStartWaiters)
    this.logStartCommits.raise(start)
    // Only a tiered log waits for the commit. Others must free their space even if the controller's disk is full, too.
    if (!this.settings.config.remoteStorageEnable) this.moveLogStart(start)
    this.touch()
    return this.logStartWaiters.add(start, done)
  }

  activeProducers(): Iterable<ProducerView> | ErrorCode {
    const error = this.leaderError()
    return error === ErrorCode.NONE ? this.producers.all() : error
  }

  watch(moved: () => void): () => void {
    this.watchers.add(moved)
    return () => this.watchers.delete(moved)
  }

  leaderError(): ErrorCode {
    const error = this.serviceError()
    if (error !== ErrorCode.NONE) return error
    return this.machine.role === 'leader' ? ErrorCode.NONE : ErrorCode.NOT_LEADER_OR_FOLLOWER
  }

  serviceError(): ErrorCode {
    return this.services.membership.serving() ? this.ended : ErrorCode.NOT_LEADER_OR_FOLLOWER
  }

  /** Why an append would be rejected now, or NONE. */
  appendRejection(acks: 0 | 1 | -1): ErrorCode {
    return this.produced.appendRejection(acks)
  }

  // Events of the broker and the log.

  step(input: PartitionInput): void {
    if (this.ended !== ErrorCode.NONE) return
    if (this.dueTicks === 0) this.services.ticks.wake(this)
    this.dueTicks = BUSY_TICKS
    this.act(this.machine.step(input))
  }

  /** An input that the state machine has had before. It changes nothing, so the replica stays idle. */
  repeat(input: PartitionInput): void {
    if (this.ended === ErrorCode.NONE) this.act(this.machine.step(input))
  }

  tick(nowUs: number): void {
    if (this.ended !== ErrorCode.NONE) return
    if (this.dueTicks > 0) this.dueTicks--
    this.act(this.machine.step({ kind: 'tick', nowUs }))
  }

  /** The committed metadata of the partition, the topic or a broker changed. */
  update(image: PartitionImage, state: PartitionState, brokers: ReadonlyMap<number, BrokerState>): void {
    this.image = image
    const before = this.machine.leaderEpoch
    if (state.leaderEpoch !== before && state.leader === this.services.brokerId) this.produced.settle()
    this.step({ kind: 'metadata', state, brokers })
    if (this.machine.role === 'leader' && this.log.lastEpoch < this.machine.leaderEpoch)
      this.beginEpoch(this.machine.leaderEpoch)
    // Followers adopt the log start from their leader, once their logs are compared.
    const deletedEnd = this.machine.role === 'leader' ? this.deletedEnd : 0
    if (deletedEnd > this.log.logStart && this.ended === ErrorCode.NONE) this.moveLogStart(deletedEnd)
    this.services.roleChanged(this)
    if (this.machine.role !== 'leader') this.produced.failAll(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    this.closeStaleSessions()
    const epoch = this.machine.role === 'leader' ? this.machine.leaderEpoch : -1
    if (epoch !== this.knownEpoch) this.leadershipChanged(epoch)
    else if (this.machine.leaderEpoch !== before || !this.logStartWaiters.empty) this.touch()
  }

  /** Closes the sessions of followers that the state machine no longer tracks. */
  private closeStaleSessions(): void {
    const { machine, sessions } = this
    if (sessions.length === 0) return
    const followers = machine.role === 'leader' ? machine.followers : []
    for (const session of sessions.slice())
      if (!followers.some((follower) => follower.session === session.session && follower.brokerId === session.brokerId))
        session.close()
  }

  appended(endOffset: number): void {
    this.step({ kind: 'appended', endOffset, generation: this.log.generation })
    for (const session of this.sessions) session.wake()
  }

  durable(end: number, generation: number): void {
    if (generation === this.log.generation) this.step({ kind: 'durable', endOffset: end, generation })
    if (!this.logStartWaiters.empty) this.touch()
  }

  failed(error: IoError): void {
    this.services.directories.fail(this.directory, error)
  }

  full(error: IoError): void {
    this.services.writeRefused(this, error)
  }

  released(): void {
    this.produced.resume()
    this.replicated.resume()
  }

  lastBatchOf(producerId: number): number | null {
    return this.producers.lastBatchOf(producerId)
  }

  readonly purgeLimit = (): number => Math.min(this.machine.purgeLimit, this.pin?.readOffset ?? Infinity)
  readonly isLastCopy = (): boolean => this.image.isr.every((id) => id === this.services.brokerId)

  compactionLimit(): number {
    return this.pin?.stableEnd ?? Infinity
  }

  pinnedStart(): number {
    const { pin, services } = this
    return pin !== null && services.world.clock.monotonicUs() < pin.retainsUntilUs ? pin.tailOffset : Infinity
  }

  /** Drops the deleted segments that a pin has kept. */
  dropUnpinned(): void {
    if (this.ended === ErrorCode.NONE) this.guardedLog.change(() => this.log.advanceLogStart(this.log.logStart))
  }

  purged(endOffset: number): void {
    if (this.pin !== null) this.pin.purgedEnd = Math.max(this.pin.purgedEnd, endOffset)
    this.step({ kind: 'purged', endOffset })
  }

  quarantined(reason: string): void {
    if (this.ended === ErrorCode.NONE) this.owner.quarantine(this, reason, this.machine.role === 'follower')
  }

  fromLeader(from: number, message: FromLeader): void {
    // Messages apply in the order in which they were sent, so earlier batches are written first.
    this.replicated.write()
    this.step({ kind: 'fromLeader', from, message })
  }

  applyRetention(nowMs: number, correctTimestamp?: (timestampMs: number) => number): void {
    if (this.ended !== ErrorCode.NONE) return
    const before = this.log.logStart
    const options = {
      correctTimestamp,
      isLeader: this.machine.role === 'leader',
      deletableEnd: deletableEnd(this.tierHead),
      again: () => this.applyRetention(nowMs, correctTimestamp),
    }
    this.guardedLog.change(() => this.log.applyRetention(this.machine.highWatermark, nowMs, options))
    if (this.log.logStart > before) this.step({ kind: 'logStart', offset: this.log.logStart })
    if (this.directory.obstacle === 'full') this.step({ kind: 'probe' })
  }

  private moveLogStart(offset: number): void {
    if (offset > this.log.logStart) this.guardedLog.change(() => this.log.advanceLogStart(offset))
    this.step({ kind: 'logStart', offset: this.log.logStart })
  }

  /** Expires producers that have written nothing for `expirationMs`. Returns true if there are so many that it must be called again. */
  expireProducers(nowMs: number, expirationMs: number): boolean {
    return this.ended === ErrorCode.NONE && this.producers.expireSome(nowMs, expirationMs)
  }

  setUnfit(unfit: boolean): void {
    if (unfit === this.unfit) return
    this.unfit = unfit
    this.step({ kind: 'unfit', unfit })
  }

  /** Takes this object out of service permanently. All waiting requests fail with `error`. */
  end(error: ErrorCode): void {
    if (this.ended !== ErrorCode.NONE) return
    this.ended = error
    this.services.ticks.remove(this)
    this.replicated.drop()
    this.produced.failAll(error)
    this.logStartWaiters.failAll(error)
    for (const session of this.sessions.slice()) session.close()
    this.services.membership.alterRequests.forget(this)
    this.services.roleChanged(this)
    this.touch()
  }

  /** A follower has reported its log start. */
  followerReported(): void {
    if (!this.logStartWaiters.empty) this.touch()
  }

  /** Has `notify` called at the end of the turn. */
  touch(): void {
    this.touched = ++this.services.counters.replicaSteps
    this.services.pending.addChanged(this)
  }

  notify(): void {
    if (this.machine.role === 'leader' && !this.logStartWaiters.empty) {
      const committed = this.logStartCommits?.completedEnd ?? 0
      this.logStartWaiters.passed(Math.min(committed, lowWatermarkOf(this, this.services.brokerId)))
    }
    // A copy: a watcher may remove itself or add others.
    for (const watcher of Array.from(this.watchers)) watcher()
  }

  // Decisions of the state machine.

  /** Reads everything from `output` first: the state machine's next step overwrites it. */
  private act(output: PartitionOutput): void {
    const { services, machine, log, guardedLog } = this
    this.steps = ++services.counters.replicaSteps
    const { truncateTo, restartAt, beginEpoch, send, alter, failWaitersOfEpoch, quarantine, missingAtLeader } = output
    const truncates = truncateTo !== null || restartAt !== null
    if (truncates && !this.truncate(truncateTo, restartAt)) return this.owner.restartLater(this)
    if (beginEpoch !== null && !this.beginEpoch(beginEpoch)) return
    if (output.adoptPurge !== null) guardedLog.adoptPurge(output.adoptPurge, machine.leaderEpoch)
    if (machine.logStart > log.logStart && !truncates) guardedLog.change(() => log.advanceLogStart(machine.logStart))
    if (failWaitersOfEpoch !== null) this.produced.failAll(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    if (alter !== null) services.membership.alterRequests.ask(this, alter)
    if (alter?.resignsTo) services.partitionLogger.warn({ ...this.fields(), followers: alter.resignsTo }, RESIGNS)
    for (const message of send) services.send(this, message)
    if (missingAtLeader !== null) services.membership.missingRecords.add(this, missingAtLeader)
    if (quarantine !== null) return this.owner.quarantine(this, quarantine)
    // The state machine learns of the truncation before anything else happens.
    if (truncates) this.step({ kind: 'truncated', endOffset: log.endOffset, generation: log.generation })
    if (machine.highWatermark !== this.knownWatermark || machine.logStart !== this.knownLogStart) this.offsetsMoved()
    guardedLog.checkpointWatermark(machine.durableHighWatermark)
  }

  /** A former leader that removes only records after a cut can still upload it. */
  private truncate(truncateTo: number | null, restartAt: number | null): boolean {
    const { pin, log } = this
    const isPinned = pin?.generation === log.generation
    if (!this.replicated.truncate(truncateTo, restartAt)) return false
    if (isPinned && restartAt === null && log.endOffset >= pin.endOffset) pin.generation = log.generation
    return true
  }

  /** Restored batches keep their older epochs, so the leader's own begins after the last of them. */
  private beginEpoch(epoch: number): boolean {
    return this.settings.isLoading || this.guardedLog.change(() => this.log.beginEpoch(epoch))
  }

  private offsetsMoved(): void {
    const { machine } = this
    this.knownWatermark = machine.highWatermark
    this.knownLogStart = machine.logStart
    this.producers.settled(machine.highWatermark, machine.logStart, this.log.retention.storedStart)
    if (machine.role === 'leader') this.produced.committed()
    if (this.watchers.size > 0 || !this.logStartWaiters.empty) this.touch()
  }

  /** `epoch` is -1 if this replica does not lead any more. */
  private leadershipChanged(epoch: number): void {
    this.knownEpoch = epoch
    const { role, highWatermark } = this.machine
    if (epoch < 0) this.logStartWaiters.failAll(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    else this.producers.settled(highWatermark, this.machine.logStart, this.log.retention.storedStart)
    const fields = { ...this.fields(), role, leader: this.image.leader, endOffset: this.log.endOffset, highWatermark }
    this.services.partitionLogger.info(fields, epoch >= 0 ? 'leading partition' : 'no longer leading partition')
    this.touch()
  }

  private fields(): { topic: string; partition: number; epoch: number } {
    return { topic: this.topic, partition: this.partition, epoch: this.machine.leaderEpoch }
  }
}
