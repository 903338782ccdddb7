import { ErrorCode, LIMITS } from '@millrace/base'
import type { Acquired, AcquiredRange, ShareReader } from '@millrace/broker'
import type { Exchange } from '../connections/exchange.ts'
import { FetchMemory, maxResponseBytes } from '../fetch/fetch-memory.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import { Deadline } from '../timing-wheel.ts'
import { clientError } from './share-response.ts'
import type { SessionFetch, SessionPartition, ShareSession } from './share-session.ts'

export interface ShareFetchLimits {
  readonly maxWaitMs: number
  readonly maxBytes: number
  readonly maxRecords: number
  readonly isRecordLimit: boolean
  readonly rangeRecords: number
}

/** What a fetch has acquired in one partition. */
export interface Delivery {
  readonly batches: Uint8Array
  readonly ranges: readonly AcquiredRange[]
  /** The number of acquired offsets. */
  readonly records: number
}

/**
 * The state of a share fetch. In `ready`, a partition may have records and will be read at the end of this event loop
 * turn.
 */
type State = 'new' | 'waiting' | 'ready' | 'acquiring' | 'ended'

/**
 * A share fetch in progress. It reads one partition at a time, because all partitions share the request's limits. It
 * responds as soon as it has acquired any records. Waiting for `min_bytes` would use up the lock time of the records
 * already acquired.
 */
export class PendingShareFetch extends Deadline implements SessionFetch {
  /** The acquired records by partition, in order of acquisition. */
  readonly deliveries = new Map<SessionPartition, Delivery>()
  readonly errors = new Map<SessionPartition, Pick<Acquired, 'error' | 'errorMessage'>>()
  /** The total size of the acquired batches. */
  bytes = 0
  private readonly exchange: Exchange
  private readonly session: ShareSession
  private readonly deps: HandlerDeps
  private readonly limits: ShareFetchLimits
  /** The partitions that may have records. */
  private readonly candidates: Set<SessionPartition>
  private readonly admit: FetchMemory['admit']
  private state: State = 'new'
  private records = 0
  private maxBytes = 0
  /** The bytes charged to the response budget until the response exists. */
  private chargedBytes = 0
  private mayWait: boolean
  private mayAcquire = true
  private done: () => void = () => {}

  // oxlint-disable-next-line max-params -- three collaborators and the limits.
  constructor(exchange: Exchange, session: ShareSession, deps: HandlerDeps, limits: ShareFetchLimits) {
    super()
    this.exchange = exchange
    this.session = session
    this.deps = deps
    this.limits = limits
    this.mayWait = limits.maxWaitMs > 0
    this.candidates = new Set(session.fetched)
    const memory = (exchange.memory = new FetchMemory(deps.buffers))
    this.admit = memory.admit.bind(memory)
    exchange.onDisconnect = this.abort.bind(this)
    session.currentFetch = this
  }

  /** Calls `done` once, unless the client disconnects. */
  start(done: () => void): void {
    this.done = done
    if (this.mayWait) this.deps.wheel.add(this, this.limits.maxWaitMs)
    this.acquire()
  }

  partitionReady(partition: SessionPartition): void {
    this.candidates.add(partition)
    if (this.state !== 'waiting') return
    this.state = 'ready'
    this.deps.broker.world.timers.endOfTurn(() => {
      if (this.state === 'ready') this.resume()
    })
  }

  expire(): void {
    this.stopWaiting()
  }

  interrupt(): void {
    this.mayAcquire = false
    this.leaveSession()
    this.stopWaiting()
  }

  /** Ends the fetch as soon as it has read the partitions that are ready. */
  stopWaiting(): void {
    this.mayWait = false
    if (this.state === 'waiting' || this.state === 'ready') this.resume()
  }

  /** Releases acquired records that will not be sent, without increasing their delivery count. */
  giveBack(): void {
    for (const [{ reader }, { ranges }] of this.deliveries) reader?.giveBack(ranges)
    this.deliveries.clear()
    this.bytes = 0
  }

  /**
   * Releases records that the member is no longer authorized to read. The ACLs may have changed while the fetch was
   * reading or committing acknowledgements.
   */
  reauthorize(): void {
    const { topicError } = this.exchange
    if (topicError === null) return
    for (const [partition, { batches, ranges }] of this.deliveries) {
      const reader = this.session.readerFor(partition, topicError)
      if (typeof reader !== 'number') continue
      partition.reader?.giveBack(ranges)
      this.deliveries.delete(partition)
      this.bytes -= batches.length
      this.fail(partition, reader)
    }
  }

