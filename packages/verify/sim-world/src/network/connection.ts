import type { Address, Lane } from '@millrace/base'
import type { Incarnation, Schedule } from '../interfaces.ts'
import type { Host, Kind, Process } from './host.ts'
import type { Link } from '../faults/network.ts'
import { Pipe } from './pipe.ts'
import type { StreamEnd } from './packet.ts'
import type { PipeEnd } from './pipe.ts'
import type { Slab } from './slab.ts'

/** One end of a stream. */
export interface ConnectionEnd extends PipeEnd {
  /** Whether this end is closed, so that its handler gets no more calls. */
  readonly ended: boolean
  /** Called at the connecting end when the handshake is complete. */
  connected(): void
}

/** What a connection needs from the network. */
export interface ConnectionDeps {
  readonly schedule: Schedule
  /** The owner of events that belong to no process, such as packets in flight. */
  readonly wire: Incarnation
  readonly slab: Slab
  link(from: string, to: string): Link
  host(name: string): Host
  forget(connection: Connection): void
}

/** A connection attempt. */
export interface Dial {
  readonly kind: Kind
  readonly to: Address
  /**
   * The class of traffic (control, replication or bulk) of a stream between nodes. It does not apply to client
   * connections.
   */
  readonly lane: Lane
  /** Creates the connecting end. */
  near(connection: Connection, out: Pipe): ConnectionEnd
}

/** The socket of one end, and the process that owns it. */
interface Side {
  readonly process: Process
  readonly end: ConnectionEnd
  readonly out: Pipe
  /** Whether the process has closed the socket or died. */
  gone: boolean
  /** Whether a keepalive timeout has closed the socket. */
  timedOut: boolean
}

/** Host names that refer to the local machine. */
export const OWN_NAMES: readonly string[] = ['localhost', '127.0.0.1', '0.0.0.0', '::', '::1']
const GONE: StreamEnd = { why: 'broken', detail: 'the connection to the other side is gone' }
const BROKEN: StreamEnd = { why: 'broken', detail: 'the connection broke' }
const RESET: StreamEnd = { why: 'broken', detail: 'the other side was restarted (ECONNRESET)' }
const SILENT: StreamEnd = { why: 'broken', detail: 'no sign of life from the other side' }
/** The range of the keepalive timeout, after which a silent connection between nodes is closed. */
const KEEPALIVE_MIN_S = 3
const KEEPALIVE_MAX_S = 8

/** A connection between two processes, from the connection attempt until both ends are closed. */
export class Connection {
  /** The address of the connecting end, as the accepting end sees it. */
  readonly remote: string
  readonly dial: Dial
  private readonly there: Link
  private readonly back: Link
  private readonly near: Side
  private far: Side | null = null
  private readonly name: string
  private readonly deps: ConnectionDeps
  private broken = false
  /**
   * Whether one machine has rebooted and forgotten the connection, and will respond to the next packet with a TCP
   * reset.
   */
  private resets = false
  private silentS = 0
  private readonly keepaliveS: number

  constructor(name: string, deps: ConnectionDeps, process: Process, dial: Dial) {
    const own = process.host.name
    const target = OWN_NAMES.includes(dial.to.host) ? own : dial.to.host
    this.name = name
    this.deps = deps
    this.dial = dial
    this.remote = `${own}:${process.host.freePort()}`
    this.there = deps.link(own, target)
    this.back = deps.link(target, own)
    this.keepaliveS = KEEPALIVE_MIN_S + this.there.random.below(KEEPALIVE_MAX_S - KEEPALIVE_MIN_S + 1)
    this.near = this.side(process, '>', (out) => dial.near(this, out))
  }

  joins(a: string, b: string): boolean {
    const { from, to } = this.there
    return (from === a && to === b) || (from === b && to === a)
  }

  /** The processes at both ends. */
  get processes(): readonly Process[] {
    return this.far === null ? [this.near.process] : [this.near.process, this.far.process]
  }

  /** Called when an end is ready to receive again. */
  ready(end: ConnectionEnd): void {
    const carries = this.near.end === end ? this.far?.out : this.near.out
    carries?.release(0)
  }

  /** Sends the first packet of the handshake. */
  begin(): void {
    this.there.carry(this.deps.wire, this.synArrives)
  }

  /** Called when an end closes. Data that it has already sent still arrives. */
  onEndClosed(end: ConnectionEnd): void {
    const side = this.near.end === end ? this.near : this.far
    if (side === null || side.gone) return
    side.gone = true
    if (this.near.gone && this.far?.gone !== false) this.deps.forget(this)
  }

  /** Closes an end immediately, dropping its unsent data. */
  abort(end: ConnectionEnd): void {
    this.closeSide(this.near.end === end ? this.near : this.far, GONE)
  }

