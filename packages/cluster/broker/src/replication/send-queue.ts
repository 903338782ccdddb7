import { type Clock, LIMITS, type Logger, trackRetained, type Timers } from '@millrace/base'
import type { LogSlice } from '@millrace/storage'
import type { OutgoingFrame } from './leader-frame.ts'
import type { LogDirectory } from '../directories/log-directory.ts'
import type { BrokerCounters } from '../metrics.ts'
import { Linger } from './linger.ts'
import type { SendSession } from './send-session.ts'

/** Catch-up traffic may use at most half of the flow control window, so that in-sync replicas do not fall behind. */
const catchUpWindowBytes = (): number => LIMITS.replicationWindowBytes / 2
/**
 * Catch-up traffic may always have this much in flight. If the follower's disk is the bottleneck, new batches would
 * otherwise take all the room that an acknowledgment frees.
 */
const catchUpFloorBytes = (): number => LIMITS.replicationWindowBytes / 4
/**
 * How many bytes one partition may send before the next partition gets its turn. A frame with at most this many bytes
 * of new batches also counts as small for `Linger`.
 */
const partitionShareBytes = (): number => Math.floor(LIMITS.replicationFrameBytes / 4)
/**
 * The limit on concurrent reads. It applies per log directory, so that a hung disk does not block reads from other
 * disks.
 */
const maxReads = (): number => catchUpWindowBytes() / partitionShareBytes()
/** The default sizes of the flow control windows: one for all traffic, and one for catch-up traffic. */
export const WINDOW_BYTES: number = LIMITS.replicationWindowBytes
export const CATCH_UP_WINDOW_BYTES: number = catchUpWindowBytes()
/**
 * A partition with nothing in flight may still send when the flow control window is full, up to this multiple of the
 * window. Without this reserve, partitions on a hung disk of the follower could fill the window and block all others.
 */
const RESERVE_FACTOR = 1.5
/** Catch-up batches get priority after being left out of this many frames, so that a busy link cannot starve them. */
const MAX_SKIPPED_FRAMES = 3
const READ_RETRY_US = 1_000_000
/** A throttled session is rechecked at least this often, because its rate may change. */
const MAX_THROTTLE_US = 100_000

/** Limits the rate of replication. */
export interface SendThrottle {
  /** How long the session has to wait before anything is sent; 0 if it may send now. */
  waitUs(session: SendSession): number
  /** Counts bytes that were sent. Returns whether the session is throttled. */
  sent(session: SendSession, bytes: number): boolean
  /** Reports how much longer an acknowledgment took than the fastest one of its follower. */
  acked(session: SendSession, delayUs: number): void
}

export interface SendQueueDeps {
  readonly throttle: SendThrottle
  readonly clock: Clock
  readonly timers: Timers
  readonly log: Logger
  readonly counters: BrokerCounters
  /** Schedules `fill` for the end of the event loop turn. */
  wake(): void
  /** Called when the records that the session needs next have been deleted. */
  belowLogStart(session: SendSession): void
}

