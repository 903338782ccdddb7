import { IoError, MillraceError, OFFSETS_TOPIC, TRANSACTION_STATE_TOPIC, type Uuid, ZERO_UUID } from '@millrace/base'
import type { BrokerContext, BrokerTiering, Replica } from '@millrace/broker'
import { topicSource } from '@millrace/metadata'
import { baseOffset, isTransactional, nextOffset, splitBatches } from '@millrace/records'
import { describeUnreadable, emptiedBatch, Eraser } from '@millrace/storage'
import {
  type Bucket,
  type DamagedRange,
  damageIn,
  isIncomplete,
  listPoints,
  mapConcurrently,
  openPoint,
  readLogs,
  readTier,
  type RestorePoint,
  type SavedBatches,
  type SavedLog,
} from '@millrace/tiering'
import {
  committedOnly,
  decidedOnly,
  findUncommitted,
  keepsOpenTransactions,
  type Uncommitted,
} from './restore-committed.ts'
import { readErasures } from './restore-erasures.ts'
import { fenceClients, isSettled } from './restore-fencing.ts'
import { LogWriter, offsetGap } from './restore-log-writer.ts'
import { describeDamage, logName, tieredPartition } from './restore-points.ts'
import type { TieringNode } from '../backup/snapshots.ts'
import { readTieredProducers } from '../undelete/undelete-producers.ts'

const LOGS_PER_TURN = 2000
const MAX_REPORTED_DAMAGE = 1000
const MAX_PENDING_SEGMENTS = 1
const PACE_MS = 10
const COORDINATED = [OFFSETS_TOPIC, TRANSACTION_STATE_TOPIC]

/** A restore task, which each partition's leader carries out for that partition. */
export interface RestoreTask {
  /**
   * `load` writes all logs of the restore point. `fence` then removes the lost cluster's clients. `copy` restores one
   * topic into a new one.
   */
  readonly kind: 'load' | 'fence' | 'copy'
  /** The restore point's key in the bucket. */
  readonly point: string
  /**
   * The IDs of the source and target topics. They are equal for an undelete, and zero when restoring a whole cluster.
   */
  readonly sourceId: Uuid
  readonly targetId: Uuid
  readonly allowMissing: boolean
}

export interface WorkerStatus {
  /** The partitions whose work this broker has finished and committed as leader, as indexes into `taskLogs`. */
  done: readonly number[]
  bytes: number
  /** A counter that increases whenever the worker makes progress. */
  steps: number
  damage: string[]
  failure: string | null
}

type BatchFilter = (batch: Uint8Array) => Uint8Array

interface LeaderLog {
  readonly index: number
  readonly log: SavedLog
  readonly replica: Replica
}

/** The logs that a task works on, in the same order in every broker. */
export function taskLogs({ image, logs }: RestorePoint, { kind, sourceId }: RestoreTask): readonly SavedLog[] {
  const coordinated = COORDINATED.map((name) => image.topicByName(name)?.id)
  const isEmpty = ({ startOffset, endOffset }: SavedLog): boolean => startOffset >= endOffset
  // A cluster restore also appends the offset gap to the empty logs.
  const empty = kind === 'load' && sourceId === ZERO_UUID ? logs.filter(isEmpty) : []
  return [...logs.filter((log) => !isEmpty(log)), ...empty].filter(({ topicId }) => {
    if (sourceId !== ZERO_UUID) return topicId === sourceId
    return kind === 'load' ? topicSource(image, topicId) === null : coordinated.includes(topicId)
  })
}

/**
 * Does one broker's part of a restore task. Each pass starts from the current state of the logs and coordinators, so
 * any broker can take over from another.
 */
export class RestoreWorker {
  private readonly broker: BrokerContext
  private readonly tiering: BrokerTiering
  private readonly bucket: Bucket
  private readonly task: RestoreTask
  private readonly status: WorkerStatus = { done: [], bytes: 0, steps: 0, damage: [], failure: null }
  /** The replicas whose producer state has been recovered from the remote tier, as far as possible. */
  private readonly inherited = new WeakSet<Replica>()
  private point: RestorePoint | null = null
  /** The erasures of a copied topic that this cluster does not have, such as those of another cluster. */
  private eraser = new Eraser([])
  private isBusy = false

  constructor({ broker, tiering }: TieringNode, bucket: Bucket, task: RestoreTask) {
    this.broker = broker.context
    this.tiering = tiering
    this.bucket = bucket
    this.task = task
  }

