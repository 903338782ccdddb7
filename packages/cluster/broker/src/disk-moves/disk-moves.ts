import { ErrorCode, getOrInsert, LIMITS, type Timer, TokenBucket } from '@millrace/base'
import { balancerSettings, isLogDirCordoned } from '@millrace/metadata'
import type { DirectoryAssignment } from '@millrace/rpc'
import { brokerConfigValue, directoryPath, parseInteger } from '@millrace/settings'
import type { Membership } from '../controller-link/membership.ts'
import type { LogDirectories } from '../directories/log-directories.ts'
import type { FoundLog, LogDirectory } from '../directories/log-directory.ts'
import type { BrokerEnv } from '../env.ts'
import { assignedDirectory } from '../replicas/partition-state.ts'
import type { ReplicaSlot, ReplicaSlots } from '../replicas/replica-slots.ts'
import { brokerProperties } from '../replicas/topic-settings.ts'
import type { FutureReplica, LogDirMoves, LogDirTarget } from '../types.ts'
import { awaitsRepair, DiskBalancer } from './disk-balancer.ts'
import { ARRIVAL_TIMEOUT_US, EarlyTargets } from './early-targets.ts'
import type { MoveList, RequestedMove } from './move-list.ts'
import { type MoveOutcome, ReplicaMove, type ReplicaMoveDeps } from './replica-move.ts'

const PARALLEL_MOVES = 4
const TICK_US = 1_000_000
const RETRY_US = 5_000_000

interface DiskMovesDeps {
  readonly membership: Membership
  readonly directories: LogDirectories
  readonly slots: ReplicaSlots
  readonly moveList: MoveList
  readonly replicaSet: ReplicaMoveDeps['replicaSet'] & { readonly isFollowing: boolean }
}

/** Moves replicas between this broker's log directories on request, a few at a time. */
export class DiskMoves implements LogDirMoves {
  private readonly env: BrokerEnv
  private readonly deps: DiskMovesDeps
  private readonly moveDeps: ReplicaMoveDeps
  private readonly balancer: DiskBalancer
  private readonly early: EarlyTargets
  private readonly running = new Map<ReplicaSlot, ReplicaMove>()
  /**
   * The replicas whose log is outside its assigned directory. An operator may have moved the log by hand, or it may be
   * left over from an earlier assignment to this broker. We ask the controller to update the metadata to match.
   */
  private readonly corrections = new Set<ReplicaSlot>()
  private readonly retryAtUs = new WeakMap<RequestedMove, number>()
  private readonly absentSinceUs = new WeakMap<RequestedMove, number>()
  private timer: Timer | null = null

  constructor(env: BrokerEnv, deps: DiskMovesDeps) {
    const { world, config } = env
    const { membership, directories, replicaSet, slots } = deps
    this.env = env
    this.deps = deps
    const throttle = { bucket: new TokenBucket(world.clock, 0), bytesPerSecond: () => this.bytesPerSecond }
    const ended = (move: ReplicaMove, outcome: MoveOutcome): void => this.ended(move, outcome)
    this.moveDeps = { world, brokerId: config.nodeId, membership, directories, throttle, replicaSet, ended }
    this.early = new EarlyTargets(world.clock)
    this.balancer = new DiskBalancer({ world, config, image: membership.image, directories, slots })
  }

  start(): void {
    if (this.deps.directories.list.length < 2) return
    this.timer = this.env.world.timers.after(0, () => this.tick())
  }

  stop(): void {
    this.timer?.cancel()
    this.timer = null
    for (const move of this.running.values()) move.stop()
  }

  /** The directory assignments to request in the next heartbeat. */
  get assignments(): readonly DirectoryAssignment[] {
    const requests = [...this.running.values()].flatMap(({ request }) => request ?? [])
    const { config } = this.env
    const { membership } = this.deps
    // Do not correct assignments while any directory is marked as restored from a backup. The controller recognizes a
    // stale replica by the mark on its directory, and would trust the replica if we assigned it to another directory.
    if (membership.image.brokers.get(config.nodeId)?.outdated.length !== 0) return requests
    for (const slot of this.corrections) {
      const { topicId, partition, leaderEpoch } = slot.image
      if (!this.isMisplaced(slot)) this.corrections.delete(slot)
      else if (requests.length < LIMITS.replicasPerReport)
        requests.push({ topicId, partition, leaderEpoch, directoryId: slot.found.directory.directoryId })
    }
    return requests
  }

  alter(targets: readonly LogDirTarget[], done: (errors: readonly ErrorCode[]) => void): void {
    const { moveList } = this.deps
    const errors = targets.map((target) => this.accept(target))
    if (moveList.size === 0) return done(errors)
    moveList.save((isSaved) => {
      this.tickSoon()
      done(errors.map((error) => (error === ErrorCode.NONE && !isSaved ? ErrorCode.KAFKA_STORAGE_ERROR : error)))
    })
  }

