import { BrokenInvariant, LIMITS, remoteAddress } from '@millrace/base'
import type { ByteHandler, ByteStream } from '@millrace/base'
import { ANONYMOUS, type Caller } from '@millrace/security'
import type { ClientUsage } from '../quotas/client-usage.ts'
import type { ClientTraffic } from '../traffic/counts.ts'
import type { ConnectionHost } from './connection-host.ts'
import type { Exchange } from './exchange.ts'
import { FrameAssembler, InvalidFrameLength } from './frames.ts'
import { type Hold, Holds } from './holds.ts'
import type { SaslSession } from './sasl-session.ts'
import { PendingRequests } from './pending-requests.ts'
import type { BudgetWaiter } from './request-budget.ts'
import { ReadProgress } from './response-budget.ts'
import { TURN_US } from './turns.ts'

/** A client that makes no progress with its responses for so long is disconnected if the memory for them is exhausted. */
const STALLED_US = 10_000_000
/** Length, API key, version and correlation id. */
const HEADER_BYTES = 12
/** For this many checks, one per second, the requests of a disconnected client are still processed. */
const MAX_DRAINING_CHECKS = 300

/** `draining`: the stream is closed, and the requests that were fully received are still processed. */
type State = 'open' | 'draining' | 'ended'

/**
 * One client's connection. Requests start in the order of arrival unless a {@link Hold} stops them, and their responses
 * are written in that order. Every event that can release a hold calls `advance`, which checks all of them again, so
 * none has to know what waits for it. A request that was fully received starts even if the client has closed by then.
 */
export class Connection implements ByteHandler, BudgetWaiter {
  readonly remote: string
  /** The principal and host of this connection. Authentication replaces the whole object, because authorization results are cached for it. */
  caller: Caller
  /** Null on a listener without SASL. */
  sasl: SaslSession | null = null
  /** The client has sent the name of its software (KIP-511). */
  namesSoftware = false
  /** The client's quota usage; null while there are no quotas. */
  usage: ClientUsage | null = null
  /** What the client has read and written; null before its first request. */
  traffic: ClientTraffic | null = null
  /** When a request last started, bytes were last written, or the node last held the client back. */
  lastActiveUs: number
  /** When bytes last arrived. */
  arrivedUs = 0
  readonly frames: FrameAssembler
  private readonly stream: ByteStream
  private readonly host: ConnectionHost
  private readonly pending: PendingRequests
  private readonly holds: Holds
  private readonly progress = new ReadProgress()
  private state: State = 'open'
  /** The bytes charged to the request budget for requests that have not started. */
  private frameBytes = 0
  /** The part of it that is charged as waiting, because the connection is held for reasons of its own. */
  private waitingFrameBytes = 0
  /** For how many checks, one per second, the next header has been incomplete. No checks run during a process pause. */
  private headerChecks = 0
  private paused = false
  private advanceScheduled = false
  private drainingChecks = 0
  private readonly onEndOfTurn = (): void => this.advance()

  constructor(stream: ByteStream, host: ConnectionHost) {
    this.stream = stream
    this.host = host
    this.remote = stream.remote
    this.caller = { principal: ANONYMOUS, host: remoteAddress(stream.remote) }
    this.frames = new FrameAssembler(host.limits.maxRequestBytes)
    this.pending = new PendingRequests(host)
    this.holds = new Holds(host, this.pending, this)
    this.lastActiveUs = host.world.clock.monotonicUs()
  }

  get heldBytes(): number {
    return this.frameBytes + this.pending.chargedBytes
  }

  get hasPendingRequests(): boolean {
    return this.pending.chargedBytes > 0
  }

  get wantsToRead(): boolean {
    return this.frameBytes > LIMITS.exemptRequestBytes && this.holds.isFreeButForMemory && !this.hasPendingRequests
  }

  get arrivedBytes(): number {
    return this.frames.arrivedBytes
  }

  /** A larger request closes the connection. The limit is lower before authentication. */
  set maxRequestBytes(bytes: number) {
    this.frames.maxFrameBytes = Math.min(bytes, this.host.limits.maxRequestBytes)
  }

  /** Responses that the client does not read. */
  stalledBytes(nowUs: number): number {
    return this.pending.isBlocked && nowUs - this.lastActiveUs > STALLED_US ? this.pending.responseBytes : 0
  }

  /** The memory of the requests that wait for others and started before this time. */
  bytesWaitingSince(startUs: number): number {
    return this.pending.bytesWaitingSince(startUs)
  }

