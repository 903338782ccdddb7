import type { Incarnation, Schedule } from '../interfaces.ts'
import type { Link } from '../faults/network.ts'
import { endPacket, NOTHING, split } from './packet.ts'
import type { StreamEnd, Packet } from './packet.ts'
import type { Slab } from './slab.ts'

/** How many unacknowledged bytes may be in flight: the send buffer and the receive buffer of two kernels. */
const WINDOW_BYTES = 256 * 1024
/** The largest chunk that a socket delivers. */
const CHUNK_BYTES = 64 * 1024
/** One in `SPLIT_ONE_IN` chunks is split, and one in `ONE_IN_IS_JOINED` is merged with the next chunk. */
const SPLIT_ONE_IN = 8
const ONE_IN_IS_JOINED = 2
/** The rest of a split chunk arrives within this time. */
const CUT_US = 300
/**
 * One in this many writes is delayed: the simulated kernel copies the sender's buffers up to `WAIT_US` after the call
 * has returned.
 */
const ONE_IN_WAITS = 8
const WAIT_US = 100

export interface PipeEnd {
  readonly incarnation: Incarnation
  /** Whether data may be delivered now. */
  readonly ready: boolean
  take(bytes: Uint8Array): void
  onEnd(streamEnd: StreamEnd): void
  /** Called when queued data was sent. */
  sent(): void
}

export interface PipeDeps {
  readonly schedule: Schedule
  readonly link: Link
  /** The opposite direction, for acknowledgements. */
  readonly back: Link
  readonly lane: string
  /** Provides the receiver's buffers. */
  readonly slab: Slab
  /**
   * Whether this is a byte stream, whose chunks may be split and merged. Otherwise message boundaries are preserved.
   */
  readonly chunked: boolean
  /** Called when a message is lost and not retransmitted. */
  readonly lost: () => void
  /** Called when data is sent and the receiving socket does not exist any more. */
  readonly onUndeliverable: () => void
}

/**
 * One direction of a stream. It delivers in order, with delays and flow control, and stalls while the link is
 * partitioned.
 */
export class Pipe {
  /** Bytes that wait in the sending process until the window has room. */
  queuedBytes = 0
  from: PipeEnd | null = null
  /** The receiving end, or null until the connection is accepted. */
  to: PipeEnd | null = null
  private readonly deps: PipeDeps
  private queue: Packet[] = []
  /**
   * The packets that were sent but not yet delivered. Each packet has a delivery event scheduled for its arrival time,
   * unless the packet is waiting for the receiver to become ready.
   */
  private inFlight: Packet[] = []
  private unackedBytes = 0
  /** Received bytes whose acknowledgement waits for a partition to heal. */
  private owedBytes = 0
  private lastUs = 0
  private open = false
  /** Whether the receiving socket is closed, so that data is dropped. */
  private isDiscarding = false
  private pumping = false

  constructor(deps: PipeDeps) {
    this.deps = deps
  }

  /** Whether sent data has not been acknowledged. */
  get isWaiting(): boolean {
    return this.unackedBytes > 0
  }

  /** Starts sending the queued data once the connection is accepted. */
  connect(): void {
    this.open = true
    this.flush()
  }

  /** Sends the buffers in `parts`. The caller must not modify them until `written` is called. */
  send(parts: readonly Uint8Array[], written?: () => void): void {
    const length = parts.reduce((sum, part) => sum + part.length, 0)
    this.queue.push({ parts, bytes: NOTHING, length, written, streamEnd: null, atUs: 0 })
    this.queuedBytes += length
    if (this.from !== null && this.deps.link.random.below(ONE_IN_WAITS) === 0)
      this.schedulePump(1 + this.deps.link.random.below(WAIT_US))
    if (!this.pumping) this.flush()
  }

  /** Ends the stream after everything that is queued. */
  sendEnd(streamEnd: StreamEnd): void {
    this.queue.push(endPacket(streamEnd))
    if (!this.pumping) this.flush()
  }

  /**
   * Closes the sending side. Data still queued in the process is lost. Data in the kernel is delivered, followed by the
   * end of the stream.
   */
  hangUp(streamEnd: StreamEnd): void {
    this.stopSending()
    this.addInFlight(endPacket(streamEnd), this.deps.link.delayUs())
  }

  /** Calls `hangUp` if data is still queued. */
  giveUp(streamEnd: StreamEnd): void {
    if (this.queue.length > 0) this.hangUp(streamEnd)
  }

  /** Stops sending. Data in flight still arrives. */
  stopSending(): void {
    for (const packet of this.queue.splice(0)) this.wrote(packet)
    this.queuedBytes = 0
    this.open = false
  }

  /** Breaks the pipe. A prefix of the in-flight data may still arrive. */
  sever(streamEnd: StreamEnd, survivesPercent: number): void {
    const { random } = this.deps.link
    const kept = this.inFlight.findIndex(() => random.below(100) >= survivesPercent)
    if (kept >= 0) this.inFlight.length = kept
    this.hangUp(streamEnd)
  }

  /**
   * Resets the sending socket. Any data that is held up by a network partition is lost, because the kernel stops
   * retransmitting.
   */
  reset(streamEnd: StreamEnd): void {
    this.sever(streamEnd, this.deps.link.isPartitioned ? 0 : 100)
  }

  /** Drops the data in flight, because the receiving socket was closed. */
  discard(): void {
    this.isDiscarding = true
    this.inFlight = []
  }