  futureReplicas(): readonly FutureReplica[] {
    return [...this.deps.moveList.all()].flatMap((wanted) => {
      const slot = this.deps.slots.get(wanted.topicId, wanted.partition)
      const target = this.findTarget(wanted)
      if (slot === undefined || slot.found === null || target === undefined || slot.found.directory === target)
        return []
      const { topic, partition, sizeBytes: totalBytes, endOffset, logStart } = slot.found.log
      const move = this.running.get(slot)
      const sizeBytes = move?.target === target ? move.copiedBytes : 0
      const lag = Math.ceil((endOffset - logStart) * (1 - sizeBytes / Math.max(totalBytes, 1)))
      return [{ path: target.path, topic, partition, sizeBytes, lag }]
    })
  }

  private accept({ topic, partition, path }: LogDirTarget): ErrorCode {
    const { config } = this.env
    const { directories, membership, slots, moveList } = this.deps
    const target = directories.list.find((directory) => directory.path === directoryPath(path))
    if (target === undefined) return ErrorCode.LOG_DIR_NOT_FOUND
    if (target.failure !== null) return ErrorCode.KAFKA_STORAGE_ERROR
    if (!membership.serving()) return ErrorCode.REPLICA_NOT_AVAILABLE
    const topicId = membership.image.topicByName(topic)?.id
    this.early.forget({ topic, partition, path })
    if (topicId === undefined || membership.image.partition(topicId, partition) === null) {
      if (directories.list.length > 1) this.early.remember({ topic, partition, path: target.path })
      return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    }
    const slot = slots.get(topicId, partition)
    if (slot?.phase === 'offline') return ErrorCode.KAFKA_STORAGE_ERROR
    const found = slot?.found ?? null
    const { directoryId } = target
    // Skip these checks if the request cancels a move (by naming the current directory) or repeats an earlier request.
    if (found?.directory !== target && moveList.get({ topicId, partition })?.directoryId !== directoryId) {
      if (isLogDirCordoned(membership.image, config.nodeId, target)) return ErrorCode.INVALID_REPLICA_ASSIGNMENT
      if (target.stalled || (found?.log.sizeBytes ?? 0) > target.spareBytes) return ErrorCode.KAFKA_STORAGE_ERROR
    }
    if (directories.list.length > 1) moveList.set({ topicId, partition, directoryId, isAutomatic: false })
    const move = slot && this.running.get(slot)
    if (move !== undefined && move.target !== target) move.abort({ kind: 'interrupted', reason: 'it was cancelled' })
    // If the replica does not exist yet, remember the target directory but return an error, as Kafka does. The
    // reassignment tool then retries.
    return found === null ? ErrorCode.REPLICA_NOT_AVAILABLE : ErrorCode.NONE
  }

  private tickSoon(): void {
    if (this.timer === null) return
    this.timer.cancel()
    this.start()
  }

  private tick(): void {
    const { world } = this.env
    const { membership, replicaSet, moveList, slots } = this.deps
    this.timer = world.timers.after(TICK_US, () => this.tick())
    if (!membership.serving() || replicaSet.isFollowing) return
    const created = this.early.takeCreated(membership.image)
    if (created.length > 0) this.alter(created, () => {})
    for (const wanted of moveList.all()) this.advance(wanted)
    for (const slot of slots.slots()) if (this.isMisplaced(slot)) this.corrections.add(slot)
    // A move cannot complete without a controller, and would take up space and pause compaction meanwhile.
    if (!membership.connected || this.hasActiveMoves) return this.balancer.postpone()
    const planned = this.balancer.plan()
    for (const move of planned) moveList.set(move)
    if (planned.length > 0) moveList.save(() => this.tickSoon())
  }

  private get hasActiveMoves(): boolean {
    return [...this.deps.moveList.all()].some((wanted) => {
      const slot = this.deps.slots.get(wanted.topicId, wanted.partition)
      return slot !== undefined && slot.found !== null && !awaitsRepair(slot)
    })
  }

  private advance(wanted: RequestedMove): void {
    const { world } = this.env
    const { slots, moveList } = this.deps
    const slot = slots.get(wanted.topicId, wanted.partition)
    if (slot === undefined) return this.awaitArrival(wanted)
    const move = this.running.get(slot)
    const target = this.findTarget(wanted)
    if (target !== undefined && slot.found?.directory === target)
      return move === undefined ? moveList.delete(wanted) : undefined
    const reason = this.blockingReason(wanted, slot, target)
    if (reason !== null) return move === undefined ? this.giveUp(slot, reason) : move.abort({ kind: 'failed', reason })
    const isDue = (this.retryAtUs.get(wanted) ?? 0) <= world.clock.monotonicUs()
    if (move === undefined && isDue && this.hasRoom && !awaitsRepair(slot)) this.begin(slot, target as LogDirectory)
  }

  /** Whether another move may begin. A move that waits for a repair does not count, because it may wait forever. */
  private get hasRoom(): boolean {
    let copying = 0
    for (const slot of this.running.keys()) if (!awaitsRepair(slot) && ++copying === PARALLEL_MOVES) return false
    return true
  }

