import {
  ErrorCode,
  IoError,
  LIMITS,
  onRecycle,
  sum,
  type Timer,
  toChunks,
  type Uuid,
  type World,
  type ReadMemory,
} from '@millrace/base'
import { type ClusterImage, mayUpload, type PartitionImage, isCovered } from '@millrace/metadata'
import type { LogSlice } from '@millrace/storage'
import {
  type Bucket,
  type CutCalls,
  deletableEnd,
  type LogRange,
  type LogSummary,
  PackWriter,
  type Unreadable,
} from '@millrace/tiering'
import type { BrokerReplica } from '../replicas/replica.ts'
import type { ReplicaSlot, ReplicaSlots } from '../replicas/replica-slots.ts'
import type { BrokerTiering } from '../tiering/broker-tiering.ts'
import { readForUpload, type UploadRead } from '../tiering/upload-read.ts'
import { BackupError, RECORDS_GONE } from './backup-calls.ts'

/**
 * How long high watermarks may stay frozen for a restore point. `HOLD_US_PER_REPLICA` is added for each replica. This
 * limits how long producers are blocked if the coordinating broker fails.
 */
const HOLD_US = 500_000
const HOLD_US_PER_REPLICA = 10
/**
 * How long deleted segments stay on disk, so that the restore point in progress can still upload them. This is one
 * minute longer than the upload's time limit.
 */
const RETENTION_WAIT_US = 360_000_000
/** A cut is abandoned if the coordinating broker sends nothing for this long. */
const IDLE_US = 30_000_000
const READ_TIMEOUT_US = 30_000_000
const REPLICAS_PER_TURN = 5000
/**
 * How many recent leader epochs are recorded per log. If a log changes leaders more often than this between two restore
 * points, it is uploaded again in full.
 */
const NOTED_EPOCHS = 16

export interface LocalCutsDeps {
  readonly brokerId: number
  readonly image: ClusterImage
  readonly slots: ReplicaSlots
  readonly tiering: BrokerTiering
  readonly bucket: Bucket
}

interface LocalCut {
  readonly id: Uuid
  /**
   * Whether the high watermarks are frozen. All replicas in the cut share this object, so one assignment unfreezes them
   * all.
   */
  readonly hold: { isActive: boolean }
  readonly pinned: BrokerReplica[]
  readonly notes: LogSummary[]
  readonly packs: Map<string, Uint8Array>
  /** Upload buffers that can be reused. Allocating a buffer for each upload would trigger full garbage collections. */
  readonly freeBuffers: Uint8Array[]
  readonly holdTimer: Timer
  idleTimer: Timer | null
  runningCalls: number
}

/**
 * This broker's part in taking a restore point. It freezes and records the high watermarks of the partitions that it
 * leads, and uploads the requested log ranges.
 */
export class LocalCuts {
  uploadedBytes = 0
  readonly calls: CutCalls = {
    prepare: (coverage) => this.prepare(coverage),
    hold: (request) => {
      this.begin(request.cut)
      return this.withCut(request.cut, (cut) => this.hold(cut, request))
    },
    release: ({ cut: id }) =>
      this.withCut(id, (cut) => {
        if (!this.release(cut)) throw new BackupError('the brokers did not all note their offsets in time')
      }),
    notes: ({ cut: id, from, below }) => this.withCut(id, ({ notes }) => notes.slice(from, below)),
    fill: ({ cut: id, pack, ranges }) => this.withCut(id, (cut) => this.fill(cut, pack, ranges)),
    store: ({ cut: id, pack, key }) => this.withCut(id, (cut) => this.store(cut, pack, key)),
    end: ({ cut: id }) => this.withCut(id, () => this.end()),
  }
  private readonly world: World
  private readonly deps: LocalCutsDeps
  private cut: LocalCut | null = null
  private preparedCount = 0
  private isStopped = false

  constructor(world: World, deps: LocalCutsDeps) {
    this.world = world
    this.deps = deps
  }

  stop(): void {
    this.isStopped = true
    this.end()
  }

  private end(): void {
    const { cut } = this
    if (cut === null) return
    this.cut = null
    this.release(cut)
    cut.idleTimer?.cancel()
    const trimmed = cut.pinned.filter((replica) => replica.unpinRecords())
    // This rejects when the broker stops, which is safe to ignore.
    this.forEachSliced(trimmed, LIMITS.replicasPerTurn, (replica) => replica.dropUnpinned()).catch(() => undefined)
  }