  /** Begins another pass, unless one is running or has failed. */
  poll(): Readonly<WorkerStatus> {
    if (this.isBusy) return this.status
    this.isBusy = true
    this.pass().then(
      () => (this.isBusy = false),
      (error: Error) => {
        if (error instanceof IoError && error.code === 'EAGAIN') this.isBusy = false
        else this.status.failure = this.explain(error)
      },
    )
    return this.status
  }

  stop(): void {
    this.bucket.close()
  }

  private explain(error: Error): string {
    if (!(error instanceof IoError) || (error.code !== 'EIO' && error.code !== 'ENOENT')) return error.message
    const { kind, targetId } = this.task
    const anew = targetId === ZERO_UUID ? 'start the nodes with empty disks' : 'delete the new topic'
    const choices = kind === 'copy' || targetId === ZERO_UUID ? `add --allow-missing, or ${anew}` : anew
    return `${this.task.point} is damaged: ${error.message}. Recover the object from an older version, or ${choices} and choose an earlier point with "millrace restore --at".`
  }

  private async pass(): Promise<void> {
    const point = (this.point ??= await this.open())
    const led = await this.findLeaderLogs(point)
    if (led === null) return
    if (this.task.kind === 'fence') return this.fence(led)
    const isUndelete = this.task.kind === 'load' && this.task.targetId !== ZERO_UUID
    const blank = isUndelete ? led.filter((leaderLog) => this.isMissingProducers(leaderLog)) : []
    if (blank.length > 0) {
      this.status.done = []
      await mapConcurrently(blank, (leaderLog) => this.inheritProducers(point, leaderLog))
      return
    }
    this.status.done = led
      .filter(({ log, replica }) => !isUndelete || log.head === null || replica.copied.isStateReplicated)
      .filter(({ log, replica }) => (replica.copied.committedEnd ?? -1) >= this.endOf(point, log, replica))
      .map(({ index }) => index)
    const behind = led.filter(
      ({ log, replica }) => replica.copied.isLoading && replica.copied.endOffset < this.endOf(point, log, replica),
    )
    const writers = new Map(behind.map(({ log, replica }) => [log, new LogWriter(replica, this.bucket)]))
    await (this.task.kind === 'load' ? this.load(point, writers) : this.copy(point, writers))
    for (const { log, replica } of behind) {
      // With the new leader epoch on the gap, a consumer that had read lost records sees a truncated log.
      const epoch = this.broker.image.partition(log.topicId, log.partition)?.leaderEpoch
      await writers.get(log)?.skipTo(this.endOf(point, log, replica), epoch)
    }
  }

  /** The offset at which a log ends when it is loaded. */
  private endOf(point: RestorePoint, log: SavedLog, replica: Replica): number {
    const hasGap = this.task.sourceId === ZERO_UUID && replica.copied.isLoading
    return log.endOffset + (hasGap ? offsetGap(point.image, this.broker.image, log.topicId) : 0)
  }

  private async open(): Promise<RestorePoint> {
    const listed = (await listPoints(this.bucket)).find(({ key }) => key === this.task.point)
    if (listed === undefined)
      throw new MillraceError('REQUEST_REFUSED', `${this.bucket.url} does not have ${this.task.point}.`)
    const point = await openPoint(this.bucket, listed)
    if (this.task.kind !== 'copy') return point
    const { image } = this.broker
    const erasures = [...(await readErasures(this.bucket, { known: image, backup: point.image }))]
    const missing = erasures.filter(
      ([id, { topicId }]) => topicId === this.task.sourceId && !image.table('erasure').has(id),
    )
    this.eraser = new Eraser(missing.map(([, erasure]) => erasure))
    return point
  }

  /** A batch that may have erased records but cannot be read counts as damaged. */
  private withoutErased(point: RestorePoint, log: SavedLog, bytes: Uint8Array): Uint8Array[] {
    return splitBatches(bytes).map((batch) => {
      const filtered = this.broker.erasures.filter(log, batch)
      const erased = filtered && this.eraser.tryErase(log.partition, filtered)
      if (erased !== null) return erased
      const problem = describeUnreadable(batch)
      if (!this.task.allowMissing) throw new IoError('EIO', logName(point, log), problem)
      this.report(point, log, { from: baseOffset(batch, 0), below: nextOffset(batch, 0), problem })
      return emptiedBatch(batch)
    })
  }

