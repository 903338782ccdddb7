import { type Clock, LIMITS, type Logger, retains, type Timer, type Timers } from '@millrace/base'
import type { LogSlice } from '@millrace/storage'
import type { OutgoingFrame } from './leader-frame.ts'
import type { LogDirectory } from '../directories/log-directory.ts'
import type { BrokerCounters } from '../metrics.ts'
import type { SendSession } from './send-session.ts'

/** Replicas that catch up use at most half of the window, so that the others stay in sync. */
const catchUpWindowBytes = (): number => LIMITS.replicationWindowBytes / 2
/** What a partition may send before the next one does. A frame with more batches is not small: the next one follows at once. */
const shareBytes = (): number => Math.floor(LIMITS.replicationFrameBytes / 4)
/** Reads in progress are limited for each log directory, so that a disk that hangs does not stop the reads of others. */
const maxReads = (): number => catchUpWindowBytes() / shareBytes()
/** The two windows in production. */
export const WINDOW_BYTES: number = LIMITS.replicationWindowBytes
export const CATCH_UP_WINDOW_BYTES: number = catchUpWindowBytes()
/**
 * A session whose batches are all acknowledged may send once more while a window is exceeded by less than this factor. So partitions on a disk of the
 * follower that hangs cannot monopolize the stream.
 */
const RESERVE_FACTOR = 1.5
const READ_RETRY_US = 1_000_000
/**
 * After a small frame, new batches wait until the follower has acknowledged it, for this time at most. They then share one frame: many small
 * frames are expensive in CPU time. The follower writes one group of batches after the other, so the batches would wait there instead.
 */
const GATHER_US = 1_000
/** The maximum delay of a throttled session, because its rate may change in between. */
const MAX_THROTTLE_US = 100_000

/** Limits the rate of replication. */
export interface SendThrottle {
  /** How long the session has to wait before anything is sent; 0 if it may send now. */
  waitUs(session: SendSession): number
  /** Counts bytes that were sent. Returns whether the session is throttled. */
  sent(session: SendSession, bytes: number): boolean
}

export interface SendQueueParts {
  readonly throttle: SendThrottle
  readonly clock: Clock
  readonly timers: Timers
  readonly log: Logger
  readonly counters: BrokerCounters
  /** Has `fill` called at the end of the turn. */
  wake(): void
  /** The records that the session needs next were deleted. */
  belowLog(session: SendSession): void
}

/**
 * Decides which batches one follower gets next. Batches in the tail cache come first: they need no read, and keep replicas in sync.
 * Then come batches from disk, for replicas that catch up. Partitions take turns.
 */
export class SendQueue {
  private readonly parts: SendQueueParts
  private tails: SendSession[] = []
  private catchUps: SendSession[] = []
  /** Throttled sessions: a timer puts them back into the queue. */
  private throttled: SendSession[] = []
  private readonly reads = new Map<LogDirectory, number>()
  private inFlight = 0
  private catchUpInFlight = 0
  /** When the last frame with recent batches was sent, and how many bytes of them it had. */
  private sentUs = -GATHER_US
  private sentBytes = 0
  private gathering: Timer | null = null

  constructor(parts: SendQueueParts) {
    this.parts = parts
    // Buffers are held by the reads in flight when the window filled up, and by those in flight when its reserve did.
    retains('the send queue', () => {
      const views = this.catchUps.flatMap(({ slice }) => slice?.parts ?? [])
      return { views, limitBytes: catchUpWindowBytes(), spareBuffers: 2 * this.reads.size * Math.ceil(maxReads()) }
    })
  }

  get inFlightBytes(): number {
    return this.inFlight
  }

  /** The session's log has more to send. */
  add(session: SendSession): void {
    if (session.queued || session.reading || session.slice !== null || session.ended) return
    session.queued = true
    this.tails.push(session)
    this.parts.wake()
  }

  acked(session: SendSession, durableEnd: number): void {
    const before = this.inFlight
    session.acked(durableEnd, this.release)
    if (this.inFlight < before) this.wakeIfWaiting()
  }

  end(session: SendSession): void {
    session.end(this.release)
    this.wakeIfWaiting()
  }

  /**
   * Adds what may be sent now, until the frame is full. The batches are not copied out of the log's cache, so the frame must be sent before
   * anything else is appended.
   */
  fill(frame: OutgoingFrame): void {
    if (!this.mustGather()) {
      const { room } = frame
      const isFull = this.fillTails(frame)
      if (frame.room < room) {
        this.sentBytes = room - frame.room
        this.sentUs = this.parts.clock.monotonicUs()
      }
      if (isFull) return
    }
    this.fillCatchUp(frame)
  }

  stop(): void {
    this.gathering?.cancel()
    this.gathering = null
  }

  /** Whether recent batches wait until the last frame is acknowledged. */
  private mustGather(): boolean {
    if (this.tails.length === 0 || this.inFlight === 0 || this.sentBytes > shareBytes()) return false
    const leftUs = this.sentUs + GATHER_US - this.parts.clock.monotonicUs()
    if (leftUs <= 0) return false
    this.gathering ??= this.parts.timers.after(leftUs, () => {
      this.gathering = null
      if (this.tails.length > 0) this.parts.wake()
    })
    return true
  }

  /** Returns whether the frame is full. */
  private fillTails(frame: OutgoingFrame): boolean {
    const { tails } = this
    for (let at = 0; at < tails.length && this.inFlight < LIMITS.replicationWindowBytes * RESERVE_FACTOR;) {
      const session = tails[at] as SendSession
      if (!fits(session, this.inFlight, LIMITS.replicationWindowBytes)) at++
      else if (this.fillTail(session, frame)) remove(tails, at)
      else return true
    }
    return false
  }