  private async prepare(coverage: { coversAll: boolean }): Promise<string> {
    const { tiering } = this.deps
    const refusal = tiering.ownership.writeError(tiering.store.url)
    if (refusal !== null) throw refusal
    let [count, epochs, offsets, damaged] = [0, 0, 0, 0]
    await this.forEachLeader(coverage, ({ machine, logStart, tierHead, log, directory }) => {
      count++
      // After a repair, a new restore point gets the records that the last one lacked.
      damaged += directory.logs.integrity(log).suspects.length
      epochs += machine.leaderEpoch
      // These values only increase within a leader epoch, so their sum changes whenever any of them does.
      offsets = (offsets + machine.highWatermark + logStart + (tierHead?.version ?? 0)) % 2 ** 50
    })
    this.preparedCount = count
    return `${count} ${epochs} ${offsets} ${damaged}`
  }

  private begin(id: Uuid): void {
    this.end()
    if (this.isStopped) return
    const holdTimer = this.world.timers.after(HOLD_US + HOLD_US_PER_REPLICA * this.preparedCount, () =>
      this.release(cut),
    )
    const cut: LocalCut = {
      id,
      hold: { isActive: true },
      pinned: [],
      notes: [],
      packs: new Map(),
      freeBuffers: [],
      holdTimer,
      idleTimer: null,
      runningCalls: 0,
    }
    this.cut = cut
  }

  private async hold(cut: LocalCut, coverage: { coversAll: boolean }): Promise<number> {
    const retainsUntilUs = this.world.clock.monotonicUs() + RETENTION_WAIT_US
    await this.forEachLeader(coverage, (replica) => {
      this.check(cut.id)
      const { machine, producers } = replica
      const stableEnd = Math.min(machine.highWatermark, producers.firstUndecidedOffset(machine.highWatermark))
      const note = takeNote(replica)
      const { tailOffset, endOffset } = note
      replica.pinRecords({ hold: cut.hold, stableEnd, tailOffset, endOffset, retainsUntilUs })
      cut.pinned.push(replica)
      cut.notes.push(note)
    })
    return cut.notes.length
  }

  /** Unfreezes the high watermarks. Returns false if they had already been released. */
  private release(cut: LocalCut): boolean {
    if (!cut.hold.isActive) return false
    cut.hold.isActive = false
    cut.holdTimer.cancel()
    for (const replica of cut.pinned) if (replica.lag > 0) replica.step({ kind: 'released' })
    return true
  }

  private async fill(cut: LocalCut, name: string, ranges: readonly LogRange[]): ReturnType<CutCalls['fill']> {
    const { bucket, tiering } = this.deps
    const buffer = cut.freeBuffers.pop()
    const pack = new PackWriter(name, buffer)
    const memory = reusedMemory()
    const extents = await pack.fill(ranges, async (range) => {
      const slice = await this.read(cut, range, memory)
      if ('resumeAt' in slice) return slice
      await bucket.call<void>((done) => tiering.uploads.throttle(slice.bytes, () => done(null)))
      return slice.parts
    })
    const { content } = pack
    if (content.length > 0) {
      onRecycle(content, () => cut.freeBuffers.push(new Uint8Array(content.buffer)))
      cut.packs.set(name, content)
    } else if (buffer !== undefined) cut.freeBuffers.push(buffer)
    return extents
  }

  /**
   * Reads the first batches of a range for upload, or finds where to continue if they are unreadable. Rejects if the
   * records have been removed since the cut was taken. The read works even if this broker is no longer the leader.
   */
  private async read(cut: LocalCut, range: LogRange, memory: ReadMemory): Promise<LogSlice | Unreadable> {
    const { from, below } = range
    const local = this.deps.slots.local(range.topicId, range.partition)
    const unchanged = (): BrokerReplica => {
      this.check(cut.id)
      if (local?.outOfService === ErrorCode.NONE && local.pin?.isIntact(from)) return local
      throw new BackupError(
        `records of ${this.name(range)} were deleted or moved before they were uploaded`,
        RECORDS_GONE,
      )
    }
    const replica = unchanged()
    const { log, directory } = replica
    const read: UploadRead['read'] = (done) => log.readPinned(from, LIMITS.uploadPieceBytes, below, done, memory)
    const slice = await this.fromDisk<LogSlice | null>(range, (done) =>
      readForUpload({ replica, logger: this.world.log, from, read }, (error, found) =>
        done(error === null ? found : null),
      ),
    )
    unchanged()
    if (slice === null)
      return {
        resumeAt: await this.fromDisk(range, (done) => directory.logs.integrity(log).findResumption(from, done)),
      }
    replica.pin?.read(slice.nextOffset)
    if (slice.bytes === 0) throw new BackupError(`${this.name(range)} has no records at offset ${from}`)
    return slice
  }

