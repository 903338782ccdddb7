import { type IoError, isResourceShortage, type Timer, type TokenBucket, type World } from '@millrace/base'
import type { DirectoryAssignment } from '@millrace/rpc'
import type { LogCopy, PartitionLog } from '@millrace/storage'
import type { Membership } from '../controller-link/membership.ts'
import type { LogDirectories } from '../directories/log-directories.ts'
import type { FoundLog, LogDirectory } from '../directories/log-directory.ts'
import { assignedDirectory } from '../replicas/partition-state.ts'
import type { ReplicaSlot, SlotMove } from '../replicas/replica-slots.ts'

/**
 * A log is copied in passes until at most this many bytes remain. The final pass must be short, because it suspends the
 * replica. If the previous pass was quick, the limit is `SHORT_PASS.missingBytes` instead.
 */
const LAST_PASS_BYTES = 1 << 20
const SHORT_PASS = { us: 500_000, missingBytes: 64 << 20 }
/**
 * The move fails if its final pass takes longer than this. It is not retried, because each retry would suspend the
 * replica just as long.
 */
const LAST_PASS_TIMEOUT_US = 10_000_000
const RETRY_US = 1_000_000
const MAX_CHUNK_BYTES = 1 << 20
/** Chunks are sized to take about this long at most, so that a rate change takes effect quickly. */
const CHUNK_SECONDS = 0.1
/**
 * A move that has copied this multiple of the log's size without catching up counts as too slow (`isOutpaced`). The log
 * keeps growing during the move. A factor of 4 is enough if the write rate is below 75% of the copy rate.
 */
const TRANSFER_BUDGET_FACTOR = 4

/** The outcome of a move attempt. An `interrupted` move can be retried. */
export type MoveOutcome =
  | { readonly kind: 'moved' }
  | { readonly kind: 'interrupted' | 'failed'; readonly reason: string }

export interface ReplicaMoveDeps {
  readonly world: World
  readonly brokerId: number
  readonly membership: Membership
  readonly directories: LogDirectories
  /** The rate limit that all of the broker's moves share. */
  readonly throttle: { readonly bucket: TokenBucket; bytesPerSecond(): number }
  readonly replicaSet: {
    suspend(slot: ReplicaSlot): void
    resumeWith(slot: ReplicaSlot, found: FoundLog): void
  }
  ended(move: ReplicaMove, outcome: MoveOutcome): void
}

/**
 * One attempt to move a replica to another log directory. The move is committed when the controller assigns the replica
 * to the target directory in the metadata.
 *
 * | phase      | replica   | what happens                                           | a restart uses   |
 * |------------|-----------|--------------------------------------------------------|------------------|
 * | copying    | serves    | the files are copied in passes                         | the source       |
 * | finishing  | suspended | the last pass; the copy is installed in the target     | the source       |
 * | committing | suspended | both logs are equal; we request the new assignment     | the assigned log |
 * | ended      | serves    | the log that was not assigned is deleted               | the assigned log |
 *
 * An assignment request is valid for one leader epoch, and the controller bumps the epoch when it handles the request.
 * Once we see a later epoch, the request can no longer take effect, so the metadata shows the final outcome.
 *
 * A suspended leader needs a new epoch to resume. An attempt that is aborted after the suspension therefore still
 * requests an assignment, but to the source directory.
 */
export class ReplicaMove implements SlotMove {
  readonly slot: ReplicaSlot
  readonly source: FoundLog
  readonly target: LogDirectory
  /** The pending directory assignment, which is sent with every heartbeat. */
  request: DirectoryAssignment | null = null
  private readonly deps: ReplicaMoveDeps
  private readonly copy: LogCopy<PartitionLog>
  private phase: 'copying' | 'finishing' | 'committing' | 'ended' = 'copying'
  private installed: FoundLog | null = null
  /** Why the attempt was aborted, or null if it was not. */
  private failure: MoveOutcome | null = null
  private timer: Timer | null = null
  private budgetBytes: number