  /** Delivers the overdue packets, once the receiver is ready again or the partition has healed. */
  release(delayUs: number): void {
    const atUs = this.deps.schedule.nowUs + delayUs
    for (const packet of this.inFlight) {
      if (packet.atUs > atUs) break
      packet.atUs = atUs
      this.post(delayUs)
    }
    this.lastUs = Math.max(this.lastUs, atUs)
  }

  /** Sends the acknowledgements that waited for a partition to heal. */
  acknowledge(): void {
    const owed = this.owedBytes
    this.owedBytes = 0
    this.ack(owed)
  }

  private flush(): void {
    while (this.open && this.queue.length > 0 && this.unackedBytes < WINDOW_BYTES) this.transmit(this.next())
  }

  /**
   * Takes the next packet from the queue. Large writes are split as in a kernel, so the receiver may get only a prefix.
   */
  private next(): Packet {
    const first = this.queue.shift() as Packet
    if (!this.deps.chunked || first.length <= CHUNK_BYTES) return first
    const [head, rest] = split(first.parts, CHUNK_BYTES)
    this.queue.unshift({ ...first, parts: rest, length: first.length - CHUNK_BYTES })
    return { ...first, parts: head, length: CHUNK_BYTES, written: undefined }
  }

  private transmit(packet: Packet): void {
    const { length } = packet
    this.queuedBytes -= length
    this.unackedBytes += length
    packet.bytes = this.deps.slab.copy(packet.parts, length)
    packet.parts = []
    this.deps.schedule.note('sent', packet.bytes)
    this.wrote(packet)
    const delayUs = this.deps.link.lossyDelayUs(length)
    if (delayUs === null) this.deps.lost()
    else this.addInFlight(packet, delayUs)
  }

  private wrote({ written }: Packet): void {
    if (written !== undefined && this.from !== null)
      this.deps.schedule.post(1, this.from.incarnation, written, this.deps.lane)
  }

  private addInFlight(packet: Packet, delayUs: number): void {
    if (this.isDiscarding) return this.deps.onUndeliverable()
    const { nowUs } = this.deps.schedule
    packet.atUs = Math.max(this.lastUs, nowUs + delayUs)
    this.lastUs = packet.atUs
    this.inFlight.push(packet)
    this.post(packet.atUs - nowUs)
  }

  private post(delayUs: number): void {
    if (this.to !== null) this.deps.schedule.post(delayUs, this.to.incarnation, this.arrive, this.deps.lane)
  }

  private readonly arrive = (): void => {
    const [packet] = this.inFlight
    const { to } = this
    if (packet === undefined || to === null || packet.atUs > this.deps.schedule.nowUs) return
    if (this.deps.link.isPartitioned || !to.ready) return
    if (packet.streamEnd !== null) {
      this.inFlight.shift()
      return to.onEnd(packet.streamEnd)
    }
    const bytes = this.deps.chunked ? this.takeChunk(packet) : this.takeWhole(packet)
    this.ack(bytes.length)
    to.take(bytes)
  }

  private takeWhole(packet: Packet): Uint8Array {
    this.inFlight.shift()
    return packet.bytes
  }

  /**
   * Takes the next chunk to deliver. As with a real socket, a chunk can be part of a packet, or several packets joined
   * together.
   */
  private takeChunk(packet: Packet): Uint8Array {
    const { random } = this.deps.link
    this.join(packet)
    const { bytes } = packet
    const cut = bytes.length > 1 && random.below(SPLIT_ONE_IN) === 0 ? this.cutAt(bytes.length) : bytes.length
    const size = Math.min(cut, CHUNK_BYTES)
    if (size === bytes.length) return this.takeWhole(packet)
    packet.bytes = bytes.subarray(size)
    this.post(random.below(CUT_US))
    return bytes.subarray(0, size)
  }

  /** Picks where to split a chunk. Favors the first few bytes, where protocols have their length fields. */
  private cutAt(length: number): number {
    const { random } = this.deps.link
    return 1 + random.below(random.below(2) === 0 ? Math.min(8, length - 1) : length - 1)
  }

  /** Merges a packet with the following packets that have already arrived. */
  private join(packet: Packet): void {
    const { schedule, link, slab } = this.deps
    while (packet.bytes.length > 0) {
      const next = this.inFlight[1]
      if (next === undefined || next.streamEnd !== null || next.atUs > schedule.nowUs) return
      if (packet.bytes.length + next.bytes.length > CHUNK_BYTES || link.random.below(ONE_IN_IS_JOINED) !== 0) return
      this.inFlight.splice(1, 1)
      packet.bytes = slab.copy([packet.bytes, next.bytes], packet.bytes.length + next.bytes.length)
    }
  }

  private ack(bytes: number): void {
    const { back } = this.deps
    if (back.isPartitioned) {
      this.owedBytes += bytes
      return
    }
    this.unackedBytes -= bytes
    if (this.queue.length > 0 && this.unackedBytes < WINDOW_BYTES) this.schedulePump(back.delayUs())
  }

  private schedulePump(delayUs: number): void {
    if (this.pumping || this.from === null) return
    this.pumping = true
    this.deps.schedule.post(delayUs, this.from.incarnation, this.pump)
  }

  private readonly pump = (): void => {
    this.pumping = false
    this.flush()
    this.from?.sent()
  }
}