  /**
   * Releases this fetch's charge on the response budget. Call it before responding, because the response is charged
   * separately.
   */
  releaseBudget(): void {
    this.charge(0)
  }

  private abort(): void {
    this.end()
    this.giveBack()
    this.releaseBudget()
  }

  private resume(): void {
    this.exchange.startUs = this.deps.broker.world.clock.monotonicUs()
    this.exchange.connection.guard(() => this.acquire())
  }

  private acquire(): void {
    const { responseBudget, settings } = this.deps
    const maxBytes = Math.min(
      this.limits.maxBytes,
      Number(settings.broker('fetch.max.bytes')),
      this.exchange.usage?.maxFetchBytes ?? Infinity,
      maxResponseBytes(),
    )
    this.maxBytes = responseBudget.allowance(Math.max(1, maxBytes))
    this.state = 'acquiring'
    this.acquireNext()
  }

  private acquireNext(): void {
    for (const partition of this.candidates) {
      if (!this.mayAcquire || this.records >= this.limits.maxRecords || this.bytes >= this.maxBytes) break
      this.candidates.delete(partition)
      if (this.deliveries.has(partition)) continue
      this.errors.delete(partition)
      const reader = this.session.readerFor(partition, this.exchange.topicError)
      if (typeof reader === 'number') this.fail(partition, reader)
      else if (reader.isReady && !this.acquireFrom(partition, reader)) return
    }
    this.charge(this.bytes)
    if (this.deliveries.size > 0 || !this.mayWait) {
      this.end()
      return this.done()
    }
    this.state = 'waiting'
  }

  /**
   * Acquires records from one partition. Returns false if that is asynchronous, in which case a callback resumes the
   * fetch.
   */
  private acquireFrom(partition: SessionPartition, reader: ShareReader): boolean {
    const { limits, admit } = this
    const maxBytes = Math.min(this.maxBytes - this.bytes, LIMITS.fetchPieceBytes)
    const maxRecords = limits.maxRecords - this.records
    let isLate = false
    let isDone = false
    this.charge(this.bytes + maxBytes)
    reader.acquire({ ...limits, maxRecords, maxBytes, admit, hasOtherRecords: this.records > 0 }, (acquired) => {
      isDone = true
      this.add(partition, acquired)
      if (isLate && this.state !== 'ended') this.exchange.connection.guard(() => this.acquireNext())
    })
    isLate = true
    return isDone
  }

  private add(partition: SessionPartition, acquired: Acquired): void {
    const { error, errorMessage, records: batches, ranges } = acquired
    if (error !== ErrorCode.NONE) return this.fail(partition, error, errorMessage)
    if (batches === null || ranges.length === 0) return
    // Only the first batch of a response may exceed the limit.
    const isTooLarge = this.bytes > 0 && this.bytes + batches.length > this.maxBytes
    if (isTooLarge || !partition.isFetched || this.state === 'ended') {
      this.mayAcquire = false
      return partition.reader?.giveBack(ranges)
    }
    const records = ranges.reduce((sum, { firstOffset, lastOffset }) => sum + lastOffset - firstOffset + 1, 0)
    this.deliveries.set(partition, { batches, ranges, records })
    this.bytes += batches.length
    this.records += records
    if (acquired.isIsolated === true) this.mayAcquire = false
    this.session.locked(partition)
  }

  /**
   * Records a partition's error. The fetch stops waiting only if the client has not been told about this error before.
   * Responding at once to a persistent error would make the client fetch in a tight loop.
   */
  private fail(partition: SessionPartition, cause: ErrorCode, errorMessage?: string): void {
    const error = clientError(this.deps, partition, cause)
    // Do not report a group authorization error for a partition, because clients expect it only at the top level. Just
    // stop acquiring records. The client's next request will fail with the error.
    if (error === ErrorCode.GROUP_AUTHORIZATION_FAILED) this.mayAcquire = false
    else this.errors.set(partition, { error, errorMessage })
    if (error !== partition.reportedError) this.mayWait = false
  }

  private charge(bytes: number): void {
    this.deps.responseBudget.charge(bytes - this.chargedBytes)
    this.chargedBytes = bytes
  }

  private end(): void {
    this.state = 'ended'
    this.mayAcquire = false
    this.cancel()
    this.leaveSession()
  }

  private leaveSession(): void {
    if (this.session.currentFetch === this) this.session.currentFetch = null
  }
}