  /** Breaks the connection for both ends. The first part of the data that is in flight may still arrive. */
  break(): void {
    if (this.broken) return
    this.broken = true
    const survives = this.there.faults.deliverAfterBreakPercent
    this.near.out.sever(BROKEN, survives)
    if (this.far !== null) this.far.out.sever(BROKEN, survives)
    else this.there.carry(this.near.process.incarnation, () => this.near.end.onEnd(BROKEN))
  }

  /** Called when a process dies. Its sockets are closed, unless the machine has lost power too. */
  died(process: Process): void {
    for (const side of [this.near, this.far]) {
      if (side?.process !== process) continue
      const { out, gone } = side
      this.other(side)?.out.discard()
      if (!process.host.on) out.stopSending()
      else if (gone) out.giveUp(GONE)
      // Half of the time, simulate a process that died with unread data. Its kernel then sends a TCP reset, which can
      // overtake data in flight.
      else if (this.there.random.below(2) === 0) out.sever(GONE, this.there.faults.deliverAfterBreakPercent)
      else out.hangUp(GONE)
      this.onEndClosed(side.end)
    }
  }

  /** Called when a machine regains power. */
  rebooted(host: Host): void {
    for (const side of [this.near, this.far]) {
      if (side === null || side.process.host !== host || !side.process.incarnation.over) continue
      this.resets = true
      if (this.other(side)?.out.isWaiting === true) this.onUndeliverable()
    }
  }

  healed(link: Link): void {
    const { near, far } = this
    const [carries, acknowledges] = link === this.there ? [near.out, far?.out] : [far?.out, near.out]
    if (link !== this.there && link !== this.back) return
    carries?.release(link.resendUs())
    acknowledges?.acknowledge()
  }

  /** Called once a second. Closes the connection at an end that has received nothing for too long. */
  keepAlive(): void {
    const { near, far } = this
    if (far === null) return
    const silent = this.there.isSilent || this.back.isSilent || !isResponsive(near) || !isResponsive(far)
    this.silentS = silent ? this.silentS + 1 : 0
    if (this.silentS >= this.keepaliveS) for (const side of [near, far]) this.timeOut(side)
  }

  private timeOut(side: Side): void {
    if (side.gone || side.timedOut || !isResponsive(side)) return
    side.timedOut = true
    this.deps.schedule.post(this.there.random.below(1_000_000), side.process.incarnation, () => {
      if (side.end.ended) return
      this.closeSide(side, GONE)
      side.end.onEnd(SILENT)
    })
  }

  private closeSide(side: Side | null, streamEnd: StreamEnd): void {
    if (side === null) return
    side.out.hangUp(streamEnd)
    this.other(side)?.out.discard()
    this.onEndClosed(side.end)
  }

  private readonly synArrives = (): void => {
    const { there, back, dial, near } = this
    const host = this.deps.host(there.to)
    if (near.gone || this.broken) return
    if (!host.on) return void host.dialling.push(() => there.carry(this.deps.wire, this.synArrives, there.resendUs()))
    const listening = host.ports.get(dial.to.port)
    if (listening === undefined || listening.kind !== dial.kind)
      return back.carry(near.process.incarnation, this.refused)
    this.far = this.side(listening.process, '<', (out) => listening.answer(listening, this, out))
    this.far.out.to = near.end
    near.out.to = this.far.end
    this.far.out.connect()
    back.carry(near.process.incarnation, this.established)
  }

  private readonly established = (): void => {
    if (this.near.gone || this.broken) return
    this.near.end.connected()
    this.near.out.connect()
  }

  private readonly refused = (): void => {
    const { host, port } = this.dial.to
    this.near.end.onEnd({ why: 'broken', detail: `nobody listens at ${host}:${port} (ECONNREFUSED)` })
  }

  /** Called when data is sent to an end that no longer exists. */
  private onUndeliverable(): void {
    if (!this.resets || this.broken) return
    this.broken = true
    const side = this.near.process.incarnation.over ? this.near : this.far
    side?.out.hangUp(RESET)
  }

  private side(process: Process, way: '>' | '<', make: (out: Pipe) => ConnectionEnd): Side {
    const [link, back] = way === '>' ? [this.there, this.back] : [this.back, this.there]
    const out = new Pipe({
      schedule: this.deps.schedule,
      link,
      back,
      lane: this.name + way,
      slab: this.deps.slab,
      chunked: this.dial.kind === 'bytes',
      lost: () => this.break(),
      onUndeliverable: () => this.onUndeliverable(),
    })
    const end = make(out)
    out.from = end
    process.connections.add(this)
    return { process, end, out, gone: false, timedOut: false }
  }

  private other(side: Side): Side | null {
    return side === this.near ? this.far : this.near
  }
}

/** Whether the process at this end runs, and so can answer a keepalive. */
function isResponsive({ process: { incarnation } }: Side): boolean {
  return !incarnation.over && !incarnation.paused
}
