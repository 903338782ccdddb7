import { type Clock, LIMITS, type Logger, trackRetained, type Timer, type Timers } from '@millrace/base'
import type { LogSlice } from '@millrace/storage'
import type { OutgoingFrame } from './leader-frame.ts'
import type { LogDirectory } from '../directories/log-directory.ts'
import type { BrokerCounters } from '../metrics.ts'
import type { SendSession } from './send-session.ts'

/** Replicas that catch up use at most half of the window, so that the others stay in sync. */
const catchUpWindowBytes = (): number => LIMITS.replicationWindowBytes / 2
/** What a partition may send before the next one does. A frame with more batches is not small: the next one follows at once. */
const partitionShareBytes = (): number => Math.floor(LIMITS.replicationFrameBytes / 4)
/** Reads in progress are limited for each log directory, so that a disk that hangs does not stop the reads of others. */
const maxReads = (): number => catchUpWindowBytes() / partitionShareBytes()
/** The two windows in production. */
export const WINDOW_BYTES: number = LIMITS.replicationWindowBytes
export const CATCH_UP_WINDOW_BYTES: number = catchUpWindowBytes()
/**
 * A session whose batches are all acknowledged may send once more while a window is exceeded by less than this factor. So partitions on a disk of the
 * follower that hangs cannot monopolize the stream.
 */
const RESERVE_FACTOR = 1.5
/** After this many frames without room for replicas that catch up, they come first, or a busy link would starve them. */
const MAX_SKIPPED_FRAMES = 3
const READ_RETRY_US = 1_000_000
/**
 * After a small frame, new batches wait until the follower has acknowledged it, for this time at most. They then share one frame: many small
 * frames are expensive in CPU time. The follower writes one group of batches after the other, so the batches would wait there instead.
 */
const LINGER_US = 1_000
/** The maximum delay of a throttled session, because its rate may change in between. */
const MAX_THROTTLE_US = 100_000

/** Limits the rate of replication. */
export interface SendThrottle {
  /** How long the session has to wait before anything is sent; 0 if it may send now. */
  waitUs(session: SendSession): number
  /** Counts bytes that were sent. Returns whether the session is throttled. */
  sent(session: SendSession, bytes: number): boolean
}

export interface SendQueueDeps {
  readonly throttle: SendThrottle
  readonly clock: Clock
  readonly timers: Timers
  readonly log: Logger
  readonly counters: BrokerCounters
  /** Has `fill` called at the end of the turn. */
  wake(): void
  /** The records that the session needs next were deleted. */
  belowLogStart(session: SendSession): void
}

/**
 * Decides which batches one follower gets next. Uncommitted batches in the tail cache come first, because they need no
 * read and keep replicas in sync. Then come the batches for replicas that catch up. Partitions take turns.
 */
export class SendQueue {
  private readonly deps: SendQueueDeps
  private tails: SendSession[] = []
  private catchUps: SendSession[] = []
  /** Throttled sessions: a timer puts them back into the queue. */
  private throttled: SendSession[] = []
  private readonly reads = new Map<LogDirectory, number>()
  private inFlight = 0
  private catchUpInFlight = 0
  /** The consecutive frames in which recent batches left no room for those of `catchUps`. */
  private skippedFrames = 0
  /** When the last frame with recent batches was sent, and how many bytes of them it had. */
  private sentUs = -LINGER_US
  private sentBytes = 0
  private lingerTimer: Timer | null = null