  /**
   * Returns those logs of the task that this broker leads, or null while any of them is still being created. The logs
   * must be loaded together because one pack (an object in the bucket) holds batches of many logs. Loading them
   * separately would download the same pack twice.
   */
  private async findLeaderLogs(point: RestorePoint): Promise<readonly LeaderLog[] | null> {
    const { image, replicas, config } = this.broker
    const led: LeaderLog[] = []
    for (const [index, log] of taskLogs(point, this.task).entries()) {
      if (index % LOGS_PER_TURN === 0) await this.bucket.sleep(0)
      const topicId = this.task.kind === 'copy' ? this.task.targetId : log.topicId
      const partition = image.partition(topicId, log.partition)
      if (partition === null || replicas.isCreatingLeader(topicId, log.partition)) return null
      // Stop if the topic has since been deleted, and undeleted from another restore point.
      if ((topicSource(image, topicId) ?? this.task).point !== this.task.point) return null
      if (partition.leader !== config.nodeId) continue
      const replica = replicas.findById(topicId, log.partition)
      if (typeof replica !== 'number' && replica.copied.committedEnd !== null) led.push({ index, log, replica })
    }
    return led
  }

  private async fence(led: readonly LeaderLog[]): Promise<void> {
    const done: number[] = []
    for (const [topic, logs] of Map.groupBy(led, ({ replica }) => replica.topic)) {
      const settled = logs.filter(({ replica }) => isSettled(replica))
      const removed = await fenceClients(this.broker, topic)
      if (removed === null) done.push(...settled.map(({ index }) => index))
      else this.status.steps += removed
    }
    this.status.done = done
  }

  private isMissingProducers({ log, replica }: LeaderLog): boolean {
    return log.head !== null && replica.copied.isLoading && replica.copied.isBlank && !this.inherited.has(replica)
  }

  /** Recovers a log's producer state from the remote tier. A damaged segment does not fail the undelete. */
  private async inheritProducers(point: RestorePoint, { log, replica }: LeaderLog): Promise<void> {
    const state = await readTieredProducers(this.bucket, point, log, (bytes) => {
      this.status.steps++
      return this.pace(log, bytes)
    }).catch((error: unknown) => {
      this.broker.world.log.warn(
        { topic: replica.topic, partition: log.partition, problem: damageIn(error) },
        'the remote tier of an undeleted partition is damaged; a retry of one of its batches is not detected',
      )
      return null
    })
    this.status.steps++
    if (state === null || replica.copied.inheritProducers(state)) this.inherited.add(replica)
  }

  private async load(point: RestorePoint, writers: ReadonlyMap<SavedLog, LogWriter>): Promise<void> {
    // A corrupt pack shows only when it is read, and the transactions before it must be known by then.
    const suspects = new Map([...writers].filter(([log]) => this.task.allowMissing || isIncomplete(log)))
    const hasOpen = [...suspects.values()].some(({ openOffsets }) => openOffsets.length > 0)
    let filters = hasOpen ? await this.loadFilters(point, suspects) : undefined
    for await (const { log, batches, writer } of this.readRest(point, writers)) {
      if (filters === undefined && suspects.has(log) && batches.some((batch) => isTransactional(batch, 0)))
        filters = await this.loadFilters(point, suspects)
      const filter = filters?.get(log)
      await writer.write(filter === undefined ? batches : batches.map(filter))
    }
    for (const [log, writer] of writers) {
      // The epoch of a damaged extent may be one that the log would refuse.
      const maxEpoch = point.image.partition(log.topicId, log.partition)?.leaderEpoch ?? 0
      await writer.skipTo(log.endOffset, Math.min((log.extents.at(-1) ?? log.head)?.lastEpoch ?? 0, maxEpoch))
    }
  }

  /**
   * Returns each log's filter for undecided transactions. Fails if an attempt without `--allow-missing` has loaded a
   * part of one before it met the damage.
   */
  private async loadFilters(
    point: RestorePoint,
    writers: ReadonlyMap<SavedLog, LogWriter>,
  ): Promise<ReadonlyMap<SavedLog, BatchFilter>> {
    const filters = new Map<SavedLog, BatchFilter>()
    for (const [log, ranges] of await this.scanTransactions(point, [...writers.keys()])) {
      const { openOffsets } = writers.get(log) as LogWriter
      const loaded = ranges.find(
        ({ outcome, firstOffset }) => outcome === 'unknown' && openOffsets.includes(firstOffset),
      )
      if (loaded !== undefined)
        throw new MillraceError(
          'REQUEST_REFUSED',
          `${logName(point, log)}: an earlier attempt has loaded the transaction at offset ${loaded.firstOffset}, which the damaged offsets after it may have aborted. Start the nodes with empty disks, and restore with --allow-missing from the start.`,
        )
      filters.set(log, decidedOnly(ranges, { keepsOpen: keepsOpenTransactions(point, log, this.task) }))
    }
    return filters
  }

