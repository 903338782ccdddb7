import { type Address, HEALTH, type PeerStream, type World } from '@millrace/base'
import { BrokerRequest, BrokerResponse, Hello, PING_API_KEY, RpcDecodeError } from '@millrace/rpc'
import { DelayWindow } from './delay-window.ts'

const PING: BrokerRequest = { requestId: 0, apiKey: PING_API_KEY, apiVersion: 0, body: new Uint8Array(0), topics: [] }
/** A ping that follows an overdue one. It is not timed. */
const EXTRA_PING: BrokerRequest = { ...PING, requestId: 1 }

export interface PingerDeps {
  readonly world: World
  /** Returns the time on a clock that stops while this process is paused. */
  nowMs(): number
  hello(): Hello
  /** Called when the peer falls silent, or is heard again. */
  reachabilityChanged(): void
}

/**
 * Times the round trips to one peer, one at a time. While a ping is overdue, it also probes the peer's port:
 * a paused process accepts connections, but a vanished machine does not. Extra pings accompany the probes, so that
 * messages keep arriving at both ends of a link that is only slow.
 */
export class Pinger {
  readonly waits = new DelayWindow()
  /** The shortest round trip so far. It never rises, so a fault cannot become the norm however long it lasts. */
  baselineMs: number
  /** Whether the peer has ever answered. Until then, its silence proves nothing. */
  hasAnswered = false
  /** The number of probes that have begun and timed out since anything last arrived from the peer's machine. */
  timeouts = 0
  /** When anything last arrived from the peer's machine. */
  arrivedMs = -Infinity
  /** When a probe last timed out, whether or not other messages arrived. */
  failedMs = -Infinity
  private readonly deps: PingerDeps
  private readonly address: Address
  private stream: PeerStream | null = null
  private sentUs = 0
  private extraMs = -Infinity
  /** The number of consecutive probes that have timed out in this wait, whether or not other messages arrived. */
  private failedProbes = 0
  private attemptedMs = -Infinity
  /** The age of the current wait at which the next probe is due. */
  private probeAfterMs: number = HEALTH.probeAfterMs
  /** Identifies the current wait, so that the probes of earlier waits are ignored. */
  private round = 0

  constructor(deps: PingerDeps, address: Address, baselineMs: number) {
    this.deps = deps
    this.address = address
    this.baselineMs = baselineMs
  }

  tick(nowMs: number, intervalMs: number): void {
    const { waits } = this
    const idleMs = nowMs - this.attemptedMs
    if (waits.waitingMs(nowMs) >= this.probeAfterMs) this.probe()
    if (this.stream === null) {
      if (idleMs >= HEALTH.idlePingMs) this.connect()
    } else if (waits.needsSample || (!waits.isWaiting && idleMs >= intervalMs)) {
      this.beginWait()
      this.send()
    } else if (this.hasAnswered && this.probeAfterMs === Infinity && nowMs - this.extraMs >= HEALTH.busyPingMs) {
      this.extraMs = nowMs
      this.stream.send(BrokerRequest.encode(EXTRA_PING))
    }
  }

  /** Called when anything arrives directly from the peer's machine. */
  recordArrival(): void {
    this.arrivedMs = this.deps.nowMs()
    this.setTimeouts(0)
  }

  /** Closes the stream. The next `tick` opens it again. */
  stop(): void {
    this.disconnect()
    this.waits.cancel()
    this.endRound()
  }

  private beginWait(): void {
    this.attemptedMs = this.deps.nowMs()
    this.waits.begin(this.attemptedMs + (this.hasAnswered ? this.baselineMs : 0))
  }

  private connect(): void {
    this.disconnect()
    this.beginWait()
    const hello = Hello.encode({ ...this.deps.hello(), purpose: 'requests' })
    const stream: PeerStream = this.deps.world.peers.open(this.address, 'control', hello, {
      opened: () => void (this.stream === stream && this.send()),
      frame: (bytes) => void (this.stream === stream && this.received(bytes)),
      drained: () => {},
      closed: (why) => {
        if (this.stream !== stream) return
        this.stream = null
        // A broker rejects the stream while it starts or stops, which is no sign of sickness.
        if (why === 'refused') this.stop()
      },
    })
    this.stream = stream
  }

  private disconnect(): void {
    const { stream } = this
    this.stream = null
    stream?.close('the pings have ended')
  }

  private send(): void {
    this.sentUs = this.deps.world.clock.monotonicUs()
    this.stream?.send(BrokerRequest.encode(PING))
  }

  private received(bytes: Uint8Array): void {
    try {
      if (BrokerResponse.decode(bytes).requestId === PING.requestId) this.answered()
    } catch (error) {
      if (!(error instanceof RpcDecodeError)) throw error
      this.disconnect()
    }
    this.recordArrival()
  }

  private answered(): void {
    this.baselineMs = Math.min(this.baselineMs, (this.deps.world.clock.monotonicUs() - this.sentUs) / 1000)
    if (this.hasAnswered) this.waits.end(this.deps.nowMs())
    else this.waits.cancel()
    this.hasAnswered = true
    this.endRound()
  }

  private endRound(): void {
    this.round++
    this.failedProbes = 0
    this.probeAfterMs = HEALTH.probeAfterMs
    this.setTimeouts(0)
  }

  private probe(): void {
    const { round, arrivedMs } = this
    this.probeAfterMs = Infinity
    this.deps.world.peers.probe(this.address, (seen) => {
      if (round !== this.round) return
      const waitingMs = this.waits.waitingMs(this.deps.nowMs())
      // The link is back. A new connection works at once, while the old one waits for TCP to retransmit.
      if (seen === 'alive' && this.failedProbes >= HEALTH.probeTimeouts) this.connect()
      this.failedProbes = seen === 'unknown' ? this.failedProbes + 1 : 0
      // Probes of a paused process become rarer, because they fill its accept queue.
      const isUrgent = seen === 'unknown' && waitingMs < HEALTH.longWindowMs
      this.probeAfterMs = isUrgent ? waitingMs : 2 * waitingMs
      if (seen === 'unknown') this.failedMs = this.deps.nowMs()
      if (seen !== 'unknown') this.recordArrival()
      else if (this.arrivedMs === arrivedMs) this.setTimeouts(this.timeouts + 1)
    })
  }

  private setTimeouts(timeouts: number): void {
    const hasChanged = this.timeouts > 0 !== timeouts > 0
    this.timeouts = timeouts
    if (hasChanged) this.deps.reachabilityChanged()
  }
}