  opened(): void {
    this.host.opened(this, this.stream.certificateSubject)
  }

  data(chunk: Uint8Array): void {
    if (this.state !== 'open') return
    this.arrivedUs = this.host.world.clock.monotonicUs()
    if (!this.frames.hasPartialFrame) this.headerChecks = 0
    this.frames.push(chunk)
    this.startRequests()
    this.frames.copyRemaining()
  }

  drained(): void {
    if (this.state !== 'open') return
    this.pending.drained()
    this.lastActiveUs = this.host.world.clock.monotonicUs()
    this.advance()
  }

  closed(_reason: string): void {
    if (this.state !== 'open') return
    this.state = 'draining'
    this.holds.clientLeft()
    this.pending.drop('waiting')
    this.recount()
    this.endIfDrained()
    this.advanceSoon()
  }

  budgetAvailable(): void {
    this.advanceSoon()
  }

  /** Closes the stream and logs the reason. The requests that were fully received are still processed. */
  disconnectWithWarning(kind: string, reason: string): void {
    this.warn(kind, reason)
    if (this.state !== 'open') return
    this.stream.close()
    this.closed('closed by this side')
  }

  /** Closes the connection and logs the reason. */
  closeWithWarning(kind: string, reason: string): void {
    if (this.state === 'ended') return
    this.warn(kind, reason)
    this.close()
  }

  /** Closes the connection and starts no further request. */
  close(): void {
    const isOpen = this.state === 'open'
    this.end()
    if (isOpen) this.stream.close()
  }

  /** Closes the connection if it was idle, or its request header incomplete, for too long. Called every second. */
  checkTimeouts(nowUs: number): void {
    const { headerTimeoutMs, idleTimeoutMs } = this.host.limits
    const { frames, pending } = this
    if (this.state === 'draining') {
      if (++this.drainingChecks <= MAX_DRAINING_CHECKS) return
      const reason = `the client disconnected ${MAX_DRAINING_CHECKS} seconds ago, and its remaining requests are dropped; check the disks and the load of this node`
      return this.closeWithWarning('draining', reason)
    }
    const lacksHeader = !this.paused && frames.hasPartialFrame && frames.arrivedBytes < HEADER_BYTES
    if (lacksHeader && ++this.headerChecks * 1000 > headerTimeoutMs)
      return this.closeWithWarning(
        'header-timeout',
        `the header of a request did not arrive within ${headerTimeoutMs} ms`,
      )
    // A client that waits for the node is not idle.
    if (pending.isBlocked ? this.progress.isMade(this.stream) : this.paused || !pending.isEmpty)
      this.lastActiveUs = nowUs
    // Not logged: clients leave idle connections behind all the time. Requests this old could overwrite newer ones.
    if (idleTimeoutMs >= 0 && nowUs - this.lastActiveUs > idleTimeoutMs * 1000) this.close()
  }

  /** Reserves the place of the response. Call it before the handler, which may respond at once. */
  add(exchange: Exchange): void {
    this.pending.add(exchange)
  }

  /** The response is written at the end of this turn, unless an earlier request is still pending. */
  responseReady(exchange: Exchange): void {
    this.host.responded(exchange)
    if (exchange.throttleTimeMs > 0) this.holds.muteFor(exchange.throttleTimeMs)
    this.pending.addResponse(exchange)
    this.advanceSoon()
  }

  /**
   * Starts a fetch once the responses of all earlier fetches are written, so that a client has one large response in
   * memory at a time.
   */
  startFetch(exchange: Exchange, start: () => void): void {
    this.pending.addFetch(exchange, start)
    this.startNextFetch()
  }

  /** Starts no request for this long. */
  muteFor(ms: number): void {
    this.holds.muteFor(ms)
  }

  /** Advances at the end of this turn. */
  advanceSoon(): void {
    if (this.advanceScheduled || this.state === 'ended') return
    this.advanceScheduled = true
    this.host.world.timers.endOfTurn(this.onEndOfTurn)
  }

  /** Runs code on behalf of this client. An error closes this connection and affects no other. */
  guard(run: () => void): void {
    const { usage } = this
    const isCounted = usage?.begin() === true
    try {
      run()
    } catch (error) {
      this.failed(error)
    }
    if (isCounted) usage.end()
  }