  private blockingReason(wanted: RequestedMove, slot: ReplicaSlot, target: LogDirectory | undefined): string | null {
    const { config } = this.env
    const { membership } = this.deps
    if (target === undefined) return 'the target directory is offline or was removed'
    if (slot.phase === 'offline') return 'the replica is offline'
    if (isLogDirCordoned(membership.image, config.nodeId, target)) return `${target.path} is cordoned`
    if (!wanted.isAutomatic) return null
    if (awaitsRepair(slot)) return 'its log is damaged'
    if (!this.balancer.isEnabled) return 'automatic balancing was disabled'
    if (balancerSettings(membership.image, config.properties).excludedTopics.has(slot.image.topic))
      return 'its topic was added to auto.balance.excluded.topics'
    // Cancel an automatic move that cannot catch up. No operator is watching it, and it blocks compaction and further
    // balancing.
    return this.running.get(slot)?.isOutpaced === true
      ? 'the copy does not catch up with the writes (raise auto.balance.bytes.per.second or the disk throttle)'
      : null
  }

  private awaitArrival(wanted: RequestedMove): void {
    const { world } = this.env
    const { membership, moveList } = this.deps
    const nowUs = world.clock.monotonicUs()
    const sinceUs = getOrInsert(this.absentSinceUs, wanted, () => nowUs)
    if (nowUs - sinceUs > ARRIVAL_TIMEOUT_US || !membership.image.topics.has(wanted.topicId)) moveList.delete(wanted)
  }

  private begin(slot: ReplicaSlot, target: LogDirectory): void {
    const { replica, image } = slot
    if (
      replica === null ||
      image.leader === -1 ||
      replica.directory.directoryId !== assignedDirectory(image, this.env.config.nodeId)
    )
      return
    let neededBytes = replica.sizeBytes
    for (const other of this.running.values())
      if (other.target === target) neededBytes += other.source.log.sizeBytes - other.copiedBytes
    if (neededBytes > target.spareBytes) return this.giveUp(slot, `${target.path} has too little free space`)
    const move = new ReplicaMove(this.moveDeps, slot, target)
    slot.move = move
    this.running.set(slot, move)
    const suffix = this.deps.membership.connected ? '' : '; it completes when a controller is reachable'
    this.env.partitionLogger.info(logFields(move), `moving replica to another log directory${suffix}`)
  }

  private ended(move: ReplicaMove, outcome: MoveOutcome): void {
    const { partitionLogger, world } = this.env
    const { moveList } = this.deps
    const { slot } = move
    slot.move = null
    this.running.delete(slot)
    this.balancer.postpone()
    this.tickSoon()
    const wanted = moveList.get(slot.image)
    const isWanted = wanted?.directoryId === move.target.directoryId
    if (isWanted && outcome.kind === 'moved') moveList.delete(wanted)
    if (outcome.kind === 'moved') return partitionLogger.info(logFields(move), 'replica moved to another log directory')
    if (isWanted && outcome.kind === 'failed') return this.giveUp(slot, outcome.reason)
    if (isWanted) this.retryAtUs.set(wanted, world.clock.monotonicUs() + RETRY_US)
    partitionLogger.warn(logFields(move), `the move of a replica was interrupted: ${outcome.reason}`)
  }

  private giveUp(slot: ReplicaSlot, reason: string): void {
    const { topic, partition } = slot.image
    this.deps.moveList.delete(slot.image)
    this.balancer.exclude(slot)
    const event = `cannot move the replica to another log directory: ${reason}; it stays where it is`
    this.env.partitionLogger.error({ topic, partition }, event)
  }

  /**
   * Whether a replica's log is outside its assigned directory. Returns false while the assigned directory is offline,
   * because a newer log may be there.
   */
  private isMisplaced(slot: ReplicaSlot): slot is ReplicaSlot & { readonly found: FoundLog } {
    const assigned = assignedDirectory(slot.image, this.env.config.nodeId)
    const { replica } = slot
    return (
      replica !== null &&
      assigned !== null &&
      replica.directory.directoryId !== assigned &&
      this.deps.directories.has(assigned)
    )
  }

  private findTarget({ directoryId }: RequestedMove): LogDirectory | undefined {
    return this.deps.directories.list.find(
      (directory) => directory.directoryId === directoryId && directory.failure === null,
    )
  }

  private get bytesPerSecond(): number {
    const { config } = this.env
    const { membership, moveList } = this.deps
    const properties = brokerProperties(membership.image, config.nodeId, config.properties)
    const rate = parseInteger(brokerConfigValue(properties, 'replica.alter.log.dirs.io.max.bytes.per.second'))
    const areAutomatic = [...this.running.keys()].every(({ image }) => moveList.get(image)?.isAutomatic === true)
    return areAutomatic && this.balancer.isEnabled
      ? Math.min(rate, balancerSettings(membership.image, config.properties).bytesPerSecond)
      : rate
  }
}

function logFields({ source, target }: ReplicaMove): { topic: string; partition: number; from: string; to: string } {
  return { topic: source.log.topic, partition: source.log.partition, from: source.directory.path, to: target.path }
}