  constructor(deps: ReplicaMoveDeps, slot: ReplicaSlot, target: LogDirectory) {
    this.deps = deps
    this.slot = slot
    this.source = slot.found as FoundLog
    this.target = target
    this.budgetBytes = TRANSFER_BUDGET_FACTOR * Math.max(this.source.log.sizeBytes, LAST_PASS_BYTES)
    this.copy = target.logs.copy(this.source.log, { acquire: (bytes, granted) => this.acquire(bytes, granted) })
    this.after(0, () => this.catchUp())
  }

  get isSwitching(): boolean {
    return this.phase === 'finishing' || this.phase === 'committing'
  }

  /** Whether the copy has used up its transfer budget without catching up with the log. */
  get isOutpaced(): boolean {
    return this.phase === 'copying' && this.budgetBytes < 0
  }

  /** The bytes copied so far, excluding segments that the source has since deleted. */
  get copiedBytes(): number {
    return this.source.log.sizeBytes - this.copy.missingBytes
  }

  /**
   * Aborts the attempt. If the controller has already assigned the replica to the target directory, it may be too late,
   * and the move may still succeed.
   */
  abort(failure: MoveOutcome): void {
    this.failure ??= failure
    this.copy.close()
    if (this.phase === 'copying') this.end(failure)
    else if (this.phase === 'finishing') this.commit()
  }

  /** Called at broker shutdown. After the restart, the metadata decides which of the two logs is used. */
  stop(): void {
    this.phase = 'ended'
    this.request = null
    this.timer?.cancel()
    this.copy.close()
  }

  removed(): void {
    if (this.installed !== null) this.deps.directories.delete(this.installed)
    this.end({ kind: 'interrupted', reason: 'the replica was removed' })
  }

  partitionChanged(): void {
    const { slot, source, installed, request } = this
    const { brokerId, directories, replicaSet } = this.deps
    if (request === null || slot.image.leaderEpoch <= request.leaderEpoch) return
    const assigned = assignedDirectory(slot.image, brokerId)
    // If the assigned directory is not the one we want, send a new request. Either an election bumped the leader epoch
    // and invalidated our request, or the move was aborted after the request was sent.
    if (assigned !== this.preferred.directoryId && this.preferred.failure === null && slot.image.leader !== -1)
      return this.commit()
    const isMoved = installed !== null && assigned === this.target.directoryId
    const [kept, other] = isMoved ? [installed, source] : [source, installed]
    if (other !== null) directories.dropDuplicate(other, kept)
    this.end(
      isMoved
        ? { kind: 'moved' }
        : (this.failure ?? { kind: 'interrupted', reason: 'the partition has no leader, or a disk has failed' }),
    )
    replicaSet.resumeWith(slot, kept)
  }

  /** Grants the next chunk of the copy. The final pass is not throttled, because clients wait for it. */
  private acquire(wantedBytes: number, granted: (bytes: number) => void): void {
    const { world, throttle } = this.deps
    if (this.isSwitching) return void world.timers.after(0, () => granted(Math.min(wantedBytes, MAX_CHUNK_BYTES)))
    const { bucket } = throttle
    bucket.rate = Math.max(1, throttle.bytesPerSecond())
    const bytes = Math.min(wantedBytes, MAX_CHUNK_BYTES, Math.ceil(bucket.rate * CHUNK_SECONDS))
    world.timers.after(bucket.waitUs(), () => {
      this.budgetBytes -= bytes
      granted(bytes)
    })
    bucket.take(bytes)
  }

  private get preferred(): LogDirectory {
    const isUsable = this.installed?.log.quarantined === null && this.target.failure === null
    return isUsable && this.failure === null ? this.target : this.source.directory
  }