  /** Serving a request threw an error: a warning where the client sent something malformed, otherwise a bug. */
  failed(error: unknown): void {
    if (error instanceof BrokenInvariant) this.host.world.fatal('broken-invariant', error)
    if (error instanceof InvalidFrameLength) return this.closeWithWarning('frame-length', error.message)
    if (error instanceof Error && 'code' in error && error.code === 'PROTOCOL_VIOLATION')
      return this.closeWithWarning('malformed-request', error.message)
    const fields = { remote: this.remote, error }
    this.host.log.error('internal-error', fields, 'closed a client connection after an internal error in a request')
    this.close()
  }

  /** Does everything that the connection can do now. */
  private advance(): void {
    this.advanceScheduled = false
    const { pending } = this
    if (this.state === 'ended') return
    if (this.state === 'draining') pending.drop('waiting')
    else if (!pending.isBlocked && pending.write(this.stream)) this.lastActiveUs = this.host.world.clock.monotonicUs()
    this.recount()
    this.startNextFetch()
    this.startRequests()
    this.endIfDrained()
  }

  private recount(): void {
    if (this.pending.recount() && !this.hasPendingRequests) this.host.requestBudget.stopExceeding(this)
  }

  private startNextFetch(): void {
    const start = this.holds.holdsFetches ? null : this.pending.nextFetch()
    if (start !== null) this.guard(start)
  }

  private startRequests(): void {
    try {
      this.startCompleteFrames()
    } catch (error) {
      this.failed(error)
    }
    if (this.state === 'ended') return
    this.chargeFrames()
    const hold = this.holds.find()
    if (hold === 'memory') this.host.requestBudget.wait(this)
    if (this.state === 'open') this.setPaused(hold !== null && !this.readsAhead(hold))
  }

  private startCompleteFrames(): void {
    let startUs: number | null = null
    while (this.frames.hasPartialFrame && this.holds.find() === null) {
      const nowUs = this.host.world.clock.monotonicUs()
      startUs ??= nowUs
      // A client can send a thousand requests at once, each of which may take long.
      if (nowUs - startUs > TURN_US) return this.holds.yieldTurn()
      const frame = this.frames.next()
      if (frame === null) return
      this.lastActiveUs = nowUs
      this.headerChecks = 0
      this.host.accept(this, frame)
      // It waits for others, and is charged as such from the end of the turn.
      if (this.pending.unfinishedLast?.isWorking === false) this.advanceSoon()
    }
  }

  /** While a request waits only for its turn, the stream is read until the next one is complete, and further while they are small. */
  private readsAhead(hold: Hold): boolean {
    return (
      (hold === 'order' || hold === 'turn') &&
      (this.frameBytes <= LIMITS.exemptRequestBytes || !this.hasCompleteFrame())
    )
  }

  private hasCompleteFrame(): boolean {
    try {
      const isComplete = this.frames.assemble()
      this.chargeFrames()
      return isComplete
    } catch (error) {
      this.failed(error)
      return false
    }
  }

  private setPaused(paused: boolean): void {
    if (paused === this.paused) return
    this.paused = paused
    if (paused) return this.stream.pause()
    this.headerChecks = 0
    this.lastActiveUs = this.host.world.clock.monotonicUs()
    this.stream.resume()
  }

  private chargeFrames(): void {
    const { requestBudget } = this.host
    const bytes = this.frames.heldBytes
    const waitingBytes = bytes > 0 && this.holds.isAtItsLimits ? bytes : 0
    const parked = waitingBytes - this.waitingFrameBytes
    const change = bytes - this.frameBytes - parked
    this.frameBytes = bytes
    this.waitingFrameBytes = waitingBytes
    requestBudget.chargeWaiting(parked)
    if (change > 0) requestBudget.charge(change)
    else if (change < 0 || parked < 0) requestBudget.release(-change)
  }

  /** Reasons of the same kind are logged once in ten seconds. */
  private warn(kind: string, reason: string): void {
    this.host.log.warn(kind, { remote: this.remote, reason }, 'closed a client connection')
  }

  private endIfDrained(): void {
    if (this.state !== 'draining' || this.hasCompleteFrame()) return
    this.frames.clear()
    this.chargeFrames()
    if (this.pending.isEmpty) this.end()
  }

  private end(): void {
    if (this.state === 'ended') return
    this.state = 'ended'
    this.host.requestBudget.stopWaiting(this)
    this.holds.clientLeft()
    this.frames.clear()
    this.chargeFrames()
    this.pending.drop('all')
    this.pending.recount()
    this.usage?.leave()
    this.sasl?.stop()
    this.host.closed(this)
  }
}