/**
 * Decides which batches to send to one follower next. Uncommitted batches in the tail cache have priority, because they
 * need no disk read and keep replicas in sync. Batches for replicas that are catching up come second. Partitions are
 * served round-robin.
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
  /** The number of consecutive frames that had no room for catch-up batches. */
  private skippedFrames = 0
  private readonly linger: Linger

  constructor(deps: SendQueueDeps) {
    this.deps = deps
    this.linger = new Linger(deps, () => this.wakeIfWaiting())
    // A completed read keeps its buffer until the flow control window has room. Each directory can have twice
    // `maxReads()` such buffers: one set from when the window filled, and another from when its reserve
    // (`RESERVE_FACTOR`) filled.
    trackRetained('the send queue', () => {
      const views = this.catchUps.flatMap(({ slice }) => slice?.parts ?? [])
      return { views, limitBytes: catchUpWindowBytes(), spareBuffers: 2 * this.reads.size * Math.ceil(maxReads()) }
    })
  }

  get inFlightBytes(): number {
    return this.inFlight
  }

  /** Queues a session whose log has more records to send. */
  add(session: SendSession): void {
    if (session.queued || session.reading || session.slice !== null || session.ended) return
    session.queued = true
    this.tails.push(session)
    this.deps.wake()
  }

  acked(session: SendSession, durableEnd: number): void {
    const sentUs = session.acked(durableEnd, this.release)
    if (sentUs === null) return
    this.deps.throttle.acked(session, this.linger.onAck(this.deps.clock.monotonicUs() - sentUs))
    this.wakeIfWaiting()
  }

  end(session: SendSession): void {
    session.end(this.release)
    this.wakeIfWaiting()
  }

  /**
   * Adds what may be sent now, until the frame is full. The batches are not copied out of the log's cache, so the frame
   * must be sent before anything else is appended.
   */
  fill(frame: OutgoingFrame): void {
    if (this.skippedFrames++ >= MAX_SKIPPED_FRAMES) this.fillCatchUp(frame)
    if (!this.shouldLinger()) {
      const { remainingBytes } = frame
      const isFull = this.fillTails(frame)
      const bytes = remainingBytes - frame.remainingBytes
      if (bytes > 0) this.linger.onSent(isFull ? 'full' : bytes > partitionShareBytes() ? 'medium' : 'small')
      if (isFull) return
    }
    this.fillCatchUp(frame)
  }

  stop(): void {
    this.linger.stop()
  }

  private shouldLinger(): boolean {
    return (
      this.tails.length > 0 &&
      this.inFlight > 0 &&
      this.linger.shouldWait(this.tails.every(({ awaitsLargeAppend }) => awaitsLargeAppend))
    )
  }

  /** Adds newly appended batches from the tail cache. Returns whether the frame is full. */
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

  /** Adds one session's cached batches, and requeues the session if it has more. Returns false if the frame is full. */
  private fillTail(session: SendSession, frame: OutgoingFrame): boolean {
    if (session.ended || this.throttle(session)) return true
    const { log, machine } = session.replica
    const { remainingBytes } = frame
    const maxBytes = Math.min(remainingBytes, partitionShareBytes())
    // Treat records below the high watermark as catch-up traffic, even if they are cached, because no producer is
    // waiting for them.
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
    if (this.catchUpInFlight < catchUpFloorBytes()) return true
    return (
      fits(session, this.inFlight, LIMITS.replicationWindowBytes) &&
      fits(session, this.catchUpInFlight, catchUpWindowBytes())
    )
  }

  private countReads({ replica }: SendSession): number {
    return this.reads.get(replica.directory) ?? 0
  }

  /** Returns true if the session is throttled, in which case a timer requeues it later. */
  private throttle(session: SendSession): boolean {
    const waitUs = this.deps.throttle.waitUs(session)
    if (waitUs === 0) return false
    this.throttled.push(session)
    if (this.throttled.length > 1) return true
    this.deps.timers.after(Math.min(waitUs, MAX_THROTTLE_US), () => {
      const { throttled } = this
      this.throttled = []
      for (const waiting of throttled) {
        waiting.queued = false
        this.add(waiting)
      }
    })
    return true
  }

  /**
   * Returns the next batches if they can be read synchronously. Otherwise returns null, and requeues the session when
   * the read completes.
   */
  private read(session: SendSession): LogSlice | null {
    const { log, directory } = session.replica
    if (session.next >= log.endOffset || session.pausedUntilUs > this.deps.clock.monotonicUs()) return null
    if (session.next < log.logStart) {
      this.deps.belowLogStart(session)
      return null
    }
    session.reading = true
    const slice = log.readForCopy(session.next, partitionShareBytes(), log.endOffset, (error, late) => {
      session.reading = false
      this.reads.set(directory, this.countReads(session) - 1)
      this.wakeIfWaiting()
      if (session.ended) return
      // If the follower has fallen below the log start, which is routine for a tiered log, notify it at once. If we
      // backed off as after other failed reads, the log start would move even further ahead.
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
    session.record(slice.nextOffset, slice.bytes, catchUp, this.deps.clock.monotonicUs())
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