  /** Finds the uncommitted transactions, and reports those that may have been committed. */
  private async scanTransactions(
    point: RestorePoint,
    logs: readonly SavedLog[],
  ): Promise<ReadonlyMap<SavedLog, readonly Uncommitted[]>> {
    const uncommitted = await findUncommitted(point, logs, (wanted) => this.read(point, wanted))
    for (const [log, ranges] of uncommitted)
      for (const { outcome, producerId, firstOffset, lastOffset } of ranges) {
        if (outcome !== 'unknown') continue
        const problem = `a transaction of producer ${producerId} is left out, because the missing offsets after it may have aborted it`
        this.report(point, log, { from: firstOffset, below: lastOffset + 1, problem })
      }
    return uncommitted
  }

  /** Returns the handler that reports skipped records, or undefined if damage must fail the task. */
  private skipper(point: RestorePoint): ((log: SavedLog, range: DamagedRange) => void) | undefined {
    if (!this.task.allowMissing) return undefined
    return (log, range) => this.report(point, log, range)
  }

  private report(point: RestorePoint, log: SavedLog, range: DamagedRange): void {
    const { damage } = this.status
    if (damage.length < MAX_REPORTED_DAMAGE) damage.push(describeDamage(point, log, range))
  }

  private async copy(point: RestorePoint, writers: ReadonlyMap<SavedLog, LogWriter>): Promise<void> {
    for (const [log, writer] of writers) await this.copyTier(point, log, writer)
    let filters: ReadonlyMap<SavedLog, BatchFilter> | undefined
    for await (const { log, batches, writer } of this.readRest(point, writers)) {
      // Scan for uncommitted transactions only when needed, so that topics without transactions are read just once.
      if (filters === undefined && batches.some((batch) => isTransactional(batch, 0))) {
        const uncommitted = await this.scanTransactions(point, [...writers.keys()])
        filters = new Map(Array.from(uncommitted, ([one, ranges]) => [one, committedOnly(ranges)]))
      }
      await writer.write(batches.map(filters?.get(log) ?? committedOnly([])))
    }
    for (const [log, writer] of writers) await writer.skipTo(log.endOffset)
  }

  private async copyTier(point: RestorePoint, log: SavedLog, writer: LogWriter): Promise<void> {
    if (log.head === null) return
    const rest = { ...log.head, startOffset: writer.nextOffset }
    const skip = this.skipper(point)?.bind(null, log)
    for await (const { batches, aborted } of readTier(this.bucket, tieredPartition(point, log), rest, skip)) {
      this.status.steps++
      this.status.bytes += batches.length
      await this.pace(log, batches.length)
      await writer.write(this.withoutErased(point, log, batches).map(committedOnly(aborted)))
    }
  }

  /**
   * Throttles a topic restore to the download rate limit. Also waits while the new topic has too many segments left to
   * upload, because the disk may have room only for the topic's local retention, not for the whole topic.
   */
  private async pace({ partition }: SavedLog, bytes: number): Promise<void> {
    const { tiering, bucket, status } = this
    while (tiering.backlog({ topicId: this.task.targetId, partition }).pendingSegments > MAX_PENDING_SEGMENTS) {
      const before = tiering.uploadedBytes
      await bucket.sleep(PACE_MS)
      if (tiering.uploadedBytes > before) status.steps++
    }
    for (; !tiering.reads.reader.admitDownload(bytes); status.steps++) await bucket.sleep(PACE_MS)
  }

  /** Reads the saved batches that have not been written to the logs yet, without the records that are erased by now. */
  private async *readRest(
    point: RestorePoint,
    writers: ReadonlyMap<SavedLog, LogWriter>,
  ): AsyncIterable<{ log: SavedLog; writer: LogWriter; batches: readonly Uint8Array[] }> {
    const rests = new Map<SavedLog, { log: SavedLog; writer: LogWriter }>()
    for (const [log, writer] of writers)
      rests.set(
        { ...log, extents: log.extents.filter(({ endOffset }) => endOffset > writer.nextOffset) },
        { log, writer },
      )
    for await (const { log, batches } of this.read(point, [...rests.keys()])) {
      const target = rests.get(log)
      this.status.bytes += batches.length
      if (target !== undefined) yield { ...target, batches: this.withoutErased(point, log, batches) }
    }
  }

  private async *read(point: RestorePoint, logs: readonly SavedLog[]): AsyncIterable<SavedBatches> {
    for await (const saved of readLogs(this.bucket, { ...point, onDamage: this.skipper(point) }, logs)) {
      this.status.steps++
      yield saved
    }
  }
}