  constructor(deps: SendQueueDeps) {
    this.deps = deps
    // Buffers are held by the reads in flight when the window filled up, and by those in flight when its reserve did.
    trackRetained('the send queue', () => {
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
    this.deps.wake()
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
    if (this.skippedFrames++ >= MAX_SKIPPED_FRAMES) this.fillCatchUp(frame)
    if (!this.shouldLinger()) {
      const { remainingBytes } = frame
      const isFull = this.fillTails(frame)
      if (frame.remainingBytes < remainingBytes) {
        this.sentBytes = remainingBytes - frame.remainingBytes
        this.sentUs = this.deps.clock.monotonicUs()
      }
      if (isFull) return
    }
    this.fillCatchUp(frame)
  }

  stop(): void {
    this.lingerTimer?.cancel()
    this.lingerTimer = null
  }

  /** Whether recent batches wait until the last frame is acknowledged. */
  private shouldLinger(): boolean {
    if (this.tails.length === 0 || this.inFlight === 0 || this.sentBytes > partitionShareBytes()) return false
    const leftUs = this.sentUs + LINGER_US - this.deps.clock.monotonicUs()
    if (leftUs <= 0) return false
    this.lingerTimer ??= this.deps.timers.after(leftUs, () => {
      this.lingerTimer = null
      if (this.tails.length > 0) this.deps.wake()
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
    if (this.tails.length > 0 || this.catchUps.length > 0) this.deps.wake()
  }

  /** Returns false if the frame is full. A session with more to send goes to the end of the queue. */
  private fillTail(session: SendSession, frame: OutgoingFrame): boolean {
    if (session.ended || this.throttle(session)) return true
    const { log, machine } = session.replica
    const { remainingBytes } = frame
    const maxBytes = Math.min(remainingBytes, partitionShareBytes())
    // No producer waits for committed records, so they have no priority even if they are cached.
    const slice = session.next < machine.highWatermark ? null : log.peek(session.next, maxBytes, log.endOffset)
    if (slice === null) {
      this.catchUps.push(session)
      return true
    }
    if (frame.hasBatches && slice.bytes > remainingBytes) return false
    session.queued = false
    if (slice.bytes > 0) this.addAppend(session, slice, frame, false)
    return true
  }

  private fillCatchUp(frame: OutgoingFrame): void {
    const { catchUps } = this
    if (hasRoom(frame)) this.skippedFrames = 0
    for (let at = 0; at < catchUps.length && hasRoom(frame);) {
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
    if (session.slice === null && this.countReads(session) >= maxReads()) return false
    return (
      fits(session, this.inFlight, LIMITS.replicationWindowBytes) &&
      fits(session, this.catchUpInFlight, catchUpWindowBytes())
    )
  }

  private countReads({ replica }: SendSession): number {
    return this.reads.get(replica.directory) ?? 0
  }

  /** Returns whether the session has to wait. Then it is queued again later. */
  private throttle(session: SendSession): boolean {
    const waitUs = this.deps.throttle.waitUs(session)
    if (waitUs === 0) return false
    this.throttled.push(session)
    if (this.throttled.length > 1) return true
    this.deps.timers.after(Math.min(waitUs, MAX_THROTTLE_US), () => {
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
    if (session.next >= log.endOffset || session.pausedUntilUs > this.deps.clock.monotonicUs()) return null
    if (session.next < log.logStart) {
      this.deps.belowLogStart(session)
      return null
    }
    session.reading = true
    // Checks the CRC: a follower would reject damaged batches forever.
    const slice = log.readVerified(session.next, partitionShareBytes(), log.endOffset, (error, late) => {
      session.reading = false
      this.reads.set(directory, this.countReads(session) - 1)
      this.wakeIfWaiting()
      if (session.ended) return
      // In a tiered log this is routine. During a pause the log start would move further away.
      if (session.next < log.logStart) this.deps.belowLogStart(session)
      else if (error !== null || late.bytes === 0) this.pause(session, error)
      else this.readCompleted(session, late)
    })
    if (slice === null) {
      this.reads.set(directory, this.countReads(session) + 1)
      return null
    }
    session.reading = false
    if (slice.bytes > 0) return slice
    this.pause(session, null)
    return null
  }

  private readCompleted(session: SendSession, slice: LogSlice): void {
    session.slice = slice
    session.queued = true
    this.catchUps.unshift(session)
    this.deps.wake()
  }

  private pause(session: SendSession, error: unknown): void {
    const { topic, partition } = session.replica
    this.deps.log.warn(
      { topic, partition, follower: session.brokerId, offset: session.next, error },
      'catch-up read failed: the follower waits for these records',
    )
    session.pausedUntilUs = this.deps.clock.monotonicUs() + READ_RETRY_US
    this.deps.timers.after(READ_RETRY_US, () => {
      session.pausedUntilUs = 0
      this.add(session)
    })
  }

  private addAppend(session: SendSession, slice: LogSlice, frame: OutgoingFrame, catchUp: boolean): void {
    const { machine, log } = session.replica
    const { highWatermark, logStart } = machine
    machine.offsetsSent(session.session)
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
    if (this.deps.throttle.sent(session, slice.bytes)) this.deps.counters.throttledBytes += slice.bytes
    if (catchUp) this.deps.counters.catchUpBytes += slice.bytes
    else this.deps.counters.tailBytes += slice.bytes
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

function hasRoom(frame: OutgoingFrame): boolean {
  return !frame.hasBatches || frame.remainingBytes >= partitionShareBytes()
}

function fits(session: SendSession, usedBytes: number, windowBytes: number): boolean {
  return usedBytes < (session.isIdle ? windowBytes * RESERVE_FACTOR : windowBytes)
}

function remove(queue: SendSession[], at: number): void {
  if (at === 0) queue.shift()
  else queue.splice(at, 1)
}