  private catchUp(): void {
    const { clock } = this.deps.world
    const beganUs = clock.monotonicUs()
    this.copy.catchUp((error) => {
      if (this.phase !== 'copying') return
      if (error !== null && !isTransient(error)) return this.failed(error)
      if (error !== null || !this.maySwitch) return this.after(RETRY_US, () => this.catchUp())
      const wasShort = clock.monotonicUs() - beganUs <= SHORT_PASS.us
      if (this.copy.missingBytes <= (wasShort ? SHORT_PASS.missingBytes : LAST_PASS_BYTES)) this.finish()
      else this.catchUp()
    })
  }

  /**
   * Whether the replica may be suspended now to switch directories. It stays unavailable until the controller responds,
   * so we switch only when a prompt response is likely.
   */
  private get maySwitch(): boolean {
    const { slot, source, target } = this
    const { membership, brokerId } = this.deps
    const broker = membership.image.brokers.get(brokerId)
    // Do not switch while a directory is marked as restored from a backup. If a stale replica left that directory, the
    // controller could no longer tell that it is stale.
    const isActive = broker !== undefined && !broker.fenced && !broker.shuttingDown && broker.outdated.length === 0
    const isServing = slot.replica?.log === source.log && slot.image.leader !== -1
    return isActive && isServing && membership.connected && !source.directory.stalled && !target.stalled
  }

  private finish(): void {
    const { slot, source, target, copy } = this
    const { directories, replicaSet } = this.deps
    const highWatermark = slot.replica?.machine.highWatermark ?? source.log.highWatermark
    this.phase = 'finishing'
    replicaSet.suspend(slot)
    const reason = 'a disk is too slow (request the move again when it is less busy)'
    this.after(LAST_PASS_TIMEOUT_US, () => this.abort({ kind: 'failed', reason }))
    directories.withName(target, source.log, (released) =>
      copy.finish(highWatermark, (error, log) => {
        if (error === null) this.finished({ directory: target, log })
        else if (this.phase === 'finishing') this.failed(error)
        released()
      }),
    )
  }

  private finished(installed: FoundLog): void {
    this.target.replicas++
    if (this.phase !== 'finishing') return this.deps.directories.delete(installed)
    this.installed = installed
    this.commit()
  }

  private commit(): void {
    const { topicId, topic, partition, leaderEpoch } = this.slot.image
    const { membership, world } = this.deps
    this.phase = 'committing'
    this.request = { topicId, partition, leaderEpoch, directoryId: this.preferred.directoryId }
    membership.heartbeatSoon()
    const event =
      'a moving replica is out of service until a controller confirms its log directory: check the controllers'
    this.after(LAST_PASS_TIMEOUT_US, () => world.log.error({ topic, partition }, event))
  }

  private failed(error: IoError): void {
    const { slot, source, target } = this
    const isReplaced = slot.found !== source || slot.phase !== 'serving'
    // Do not blame the target for an error on the source disk, which may be mounted inside the target's path.
    const isInSource = isBelow(source.directory.path, target) && isBelow(error.path, source.directory)
    const isOfTarget = isBelow(error.path, target) && !isInSource
    const isTargetBroken = (error.code === 'EIO' || error.code === 'EROFS') && isOfTarget
    this.abort({ kind: isTransient(error) || isReplaced ? 'interrupted' : 'failed', reason: error.message })
    if (isTargetBroken) this.deps.directories.fail(target, error)
  }

  private end(outcome: MoveOutcome): void {
    this.stop()
    this.deps.ended(this, outcome)
  }

  private after(delayUs: number, run: () => void): void {
    this.timer?.cancel()
    this.timer = this.deps.world.timers.after(delayUs, run)
  }
}

function isBelow(path: string, directory: LogDirectory): boolean {
  return path.startsWith(`${directory.path}/`)
}

/**
 * Whether the copy should be retried after this error. We give up if the target disk is full, because its existing
 * replicas need any space that becomes free.
 */
function isTransient(error: IoError): boolean {
  return isResourceShortage(error) && error.code !== 'ENOSPC'
}