  private wakeIfWaiting(): void {
    if (this.tails.length > 0 || this.catchUps.length > 0) this.parts.wake()
  }

  /** Returns false if the frame is full. A session with more to send goes to the end of the queue. */
  private fillTail(session: SendSession, frame: OutgoingFrame): boolean {
    if (session.ended || this.throttle(session)) return true
    const { log } = session.replica
    const { room } = frame
    const slice = log.peek(session.next, Math.min(room, shareBytes()), log.endOffset)
    if (slice === null) {
      this.catchUps.push(session)
      return true
    }
    if (frame.hasBatches && slice.bytes > room) return false
    session.queued = false
    if (slice.bytes > 0) this.addAppend(session, slice, frame, false)
    return true
  }

  private fillCatchUp(frame: OutgoingFrame): void {
    const { catchUps } = this
    for (let at = 0; at < catchUps.length && (!frame.hasBatches || frame.room >= shareBytes());) {
      if (this.catchUpInFlight >= catchUpWindowBytes() * RESERVE_FACTOR) return
      const session = catchUps[at] as SendSession
      if (!this.mayCatchUp(session)) {
        at++
        continue
      }
      remove(catchUps, at)
      if (session.ended || (session.slice === null && this.throttle(session))) continue
      session.queued = false
      const slice = session.slice ?? this.read(session)
      session.slice = null
      if (slice !== null) this.addAppend(session, slice, frame, true)
    }
  }

  private mayCatchUp(session: SendSession): boolean {
    if (session.slice === null && this.readsOf(session) >= maxReads()) return false
    return (
      fits(session, this.inFlight, LIMITS.replicationWindowBytes) &&
      fits(session, this.catchUpInFlight, catchUpWindowBytes())
    )
  }

  private readsOf({ replica }: SendSession): number {
    return this.reads.get(replica.directory) ?? 0
  }

  /** Returns whether the session has to wait. Then it is queued again later. */
  private throttle(session: SendSession): boolean {
    const waitUs = this.parts.throttle.waitUs(session)
    if (waitUs === 0) return false
    this.throttled.push(session)
    if (this.throttled.length > 1) return true
    this.parts.timers.after(Math.min(waitUs, MAX_THROTTLE_US), () => {
      const { throttled } = this
      this.throttled = []
      for (const one of throttled) {
        one.queued = false
        this.add(one)
      }
    })
    return true
  }

  /** Returns what the log can read at once. Otherwise returns null, and the session is queued again when the read is done. */
  private read(session: SendSession): LogSlice | null {
    const { log, directory } = session.replica
    if (session.next >= log.endOffset || session.pausedUntilUs > this.parts.clock.monotonicUs()) return null
    if (session.next < log.logStart) {
      this.parts.belowLog(session)
      return null
    }
    session.reading = true
    // Checks the CRC: a follower would reject damaged batches forever.
    const slice = log.readProven(session.next, shareBytes(), log.endOffset, (error, late) => {
      session.reading = false
      this.reads.set(directory, this.readsOf(session) - 1)
      this.wakeIfWaiting()
      if (session.ended) return
      // In a tiered log this is routine. During a pause the log start would move further away.
      if (session.next < log.logStart) this.parts.belowLog(session)
      else if (error !== null || late.bytes === 0) this.pause(session, error)
      else this.wasRead(session, late)
    })
    if (slice === null) {
      this.reads.set(directory, this.readsOf(session) + 1)
      return null
    }
    session.reading = false
    if (slice.bytes > 0) return slice
    this.pause(session, null)
    return null
  }

  private wasRead(session: SendSession, slice: LogSlice): void {
    session.slice = slice
    session.queued = true
    this.catchUps.unshift(session)
    this.parts.wake()
  }

  private pause(session: SendSession, error: unknown): void {
    const { topic, partition } = session.replica
    this.parts.log.warn(
      { topic, partition, follower: session.brokerId, offset: session.next, error },
      'catch-up read failed: the follower waits for these records',
    )
    session.pausedUntilUs = this.parts.clock.monotonicUs() + READ_RETRY_US
    this.parts.timers.after(READ_RETRY_US, () => {
      session.pausedUntilUs = 0
      this.add(session)
    })
  }

  private addAppend(session: SendSession, slice: LogSlice, frame: OutgoingFrame, catchUp: boolean): void {
    const { machine, log } = session.replica
    const { highWatermark, logStart } = machine
    machine.carried(session.session)
    frame.addAppend(
      {
        session: session.session,
        baseOffset: session.next,
        highWatermark,
        logStart,
        batches: slice.parts,
        more: false,
      },
      slice.bytes,
    )
    session.next = slice.nextOffset
    session.record(slice.nextOffset, slice.bytes, catchUp)
    this.hold(slice.bytes, catchUp)
    if (this.parts.throttle.sent(session, slice.bytes)) this.parts.counters.throttledBytes += slice.bytes
    if (catchUp) this.parts.counters.catchUpBytes += slice.bytes
    else this.parts.counters.tailBytes += slice.bytes
    if (session.next < log.endOffset) this.add(session)
  }

  private hold(bytes: number, catchUp: boolean): void {
    this.inFlight += bytes
    if (catchUp) this.catchUpInFlight += bytes
  }

  private readonly release = (bytes: number, catchUp: boolean): void => {
    this.inFlight -= bytes
    if (catchUp) this.catchUpInFlight -= bytes
  }
}

function fits(session: SendSession, usedBytes: number, windowBytes: number): boolean {
  return usedBytes < (session.isIdle ? windowBytes * RESERVE_FACTOR : windowBytes)
}

function remove(queue: SendSession[], at: number): void {
  if (at === 0) queue.shift()
  else queue.splice(at, 1)
}