  /** Waits for a read. Even a cache hit completes in a later event loop turn, so that uploads never starve clients. */
  private fromDisk<T>(range: LogRange, start: (done: (result: T) => void) => void): Promise<T> {
    const { timers } = this.world
    return this.deps.bucket.call<T>((done) => {
      const problem = `cannot be read at offset ${range.from}, because the disk does not respond`
      let timer = timers.after(READ_TIMEOUT_US, () => done(new IoError('EAGAIN', this.name(range), problem), null as T))
      start((result) => {
        timer.cancel()
        timer = timers.after(0, () => done(null, result))
      })
      return { cancel: () => timer.cancel() }
    })
  }

  private async store({ packs }: LocalCut, pack: string, key: string): Promise<void> {
    const content = packs.get(pack) as Uint8Array
    packs.delete(pack)
    await this.deps.bucket.put(key, content)
    this.uploadedBytes += content.length
  }

  private async withCut<T>(id: Uuid, work: (cut: LocalCut) => T | Promise<T>): Promise<T> {
    const cut = this.check(id)
    cut.idleTimer?.cancel()
    cut.runningCalls++
    try {
      return await work(cut)
    } finally {
      if (--cut.runningCalls === 0 && this.cut === cut)
        cut.idleTimer = this.world.timers.after(IDLE_US, () => this.end())
    }
  }

  private check(id: Uuid): LocalCut {
    if (this.cut?.id !== id) throw new BackupError(`broker ${this.deps.brokerId} has given up the cut`)
    return this.cut
  }

  /**
   * Visits each backed-up partition that this broker leads. It skips those that are out of service or on a stalled
   * disk, and those whose high watermark may not yet cover all records that a previous leader acknowledged.
   */
  private forEachLeader(coverage: { coversAll: boolean }, visit: (replica: BrokerReplica) => void): Promise<void> {
    const { slots, image, brokerId } = this.deps
    let last = { topic: '', isCovered: false }
    return this.forEachSliced(slots.slots(), REPLICAS_PER_TURN, ({ image: partition, replica }: ReplicaSlot) => {
      const { topic, leader } = partition
      if (leader !== brokerId) return
      if (topic !== last.topic) last = { topic, isCovered: isCovered(image, topic, coverage) }
      if (!last.isCovered) return
      if (replica?.outOfService !== ErrorCode.NONE || replica.directory.stalled) return
      if (replica.machine.canServeLatest && mayUpload(partition)) visit(replica)
    })
  }

  private async forEachSliced<T>(items: Iterable<T>, perTurn: number, visit: (item: T) => void): Promise<void> {
    for (const chunk of toChunks(items, perTurn)) {
      for (const item of chunk) visit(item)
      if (chunk.length === perTurn) await this.deps.bucket.sleep(0)
    }
  }

  private name({ topicId, partition }: Pick<PartitionImage, 'topicId' | 'partition'>): string {
    return `${this.deps.image.topics.get(topicId)?.name ?? topicId}-${partition}`
  }
}

/** Returns an allocator that reuses one buffer, so each read overwrites the previous result. */
function reusedMemory(): ReadMemory {
  let buffer = new Uint8Array(0)
  return { take: (bytes) => (buffer.length < bytes ? (buffer = new Uint8Array(bytes)) : buffer.subarray(0, bytes)) }
}

function takeNote(replica: BrokerReplica): LogSummary {
  const { topicId, partition, log, machine, logStart, tierHead, settings, directory } = replica
  const { suspects, unrepaired } = directory.logs.integrity(log)
  const tailOffset = Math.max(machine.logStart, log.logStart, deletableEnd(tierHead))
  return {
    topicId,
    partition,
    startOffset: logStart,
    tailOffset,
    endOffset: Math.max(machine.highWatermark, tailOffset),
    head: tierHead,
    leaderEpoch: machine.leaderEpoch,
    epochs: log.inspection.epochs.entries.slice(-NOTED_EPOCHS),
    cleanedEnd: log.inspection.cleanedEnd,
    compactedEnd: Math.min(log.compactionMark.endOffset, log.endOffset),
    purgedEnd: log.purgedEnd,
    localBytes: log.sizeBytes,
    isTiered: settings.config.remoteStorageEnable,
    isCompacted: settings.log.cleanupPolicy.includes('compact'),
    ...(suspects.length > 0 && {
      damage: unrepaired.map(({ offset, below }) => ({ from: offset, below })),
      suspects: `${suspects.length} ${sum(suspects)}`,
    }),
  }
}
